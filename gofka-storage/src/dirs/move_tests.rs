//! A log moves between two directories while it is written, and the process ends at any moment.

use super::*;
use crate::compaction::CompactionRun;
use crate::disk::{Faults, Operation};
use crate::testing::*;
use gofka_core::error::ErrorCode;
use gofka_core::time::MonotonicMs;
use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

/// Lets so many calls through that change a disk. The next one fails, and with `ends` all after it.
#[derive(Debug, Default)]
struct Countdown {
    calls: AtomicUsize,
    fails_at: usize,
    ends: bool,
}

impl Faults for Countdown {
    fn check(&self, _: Operation, _: &Path, len: usize) -> io::Result<usize> {
        let call = self.calls.fetch_add(1, Ordering::Relaxed);
        let fails = call == self.fails_at || self.ends && call > self.fails_at;
        if fails { Err(io::Error::other("the disk is gone")) } else { Ok(len) }
    }
}

struct Disks {
    _root: tempfile::TempDir,
    paths: [PathBuf; 2],
    config: Arc<TopicConfig>,
}

impl Disks {
    /// The first one has a log of some segments, with the offsets 0 to 19.
    fn new(config: TopicConfig) -> Self {
        // Hundreds of moves would wait for a real disk.
        let root = tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir()).unwrap();
        let paths = ["a", "b"].map(|name| root.path().join(name));
        let config =
            Arc::new(TopicConfig { segment_bytes: 600, index_interval_bytes: 100, ..config });
        let disks = Self { _root: root, paths, config };
        let dirs = disks.open();
        let log = dirs.create(&partition(), TOPIC_ID, disks.config.clone()).unwrap();
        assert!((0..20).all(|_| append_next(&log).is_some()));
        dirs.close(no_watermark).unwrap();
        disks
    }

    fn open(&self) -> LogDirs {
        self.open_on(&Disk::new(64)).unwrap()
    }

    fn open_on(&self, disk: &Arc<Disk>) -> Result<LogDirs, Box<dyn std::error::Error>> {
        let dirs = LogDirs::open_on(disk, &self.paths, &dir_options())?;
        dirs.load(claim(&self.config), NOW)?;
        Ok(dirs)
    }

    fn request(&self, dirs: &LogDirs, to: usize) -> Result<(), ErrorCode> {
        dirs.request_moves(&[(partition(), self.paths[to].to_str().unwrap())])[0]
    }

    /// The folders that are left in each, when all that waits for it is deleted.
    fn folders(&self, dirs: &LogDirs) -> [usize; 2] {
        dirs.purge_deleted(MonotonicMs(u64::MAX), || false);
        let count = |path: &PathBuf| {
            disk::list(path).unwrap().iter().filter(|name| path.join(name).is_dir()).count()
        };
        self.paths.each_ref().map(count)
    }
}

/// Appends a record whose value is its offset, under one of four keys.
fn append_next(log: &Log) -> Option<Offset> {
    let offset = log.log_end_offset().0;
    let batch = batch_of(&[(&(offset % 4).to_string(), Some(&offset.to_string()), NOW.0)]);
    log.append_as_leader(&[batch], EPOCH, NOW).ok().map(|it| it.last_offset.plus(1))
}

fn offsets(log: &Log) -> Vec<i64> {
    let found = texts(&read_all(log, log.log_start_offset(), 300));
    assert!(found.iter().all(|(offset, text)| *text == offset.to_string()), "{found:?}");
    found.into_iter().map(|(offset, _)| offset).collect()
}

fn finish(dirs: &LogDirs) {
    assert!((0..1000).any(|_| dirs.move_on(500, NOW).is_none()), "the move ends");
}

#[test]
fn a_log_moves_there_and_back_while_it_is_written_synced_and_read() {
    let disks = Disks::new(config());
    let dirs = disks.open();
    let (log, done) = (dirs.get(&partition()).unwrap(), AtomicBool::new(false));
    std::thread::scope(|scope| {
        scope.spawn(|| {
            while !done.load(Ordering::Relaxed) {
                let end = append_next(&log).expect("no append fails");
                assert_eq!(crate::sync_together(&[&log])[0].as_ref().ok(), Some(&end));
                assert_eq!(texts(&read_all(&log, end.plus(-5), 300)).len(), 5);
            }
        });
        for to in [1, 0, 1] {
            disks.request(&dirs, to).unwrap();
            while dirs.move_on(1 << 20, NOW).is_some() {}
        }
        done.store(true, Ordering::Relaxed);
    });
    assert_eq!((dirs.number_of(&log), disks.folders(&dirs)), (1, [0, 1]));
    let all: Vec<i64> = (0..log.log_end_offset().0).collect();
    drop((dirs, log));
    assert_eq!(offsets(&disks.open().get(&partition()).unwrap()), all);
}

/// With a kill, or with one error of either disk.
#[test]
fn whichever_call_fails_the_next_start_has_the_log_once_with_all_that_was_synced() {
    for ends in [true, false] {
        for fails_at in 0.. {
            let disks = Disks::new(config());
            let faults = Arc::new(Countdown { fails_at, ends, ..Countdown::default() });
            let mut synced = Offset(20);
            let dirs = disks.open_on(&Disk::with_faults(faults.clone())).ok();
            if let Some((dirs, log)) = dirs.and_then(|it| it.get(&partition()).map(|log| (it, log)))
            {
                let mut moves = disks.request(&dirs, 1).is_ok();
                while moves {
                    moves = dirs.move_on(2000, NOW).is_some();
                    append_next(&log);
                    synced = log.sync().unwrap_or(synced);
                }
            }
            let dirs =
                disks.open_on(&Disk::new(64)).unwrap_or_else(|it| panic!("{faults:?}: {it}"));
            finish(&dirs);
            let log = dirs.get(&partition()).unwrap_or_else(|| panic!("{faults:?}"));
            assert!(log.log_end_offset() >= synced, "{faults:?}");
            assert!(offsets(&log).into_iter().eq(0..log.log_end_offset().0), "{faults:?}");
            if faults.calls.load(Ordering::Relaxed) <= fails_at {
                assert_eq!(disks.folders(&dirs), [0, 1]);
                break;
            }
        }
    }
}

#[test]
fn what_is_compacted_cut_and_deleted_meanwhile_stays_so_also_after_a_kill() {
    let disks = Disks::new(compacted());
    let dirs = disks.open();
    let log = dirs.get(&partition()).unwrap();
    disks.request(&dirs, 1).unwrap();
    assert_eq!(dirs.move_on(700, NOW), Some(700));
    let run = CompactionRun { now: NOW, up_to: Offset(20), map_bytes: 1 << 16, pace: &|_, _| true };
    dirs.compact(&log, &run).unwrap().expect("it is compacted");
    dirs.move_on(100, NOW);
    dirs.truncate(&log, Offset(18), NOW).unwrap();
    assert!((0..3).all(|_| append_next(&log).is_some()));
    let before = offsets(&log);
    log.set_log_start_offset(Offset(before[1])).unwrap();
    finish(&dirs);
    assert!(before.len() < 21 && offsets(&log) == before[1..] && dirs.number_of(&log) == 1);
    drop((dirs, log));
    assert_eq!(offsets(&disks.open().get(&partition()).unwrap()), before[1..]);
}

#[test]
fn a_move_is_shown_goes_on_after_a_start_and_can_be_called_off() {
    let disks = Disks::new(config());
    let dirs = disks.open();
    disks.request(&dirs, 1).unwrap();
    dirs.move_on(100, NOW);
    let shown = FutureLog { partition: partition(), bytes: 100, lag: 20 };
    assert_eq!(dirs.describe()[1].futures, [shown]);
    drop(dirs);
    let dirs = disks.open();
    assert_eq!((dirs.describe()[1].futures.len(), disks.folders(&dirs)), (1, [1, 1]));
    disks.request(&dirs, 0).unwrap();
    assert_eq!((dirs.move_on(100, NOW), disks.folders(&dirs)), (None, [1, 0]));
    assert!(dirs.describe()[1].futures.is_empty());
}

#[test]
fn a_log_that_is_deleted_takes_its_copy_along_and_its_successor_goes_where_it_is_wanted() {
    let disks = Disks::new(config());
    let dirs = disks.open();
    disks.request(&dirs, 1).unwrap();
    dirs.move_on(100, NOW);
    dirs.delete(&partition(), MonotonicMs(0)).unwrap();
    finish(&dirs);
    assert_eq!(disks.folders(&dirs), [0, 0]);
    assert_eq!(disks.request(&dirs, 1), Err(ErrorCode::ReplicaNotAvailable));
    let log = dirs.create(&partition(), TOPIC_ID, disks.config.clone()).unwrap();
    assert_eq!(dirs.number_of(&log), 1);
    disks.request(&dirs, 0).unwrap();
    finish(&dirs);
    assert_eq!((append_next(&log), disks.folders(&dirs)), (Some(Offset(1)), [1, 0]));
}

#[test]
fn producers_are_known_in_the_new_directory_also_after_a_kill() {
    let disks = Disks::new(config());
    let dirs = disks.open();
    let log = dirs.get(&partition()).unwrap();
    append(&log, &idempotent(7, 0, 0, 1));
    disks.request(&dirs, 1).unwrap();
    finish(&dirs);
    assert!(append(&log, &idempotent(7, 0, 0, 1)).duplicate);
    drop((dirs, log));
    assert!(append(&disks.open().get(&partition()).unwrap(), &idempotent(7, 0, 0, 1)).duplicate);
}
