//! Offset gaps, which compaction leaves and followers copy. Recovery must not take one for lost
//! records, even if the log is no longer compacted. Two rules ensure that: before the first gap,
//! the cleaner's checkpoint lists the log, and all gaps are below the recovery point.

use super::checkpoints::{find, first_dirty, is_open, write, write_recovery_points};
use super::{Dir, LogDirs};
use crate::compaction::{CompactionOutcome, CompactionRun};
use crate::error::{AppendError, StorageError};
use crate::log::Log;
use crate::names;
use gofka_core::ids::{LeaderEpoch, Offset};
use gofka_core::record::Batch;
use gofka_core::time::TimestampMs;
use std::sync::atomic::Ordering;

impl LogDirs {
    /// Compacts a log of one of the directories; see [`Log::compact`].
    pub fn compact(
        &self,
        log: &Log,
        run: &CompactionRun<'_>,
    ) -> Result<Option<CompactionOutcome>, StorageError> {
        self.prepare_compaction(log, run)?.map_or(Ok(None), |run| log.compact(&run))
    }

    /// The same, however small the dirty part of the log is.
    pub fn compact_any(
        &self,
        log: &Log,
        run: &CompactionRun<'_>,
    ) -> Result<Option<CompactionOutcome>, StorageError> {
        self.prepare_compaction(log, run)?.map_or(Ok(None), |run| log.compact_above(&run, 0.0))
    }

    /// Limits `run` to the recovery point. `None` if nothing can be compacted.
    fn prepare_compaction<'a>(
        &self,
        log: &Log,
        run: &CompactionRun<'a>,
    ) -> Result<Option<CompactionRun<'a>>, StorageError> {
        if !log.config().cleanup_policy.compact {
            return Ok(None);
        }
        // As much as could be compacted, the active segment aside.
        let sealed_end = log.sealed_end(run.up_to);
        if sealed_end == Offset::ZERO {
            return Ok(None);
        }
        let places = self.places.read_recursive();
        let dir = self.dir_of(log);
        let noted = self.note_compacted(dir, log);
        let noted = noted.and_then(|()| self.raise_recovery_point(dir, log, sealed_end));
        let point = noted.map_err(|error| dir.health.judge_write(error))?;
        drop(places);
        Ok(Some(CompactionRun { up_to: run.up_to.min(point), ..*run }))
    }

    /// Appends what the leader has numbered; see [`Log::append_as_follower`]. Where its log has
    /// holes, they are copied, and below the recovery point as well when this returns.
    pub fn append_as_follower(
        &self,
        log: &Log,
        batches: &[Batch],
        now: TimestampMs,
    ) -> Result<Offset, AppendError> {
        self.append_numbered(log, batches, None, now)
    }

    /// The same. A leader that restores records passes its `epoch`, and is refused if a newer one
    /// has begun.
    pub fn append_numbered(
        &self,
        log: &Log,
        batches: &[Batch],
        epoch: Option<LeaderEpoch>,
        now: TimestampMs,
    ) -> Result<Offset, AppendError> {
        let mut end = log.log_end_offset();
        let leaves_hole = |batch: &Batch| {
            let before = std::mem::replace(&mut end, batch.header.next_offset());
            batch.header.base_offset > before
        };
        if !batches.iter().any(leaves_hole) {
            return log.append_numbered(batches, epoch, now);
        }
        let _places = self.places.read_recursive();
        let dir = self.dir_of(log);
        let judge = |error| AppendError::from(dir.health.judge_write(error));
        self.note_compacted(dir, log).map_err(judge)?;

        // Without this mark, a start would take the gap for a flipped bit of an offset.
        let mark = log.dir.join(names::UNFINISHED_GAP);
        dir.health.disk().open(&mark, true).map_err(judge)?;
        let end = log.append_numbered(batches, epoch, now)?;
        self.raise_recovery_point(dir, log, end).map_err(judge)?;
        dir.health.disk().remove(&mark).map_err(judge)?;
        Ok(end)
    }

    pub(super) fn note_compacted(&self, dir: &Dir, log: &Log) -> Result<(), StorageError> {
        if log.was_compacted() {
            return Ok(());
        }
        log.note_compacted();
        let logs = self.logs_in(dir);
        let written = write(dir, names::CLEANER_OFFSETS, || first_dirty(&logs, is_open));
        written.inspect_err(|_| log.published.compacted.store(false, Ordering::Release))
    }

    /// Raises the log's recovery point on disk to at least `wanted`, and returns it.
    pub(super) fn raise_recovery_point(
        &self,
        dir: &Dir,
        log: &Log,
        wanted: Offset,
    ) -> Result<Offset, StorageError> {
        let point = || {
            let written = dir.written.lock();
            let points = written.get(names::RECOVERY_POINTS);
            points.and_then(|points| find(points, &log.partition)).unwrap_or(Offset::ZERO)
        };
        if point() < wanted {
            log.sync()?;
            write_recovery_points(dir, &self.logs_in(dir), is_open)?;
        }
        Ok(point())
    }
}
