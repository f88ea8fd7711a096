//! Members with an instance id.

use super::*;

fn instance(id: &'static str) -> Consumer {
    Consumer { instance: Some("i"), ..consumer(id) }
}

#[test]
fn a_restarted_static_member_gets_its_partitions_without_a_rebalance() {
    let (mut group, mut first, mut other) = (Group::new(4), instance("a"), consumer("b"));
    group.settle(&mut [&mut first, &mut other]);
    let mut next = instance("c");
    assert_eq!(group.unheard(&next), Err(ErrorCode::UnreleasedInstanceId));
    group.leave(&first, -2);
    group.restart();
    group.beat(&mut other);
    assert_eq!(other.owned.len(), 2);
    group.beat(&mut next);
    assert_eq!((next.epoch, &next.owned), (first.epoch, &first.owned));
    assert_eq!(group.members(), ["b", "c"]);
    assert_eq!(group.unheard(&first), Err(ErrorCode::FencedInstanceId));
}

#[test]
fn its_partitions_are_free_when_it_leaves_for_good_or_stays_away() {
    for (epoch, pause) in [(-1, 0), (-2, SESSION_MS / 2)] {
        let (mut group, mut first, mut other) = (Group::new(4), instance("a"), consumer("b"));
        group.settle(&mut [&mut first, &mut other]);
        group.leave(&first, epoch);
        for _ in 0..2 {
            group.world.pass(pause);
            group.beat(&mut other);
        }
        assert_eq!(other.owned.len(), 4);
    }
}

#[test]
fn one_whose_first_answer_was_lost_may_join_again() {
    let mut group = Group::new(1);
    let lost = group.unheard(&instance("a"));
    assert_eq!(group.unheard(&instance("a")), lost);
}

#[test]
fn a_member_that_takes_over_an_instance_leaves_none_of_its_own_partitions_unread() {
    let (mut group, mut first, mut other) = (Group::new(4), instance("a"), consumer("b"));
    group.settle(&mut [&mut first, &mut other]);
    group.leave(&first, -2);
    let mut both = instance("b");
    group.settle(&mut [&mut both]);
    assert_eq!(both.owned.len(), 4);
}

#[test]
fn an_administrator_removes_one_by_its_instance() {
    let mut group = Group::new(1);
    group.beat(&mut instance("a"));
    let outcomes = group.world.leave(&[("", Some("i")), ("", Some("j")), ("x", Some("i"))]);
    let expected = [ErrorCode::None, ErrorCode::UnknownMemberId, ErrorCode::FencedInstanceId];
    assert_eq!((outcomes, group.describe().state), (expected.into(), "Empty"));
}
