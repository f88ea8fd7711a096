//! Directories with more logs than open files: what they write at a stop, and the write errors of
//! files that were closed early.

use crate::dirs::LogDirs;
use crate::disk::{self, Disk, Faults, Operation};
use crate::health::DirHealth;
use crate::log::{LoadedLog, Log, LogLocation};
use crate::names;
use crate::testing::*;
use gofka_core::config::TopicConfig;
use gofka_core::ids::{Offset, TopicPartition};
use parking_lot::Mutex;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// Lists the paths that are written or synced. A sync of a whole file system fails.
#[derive(Debug, Default)]
struct Calls(Mutex<Vec<PathBuf>>);

impl Faults for Calls {
    fn check(&self, operation: Operation, path: &Path, len: usize) -> io::Result<usize> {
        if operation == Operation::Sync && path.is_dir() {
            return Err(io::Error::other("a page could not be written"));
        }
        if matches!(operation, Operation::Write | Operation::Sync) {
            self.0.lock().push(path.to_owned());
        }
        Ok(len)
    }
}

#[test]
fn small_logs_among_many_are_closed_without_derived_files_and_lose_no_state() {
    let (root, config) = (memory_dir(), Arc::<TopicConfig>::default());
    let name = |index| TopicPartition::new("t", index);
    let dirs = open_dirs(root.path());
    let logs: Vec<_> =
        (0..=1000).map(|it| dirs.create(&name(it), TOPIC_ID, config.clone()).unwrap()).collect();
    append(&logs[0], &idempotent(7, 0, 0, 2));
    append(&logs[1], &batch(&"x".repeat(20_000), 1));
    dirs.close(no_watermark).unwrap();
    drop((dirs, logs));
    let has_index = |log: &str| root.path().join(log).join(names::file(Offset::ZERO, names::INDEX));
    assert_eq!((has_index("t-0").exists(), has_index("t-1").exists()), (false, true));

    let dirs = open_dirs(root.path());
    dirs.load(claim(&config), NOW).unwrap();
    let small = dirs.get(&name(0)).unwrap();
    assert!(append(&small, &idempotent(7, 0, 0, 2)).duplicate);
    assert_eq!((small.synced_offset(), small.log_end_offset()), (Offset(2), Offset(2)));
}

#[test]
fn a_log_that_has_not_changed_since_the_start_is_neither_written_nor_synced_at_a_stop() {
    let home = Home::in_memory(config());
    let (dirs, log) = home.open();
    append(&log, &batch("a", 1));
    dirs.close(no_watermark).unwrap();
    drop((dirs, log));
    let (files, calls) = (home.files(), Arc::new(Calls::default()));
    let disk = Disk::with_faults(Arc::clone(&calls) as _);
    let dirs = LogDirs::open_on(&disk, &[home.root.path().to_owned()], &dir_options()).unwrap();
    dirs.load(claim(&home.config), NOW).unwrap();
    dirs.close(no_watermark).unwrap();
    let touched = calls.0.lock();
    assert!(!touched.iter().any(|path| path.starts_with(home.log_dir())), "{touched:?}");
    assert_eq!(disk::list(&home.log_dir()).unwrap(), files);
}

#[test]
fn an_append_does_not_sync_another_log_and_that_log_still_learns_of_a_failed_write() {
    let (root, calls) = (memory_dir(), Arc::new(Calls::default()));
    let disk = Disk::with_faults(Arc::clone(&calls) as _);
    disk.may_close_unsynced.store(true, Ordering::Relaxed);
    let health = DirHealth::new(root.path().to_owned(), disk, 0);
    health.open_any_file_system();
    let written = |index| {
        let partition = TopicPartition::new("t", index);
        let dir = root.path().join(partition.to_string());
        std::fs::create_dir(&dir).unwrap();
        let (health, config) = (Arc::clone(&health), Arc::default());
        let place = LogLocation { partition, topic_id: TOPIC_ID, dir, health, config };
        let log = Log::assemble(place, LoadedLog::default());
        append(&log, &batch("a", 1));
        log
    };
    let logs: Vec<Log> = (0..100).map(written).collect();
    assert_eq!(calls.0.lock().len(), 2 * logs.len(), "the batch and its checksum, and no sync");
    assert_eq!(logs[99].sync().unwrap(), Offset(1), "its file is still open");
    assert!(logs[0].sync().is_err() && logs[0].is_offline());
    assert_eq!(logs[0].synced_offset(), Offset::ZERO);
}
