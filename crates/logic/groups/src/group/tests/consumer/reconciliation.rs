//! Members join and leave, and partitions are reassigned.

use std::time::Duration;

use super::*;
use crate::group::command::Disruption;

#[test]
fn the_first_member_gets_all_with_its_first_answer() {
    let (mut group, mut one) = (Group::new(3), consumer("a"));
    group.beat(&mut one);
    assert_eq!((one.epoch, indexes(&one.owned)), (2, vec![0, 1, 2]));
    assert_eq!(group.describe().state, "Stable");
}

#[test]
fn a_partition_is_given_only_when_its_owner_has_given_it_up() {
    let (mut group, mut one, mut two) = (Group::new(2), consumer("a"), consumer("b"));
    group.beat(&mut one);
    group.beat(&mut two);
    assert_eq!((two.epoch, two.owned.len()), (3, 0));
    let told = group.unheard(&one).unwrap();
    assert_eq!((told.epoch.0, indexes(&told.assignment.unwrap())), (2, vec![0]));
    group.beat(&mut two);
    assert!(two.owned.is_empty(), "the first one still says that it has both");
    assert_eq!(group.describe().state, "Reconciling");
    group.beat(&mut one);
    group.beat(&mut one);
    group.beat(&mut two);
    assert_eq!((one.epoch, indexes(&one.owned), indexes(&two.owned)), (3, vec![0], vec![1]));
}

#[test]
fn a_forced_rebalance_revokes_all_partitions_and_moves_them_if_it_can() {
    let mut group = Group::new(2);
    let mut one = consumer("a");
    let rebalance = Command::Disrupt(GroupId::new(GROUP), Disruption::Rebalance);
    group.settle(&mut [&mut one]);
    group.world.ask(rebalance.clone());
    group.beat(&mut one);
    assert!(one.owned.is_empty());
    group.restart();
    group.beat(&mut one);
    assert_eq!(indexes(&one.owned), [0, 1]);

    let mut two = consumer("b");
    group.settle(&mut [&mut one, &mut two]);
    assert_eq!([indexes(&one.owned), indexes(&two.owned)], [[0], [1]]);
    group.world.ask(rebalance);
    group.settle(&mut [&mut one, &mut two]);
    assert_eq!([indexes(&one.owned), indexes(&two.owned)], [[1], [0]]);
}

#[test]
fn a_heartbeat_without_news_writes_and_says_nothing() {
    let (mut group, mut one) = (Group::new(2), consumer("a"));
    group.beat(&mut one);
    let written = group.world.log.len();
    let mut bare = group.heartbeat_of(&one);
    (bare.topics, bare.pattern, bare.owned, bare.rebalance_timeout_ms) = (None, None, None, None);
    let reply = group.send(&one, bare).unwrap();
    assert_eq!((reply.epoch.0, reply.assignment), (2, None));
    assert_eq!(group.world.log.len(), written);
}

#[test]
fn members_report_sooner_after_a_change_and_while_they_wait() {
    let (mut group, mut one, mut two) = (Group::new(2), consumer("a"), consumer("b"));
    assert_eq!(group.beat(&mut one).interval, Duration::from_millis(40));
    group.world.pass(1_000);
    assert_eq!(group.beat(&mut one).interval, Duration::from_millis(500));
    group.world.pass(20_000);
    assert_eq!(group.beat(&mut one).interval, Duration::from_secs(5));
    group.beat(&mut two);
    group.world.pass(3_200);
    assert_eq!(group.beat(&mut two).interval, Duration::from_millis(100));
}

#[test]
fn a_lost_answer_is_given_again_and_any_other_epoch_is_fenced() {
    let (mut group, mut one) = (Group::new(1), consumer("a"));
    group.beat(&mut one);
    group.make_topic(TOPIC, 2);
    let lost = group.unheard(&one).unwrap();
    assert_eq!(group.unheard(&one), Ok(lost));
    let foreign = [group.partition(7)].into();
    for wrong in [
        Consumer { epoch: 1, ..one.clone() },
        Consumer { epoch: 4, ..one.clone() },
        Consumer { owned: foreign, ..one.clone() },
    ] {
        assert_eq!(group.unheard(&wrong), Err(ErrorCode::FencedMemberEpoch), "{wrong:?}");
    }
    assert_eq!(group.unheard(&Consumer { id: "x", ..one }), Err(ErrorCode::UnknownMemberId));
}

#[test]
fn a_member_that_is_silent_or_does_not_revoke_is_removed() {
    for (reason, time) in [
        (RebalanceReason::SessionExpired, SESSION_MS),
        (RebalanceReason::RevocationExpired, REBALANCE_MS),
    ] {
        let (mut group, mut one, mut two) = (Group::new(2), consumer("a"), consumer("b"));
        group.beat(&mut one);
        group.beat(&mut two);
        for pause in [time - 1, 1] {
            assert_eq!(group.members(), ["a", "b"]);
            group.beat(&mut two);
            if reason == RebalanceReason::RevocationExpired {
                group.unheard(&one).unwrap();
            }
            group.world.pass(pause);
        }
        assert_eq!(group.world.rebalances().last(), Some(&reason));
        group.beat(&mut two);
        assert_eq!((group.members(), indexes(&two.owned)), (vec!["b".to_owned()], vec![0, 1]));
    }
}

#[test]
fn topics_that_come_grow_and_go_are_followed() {
    let mut group = Group::new(1);
    let mut one = Consumer { topics: vec![TOPIC, "later"], ..consumer("a") };
    group.beat(&mut one);
    group.make_topic("later", 2);
    group.beat(&mut one);
    assert_eq!((one.epoch, one.owned.len()), (3, 3));
    group.make_topic("unread", 1);
    group.beat(&mut one);
    assert_eq!(one.epoch, 3);
    group.change(|cluster| cluster.topics.retain(|name, _| name.as_str() != "later"));
    group.settle(&mut [&mut one]);
    assert_eq!((one.epoch, one.owned), (4, [group.partition(0)].into()));
}

#[test]
fn assignments_keep_their_interval_but_an_unsubscribed_topic_goes_at_once() {
    let (mut group, mut one, mut two) = (Group::new(2), consumer("a"), consumer("b"));
    group.set("group.consumer.assignment.interval.ms", "1000");
    group.beat(&mut one);
    group.beat(&mut two);
    assert_eq!((group.describe().state, two.epoch), ("Assigning", 2));
    one.topics.clear();
    assert_eq!(group.beat(&mut one).assignment, Some([].into()));
    group.world.pass(1_000);
    group.settle(&mut [&mut one, &mut two]);
    assert_eq!(indexes(&two.owned), [0, 1]);
}

#[test]
fn the_assignor_is_the_one_that_most_members_want() {
    let (mut group, one) = (Group::new(2), consumer("a"));
    let wanting = |name: &str, group: &Group| ConsumerHeartbeat {
        assignor: Some(name.into()),
        ..group.heartbeat_of(&one)
    };
    assert_eq!(group.send(&one, wanting("own", &group)), Err(ErrorCode::UnsupportedAssignor));
    assert_eq!(group.world.shard.group_count(), 0);
    group.send(&one, wanting("range", &group)).unwrap();
    group.beat(&mut consumer("b"));
    assert_eq!(group.describe().assignor, "range");
}

#[test]
fn limits_refuse_members_and_leave_partitions_to_others() {
    let settings =
        GroupSettings { consumer_members_max: 1, record_bytes_max: 1_000, ..Default::default() };
    let (mut group, mut one) = (Group::with(settings, 200), consumer("a"));
    let long = Consumer { topics: vec!["t".repeat(1_000).leak()], ..one.clone() };
    assert_eq!(group.unheard(&long), Err(ErrorCode::InvalidRequest));
    group.beat(&mut one);
    assert_eq!(group.world.rebalances().last(), Some(&RebalanceReason::AssignmentTooLarge));
    assert!((100..200).contains(&one.owned.len()));
    assert!(group.world.log.iter().flat_map(|(_, value)| value).all(|it| it.len() < 1_000));
    assert_eq!(group.unheard(&consumer("b")), Err(ErrorCode::GroupMaxSizeReached));
}

#[test]
fn five_thousand_members_get_a_partition_each_by_few_assignments() {
    const MEMBERS: usize = 5_000;
    let mut group = Group::new(MEMBERS);
    let mut all: Vec<_> = (0..MEMBERS).map(|at| consumer(at.to_string().leak())).collect();
    for _ in 0..4 {
        for ten in all.chunks_mut(10) {
            group.world.pass(1);
            for member in ten {
                group.beat(member);
            }
        }
    }
    assert_eq!(group.describe().state, "Stable");
    assert!(all.iter().all(|member| member.owned.len() == 1));
    assert_eq!(all.iter().flat_map(|it| &it.owned).collect::<BTreeSet<_>>().len(), MEMBERS);
    let assignments = group.world.events.iter().filter(|it| matches!(it, Event::Assigned { .. }));
    assert!(assignments.count() < 10);
}

#[test]
fn members_continue_with_fresh_sessions_after_a_restart() {
    let (mut group, mut one, mut two) = (Group::new(4), consumer("a"), consumer("b"));
    group.set("group.consumer.session.timeout.ms", "60000");
    group.settle(&mut [&mut one, &mut two]);
    let before = group.describe();
    group.world.pass(59_999);
    group.restart();
    group.world.pass(59_999);
    group.beat(&mut one);
    assert_eq!(group.describe(), before);
    group.world.pass(1);
    assert_eq!(group.members(), ["a"]);
}
