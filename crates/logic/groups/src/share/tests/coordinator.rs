//! What the share coordinator keeps, refuses and prunes.

use super::DeliveryState::{Acknowledged, Archived, Available};
use super::*;
use crate::share::state::combine;

fn write(epochs: (i32, i32), start: i64, batches: &[StateBatch]) -> Operation {
    Operation::Write(ShareState {
        state_epoch: StateEpoch(epochs.0),
        leader_epoch: LeaderEpoch(epochs.1),
        start: Offset(start),
        complete: batches.len() as i32,
        given_up: 0,
        batches: batches.to_vec(),
    })
}

fn initialized() -> Coordinator {
    let mut coordinator = Coordinator::new();
    coordinator.ask(0, Operation::Initialize(StateEpoch(2), Offset::NONE)).expect("it is new");
    coordinator
}

#[test]
fn the_higher_count_wins_and_then_the_later_state() {
    let old = [batch(0, 9, Available, 2), batch(20, 29, Acknowledged, 1)];
    let new =
        [batch(5, 24, Archived, 1), batch(8, 8, Acknowledged, 2), batch(25, 25, Available, 1)];
    let expected = [
        batch(3, 7, Available, 2),
        batch(8, 8, Acknowledged, 2),
        batch(9, 9, Available, 2),
        batch(10, 24, Archived, 1),
        batch(25, 29, Acknowledged, 1),
    ];
    assert_eq!(combine(&old, &new, Offset(3)), expected);
    assert_eq!(combine(&new, &old, Offset(3)), expected);
}

#[test]
fn earlier_leaders_and_earlier_states_are_fenced() {
    let mut coordinator = initialized();
    coordinator.ask(0, Operation::Read(LeaderEpoch(4))).expect("it is the latest leader");
    for (index, operation, error) in [
        (0, Operation::Read(LeaderEpoch(3)), ErrorCode::FencedLeaderEpoch),
        (0, write((2, 3), 0, &[]), ErrorCode::FencedLeaderEpoch),
        (0, write((1, 4), 0, &[]), ErrorCode::FencedStateEpoch),
        (0, Operation::Initialize(StateEpoch(1), Offset(0)), ErrorCode::FencedStateEpoch),
        (0, write((2, 4), 0, &[batch(5, 4, Archived, 1)]), ErrorCode::InvalidRequest),
        (0, Operation::Read(LeaderEpoch::NONE), ErrorCode::InvalidRequest),
        (1, Operation::Read(LeaderEpoch(4)), ErrorCode::InvalidRequest),
        (1, write((2, 4), 0, &[]), ErrorCode::InvalidRequest),
        (-1, Operation::Summary, ErrorCode::InvalidRequest),
    ] {
        assert_eq!(coordinator.ask(index, operation.clone()), Err(error), "{operation:?}");
    }
    assert_eq!(coordinator.log.len(), 2);
}

#[test]
fn only_a_reset_takes_the_start_back() {
    let mut coordinator = initialized();
    let mut start_after = |operation| {
        coordinator.ask(0, operation).expect("it is taken");
        let state = coordinator.ask(0, Operation::Summary).expect("there is one");
        (state.start.0, state.complete)
    };
    assert_eq!(start_after(write((2, 0), 10, &[batch(12, 12, Archived, 1)])), (10, 1));
    assert_eq!(start_after(write((2, 0), 5, &[])), (10, 1));
    assert_eq!(start_after(Operation::Initialize(StateEpoch(2), Offset::NONE)), (10, 1));
    assert_eq!(start_after(Operation::Initialize(StateEpoch(3), Offset(4))), (4, 0));
    assert_eq!(start_after(Operation::Delete), (-1, -1));
}

#[test]
fn a_write_that_no_record_could_hold_is_refused() {
    let many: Vec<_> = (0..300).map(|at| batch(2 * at, 2 * at, Archived, 1)).collect();
    assert_eq!(initialized().ask(0, write((2, 0), 0, &many)), Err(ErrorCode::UnknownServerError));
}

#[test]
fn a_failover_between_the_parts_of_a_snapshot_loses_nothing() {
    let many: Vec<_> = (0..600).map(|at| batch(2 * at, 2 * at, Archived, 1)).collect();
    let stored = |it: &mut Coordinator| it.ask(0, Operation::Read(LeaderEpoch(0))).unwrap().batches;
    for parts_kept in 0..=5 {
        let mut coordinator = initialized();
        for some in many[..500].chunks(100) {
            coordinator.ask(0, write((2, 0), 0, some)).expect("it fits");
        }
        let before = coordinator.log.len();
        coordinator.now.wall = TimestampMs(1_000);
        assert!(coordinator.command(Command::Prune).0.is_ok());
        assert_eq!(coordinator.log.len(), before + 5);
        coordinator.log.truncate(before + parts_kept);
        coordinator.restart(Offset::ZERO);
        assert_eq!(stored(&mut coordinator), many[..500]);
        // The log may be cut at the parts only if all of them are there.
        coordinator.now.wall = TimestampMs(if parts_kept == 5 { 1_000 } else { 999 });
        let cut = if parts_kept == 5 { before as i64 } else { 0 };
        assert_eq!(coordinator.prune_and_restart(), Offset(cut));
        assert_eq!(stored(&mut coordinator), many[..500]);
        coordinator.ask(0, write((2, 0), 0, &many[500..])).expect("it fits");
        coordinator.now.wall = TimestampMs(5_000);
        assert!(coordinator.prune_and_restart().0 > before as i64);
        assert_eq!(stored(&mut coordinator), many);
        // Another share partition may keep the incomplete parts in the log.
        coordinator.restart(Offset(before as i64));
        assert_eq!(stored(&mut coordinator), many);
    }
}

#[test]
fn the_log_is_cut_before_the_last_snapshots_and_an_idle_one_does_not_grow() {
    let mut coordinator = initialized();
    coordinator.ask(1, Operation::Initialize(StateEpoch(2), Offset(7))).expect("it is new");
    for start in 0..5 {
        let done = [batch(start + 9, start + 9, Acknowledged, 1)];
        coordinator.ask(0, write((2, 0), start, &done)).expect("it is taken");
    }
    let read = |it: &mut Coordinator| [0, 1].map(|at| it.ask(at, Operation::Read(LeaderEpoch(0))));
    let before = read(&mut coordinator);
    assert_eq!(coordinator.prune_and_restart(), Offset(1));
    for now in [1_000, 5_000] {
        coordinator.now.wall = TimestampMs(now);
        assert_eq!((coordinator.prune_and_restart(), coordinator.log.len()), (Offset(7), 9));
        assert_eq!(read(&mut coordinator), before);
    }
    assert!(coordinator.command(Command::Forget(vec![id(0).topic])).0.is_ok());
    assert_eq!(coordinator.prune_and_restart(), Offset(11));
}

#[test]
fn a_group_whose_id_no_record_could_hold_is_refused() {
    let mut coordinator = Coordinator::new();
    let mut initialize = |bytes| {
        let key = ShareKey { group: GroupId::new(&"g".repeat(bytes)), partition: id(0) };
        let operation = Operation::Initialize(StateEpoch(1), Offset::NONE);
        let (reply, _) = coordinator.command(Command::Ask { key, exists: true, operation });
        reply.err().map(|error| error.code)
    };
    assert_eq!([initialize(32_000), initialize(32_768)], [None, Some(ErrorCode::InvalidGroupId)]);
}

#[test]
fn the_state_of_a_topic_that_is_gone_can_be_deleted() {
    let mut coordinator = initialized();
    let old = |it: &Coordinator, now| it.shard.old_topics(TimestampMs(now)).len();
    assert_eq!([old(&coordinator, 999), old(&coordinator, 1_000)], [0, 1]);
    let delete = Command::Ask { key: key(0), exists: false, operation: Operation::Delete };
    assert!(coordinator.command(delete).0.is_ok());
    assert_eq!(coordinator.log.last(), Some(&ShareRecord::Snapshot(key(0), None)));
}
