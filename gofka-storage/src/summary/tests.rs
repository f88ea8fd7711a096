//! A log from a summary behaves like a recovered one, and a changed log is recovered.

use std::fs;
use std::path::PathBuf;

use gofka_core::config::TopicConfig;
use gofka_core::ids::{LeaderEpoch, Offset};
use gofka_core::time::TimestampMs;

use super::stamp::Stamp;
use crate::dirs::LogDirs;
use crate::log::Log;
use crate::names;
use crate::testing::*;

/// Long after the last change of any file.
const LATER: TimestampMs = TimestampMs(i64::MAX);

fn summarize(dirs: &LogDirs, log: &Log) {
    log.sync().unwrap();
    dirs.checkpoint(0, no_watermark).unwrap();
    dirs.write_summaries(0, LATER).unwrap();
    // Waits for the next tick of the file system's clock, as a real `now` would.
    let probe = log.health.path().join("probe");
    let touch = || fs::write(&probe, "x").map(|()| Stamp::read(&probe)).unwrap();
    let first = touch();
    while touch() == first {}
}

fn is_from_summary(log: &Log) -> bool {
    log.writer.lock().summarized.is_some()
}

fn segment(home: &Home) -> PathBuf {
    home.log_dir().join(names::file(Offset::ZERO, names::LOG))
}

/// A directory whose broker was killed with a summarized log of two batches.
fn killed() -> Home {
    let home = Home::in_memory(config());
    let (dirs, log) = home.open();
    append(&log, &batch("a", 1));
    append(&log, &batch("b", 1));
    summarize(&dirs, &log);
    home
}

fn observe(log: &Log) -> Vec<String> {
    let end = log.log_end_offset();
    let mut seen = vec![format!("{:?}", (log.log_start_offset(), end, log.synced_offset()))];
    for offset in (log.log_start_offset().0..end.0).map(Offset) {
        let batch = log.read(offset, 1, end, true).unwrap().records.load().unwrap();
        let found = log.offset_for_timestamp(TimestampMs(NOW.0 + offset.0), end).unwrap();
        seen.push(format!("{:?}", (crc32c::crc32c(&batch), log.epoch_of(offset), found)));
    }
    seen
}

#[test]
fn a_summarized_log_has_its_records_epochs_timestamps_and_producers() {
    let home = Home::in_memory(TopicConfig { segment_bytes: 200_000, ..config() });
    for round in 0..8 {
        let (dirs, log) = home.open();
        let epoch = LeaderEpoch(round);
        for sequence in round * 20..(round + 1) * 20 {
            let time = NOW.0 + i64::from(2 * sequence + sequence * 7 % 11);
            let large = batch_of(&[("k", Some(&"x".repeat(3_000)), time)]);
            for batch in [large, idempotent(7, 0, sequence, 1)] {
                log.append_as_leader(&[batch], epoch, NOW).unwrap();
            }
        }
        log.set_log_start_offset(Offset(round.into())).unwrap();
        summarize(&dirs, &log);
        let expected = observe(&log);
        drop((dirs, log));

        let (dirs, log) = home.open();
        assert!(is_from_summary(&log), "{round}");
        assert_eq!(observe(&log), expected);
        let fifth_last = idempotent(7, 0, round * 20 + 15, 1);
        assert!(log.append_as_leader(&[fifth_last], epoch, NOW).unwrap().duplicate);
        if round % 2 == 1 {
            dirs.close(no_watermark).unwrap();
            drop((dirs, log));
            assert_eq!(observe(&home.open().1), expected);
        }
    }
}

#[test]
fn a_small_segment_keeps_its_first_index_entry() {
    let home = Home::in_memory(TopicConfig::default());
    let (dirs, log) = home.open();
    for _ in 0..4 {
        append(&log, &batch(&"x".repeat(5_000), 1));
    }
    summarize(&dirs, &log);
    drop((dirs, log));
    assert_eq!(home.open().1.all_segments()[0].offsets.growing_len(), 1);
}

#[test]
fn a_log_that_the_broker_has_changed_is_recovered() {
    for truncates in [false, true] {
        let home = killed();
        let (dirs, log) = home.open();
        if truncates {
            // The log gets the same size and the same end again.
            dirs.truncate(&log, Offset(1), NOW).unwrap();
        }
        append(&log, &batch("c", 1));
        log.sync().unwrap();
        dirs.checkpoint_recovery_points(0).unwrap();
        let expected = observe(&log);
        drop((dirs, log));
        let (_dirs, log) = home.open();
        assert!(!is_from_summary(&log));
        assert_eq!(observe(&log), expected);
    }
}

#[test]
fn a_restored_overwritten_or_removed_segment_is_reported() {
    for damage in ["restored", "overwritten", "removed", "no directory"] {
        let home = killed();
        let mut bytes = fs::read(segment(&home)).unwrap();
        let half = bytes.len() / 2;
        bytes[half..].fill(0xff);
        match damage {
            "restored" => fs::write(segment(&home), &bytes[..half]).unwrap(),
            "overwritten" => fs::write(segment(&home), bytes).unwrap(),
            "no directory" => fs::remove_dir_all(home.log_dir()).unwrap(),
            _ => fs::remove_file(segment(&home)).unwrap(),
        }
        assert!(home.open().0.has_lost_synced_records(), "{damage}");
    }
}

#[test]
fn any_changed_or_missing_byte_of_the_file_causes_a_recovery() {
    let home = killed();
    let path = home.root.path().join(names::SUMMARIES);
    let whole = fs::read(&path).unwrap();
    for at in 0..whole.len() {
        let mut flipped = whole.clone();
        flipped[at] ^= 1 << (at % 8);
        for bytes in [&flipped[..], &whole[..at], &whole] {
            fs::write(&path, bytes).unwrap();
            let (_dirs, log) = home.open();
            assert_eq!(is_from_summary(&log), bytes == whole);
            assert_eq!(log.log_end_offset(), Offset(2));
        }
    }
}

#[test]
fn unsynced_and_recent_changes_are_not_summarized() {
    let home = Home::in_memory(config());
    let (_dirs, log) = home.open();
    append(&log, &batch("a", 1));
    assert!(log.summarize(LATER).is_err());
    log.sync().unwrap();
    assert!(log.summarize(log.all_segments()[0].modified().unwrap()).is_err());
    assert!(log.summarize(LATER).is_ok());
}

#[test]
fn the_file_does_not_grow_with_the_changes() {
    let home = Home::in_memory(TopicConfig::default());
    let (dirs, log) = home.open();
    for _ in 0..20 {
        append(&log, &batch("a", 1));
        summarize(&dirs, &log);
        let bytes = fs::read(home.root.path().join(names::SUMMARIES)).unwrap();
        assert!((1..=4).contains(&super::SummaryFile::parse(&bytes).0.entries));
    }
}

#[test]
fn a_clean_shutdown_counts_with_summaries() {
    let home = killed();
    // The first stop writes index files, which outdates the summary.
    for _ in 0..2 {
        let (dirs, log) = home.open();
        dirs.note_registration(7).unwrap();
        summarize(&dirs, &log);
        dirs.close(no_watermark).unwrap();
        dirs.note_segment_sizes().unwrap();
    }
    assert_eq!(open_dirs(home.root.path()).clean_shutdown_epoch(), Some(7));
    assert!(is_from_summary(&home.open().1));
}

#[test]
fn deleted_or_emptied_indexes_lose_no_aborted_transaction() {
    for deletes_all in [false, true] {
        let home = Home::in_memory(config());
        let (dirs, log) = home.open();
        for sequence in 0..3 {
            append(&log, &in_transaction(7, sequence));
            log.roll().unwrap();
            append(&log, &marker(7, false));
        }
        log.note_high_watermark(log.log_end_offset());
        summarize(&dirs, &log);
        drop((dirs, log));
        let aborted = |log: &Log| -> Vec<_> {
            log.all_segments().iter().flat_map(|segment| log.aborted_in(segment).unwrap()).collect()
        };
        assert!(is_from_summary(&home.open().1));
        let expected = aborted(&home.open().1);
        assert_eq!(expected.len(), 3);
        for base in [3, 5].map(Offset) {
            fs::write(home.log_dir().join(names::file(base, names::TXN_INDEX)), "").unwrap();
        }
        for name in home.files().iter().filter(|name| deletes_all && name.ends_with("index")) {
            fs::remove_file(home.log_dir().join(name)).unwrap();
        }
        assert_eq!(aborted(&home.open().1), expected);
    }
}
