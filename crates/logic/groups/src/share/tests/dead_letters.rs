//! When a record needs a dead letter, and what waits for that.

use super::Verdict::{Accept, Gap, Reject, Release};
use super::partition::World;
use super::*;

fn world() -> World {
    let mut world = World::new();
    world.partition.settings.dead_letters = Some(dead_letter_topic());
    world.partition.settings.delivery_limit = 2;
    world.fetch("a", 10);
    world
}

fn letters(partition: &SharePartition) -> Vec<(i64, i16, Cause)> {
    partition.dead_letters().map(|it| (it.offset.0, it.count, it.cause)).collect()
}

#[test]
fn a_rejected_record_is_archived_once_its_state_and_dead_letter_are_written() {
    let mut world = world();
    for succeeds in [false, true] {
        assert_eq!(world.say("a", &[(0, 1, Reject), (2, 2, Gap), (3, 9, Accept)]), Ok(()));
        assert_eq!(letters(&world.partition), []);
        let state = world.write(succeeds);
        assert_eq!((state.start, state.given_up), (Offset(0), 0));
        assert_eq!(state.batches[0], batch(0, 1, DeliveryState::Archiving, 1));
    }
    assert_eq!(letters(&world.partition), [(0, 1, Cause::Rejected), (1, 1, Cause::Rejected)]);
    assert!(world.partition.is_busy());
    let all: Vec<_> = world.partition.dead_letters().collect();
    for (written, start, given_up) in [(1, 1, 1), (2, 10, 2)] {
        world.partition.dead_letters_written(&all[..written]);
        let state = world.write(true);
        assert_eq!((state.start, state.given_up), (Offset(start), given_up));
    }
    assert!(!world.partition.is_busy());
}

#[test]
fn the_last_delivery_needs_a_letter_however_it_ends() {
    let mut world = world();
    assert_eq!(world.say("a", &[(0, 2, Release), (3, 9, Accept)]), Ok(()));
    assert_eq!(world.fetch("a", 1), [(0, 2, 2)]);
    assert_eq!(world.say("a", &[(0, 0, Release)]), Ok(()));
    world.wait_until(100);
    let state = world.write(true);
    let expected = [0, 1, 2].map(|offset| (offset, 2, Cause::DeliveryLimit));
    assert_eq!(letters(&world.partition), expected);
    let next_leader = SharePartition::new(&state, world.partition.settings.clone());
    assert_eq!(letters(&next_leader), expected);
}

#[test]
fn a_group_that_drops_its_topic_gives_up_without_letters() {
    let mut world = world();
    assert_eq!(world.say("a", &[(0, 9, Reject)]), Ok(()));
    world.write(true);
    world.partition.settings.dead_letters = None;
    world.wait_until(1);
    let state = world.write(true);
    assert_eq!((state.start, state.given_up), (Offset(10), 10));
}

#[test]
fn an_archived_record_counts_once_though_its_write_fails() {
    let mut world = World::new();
    world.fetch("a", 10);
    for succeeds in [false, true] {
        assert_eq!(world.say("a", &[(0, 2, Reject), (3, 3, Gap)]), Ok(()));
        assert_eq!(world.write(succeeds).given_up, 3);
    }
}
