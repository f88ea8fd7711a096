//! The end of a move: the copy takes the place of the log's files, and the log goes on as it was,
//! with its leader, its producers and its readers.
//!
//! Called by `future_logs`, and by `load`. While the log's writer rests, each step is synced before
//! the next one:
//!
//! 1. the copy is completed; it has had a mark from the beginning
//! 2. it gets the log's name
//! 3. the old folder is renamed to be deleted
//! 4. the mark is removed, and appends go on
//!
//! **Invariant:** nothing was ever appended to a folder that has the mark. So a start that finds
//! one under a log's name deletes it where another directory has the log, and else takes it.

use super::checkpoints::{first_dirty, is_open, log_starts, write, write_recovery_points};
use super::future_logs::Move;
use super::{Dir, LogDirs};
use crate::error::StorageError;
use crate::future_copy::Failure;
use crate::log::{LoadedLog, Log, LogPlace, Writer, note_ends};
use crate::names;
use crate::recovery::{self, RecoveryInput};
use crate::segment::Growth;
use gofka_core::ids::TopicPartition;
use gofka_core::time::{MonotonicMs, TimestampMs};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// How long a switch waits for those who write checkpoints, before it leaves it to the next step.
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
        let _alone = log.abort_compaction();
        self.announce(target, &log)?;
        let _no_sync = log.syncing.lock();
        if !one.catch_up(budget)? {
            return Ok(false);
        }
        let mut writer = log.writer.lock();
        log.check_usable().map_err(Failure::Source)?;
        one.copy.complete(&log, &writer)?;
        let (disk, folder) =
            (target.health.disk(), target.health.path().join(log.partition.to_string()));
        disk.rename(&one.copy.folder, &folder)?;
        one.copy.folder = folder;
        disk.sync_dir(target.health.path())?;
        let opened = open_copy(target, &log, &one.copy.folder, now)?;
        let source = Arc::clone(&log.health);
        let left = source.path().join(names::renamed_folder(&log.partition, "delete"));
        let mut segments = log.segments.write();
        disk.rename(&log.dir, &left).map_err(Failure::Source)?;
        segments.iter().for_each(|segment| segment.retire());
        note_ends(&opened.segments, opened.end);
        *segments = opened.segments;
        log.dir.move_to(one.to, self.dirs.len(), one.copy.folder.clone());
        log.health.move_to(one.to, self.dirs.len(), Arc::clone(&target.health));
        drop(segments);
        take_files(&mut writer, opened.writer);
        // There is no way back: a directory that fails from here on goes offline.
        match disk.sync_dir(source.path()) {
            Ok(()) => self.remove_later(left, &source, MonotonicMs::default()),
            Err(error) => drop(source.fail(&error)),
        }
        if let Err(error) = remove_mark(target, &log.dir) {
            target.health.fail(&error);
        }
        drop(writer);
        // Who has deleted records meanwhile takes the log for the other directory's.
        let starts =
            write(target, names::LOG_STARTS, || log_starts(&self.logs_in(target), is_open));
        let _judged = starts.map_err(|error| target.health.judge_write(error));
        Ok(true)
    }

    /// Has the checkpoints of `target` tell of a log that is about to be there.
    fn announce(&self, target: &Dir, log: &Arc<Log>) -> Result<(), Failure> {
        {
            // Else it is done below, and a failure is taken for the target's.
            let _not_deleted = log.syncing.lock();
            log.check_usable().and_then(|()| log.store_epochs(true)).map_err(Failure::Source)?;
        }
        self.forget(target, &log.partition)?;
        let mut logs = self.logs_in(target);
        logs.insert(logs.partition_point(|it| it.partition < log.partition), Arc::clone(log));
        write(target, names::CLEANER_OFFSETS, || first_dirty(&logs, is_open))?;
        write_recovery_points(target, &logs, is_open)?;
        Ok(write(target, names::LOG_STARTS, || log_starts(&logs, is_open))?)
    }

    /// Whether a start may take `folder` for the log of `partition`, see above. Not while a
    /// directory is offline, which may have the log.
    pub(super) fn is_the_log(
        &self,
        dir: &Dir,
        partition: &TopicPartition,
        folder: &Path,
    ) -> Result<bool, StorageError> {
        if !folder.join(names::UNUSED_COPY).exists() {
            return Ok(true);
        }
        let others = || self.online().filter(|other| !Arc::ptr_eq(&other.health, &dir.health));
        if others().any(|other| other.health.path().join(partition.to_string()).is_dir()) {
            self.rename_to_delete(&dir.health, partition, folder, MonotonicMs::default())?;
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
        remove_mark(dir, folder).map(|()| true)
    }
}

fn remove_mark(dir: &Dir, folder: &Path) -> Result<(), StorageError> {
    dir.health.disk().remove(&folder.join(names::UNUSED_COPY))?;
    dir.health.disk().sync_dir(folder)
}

/// Opens the copy as a start after a clean stop would.
fn open_copy(
    target: &Dir,
    log: &Log,
    folder: &Path,
    now: TimestampMs,
) -> Result<LoadedLog, Failure> {
    let place =
        LogPlace { dir: folder.to_owned(), health: Arc::clone(&target.health), ..log.place() };
    let before = RecoveryInput {
        clean: true,
        recovery_point: log.log_end_offset(),
        start: log.log_start_offset(),
        compacted: log.was_compacted(),
        now,
        ..RecoveryInput::UNKNOWN
    };
    let opened = recovery::load_files(&place, before).map_err(|error| match error {
        // It was copied as it is.
        StorageError::Corrupt { .. } => Failure::Source(error),
        other => Failure::Target(other),
    })?;
    let bytes: u64 = opened.segments.iter().map(|segment| segment.size()).sum();
    let own: u64 = log.all_segments().iter().map(|segment| segment.size()).sum();
    if (opened.end, bytes) != (log.log_end_offset(), own) {
        let what = "its copy does not end where it ends";
        return Err(Failure::Source(StorageError::corrupt(&log.dir, what)));
    }
    Ok(opened)
}

/// What `writer` knows of files, it takes from `opened`; what it knows of records, it keeps.
fn take_files(writer: &mut Writer, opened: Writer) {
    let Growth { first_append, first_timestamp, .. } = writer.growth;
    writer.growth = Growth { first_append, first_timestamp, ..opened.growth };
    for slot in std::mem::replace(&mut writer.dirty, opened.dirty) {
        slot.unpin();
    }
    writer.active_is_dirty = opened.active_is_dirty;
    writer.new_entries = opened.new_entries;
    writer.last_snapshot = opened.last_snapshot;
}
