//! The checkpoints of each directory, and the operations that must wait for one.
//!
//! Called by the server's housekeeping, one directory at a time, by code that removes records, and
//! by `load` and `close`.

use super::{Dir, LogDirs};
use crate::checkpoint;
use crate::error::StorageError;
use crate::log::Log;
use crate::names;
use gofka_core::ids::{Offset, TopicPartition};
use gofka_core::time::TimestampMs;
use std::sync::Arc;
use std::sync::atomic::Ordering;

pub(super) type Offsets = Vec<(TopicPartition, Offset)>;

impl LogDirs {
    /// Writes the checkpoints of a directory, counted from zero: recovery points, log start
    /// offsets, cleaner offsets, and the high watermarks that `high_watermark` returns. With
    /// separate calls, no directory waits for a slow one.
    pub fn checkpoint(
        &self,
        number: usize,
        high_watermark: impl Fn(&TopicPartition) -> Option<Offset>,
    ) -> Result<(), StorageError> {
        let _places = self.places.read_recursive();
        if_online(&self.dirs[number], |dir| {
            checkpoint_dir(dir, &self.logs_in(dir), &high_watermark, is_open)
        })
    }

    /// Writes the recovery points of a directory if one has moved, because a recovery has to read
    /// everything above them. Costs almost nothing if nothing was synced.
    pub fn checkpoint_recovery_points(&self, number: usize) -> Result<(), StorageError> {
        let _places = self.places.read_recursive();
        if_online(&self.dirs[number], |dir| {
            if !dir.health.take_synced_more() {
                return Ok(());
            }
            let written = write_recovery_points(dir, &self.logs_in(dir), is_open);
            written.inspect_err(|_| dir.health.note_synced_more())
        })
    }

    /// Cuts a log back so that it ends at `offset`, or before it where that is inside a batch. Its
    /// recovery point is lowered before, for what is appended from there on is not on the disk yet.
    pub fn truncate(
        &self,
        log: &Log,
        offset: Offset,
        now: TimestampMs,
    ) -> Result<(), StorageError> {
        let said = [names::RECOVERY_POINTS, names::CLEANER_OFFSETS];
        self.after_lowering(&said, log, offset, || log.truncate_to(offset, now))
    }

    /// Removes all records of a log, so that it begins and ends at `offset`.
    pub fn truncate_fully_and_start_at(
        &self,
        log: &Log,
        offset: Offset,
        now: TimestampMs,
    ) -> Result<(), StorageError> {
        let said = [names::RECOVERY_POINTS, names::LOG_STARTS, names::CLEANER_OFFSETS];
        self.after_lowering(&said, log, offset, || log.truncate_fully_and_start_at(offset, now))
    }

    /// Runs `work` once no checkpoint of `names` has an offset above `offset` for `log`.
    fn after_lowering(
        &self,
        names: &[&'static str],
        log: &Log,
        offset: Offset,
        work: impl FnOnce() -> Result<(), StorageError>,
    ) -> Result<(), StorageError> {
        let _places = self.places.read_recursive();
        let _outside = self.leave_journal(log)?;
        let dir = self.dir_of(log);
        let _alone = dir.recovery_points.lock();
        // Until the log is truncated, no other thread may write its old recovery point.
        let mut written = dir.written.lock();
        let mut lower = |offset: Offset| {
            for name in names {
                let Some(points) = written.get_mut(name) else { continue };
                let found = points.binary_search_by(|(known, _)| known.cmp(&log.partition));
                let Some(at) = found.ok().filter(|at| points[*at].1 > offset) else { continue };
                let mut lowered = points.clone();
                lowered[at].1 = offset;
                let stored = store_lowered(dir, name, points, lowered);
                stored.map_err(|error| dir.health.judge_write(error))?;
            }
            Ok(())
        };
        lower(offset)?;
        work()?;
        // The log ends earlier if `offset` was inside a batch, or in a gap of a compacted log.
        lower(log.log_end_offset())
    }

    /// Writes the log start offsets of a directory, so that what DeleteRecords removed stays
    /// removed.
    pub fn checkpoint_log_starts(&self, number: usize) -> Result<(), StorageError> {
        let _places = self.places.read_recursive();
        if_online(&self.dirs[number], |dir| {
            write(dir, names::LOG_STARTS, || log_starts(&self.logs_in(dir), is_open))
        })
    }

    /// Removes a log that is about to be created from the checkpoints: the recovery point and start
    /// offset of an earlier log with its name do not apply to it.
    pub(super) fn forget(&self, dir: &Dir, partition: &TopicPartition) -> Result<(), StorageError> {
        if_online(dir, |dir| {
            for name in CHECKPOINTS {
                let mut written = dir.written.lock();
                let Some(offsets) = written.get_mut(name) else { continue };
                if find(offsets, partition).is_none() {
                    continue;
                }
                // All that are gone at once, for they may come back together.
                let logs = self.logs.read();
                let mut still = offsets.clone();
                still.retain(|(known, _)| known != partition && logs.contains_key(known));
                drop(logs);
                store(dir, name, &still)?;
                *offsets = still;
            }
            Ok(())
        })
    }

    /// Lowers the recovery points of logs that turned out to end before: what is appended from
    /// here on is not on the disk yet.
    pub(super) fn lower_recovery_points(&self) -> Result<(), StorageError> {
        self.each_online(|dir| {
            let mut written = dir.written.lock();
            let Some(points) = written.get_mut(names::RECOVERY_POINTS) else { return Ok(()) };
            let logs = self.logs.read();
            let mut lowered = points.clone();
            for (partition, point) in &mut lowered {
                let end = logs.get(partition).map(|log| log.log_end_offset());
                *point = end.map_or(*point, |end| end.min(*point));
            }
            drop(logs);
            store_lowered(dir, names::RECOVERY_POINTS, points, lowered)
        })
    }

    /// Writes something in each directory that works; one of the errors. A transient one comes
    /// first, because the others have taken their directories offline.
    pub(super) fn each_online(
        &self,
        work: impl Fn(&Dir) -> Result<(), StorageError>,
    ) -> Result<(), StorageError> {
        let errors = self.dirs.iter().filter_map(|dir| if_online(dir, &work).err());
        errors.max_by_key(StorageError::is_transient).map_or(Ok(()), Err)
    }

    /// High watermarks as they were last checkpointed before this start.
    pub fn checkpointed_high_watermark(&self, partition: &TopicPartition) -> Option<Offset> {
        self.high_watermarks.read().get(partition).copied()
    }
}

/// More files than this are synced by syncing their file system: the other way round, a stop would
/// wait for whatever other processes have written there, seconds at times.
pub(super) const SYNCED_ONE_BY_ONE: usize = 256;

const CHECKPOINTS: [&str; 4] =
    [names::RECOVERY_POINTS, names::LOG_STARTS, names::HIGH_WATERMARKS, names::CLEANER_OFFSETS];

/// Writes something in a directory, if it works.
fn if_online(
    dir: &Dir,
    work: impl FnOnce(&Dir) -> Result<(), StorageError>,
) -> Result<(), StorageError> {
    if dir.health.offline().is_some() {
        return Ok(());
    }
    work(dir).map_err(|error| dir.health.judge_write(error))
}

/// Logs are looked up before a checkpoint is written; one that was deleted meanwhile must not get
/// into it, or a new log of its name would inherit its offsets.
pub(super) fn is_open(log: &Log) -> bool {
    !matches!(log.check_usable(), Err(StorageError::Closed))
}

pub(super) fn checkpoint_dir(
    dir: &Dir,
    logs: &[Arc<Log>],
    high_watermark: &impl Fn(&TopicPartition) -> Option<Offset>,
    which: fn(&Log) -> bool,
) -> Result<(), StorageError> {
    write_recovery_points(dir, logs, which)?;
    write(dir, names::LOG_STARTS, || log_starts(logs, which))?;
    write(dir, names::HIGH_WATERMARKS, || known(logs, high_watermark, which))?;
    write(dir, names::CLEANER_OFFSETS, || first_dirty(logs, which))
}

/// How far logs are compacted, also those that are not any more: they keep their holes.
pub(super) fn first_dirty(logs: &[Arc<Log>], which: fn(&Log) -> bool) -> Offsets {
    let compacted = |log: &&Arc<Log>| log.was_compacted() && which(log);
    let first_dirty = |log: &Arc<Log>| (log.partition().clone(), log.first_dirty());
    logs.iter().filter(compacted).map(first_dirty).collect()
}

pub(super) fn write_recovery_points(
    dir: &Dir,
    logs: &[Arc<Log>],
    which: fn(&Log) -> bool,
) -> Result<(), StorageError> {
    let _alone = dir.recovery_points.lock();
    // Taken before the epochs are stored, so the epochs of all earlier records are then on disk.
    let points: Vec<Offset> = logs.iter().map(|log| log.recovery_point()).collect();
    store_epochs(dir, logs)?;
    let listed = logs.iter().zip(points.iter().copied()).filter(|(log, _)| which(log));
    dir.segment_list.lock().store(&dir.health, listed)?;
    dir.lacks_summaries.store(true, Ordering::Relaxed);

    let stored = || {
        let all = logs.iter().zip(&points).filter(|(log, _)| which(log));
        // One may have been cut since.
        all.map(|(log, point)| (log, log.recovery_point().min(*point)))
    };
    write(dir, names::RECOVERY_POINTS, || {
        stored().map(|(log, point)| (log.partition().clone(), point)).collect()
    })?;
    dir.health.new_segments().remove_listed(stored())
}

/// Puts the leader epochs and the manifests that have changed on the disk.
pub(super) fn store_epochs(dir: &Dir, logs: &[Arc<Log>]) -> Result<(), StorageError> {
    // The copy of one that moves here gets its epochs by itself; where it comes from may be full.
    let here = logs.iter().filter(|log| Arc::ptr_eq(&log.health, &dir.health));
    let changed: Vec<&Arc<Log>> = here.filter(|log| log.has_unstored_changes()).collect();
    let many = changed.len() > SYNCED_ONE_BY_ONE;
    let file_system = dir.health.file_system().filter(|_| many);
    for log in &changed {
        // Keeps the directory from being renamed.
        let _not_deleted = log.syncing.lock();
        if is_open(log) {
            log.store_epochs_and_manifest(file_system.is_none())?;
        }
    }
    match file_system {
        Some(file_system) => dir.health.sync_file_system(file_system),
        None => Ok(()),
    }
}

pub(super) fn known(
    logs: &[Arc<Log>],
    high_watermark: &impl Fn(&TopicPartition) -> Option<Offset>,
    which: fn(&Log) -> bool,
) -> Offsets {
    let known = |log: &Arc<Log>| {
        // In this order: the name may be that of a new log by now.
        let offset = high_watermark(log.partition())?;
        which(log).then(|| (log.partition().clone(), offset))
    };
    logs.iter().filter_map(known).collect()
}

pub(super) fn find(offsets: &Offsets, partition: &TopicPartition) -> Option<Offset> {
    // Sorted, as the logs are.
    let at = offsets.binary_search_by(|(known, _)| known.cmp(partition)).ok()?;
    Some(offsets[at].1)
}

/// The fallback for stale recovery points on a full disk. Without them, a recovery reads all of
/// each log, and takes no gap for a loss.
pub(super) fn remove_recovery_points(dir: &Dir) -> Result<(), StorageError> {
    let (disk, root) = (dir.health.disk(), dir.health.path());
    disk.remove(&root.join(names::RECOVERY_POINTS))?;
    disk.sync_dir(root)
}

/// Writes a checkpoint whose offsets are lower than those that are written.
fn store_lowered(
    dir: &Dir,
    name: &str,
    points: &mut Offsets,
    lowered: Offsets,
) -> Result<(), StorageError> {
    if lowered == *points {
        return Ok(());
    }
    match store(dir, name, &lowered) {
        Err(StorageError::Full { .. }) if name == names::RECOVERY_POINTS => {
            remove_recovery_points(dir)?;
            points.clear();
        }
        stored => {
            stored?;
            *points = lowered;
        }
    }
    Ok(())
}

/// Log start offsets that the first segment's name does not show, or that `compacted_start` would
/// take for a mistake.
pub(super) fn log_starts(logs: &[Arc<Log>], which: fn(&Log) -> bool) -> Offsets {
    let is_in_doubt = |log: &Log| log.was_compacted() && log.log_start_offset() > Offset::ZERO;
    let is_needed = |log: &Log| log.start_is_inside_a_segment() || is_in_doubt(log);
    let raised = logs.iter().filter(|log| is_needed(log) && which(log));
    raised.map(|log| (log.partition().clone(), log.log_start_offset())).collect()
}

/// Writes a checkpoint unless it is unchanged.
pub(super) fn write(
    dir: &Dir,
    name: &'static str,
    offsets: impl FnOnce() -> Offsets,
) -> Result<(), StorageError> {
    let mut written = dir.written.lock();
    let offsets = offsets();
    if written.get(name) == Some(&offsets) {
        return Ok(());
    }
    store(dir, name, &offsets)?;
    written.insert(name, offsets);
    Ok(())
}

fn store(dir: &Dir, name: &str, offsets: &Offsets) -> Result<(), StorageError> {
    let (disk, path) = (dir.health.disk(), dir.health.path().join(name));
    if name == names::CLEANER_OFFSETS {
        // Kafka puts those of all directories together, where no partition may come twice, as the
        // checksum would. They hide nothing.
        let lines = offsets.iter().map(checkpoint::offset_line);
        return checkpoint::write_lines(disk, &path, lines, true);
    }
    checkpoint::write_offsets(disk, &path, offsets)
}
