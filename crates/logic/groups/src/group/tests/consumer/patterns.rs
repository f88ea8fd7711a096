//! Subscriptions by regular expression.

use super::*;

fn matching(id: &'static str, hidden: &[&'static str]) -> Consumer {
    Consumer { id, pattern: "re.*", hidden: hidden.into(), ..Consumer::default() }
}

#[test]
fn a_topic_that_comes_to_match_raises_the_epoch_once() {
    let (mut group, mut one, mut two) = (Group::new(2), matching("a", &[]), matching("b", &[]));
    group.settle(&mut [&mut one, &mut two]);
    let epoch = one.epoch;
    group.make_topic("other", 2);
    group.make_topic("ready", 2);
    group.settle(&mut [&mut one, &mut two]);
    assert_eq!(one.epoch, epoch + 1);
    assert_eq!(group.topics_of(&two), ["read", "ready"].into());
}

#[test]
fn a_member_is_not_assigned_a_topic_that_it_may_not_see() {
    let mut group = Group::new(2);
    let (mut one, mut two) = (matching("a", &[]), matching("b", &["restricted"]));
    group.settle(&mut [&mut one, &mut two]);
    group.make_topic("restricted", 8);
    for round in 0..8 {
        group.beat(&mut one);
        group.beat(&mut two);
        assert!(!group.topics_of(&two).contains("restricted"));
        if round == 3 {
            group.restart();
        }
    }
    assert_eq!((one.owned.len(), two.owned.len()), (8, 2));
}

#[test]
fn a_hidden_topic_stays_hidden_when_a_later_member_may_see_it() {
    let (mut group, mut one, mut two) =
        (Group::new(4), matching("a", &[TOPIC]), matching("b", &[]));
    group.settle(&mut [&mut one, &mut two]);
    assert_eq!((one.owned.len(), two.owned.len()), (0, 4));
}

#[test]
fn assignments_follow_changed_permissions() {
    let (mut group, mut one) = (Group::new(2), matching("a", &[TOPIC]));
    group.beat(&mut one);
    for (hidden, partitions) in [(vec![], 2), (vec![TOPIC], 0)] {
        one.hidden = hidden;
        group.change(|_| {});
        group.settle(&mut [&mut one]);
        assert_eq!(one.owned.len(), partitions);
    }
}

#[test]
fn an_expression_is_forgotten_with_its_last_member() {
    let (mut group, mut one, mut two) = (Group::new(2), matching("a", &[]), matching("b", &[]));
    group.settle(&mut [&mut one, &mut two]);
    let is_read = |group: &Group| {
        let stored = group.world.shard.durable().consumer_group(&GroupId::new(GROUP));
        stored.unwrap().is_subscribed(&TopicName::new(TOPIC))
    };
    group.leave(&one, -1);
    assert!(is_read(&group));
    two.pattern = "";
    group.beat(&mut two);
    assert!(!is_read(&group) && two.owned.is_empty());
}
