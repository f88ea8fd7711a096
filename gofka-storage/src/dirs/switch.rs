//! The end of a move: the copy replaces the log's files, and the log keeps its leader, its
//! producers and its readers.
//!
//! Called by `future_logs`, and by `load`. While the log's writer is paused, each step is synced
//! before the next one:
//!
//! 1. the copy is completed; it has had a mark from the beginning
//! 2. it gets the log's name
//! 3. the old directory is renamed to be deleted
//! 4. the mark is removed, and appends resume
//!
//! **Invariant:** nothing was ever appended to a directory that has the mark. So a start that finds
//! one under a log's name begins its move again where another directory has the log, and else takes
//! it; of two with a mark, the one whose move began later. Where the third step may or may not be
//! on the disk, the old directory goes offline and both stay.

use super::checkpoints::{first_dirty, is_open, log_starts, write, write_recovery_points};
use super::moves::Move;
use super::preflight::may_be_same;
use super::{Dir, LogDirs, is_unused_copy};
use crate::error::StorageError;
use crate::future_copy::Failure;
use crate::health::DirHealth;
use crate::journal::JournaledBatches;
use crate::log::{LoadedLog, Log, LogLocation, Writer, note_ends};
use crate::names;
use crate::recovery::{self, RecoveryInput};
use crate::segment::Growth;
use gofka_core::ids::TopicPartition;
use gofka_core::time::{MonotonicMs, TimestampMs};
use std::collections::BTreeSet;
use std::fs::File;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// How long a switch waits for checkpoint writers before it retries in the next step.
const PLACES_WAIT: Duration = Duration::from_millis(100);

impl LogDirs {
    /// Whether the log has moved; not where the copy has fallen behind by more than `budget`.
    pub(super) fn switch(
        &self,
        one: &mut Move,
        budget: &mut u64,
        now: TimestampMs,
    ) -> Result<bool, Failure> {
        let Some(_places) = self.places.try_write_for(PLACES_WAIT) else { return Ok(false) };
        let (log, target) = (Arc::clone(&one.log), &self.dirs[one.to]);
        let _outside = self.leave_journal(&log).map_err(Failure::Source)?;
        let _alone = log.abort_compaction();
        self.announce(target, &log)?;
        if !one.catch_up(budget)? {
            return Ok(false);
        }
        let _no_sync = log.syncing.lock();
        let mut writer = log.writer.lock();
        log.check_usable().map_err(Failure::Source)?;
        one.copy.complete(&log, &writer)?;
        let (disk, folder) =
            (target.health.disk(), target.health.path().join(log.partition.to_string()));
        disk.rename(&one.copy.folder, &folder)?;
        one.copy.folder = folder;
        disk.sync_dir(target.health.path())?;
        let opened = open_copy(target, &log, &one.copy.folder, now)?;
        target.health.confirm_sync().map_err(|error| target.health.judge_sync(error))?;
        let source = Arc::clone(&log.health);
        // Beyond the next step, a lack of open files would take a directory offline.
        let old_root = disk.open_dir(source.path()).map_err(Failure::Source)?;
        let new_folder = disk.open_dir(&one.copy.folder)?;
        let left = source.path().join(names::renamed_folder(&log.partition, "delete"));
        let mut segments = log.segments.write();
        leave(&source, &old_root, &log.dir, &left)?;
        segments.iter().for_each(|segment| segment.retire());
        note_ends(&opened.segments, opened.end);
        *segments = opened.segments;
        self.dir_of(&log).log_count.fetch_sub(1, Ordering::Relaxed);
        target.log_count.fetch_add(1, Ordering::Relaxed);
        log.dir.move_to(one.to, self.dirs.len(), one.copy.folder.clone());
        log.health.move_to(one.to, self.dirs.len(), Arc::clone(&target.health));
        target.health.note_synced_more();
        drop(segments);
        take_files(&mut writer, opened.writer);
        // There is no way back: a directory that fails from here on goes offline.
        match remove_mark(target, &new_folder, &log.dir) {
            Ok(()) => self.remove_later(left, &source, MonotonicMs::default()),
            Err(error) => drop(target.health.fail(&error)),
        }
        drop(writer);
        // A thread that has deleted records meanwhile takes the log for one of the other directory.
        let starts =
            write(target, names::LOG_STARTS, || log_starts(&self.logs_in(target), is_open));
        let _judged = starts.map_err(|error| target.health.judge_write(error));
        Ok(true)
    }

    /// Adds a log that is about to arrive to the checkpoints of `target`.
    fn announce(&self, target: &Dir, log: &Arc<Log>) -> Result<(), Failure> {
        log.check_usable().map_err(Failure::Source)?;
        self.forget(target, &log.partition)?;
        let mut logs = self.logs_in(target);
        logs.insert(logs.partition_point(|it| it.partition < log.partition), Arc::clone(log));
        write(target, names::CLEANER_OFFSETS, || first_dirty(&logs, is_open))?;
        write_recovery_points(target, &logs, is_open)?;
        Ok(write(target, names::LOG_STARTS, || log_starts(&logs, is_open))?)
    }

    /// Whether a start takes the marked `folder` for the log of `partition`, see above. Not while a
    /// directory is offline, which may have the log. `taken` gathers the partitions whose copies
    /// this start has made their logs.
    pub(super) fn is_the_log(
        &self,
        dir: &Dir,
        partition: &TopicPartition,
        folder: &Path,
        taken: &mut BTreeSet<TopicPartition>,
    ) -> Result<bool, StorageError> {
        let others = || self.online().filter(|other| !Arc::ptr_eq(&other.health, &dir.health));
        let mut namesakes = others().map(|other| other.health.path().join(partition.to_string()));
        let began = |it: &Path| it.join(names::UNUSED_COPY).metadata().ok()?.modified().ok();
        let is_later = |other: &Path| began(other).is_none_or(|at| Some(at) >= began(folder));
        if let Some(log) =
            namesakes.find(|other| other.is_dir() && may_be_same(folder, other) && is_later(other))
        {
            let is_outdated = is_unused_copy(&log) || taken.contains(partition);
            // Under the name that it had while it grew, `resume_moves` finds it.
            let future = dir.health.path().join(names::renamed_folder(partition, "future"));
            if is_outdated || dir.health.disk().rename(folder, &future).is_err() {
                self.rename_to_delete(&dir.health, partition, folder, MonotonicMs::default())?;
            }
            return Ok(false);
        }
        for other in others() {
            // After a kill, the third step may be in memory only.
            if let Err(error) = other.health.disk().sync_dir(other.health.path()) {
                other.health.fail(&error);
            }
        }
        if self.is_any_offline() {
            return Ok(false);
        }
        taken.insert(partition.clone());
        remove_mark(dir, &dir.health.disk().open_dir(folder)?, folder).map(|()| true)
    }
}

/// The third step. If the disk is too full to rename `folder`, it stays the log: if it were removed
/// instead, a start after a crash would take its remains for the log.
fn leave(source: &DirHealth, root: &File, folder: &Path, left: &Path) -> Result<(), Failure> {
    source.disk().rename(folder, left).map_err(|error| match error {
        StorageError::Full { .. } => Failure::Source(error),
        _ => Failure::Undecided(source.fail(&error)),
    })?;
    let synced = source.disk().sync_open_dir(root, source.path());
    let synced = synced.and_then(|()| source.confirm_sync());
    synced.map_err(|error| Failure::Undecided(source.fail(&source.judge_sync(error))))
}

/// The fourth step; `open` is `folder`.
fn remove_mark(dir: &Dir, open: &File, folder: &Path) -> Result<(), StorageError> {
    dir.health.disk().remove(&folder.join(names::UNUSED_COPY))?;
    dir.health.disk().sync_open_dir(open, folder)?;
    dir.health.confirm_sync()
}

/// Opens the copy as a start after a clean stop would.
fn open_copy(
    target: &Dir,
    log: &Log,
    folder: &Path,
    now: TimestampMs,
) -> Result<LoadedLog, Failure> {
    let place =
        LogLocation { dir: folder.to_owned(), health: Arc::clone(&target.health), ..log.place() };
    let listed = log.listed_segments(log.log_end_offset());
    let before = RecoveryInput {
        clean: true,
        recovery_point: log.log_end_offset(),
        listed: &listed,
        start: log.log_start_offset(),
        compacted: log.was_compacted(),
        now,
        ..RecoveryInput::UNKNOWN
    };
    let opened =
        recovery::load_files(&place, before, JournaledBatches::NONE).map_err(
            |error| match error {
                // It was copied as it is.
                StorageError::Corrupt { .. } => Failure::Source(error),
                other => Failure::Target(other),
            },
        )?;
    let bytes: u64 = opened.segments.iter().map(|segment| segment.size()).sum();
    let own: u64 = log.all_segments().iter().map(|segment| segment.size()).sum();
    if (opened.end, bytes) != (log.log_end_offset(), own) {
        let what = "the copy of the log differs from the original in size or end offset";
        return Err(Failure::Source(StorageError::corrupt(&log.dir, what)));
    }
    Ok(opened)
}

/// Gives `writer` the file state of `opened`, and keeps its record state.
fn take_files(writer: &mut Writer, opened: Writer) {
    let Growth { first_append, first_timestamp, .. } = writer.growth;
    writer.growth = Growth { first_append, first_timestamp, ..opened.growth };
    for slot in std::mem::replace(&mut writer.dirty, opened.dirty) {
        slot.unpin();
    }
    writer.active_is_dirty = opened.active_is_dirty;
    writer.new_entries = opened.new_entries;
    writer.last_snapshot = opened.last_snapshot;
    writer.index_files = opened.index_files;
    writer.summarized = None;
}
