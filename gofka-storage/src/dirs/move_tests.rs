//! A log moves between two directories while it is written, and the process ends at any moment.

use super::*;
use crate::compaction::CompactionRun;
use crate::disk;
use crate::disk::Disk;
use crate::disk::{Faults, Operation};
use crate::error::StorageError;
use crate::testing::*;
use gofka_core::config::TopicConfig;
use gofka_core::error::ErrorCode;
use gofka_core::ids::TopicId;
use gofka_core::time::MonotonicMs;
use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

/// Lets this many calls that change a disk pass. The next one fails, and with `ends` so do all
/// later ones.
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

/// Fails each such call on a path that ends so, once it is armed.
#[derive(Debug, Default)]
struct Trap(Mutex<Vec<(Operation, PathBuf, io::ErrorKind)>>);

impl Trap {
    fn arm(&self, operation: Operation, end: &str, kind: io::ErrorKind) {
        self.0.lock().push((operation, end.into(), kind));
    }
}

impl Faults for Trap {
    fn check(&self, operation: Operation, path: &Path, len: usize) -> io::Result<usize> {
        let armed = self.0.lock();
        let found = armed.iter().find(|(it, end, _)| *it == operation && path.ends_with(end));
        found.map_or(Ok(len), |(.., kind)| Err((*kind).into()))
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
        let root = crate::testing::memory_dir();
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

    /// With a move to the second one that has not copied anything yet.
    fn moving(&self) -> (LogDirs, Arc<Log>, Arc<Trap>) {
        let trap = Arc::new(Trap::default());
        let dirs = self.open_on(&Disk::with_faults(trap.clone())).unwrap();
        self.request(&dirs, 1).unwrap();
        let log = dirs.get(&partition()).unwrap();
        (dirs, log, trap)
    }

    /// Leaves a whole copy with its mark in the second one, and the log in the first.
    fn break_off(&self) {
        let (dirs, _, trap) = self.moving();
        trap.arm(Operation::Rename, &format!("a/{}", partition()), io::ErrorKind::Other);
        finish(&dirs);
        assert!(is_unused_copy(&self.folder(1)));
    }

    fn folder(&self, number: usize) -> PathBuf {
        self.paths[number].join(partition().to_string())
    }

    /// The directories that are left in each, when all that waits for it is deleted.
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
fn a_new_log_goes_where_the_fewest_are_after_a_start_a_move_and_deletions() {
    let disks = Disks::new(config());
    let dirs = disks.open();
    let place = |index| dirs.number_of(&super::tests::create(&dirs, "new", index));
    assert_eq!(place(0), 1);
    disks.request(&dirs, 1).unwrap();
    finish(&dirs);
    assert_eq!([1, 2, 3, 4].map(place), [0, 0, 0, 1]);
    for gone in [partition(), TopicPartition::new("new", 0)] {
        dirs.delete(&gone, MonotonicMs::default()).unwrap();
    }
    assert_eq!([5, 6, 7].map(place), [1, 1, 0]);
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
            let (mut synced, mut was_asked) = (Offset(20), false);
            let dirs = disks.open_on(&Disk::with_faults(faults.clone())).ok();
            if let Some((dirs, log)) = dirs.and_then(|it| it.get(&partition()).map(|log| (it, log)))
            {
                was_asked = disks.request(&dirs, 1).is_ok();
                let mut moves = was_asked;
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
            if ends && was_asked {
                assert_eq!(dirs.number_of(&log), 1, "no kill ends a move: {faults:?}");
            }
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
fn a_move_is_shown_resumes_after_a_start_and_can_be_cancelled() {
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

#[test]
fn the_old_directory_stays_until_the_new_disk_has_confirmed_all_and_the_mark_is_gone() {
    for (operation, end, left_in) in
        [(Operation::SetLength, "b", 0), (Operation::Remove, names::UNUSED_COPY, 1)]
    {
        let disks = Disks::new(config());
        let (dirs, log, trap) = disks.moving();
        if dirs.dirs[1].health.file_system().is_none() {
            dirs.dirs[1].health.open_any_file_system();
        }
        trap.arm(operation, end, io::ErrorKind::Other);
        finish(&dirs);
        assert_eq!((dirs.number_of(&log), disks.folders(&dirs)[0]), (left_in, 1));
        assert!(dirs.describe()[1].offline.is_some());
        assert_eq!(disks.folder(1).exists(), left_in == 1, "no stale copy keeps the name");
    }
}

#[test]
fn nothing_is_appended_while_the_old_directory_may_come_back() {
    for comes_back in [true, false] {
        let disks = Disks::new(compacted());
        let (dirs, log, trap) = disks.moving();
        let run =
            CompactionRun { now: NOW, up_to: Offset(20), map_bytes: 1 << 16, pace: &|_, _| true };
        dirs.compact(&log, &run).unwrap().expect("it is compacted");
        let before = offsets(&log);
        trap.arm(Operation::SyncDir, "a", io::ErrorKind::Other);
        finish(&dirs);
        assert!(append_next(&log).is_none() && is_unused_copy(&disks.folder(1)));
        dirs.checkpoint(1, no_watermark).unwrap();
        drop((dirs, log));
        if comes_back {
            let names = disk::list(&disks.paths[0]).unwrap();
            let left = names.iter().find(|name| name.ends_with("-delete")).unwrap();
            std::fs::rename(disks.paths[0].join(left), disks.folder(0)).unwrap();
        }
        let mut dirs = LogDirs::open(&disks.paths, &dir_options()).unwrap();
        dirs.dirs[1].keeps_page_cache = false;
        dirs.load(claim(&disks.config), NOW).unwrap();
        let log = dirs.get(&partition()).unwrap();
        assert_eq!((dirs.number_of(&log), offsets(&log)), (usize::from(!comes_back), before));
    }
}

#[test]
fn what_is_repaired_meanwhile_is_copied_again() {
    let disks = Disks::new(config());
    let (dirs, log, _) = disks.moving();
    let first = log.read(Offset(0), 1 << 20, log.log_end_offset(), true).unwrap();
    let batches = gofka_core::record::split(first.records.load().unwrap()).unwrap();
    let home = Home::new(config());
    let (_source_dirs, source) = home.open();
    source.append_as_follower(&batches, NOW).unwrap();
    let name = names::file(Offset(0), names::LOG);
    let good = std::fs::read(disks.folder(0).join(&name)).unwrap();
    let mut bad = good.clone();
    bad[65] ^= 4;
    std::fs::write(disks.folder(0).join(&name), bad).unwrap();
    assert_eq!(dirs.move_on(100, NOW), Some(100));
    log.verify(Offset(0)..Offset(1), &|_| true).unwrap();
    crate::damage::tests::with_sources(&[&source], |run| dirs.repair(&log, run)).unwrap();
    finish(&dirs);
    assert!(std::fs::read(disks.folder(1).join(&name)).unwrap() == good);
}

#[test]
fn a_copy_does_not_stand_for_a_log_that_is_missing_and_no_new_log_takes_it_over() {
    let disks = Disks::new(config());
    disks.break_off();
    std::fs::remove_dir_all(&disks.paths[0]).unwrap();
    let dirs = LogDirs::open(&disks.paths, &dir_options()).unwrap();
    assert!(!dirs.has_folder(&partition(), &[dirs.dirs[1].id]));
    dirs.dirs[0].health.fail(&StorageError::Closed);
    assert!(dirs.load(claim(&disks.config), NOW).unwrap().is_empty());
    let log = dirs.create(&partition(), TOPIC_ID, disks.config.clone()).unwrap();
    assert!(log.log_end_offset() == Offset(0) && !is_unused_copy(&disks.folder(1)));
}

#[test]
fn a_copy_is_not_deleted_for_the_directory_of_another_topic_with_its_name() {
    let disks = Disks::new(config());
    disks.break_off();
    let other = meta::partition_metadata(TopicId(Uuid::from_u128(987_654)));
    std::fs::write(disks.folder(0).join(names::PARTITION_METADATA), other).unwrap();
    let dirs = LogDirs::open(&disks.paths, &dir_options()).unwrap();
    let claim = |_: &_, id| if id == TOPIC_ID { wants(id, &disks.config) } else { Claim::Deleted };
    dirs.load(claim, NOW).unwrap();
    assert!(offsets(&dirs.get(&partition()).unwrap()).into_iter().eq(0..20));
}

#[test]
fn a_log_leaves_a_disk_that_has_no_space_for_its_epochs() {
    let disks = Disks::new(config());
    let (dirs, log, trap) = disks.moving();
    log.epochs.write().dirty = true;
    let epochs = format!("a/{}/{}.tmp", partition(), names::LEADER_EPOCHS);
    trap.arm(Operation::Create, &epochs, io::ErrorKind::StorageFull);
    finish(&dirs);
    assert_eq!((dirs.number_of(&log), disks.folders(&dirs)), (1, [0, 1]));
}

#[test]
fn of_two_copies_without_a_log_a_start_takes_that_of_the_later_move() {
    for later in [0, 1] {
        let disks = Disks::new(TopicConfig::default());
        disks.break_off();
        for number in [0, 1] {
            let mark = std::fs::File::create(disks.folder(number).join(crate::names::UNUSED_COPY));
            let began = std::time::Duration::from_secs(1 + u64::from(number == later));
            mark.unwrap().set_modified(std::time::UNIX_EPOCH + began).unwrap();
        }
        let dirs = disks.open();
        assert_eq!(dirs.number_of(&dirs.get(&partition()).unwrap()), later);
        assert_eq!(disks.folders(&dirs)[1 - later], 0);
    }
}
