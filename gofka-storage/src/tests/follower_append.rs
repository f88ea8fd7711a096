//! The log of a follower: leader epochs, batches whose leader has assigned the offsets, and full
//! truncation.

use crate::error::AppendError;
use crate::testing::*;
use gofka_core::config::TopicConfig;
use gofka_core::ids::{LeaderEpoch, Offset};
use gofka_core::record::Batch;
use std::fs;

/// A batch to which a leader has assigned offset and epoch.
fn numbered(text: &str, count: usize, offset: i64, epoch: i32) -> Batch {
    let mut batch = batch(text, count);
    batch.header.base_offset = Offset(offset);
    batch.header.leader_epoch = LeaderEpoch(epoch);
    batch
}

#[test]
fn a_leader_of_an_earlier_epoch_is_fenced() {
    let home = Home::new(config());
    let (dirs, log) = home.open();
    let append = |epoch| log.append_as_leader(&[batch("x", 1)], LeaderEpoch(epoch), NOW);
    assert_eq!(log.enter_epoch(LeaderEpoch(5)), Offset(0));
    assert!(append(5).is_ok());
    assert_eq!(log.enter_epoch(LeaderEpoch(7)), Offset(1));
    assert!(matches!(append(5), Err(AppendError::Fenced { .. })));
    assert!(append(7).is_ok());
    log.enter_epoch(LeaderEpoch(6));
    dirs.truncate(&log, Offset(1), NOW).unwrap();
    assert!(matches!(append(6), Err(AppendError::Fenced { .. })), "nor after a truncation");
    assert_eq!(log.log_end_offset(), Offset(1));
}

#[test]
fn a_fetch_may_return_more_than_a_segment_and_a_batch_too() {
    let home = Home::new(TopicConfig { segment_bytes: 500, ..config() });
    let (_dirs, log) = home.open();
    let text = "x".repeat(200);
    let batches: Vec<Batch> = [1, 1, 1, 7, 1, 1]
        .into_iter()
        .scan(0, |next, count| {
            let batch = numbered(&text, count, *next, 3);
            *next += count as i64;
            Some(batch)
        })
        .collect();
    assert_eq!(log.append_as_follower(&batches, NOW).unwrap(), Offset(12));
    assert!(log.segment_count() > 3);
    assert_eq!(read_all(&log, Offset(0), 1 << 20).len(), 12);
    assert_eq!(log.append_as_follower(&[], NOW).unwrap(), Offset(12));
}

#[test]
fn a_truncated_log_starts_before_or_after_the_offsets_that_it_had() {
    for (at, crash) in [(100, false), (100, true), (7, false), (7, true), (0, true)] {
        let home = Home::new(config());
        let (dirs, log) = home.open();
        for n in 0..60 {
            append(&log, &batch(&n.to_string(), 1));
        }
        log.sync().unwrap();
        log.set_log_start_offset(Offset(33)).unwrap();
        dirs.checkpoint(0, |_| Some(Offset(50))).unwrap();
        dirs.truncate_fully_and_start_at(&log, Offset(at), NOW).unwrap();
        let snapshots = home.files().into_iter().filter(|name| name.ends_with(".snapshot"));
        assert_eq!(snapshots.count(), 0, "the snapshots were of other producers");
        let ends = (log.log_start_offset(), log.log_end_offset(), log.synced_offset());
        assert_eq!(ends, (Offset(at), Offset(at), Offset(at)));
        assert_eq!(log.latest_epoch(), LeaderEpoch::NONE);
        assert!(log.read(Offset(at), 100, Offset(at), true).unwrap().records.is_empty());
        log.append_as_follower(&[numbered("new", 2, at, 9)], NOW).unwrap();
        if !crash {
            dirs.close(no_watermark).unwrap();
        }
        drop((dirs, log));
        let (_dirs, log) = home.open();
        assert_eq!(log.log_start_offset(), Offset(at), "{at} {crash}");
        let expected = [(at, "new".to_owned()), (at + 1, "new".to_owned())];
        assert_eq!(texts(&read_all(&log, Offset(at), 1 << 20)), expected);
        assert_eq!(log.epoch_of(Offset(at)), LeaderEpoch(9));
    }
}

#[test]
fn a_full_truncation_that_a_crash_interrupts_leaves_a_log_that_opens() {
    let home = Home::new(config());
    let (dirs, log) = home.open();
    for n in 0..60 {
        append(&log, &batch(&n.to_string(), 1));
    }
    log.sync().unwrap();
    dirs.checkpoint(0, |_| Some(Offset(50))).unwrap();
    drop((dirs, log));
    // The truncation removes the manifest, and then the segments from the end backwards.
    loop {
        let segments = home.files().into_iter().filter(|name| name.ends_with(".log"));
        let Some(last) = segments.max() else { break };
        fs::remove_file(home.log_dir().join(crate::names::MANIFEST)).unwrap();
        fs::remove_file(home.log_dir().join(last)).unwrap();
        let (_dirs, log) = home.open();
        let end = log.log_end_offset();
        assert_eq!(read_all(&log, Offset(0), 300).len() as i64, end.0);
        assert!(end < Offset(60));
    }
}

/// Writes reach the disk in any order: after a power loss, records may be on the disk although
/// records that were written before them are not.
#[test]
fn lost_records_are_no_gap_of_compaction() {
    let home = Home::new(compacted());
    let (dirs, log) = home.open();
    let copied = [numbered("a", 1, 0, 1), numbered("b", 1, 5, 1)];
    dirs.append_as_follower(&log, &copied, NOW).unwrap();
    log.append_as_follower(&[numbered("c", 1, 6, 1)], NOW).unwrap();
    for (offset, text) in [(7, "d"), (8, "e")] {
        log.roll().unwrap();
        log.append_as_follower(&[numbered(text, 1, offset, 1)], NOW).unwrap();
    }
    drop((dirs, log));
    std::fs::remove_file(home.log_dir().join("00000000000000000007.log")).unwrap();
    let (_dirs, log) = home.open();
    assert_eq!(log.log_end_offset(), Offset(7), "the leader's log has no gap at 7");
}

#[test]
fn a_batch_with_a_corrupt_offset_is_no_gap_of_compaction() {
    let home = Home::new(compacted());
    let (dirs, log) = home.open();
    let batches: Vec<_> = (0..10).map(|offset| numbered("a", 1, offset, 1)).collect();
    dirs.append_as_follower(&log, &batches, NOW).unwrap();
    drop((dirs, log));
    let path = home.log_dir().join("00000000000000000000.log");
    let mut bytes = fs::read(&path).unwrap();
    let fifth = bytes.len() / 10 * 4;
    bytes[fifth + 7] ^= 1;
    fs::write(&path, bytes).unwrap();
    let (_dirs, log) = home.open();
    assert_eq!(log.log_end_offset(), Offset(4));
}

/// The log start offset, and the offsets that a read from there returns.
fn start_and_offsets(home: &Home) -> (i64, Vec<i64>) {
    let (_dirs, log) = home.open();
    let records = texts(&read_all(&log, log.log_start_offset(), 1 << 20));
    (log.log_start_offset().0, records.into_iter().map(|(offset, _)| offset).collect())
}

#[test]
fn a_new_replica_of_a_compacted_log_keeps_its_start_in_a_restart() {
    const FAR: i64 = 3 << 31;
    for (offsets, is_clean) in [([90, 99], true), ([90, 99], false), ([FAR, 2 * FAR], false)] {
        let home = Home::new(compacted());
        let (dirs, log) = home.open();
        dirs.append_as_follower(&log, &offsets.map(|at| numbered("v", 1, at, 0)), NOW).unwrap();
        if is_clean {
            dirs.close(no_watermark).unwrap();
        }
        drop((dirs, log));
        assert_eq!(start_and_offsets(&home), (0, offsets.into()));
    }
}

#[test]
fn the_start_of_a_compacted_replica_of_an_earlier_release_is_repaired() {
    for (is_in_checkpoint, start) in [(false, 0), (true, 90)] {
        let home = Home::new(compacted());
        let (dirs, log) = home.open();
        dirs.truncate_fully_and_start_at(&log, Offset(90), NOW).unwrap();
        dirs.append_as_follower(&log, &[90, 99].map(|at| numbered("v", 1, at, 0)), NOW).unwrap();
        dirs.close(no_watermark).unwrap();
        drop((dirs, log));
        fs::remove_file(home.log_dir().join(crate::names::MANIFEST)).unwrap();
        fs::remove_file(home.root.path().join(crate::names::SEGMENT_LIST)).unwrap();
        if !is_in_checkpoint {
            fs::remove_file(home.root.path().join("log-start-offset-checkpoint")).unwrap();
        }
        for _ in 0..2 {
            assert_eq!(start_and_offsets(&home), (start, vec![90, 99]));
        }
    }
}

#[test]
fn a_compacted_follower_takes_over_a_log_start_only_if_that_deletes_a_record() {
    for (config, start, is_ignored) in
        [(compacted(), 90, true), (compacted(), 91, false), (config(), 90, false)]
    {
        let home = Home::new(config);
        let (dirs, log) = home.open();
        dirs.append_as_follower(&log, &[90, 99].map(|at| numbered("v", 1, at, 0)), NOW).unwrap();
        assert_eq!(log.is_only_compacted_before(Offset(start)).unwrap(), is_ignored);
    }
}
