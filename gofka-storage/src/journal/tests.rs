//! Commits through the journal, followed by power losses, failures and operators' copies.

mod needed;
mod old_segments;
mod trimming;

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use gofka_core::config::TopicConfig;
use gofka_core::ids::{Offset, TopicPartition};
use gofka_core::time::MonotonicMs;

use crate::dirs::{Claim, LogDirs};
use crate::disk::{Disk, Faults, Operation, PowerLoss};
use crate::log::Log;
use crate::names;
use crate::testing::*;

const FILE_BYTES: u64 = 1 << 20;

fn settings() -> Arc<TopicConfig> {
    Arc::default()
}

fn commit(dirs: &LogDirs, logs: &[&Arc<Log>]) -> Vec<Option<Offset>> {
    dirs.journal(0).commit(logs, FILE_BYTES, &mut Vec::new())
}

/// A log whose first record is synced in its own files.
fn create(dirs: &LogDirs, index: i32) -> Arc<Log> {
    let log = dirs.create(&TopicPartition::new("t", index), TOPIC_ID, settings()).unwrap();
    append(&log, &batch("synced", 1));
    log.sync().unwrap();
    log
}

fn add(dirs: &LogDirs, log: &Arc<Log>, value: &str) {
    append(log, &batch(value, 1));
    assert_eq!(commit(dirs, &[log]), [Some(log.log_end_offset())]);
}

fn values(dirs: &LogDirs, index: i32) -> Vec<String> {
    let log = dirs.get(&TopicPartition::new("t", index)).unwrap();
    texts(&read_all(&log, Offset::ZERO, 1000)).into_iter().map(|(_, value)| value).collect()
}

fn reopen(root: &Path) -> LogDirs {
    let dirs = open_dirs(root);
    dirs.load(claim(&settings()), NOW).unwrap();
    dirs
}

fn segment(root: &Path) -> PathBuf {
    root.join("t-0").join(names::file(Offset::ZERO, names::LOG))
}

fn flip(path: &Path, at: usize) {
    let mut bytes = fs::read(path).unwrap();
    bytes[at] ^= 1 << (at % 8);
    fs::write(path, bytes).unwrap();
}

fn has_journal(root: &Path) -> bool {
    names::JOURNAL.iter().any(|name| root.join(name).exists())
}

/// Runs `work` on a directory, and `check` on what each of many power losses leaves of it.
fn after_power_losses(work: impl Fn(&LogDirs), check: impl Fn(&LogDirs)) {
    let (root, power) = (memory_dir(), Arc::new(PowerLoss::default()));
    let live = root.path().join("live");
    let dirs = LogDirs::open_with_power_loss(&live, &dir_options(), &power).unwrap();
    work(&dirs);
    for seed in 0..60 {
        let [first, second] = ["first", "second"].map(|it| root.path().join(format!("{it}{seed}")));
        power.lose(&live, &first, seed).unwrap();
        let again = Arc::new(PowerLoss::default());
        again.note_all(&first).unwrap();
        let dirs = LogDirs::open_with_power_loss(&first, &dir_options(), &again).unwrap();
        dirs.load(claim(&settings()), NOW).unwrap();
        check(&dirs);
        assert!(!has_journal(&first));
        again.lose(&first, &second, seed).unwrap();
        check(&reopen(&second));
    }
}

#[test]
fn committed_records_survive_two_power_losses_without_a_report_of_lost_ones() {
    let work = |dirs: &LogDirs| {
        let logs = [create(dirs, 0), create(dirs, 1)];
        for (end, value) in (2..).zip(["a", "b", "c"]) {
            for log in &logs {
                append(log, &batch(value, 1));
            }
            assert_eq!(commit(dirs, &[&logs[0], &logs[1]]), [Some(Offset(end)); 2]);
            if value == "a" {
                dirs.journal(0).clear().unwrap();
            }
        }
        assert_eq!(logs[0].recovery_point(), Offset(2));
        logs[1].roll().unwrap();
        dirs.checkpoint_recovery_points(0).unwrap();
    };
    after_power_losses(work, |dirs| {
        assert_eq!([values(dirs, 0), values(dirs, 1)], [["synced", "a", "b", "c"]; 2]);
        assert!(dirs.kept_truncations() == 0 && !dirs.has_lost_synced_records());
    });
}

#[test]
fn truncated_and_deleted_records_do_not_come_back() {
    let work = |dirs: &LogDirs| {
        let logs = [create(dirs, 0), create(dirs, 1), create(dirs, 2)];
        add(dirs, &logs[0], "truncated");
        dirs.truncate(&logs[0], Offset(1), NOW).unwrap();
        add(dirs, &logs[1], "deleted");
        dirs.delete(logs[1].partition(), MonotonicMs(0)).unwrap();
        create(dirs, 1);
        add(dirs, &logs[2], "kept");
    };
    after_power_losses(work, |dirs| {
        assert_eq!([values(dirs, 0), values(dirs, 1)], [["synced"]; 2]);
        assert_eq!(values(dirs, 2), ["synced", "kept"]);
    });
}

#[test]
fn a_segment_is_synced_before_it_is_removed() {
    let root = memory_dir();
    let dirs = open_dirs(root.path());
    let log = create(&dirs, 0);
    add(&dirs, &log, "a");
    log.roll().unwrap();
    log.set_log_start_offset(Offset(2)).unwrap();
    assert_eq!((log.segment_count(), log.recovery_point()), (1, Offset(2)));
}

#[test]
fn a_new_segment_many_bytes_and_a_full_journal_need_a_sync_of_the_log() {
    let root = memory_dir();
    let dirs = open_dirs(root.path());
    let log = dirs.create(&partition(), TOPIC_ID, settings()).unwrap();
    let refused = |value: &str, file_bytes| {
        append(&log, &batch(value, 1));
        assert_eq!(dirs.journal(0).commit(&[&log], file_bytes, &mut Vec::new()), [None]);
        assert!(log.synced_offset() < log.log_end_offset());
        log.sync().unwrap();
        add(&dirs, &log, "next");
    };
    refused("first", FILE_BYTES);
    log.roll().unwrap();
    refused("rolled", FILE_BYTES);
    refused(&"x".repeat(300_000), FILE_BYTES);
    refused("full", dirs.journal(0).used_bytes() + 100);
    dirs.close(no_watermark).unwrap();
    assert!(!has_journal(root.path()), "Kafka and earlier releases can use the directory");
}

#[test]
fn with_segments_preferred_only_small_entries_are_taken_and_each_byte_counts_once() {
    let root = memory_dir();
    let dirs = open_dirs(root.path());
    let (journal, log) =
        (dirs.journal(0), dirs.create(&partition(), TOPIC_ID, settings()).unwrap());
    append(&log, &batch("first", 1));
    log.sync().unwrap();
    let (counted, size) = (journal.durable_bytes(), log.size_bytes());

    for (prefers_segments, bytes, is_taken) in
        [(false, 40_000, true), (true, 30_000, true), (true, 40_000, false)]
    {
        journal.prefer_segments(prefers_segments);
        append(&log, &batch(&"x".repeat(bytes), 1));
        assert_eq!(commit(&dirs, &[&log])[0].is_some(), is_taken, "{bytes}");
        assert_eq!(journal.take_has_medium_entries(), !prefers_segments);
    }

    log.sync().unwrap();
    assert_eq!(journal.durable_bytes() - counted, log.size_bytes() - size);
}

/// A killed directory with two records in its journal, and the bytes of the record before them.
fn with_tail(is_lost: bool) -> (tempfile::TempDir, Vec<u8>) {
    let root = memory_dir();
    let dirs = open_dirs(root.path());
    let log = create(&dirs, 0);
    let first = fs::read(segment(root.path())).unwrap();
    add(&dirs, &log, "a");
    add(&dirs, &log, "b");
    if is_lost {
        fs::write(segment(root.path()), &first).unwrap();
    }
    (root, first)
}

#[test]
fn records_that_do_not_continue_the_log_are_saved_and_overwrite_nothing() {
    let (root, first) = with_tail(true);
    // Another broker has run in between, and has written a record of another size.
    let mut other = batch("written by another broker", 1);
    other.header.base_offset = Offset(1);
    let bytes = [&first, &other.header.to_bytes()[..], other.payload()].concat();
    fs::write(segment(root.path()), bytes).unwrap();
    let dirs = reopen(root.path());
    assert_eq!(values(&dirs, 0), ["synced", "written by another broker"]);
    assert!(root.path().join("t-0").join(names::file(Offset(2), "1.truncated")).exists());
}

#[test]
fn a_log_that_is_set_aside_takes_its_records_along() {
    let (root, _) = with_tail(true);
    open_dirs(root.path()).load(|_, _| Claim::Unknown, NOW).unwrap();
    assert_has_saved_tail(&stray(root.path()));
}

fn stray(root: &Path) -> PathBuf {
    let names = crate::disk::list(root).unwrap();
    root.join(names.iter().find(|name| name.ends_with("-stray")).unwrap())
}

fn assert_has_saved_tail(dir: &Path) {
    let saved = fs::read(dir.join(names::file(Offset(1), "1.truncated"))).unwrap();
    assert_eq!(gofka_core::record::split(saved.into()).unwrap().len(), 2);
}

#[test]
fn the_records_of_a_missing_log_are_saved_unless_its_topic_was_deleted() {
    let (root, _) = with_tail(true);
    fs::remove_dir_all(root.path().join("t-0")).unwrap();
    assert_eq!(reopen(root.path()).kept_truncations(), 1);
    assert_has_saved_tail(&stray(root.path()));

    let (root, _) = with_tail(true);
    let dirs = open_dirs(root.path());
    dirs.load(|_, _| Claim::Deleted, NOW).unwrap();
    assert_eq!(dirs.kept_truncations(), 0);
}

#[test]
fn a_log_that_was_moved_after_a_crash_gets_a_file_with_the_records_that_it_lacks() {
    for has_lost_tail in [true, false] {
        let ((root, _), other) = (with_tail(has_lost_tail), memory_dir());
        let moved = other.path().join("t-0");
        let both = [root.path().to_owned(), other.path().to_owned()];
        drop(LogDirs::open(&both, &dir_options()).unwrap());
        fs::rename(root.path().join("t-0"), &moved).unwrap();
        let dirs = LogDirs::open(&both, &dir_options()).unwrap();
        dirs.load(claim(&settings()), NOW).unwrap();
        assert_eq!(dirs.kept_truncations(), u64::from(has_lost_tail));
        if has_lost_tail {
            assert_has_saved_tail(&moved);
        }
    }
}

/// Counts the bytes that are written to segments.
#[derive(Debug, Default)]
struct SegmentWrites(AtomicUsize);

impl Faults for SegmentWrites {
    fn check(&self, operation: Operation, path: &Path, len: usize) -> io::Result<usize> {
        if operation == Operation::Write && path.extension().is_some_and(|it| it == names::LOG) {
            self.0.fetch_add(len, Ordering::Relaxed);
        }
        Ok(len)
    }
}

/// After a failed sync, a segment can be complete in the page cache, and never reach the disk.
#[test]
fn a_start_writes_the_journaled_records_again_although_the_segment_has_them() {
    let ((root, first), writes) = (with_tail(false), Arc::new(SegmentWrites::default()));
    let disk = Disk::with_faults(writes.clone());
    let dirs = LogDirs::open_on(&disk, &[root.path().to_owned()], &dir_options()).unwrap();
    dirs.load(claim(&settings()), NOW).unwrap();
    let journaled = fs::read(segment(root.path())).unwrap().len() - first.len();
    assert_eq!(writes.0.load(Ordering::Relaxed), journaled);
    assert_eq!(values(&dirs, 0), ["synced", "a", "b"]);
}

/// Fails one kind of call on the journal's files.
#[derive(Debug)]
struct FailingJournal(Operation, i32, AtomicBool);

impl Faults for FailingJournal {
    fn check(&self, operation: Operation, path: &Path, len: usize) -> io::Result<usize> {
        let is_journal = names::JOURNAL.iter().any(|name| path.ends_with(name));
        if is_journal && operation == self.0 && self.2.swap(false, Ordering::Relaxed) {
            return Err(io::Error::from_raw_os_error(self.1));
        }
        Ok(len)
    }
}

#[test]
fn a_failed_commit_acknowledges_nothing_and_a_failed_sync_is_final() {
    const EIO: i32 = 5;
    const EMFILE: i32 = 24;
    const ENOSPC: i32 = 28;
    for (operation, errno, is_final, is_first) in [
        (Operation::Create, EMFILE, false, true),
        (Operation::Write, ENOSPC, false, true),
        (Operation::Write, ENOSPC, false, false),
        (Operation::Write, EIO, true, true),
        (Operation::Write, EIO, true, false),
        (Operation::Sync, EIO, true, true),
        (Operation::Sync, EIO, true, false),
    ] {
        let root = memory_dir();
        let faults = Arc::new(FailingJournal(operation, errno, false.into()));
        let disk = Disk::with_faults(faults.clone());
        let dirs = LogDirs::open_on(&disk, &[root.path().to_owned()], &dir_options()).unwrap();
        if !is_first {
            add(&dirs, &create(&dirs, 1), "creates the journal");
        }
        let log = create(&dirs, 0);
        faults.2.store(true, Ordering::Relaxed);
        append(&log, &batch("a", 1));
        assert_eq!((commit(&dirs, &[&log]), log.synced_offset()), (vec![None], Offset(1)));
        assert_eq!((log.is_offline(), log.sync().is_err()), (is_final, is_final), "{operation:?}");
        if !is_final {
            add(&dirs, &log, "b");
        }
        drop(dirs);
        assert_eq!(values(&reopen(root.path()), 0)[..2], ["synced", "a"]);
    }
}

#[test]
fn a_log_that_has_lost_its_files_knows_its_end_from_the_journal() {
    for loses_directory in [false, true] {
        let root = memory_dir();
        let dirs = open_dirs(root.path());
        let log = create(&dirs, 0);
        dirs.checkpoint_recovery_points(0).unwrap();
        for value in ["a", "b", "c"] {
            add(&dirs, &log, value);
        }
        drop((log, dirs));

        fs::remove_file(segment(root.path())).unwrap();
        if loses_directory {
            fs::remove_dir_all(root.path().join("t-0")).unwrap();
        }

        let dirs = open_dirs(root.path());
        dirs.load(|_, _| wants(TOPIC_ID, &settings()), NOW).unwrap();
        let log = dirs.get(&TopicPartition::new("t", 0)).unwrap();
        assert_eq!(log.lost_end(), Some(Offset(4)), "{loses_directory}");
    }
}

#[test]
fn the_journal_shows_the_end_of_a_lost_log_that_no_checkpoint_lists() {
    let root = memory_dir();
    let dirs = open_dirs(root.path());
    add(&dirs, &create(&dirs, 0), "a");
    drop(dirs);
    fs::remove_dir_all(root.path().join("t-0")).unwrap();

    let dirs = reopen(root.path());
    let log = dirs.create(&TopicPartition::new("t", 0), TOPIC_ID, settings()).unwrap();
    dirs.note_missing(&log, NOW);
    assert_eq!(log.lost_end(), Some(Offset(2)));
}
