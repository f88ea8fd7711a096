//! Which records are delayed, for how long, and what is delivered meanwhile.

use super::Verdict::{Accept, Gap, Reject, Release};
use super::partition::World;
use super::*;

fn world() -> World {
    let mut world = World::new();
    world.partition.settings.delays = delays();
    world
}

fn waiting(first: i64, last: i64, count: i16, due: i64) -> StateBatch {
    let due = Some(TimestampMs(due));
    StateBatch { due, ..batch(first, last, DeliveryState::Available, count) }
}

#[test]
fn a_release_and_a_lock_that_runs_out_delay_and_a_member_that_leaves_does_not() {
    let mut world = world();
    world.log.truncate(1);
    world.fetch("a", 10);
    assert_eq!(world.say("a", &[(0, 9, Release)]), Ok(()));
    assert_eq!(world.write(true).batches, [waiting(0, 9, 1, 10)]);
    world.wait_until(9);
    assert_eq!(world.partition.next_timer(world.now), Some(Duration::from_millis(1)));
    assert_eq!(world.fetch("a", 10), []);
    world.wait_until(10);
    assert_eq!(world.fetch("a", 10), [(0, 9, 2)]);
    world.wait_until(110);
    assert_eq!(world.write(true).batches, [waiting(0, 9, 2, 130)]);
    world.wait_until(130);
    assert_eq!(world.fetch("a", 10), [(0, 9, 3)]);
    world.partition.release_all(&MemberId::new("a"));
    assert_eq!(world.fetch("b", 10), [(0, 4, 4)]);
}

#[test]
fn a_failed_write_of_a_member_that_has_left_delays_nothing() {
    let mut world = world();
    world.fetch("a", 10);
    assert_eq!(world.say("a", &[(0, 9, Accept)]), Ok(()));
    world.partition.release_all(&MemberId::new("a"));
    world.write(false);
    world.wait_until(1);
    assert_eq!(world.fetch("b", 1), [(0, 9, 2)]);
}

#[test]
fn a_header_holds_its_record_back_also_under_the_next_leader() {
    let mut world = world();
    world.log.truncate(1);
    world.log[0].waits = vec![(Offset(0), TimestampMs(500)), (Offset(4), TimestampMs(300))];
    assert_eq!(world.fetch("a", 10), [(1, 3, 1), (5, 9, 1)]);
    assert_eq!(world.say("a", &[(1, 3, Accept), (5, 9, Accept)]), Ok(()));
    let state = world.write(true);
    let progress =
        |now| state.progress(TimestampMs(now)).map(|it| (it.next.0, it.passed, it.waiting));
    assert_eq!([0, 300].map(progress), [Some((10, 0, 2)), Some((4, 5, 1))]);
    world.partition = SharePartition::new(&state, world.partition.settings.clone());
    world.log[0].waits.clear();
    for (now, expected) in [(299, &[][..]), (300, &[(4, 4, 1)]), (300, &[])] {
        world.wait_until(now);
        assert_eq!(world.fetch("a", 10), expected);
    }
}

#[test]
fn waits_end_with_their_settings() {
    let mut world = world();
    world.log.truncate(1);
    world.log[0].waits = vec![(Offset(0), TimestampMs(i64::MAX))];
    world.fetch("a", 10);
    world.partition.settings.delays.backoff = Duration::from_secs(3_600);
    assert_eq!(world.say("a", &[(1, 9, Release)]), Ok(()));
    world.partition.settings.delays = delays();
    world.wait_until(1);
    assert_eq!(world.fetch("a", 10), [(1, 9, 2)]);
    world.partition.settings.delays = Delays::NONE;
    world.log[0].waits.clear();
    world.wait_until(2);
    assert_eq!(world.fetch("a", 10), [(0, 0, 1)]);
}

#[test]
fn records_that_the_log_loses_while_they_wait_are_reported() {
    for dead_letters in [None, Some(dead_letter_topic())] {
        let mut world = world();
        world.partition.settings.dead_letters.clone_from(&dead_letters);
        world.log[0].waits = vec![(Offset(0), TimestampMs(5)), (Offset(1), TimestampMs(500))];
        world.fetch("a", 1);
        assert_eq!(world.say("a", &[(2, 9, Accept)]), Ok(()));
        world.write(true);
        world.wait_until(5);
        world.partition.log_starts_at(Offset(30));
        // Two records wait, and twenty have not been read yet.
        assert_eq!([(); 2].map(|()| world.partition.take_removed()), [22, 0]);
        let letters: Vec<_> = world.partition.dead_letters().collect();
        assert_eq!(letters.len(), if dead_letters.is_some() { 2 } else { 0 });
        assert!(letters.iter().all(|letter| letter.cause == Cause::Removed));
        world.partition.dead_letters_written(&letters);
        let state = world.write(true);
        assert_eq!((state.start, state.given_up), (Offset(30), 22));
    }
}

/// The worst case for the state size: each record has its own due time, between complete records.
#[test]
fn with_the_limit_for_mixed_releases_the_state_fits_into_one_record() {
    let mut world = world();
    world.partition.settings.unfinished_max = UNFINISHED_IN_ONE_RECORD;
    world.partition.settings.window = 10_000;
    world.log = (0..30).map(|at| log_batch(at * 3_000..(at + 1) * 3_000, false)).collect();
    for batch in &mut world.log {
        let waiting = (batch.offsets.start.0..batch.offsets.end.0).step_by(3);
        batch.waits = waiting.map(|at| (Offset(at), TimestampMs(1_000 + at))).collect();
    }
    let mut coordinator = Coordinator::with_records_of(1_048_588 - 1_024);
    coordinator.ask(0, Operation::Initialize(StateEpoch(0), Offset::ZERO)).expect("it is new");
    while world.partition.next_offset().is_some() {
        let got = world.fetch("a", 20_000);
        let each = got.iter().flat_map(|(first, last, _)| *first..=*last);
        let said: Vec<_> =
            each.map(|at| (at, at, if at % 3 == 1 { Accept } else { Reject })).collect();
        assert_eq!(world.say("a", &said), Ok(()));
        coordinator.ask(0, Operation::Write(world.write(true))).expect("it fits");
    }
    let state = coordinator.ask(0, Operation::Read(LeaderEpoch(0))).expect("it is there");
    assert_eq!(state.progress(TimestampMs(0)).map(|it| it.waiting), Some(20_000));
    assert_eq!(state.batches.len(), 2 * 20_000 - 1);
    coordinator.now.wall = TimestampMs(1_000);
    coordinator.prune_and_restart();
    assert!(matches!(coordinator.log.last(), Some(ShareRecord::Snapshot(..))));
    world.wait_until(1_000);
    world.log[0].waits.remove(0);
    assert_eq!(world.fetch("a", 1), [(0, 0, 1)]);
    assert_eq!(world.say("a", &[(0, 0, Accept)]), Ok(()));
    world.write(true);
    assert_eq!(world.fetch("a", 10), [(59_998, 59_998, 1)]);
}

#[test]
fn a_record_that_compaction_takes_out_of_its_batch_is_reported_when_it_is_due() {
    let mut world = world();
    world.log.truncate(1);
    world.log[0].waits = vec![(Offset(4), TimestampMs(5))];
    world.fetch("a", 10);
    world.log[0].waits.clear();
    world.wait_until(5);
    assert_eq!(world.fetch("a", 10), [(4, 4, 1)]);
    assert_eq!(world.say("a", &[(0, 9, Gap)]), Ok(()));
    assert_eq!((world.partition.take_removed(), world.write(true).given_up), (1, 1));
}

#[test]
fn a_due_time_whose_write_fails_is_written_again() {
    let mut world = world();
    world.fetch("a", 10);
    assert_eq!(world.say("a", &[(0, 4, Accept)]), Ok(()));
    world.wait_until(100);
    world.write(false);
    for succeeds in [false, true] {
        assert_eq!(world.write(succeeds).batches, [waiting(5, 9, 1, 110)]);
    }
    assert!(!world.partition.has_unwritten());
}
