//! After a mirror's cut-over, a log knows none of the source's producers, and all of its own.

use crate::log::Log;
use crate::testing::*;
use gofka_core::ids::{
    LeaderEpoch, Offset, ProducerEpoch, ProducerId, ProducerIdAndEpoch, Sequence,
};
use gofka_core::record::{
    Batch, BatchBuilder, Compression, EndTransactionMarker, FOREIGN_COORDINATOR_EPOCH, NewRecord,
    PRODUCER_RESET, PRODUCER_RESET_EPOCHS, TimestampType, split,
};

/// The ID that every cluster has assigned.
const PRODUCER: ProducerId = ProducerId(7);

fn epoch_after(cut_overs: i32) -> LeaderEpoch {
    LeaderEpoch(EPOCH.0 + cut_overs * PRODUCER_RESET_EPOCHS)
}

/// Returns whether the batch is new to the log.
fn send(log: &Log, sequence: i32, epoch: LeaderEpoch) -> bool {
    !log.append_as_leader(&[idempotent(PRODUCER.0, 0, sequence, 1)], epoch, NOW).unwrap().duplicate
}

fn abort(log: &Log, id: ProducerId, coordinator_epoch: i32, epoch: LeaderEpoch) {
    let marker = EndTransactionMarker { commits: false, coordinator_epoch };
    let mut batch = marker.batch(ProducerIdAndEpoch { id, epoch: ProducerEpoch(4) }, NOW);
    batch.header.base_offset = log.log_end_offset();
    batch.header.leader_epoch = epoch;
    log.append_as_follower(&[batch], NOW).unwrap();
    log.note_high_watermark(log.log_end_offset());
}

fn transactional() -> Batch {
    let mut builder = BatchBuilder::new(Offset(0), Compression::None, TimestampType::CreateTime)
        .producer(PRODUCER, ProducerEpoch(4), Sequence(0))
        .transactional();
    builder.push(&NewRecord { timestamp: NOW, key: Some(b"k"), ..NewRecord::default() });
    builder.build_batch()
}

/// The ways in which a replica gets its producer state again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Event {
    Shutdown,
    Crash,
    Snapshot,
    Truncation,
    Retention,
    NewReplica,
    NewCompactedReplica,
    NewTieredReplica,
}

/// Runs `before` on a new log, and `after` on what each event makes of that log.
fn check(before: impl Fn(&Log), after: impl Fn(&Log)) {
    use Event::{
        Crash, NewCompactedReplica, NewReplica, NewTieredReplica, Retention, Shutdown, Snapshot,
        Truncation,
    };
    for event in [Shutdown, Crash, Snapshot, Truncation, Retention] {
        println!("{event:?}");
        let home = Home::in_memory(config());
        let (dirs, log) = home.open();
        before(&log);
        let end = log.log_end_offset();
        if matches!(event, Snapshot | Retention) {
            log.roll().unwrap();
            log.sync().unwrap();
        }
        if event == Retention {
            log.set_log_start_offset(end).unwrap();
        }
        if event == Truncation {
            let mut lost = idempotent(PRODUCER.0, 0, 0, 1);
            lost.header.base_offset = end;
            lost.header.leader_epoch = epoch_after(9);
            log.append_as_follower(&[lost], NOW).unwrap();
            dirs.truncate(&log, end, NOW).unwrap();
            after(&log);
            continue;
        }
        if event != Crash {
            dirs.close(no_watermark).unwrap();
        }
        drop((dirs, log));
        after(&home.open().1);
    }
    for event in [NewReplica, NewCompactedReplica, NewTieredReplica] {
        println!("{event:?}");
        let homes = [Home::in_memory(compacted()), Home::in_memory(compacted())];
        let (_leader_dirs, leader) = homes[0].open();
        let (dirs, follower) = homes[1].open();
        before(&leader);
        let end = leader.log_end_offset();
        follower.enter_epoch(leader.writer.lock().epoch);
        if event == NewCompactedReplica {
            leader.roll().unwrap();
            compact_log(&leader, NOW, end, 1 << 16).unwrap();
        }
        if event == NewTieredReplica {
            dirs.truncate_fully_and_start_at(&follower, end, NOW).unwrap();
            follower.adopt_producers(&leader.producers_before(end), NOW).unwrap();
        }
        while follower.log_end_offset() < end {
            let read = leader.read(follower.log_end_offset(), 1, end, true).unwrap();
            let batches = split(read.records.load().unwrap()).unwrap();
            dirs.append_as_follower(&follower, &batches, NOW).unwrap();
        }
        after(&follower);
    }
}

#[test]
fn the_first_batch_after_each_cut_over_is_no_duplicate() {
    for cut_overs in 1..=3 {
        check(
            |log| assert!((0..cut_overs).all(|count| send(log, 0, epoch_after(count)))),
            |log| {
                log.enter_epoch(epoch_after(cut_overs));
                assert_eq!(log.active_producers(), []);
                assert!(send(log, 0, epoch_after(cut_overs)));
            },
        );
    }
}

#[test]
fn a_new_producer_keeps_its_own_batches_and_gets_none_of_the_source() {
    for has_marker in [false, true] {
        let epoch = if has_marker { EPOCH } else { epoch_after(1) };
        check(
            |log| {
                assert!((0..3).all(|sequence| send(log, sequence, EPOCH)));
                if has_marker {
                    abort(log, PRODUCER_RESET, 0, epoch);
                }
                assert!(send(log, 0, epoch));
            },
            |log| {
                // A broker may start with outdated metadata.
                log.enter_epoch(EPOCH);
                assert!(!send(log, 0, epoch));
                assert!(send(log, 1, epoch));
            },
        );
    }
}

#[test]
fn an_open_transaction_stays_until_the_seal_aborts_it() {
    check(
        |log| {
            append(log, &transactional());
            log.enter_epoch(epoch_after(1));
            assert_eq!(log.last_stable_offset(), Offset(0));
            abort(log, PRODUCER, FOREIGN_COORDINATOR_EPOCH, epoch_after(1));
            assert_eq!(log.aborted_transactions(Offset(0), Offset(2)).unwrap().len(), 1);
        },
        |log| assert!(send(log, 0, epoch_after(1))),
    );
}

#[test]
fn epochs_that_rise_in_smaller_steps_keep_the_producers() {
    let epoch = |restores: i32| LeaderEpoch(restores * 1_000_000);
    for last in 0..7 {
        check(
            |log| assert!((0..=last).all(|count| send(log, count, epoch(count)))),
            |log| assert!(!send(log, last, epoch(last + 2))),
        );
    }
}
