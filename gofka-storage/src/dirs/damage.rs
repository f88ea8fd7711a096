//! Repairs logs, and replaces the logs whose directories are missing at a start.
//!
//! A repair changes only segments below the stored recovery point, as compaction does.

use std::cell::Cell;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use gofka_core::ids::{Offset, TopicId, TopicPartition};
use gofka_core::time::TimestampMs;

use super::checkpoints::find;
use super::{Dir, LogDirs, inspect, meta};
use crate::damage::{RepairError, RepairRun};
use crate::error::StorageError;
use crate::health::DirHealth;
use crate::log::{LoadedLog, Log, LogLocation};
use crate::manifest::LogId;
use crate::names;

impl LogDirs {
    /// Whether a log has found damage since the last call.
    pub fn take_new_damage(&self) -> bool {
        self.dirs[0].health.disk().has_new_damage.swap(false, Ordering::AcqRel)
    }

    /// Copies the damaged offsets of `log` from the sources. The log is whole if this succeeds.
    pub fn repair(&self, log: &Log, run: &RepairRun<'_>) -> Result<(), RepairError> {
        let _alone = log.repairing.lock();
        self.repair_alone(log, run)
    }

    /// Writes the segments of `log` again whose open files another program has removed or replaced.
    /// Closing such a file would lose its records, so this has to precede [`LogDirs::close`].
    pub fn save_removed_segments(
        &self,
        log: &Log,
        high_watermark: &dyn Fn() -> Offset,
        now: TimestampMs,
    ) -> Result<(), RepairError> {
        let removed = log.segments_without_name();
        if removed.is_empty() {
            return Ok(());
        }

        for offset in removed {
            log.verify(offset..offset.plus(1), &|_| true)?;
        }
        let (fetch, is_wanted) = (&|_, _| None, &|| true);
        self.repair(log, &RepairRun { source_count: 0, fetch, is_wanted, high_watermark, now })
    }

    fn repair_alone(&self, log: &Log, run: &RepairRun<'_>) -> Result<(), RepairError> {
        log.check_repairable(run)?;
        log.repair_below(self.prepare_repair(log)?, run)
    }

    /// Gives up the records that no source has, and repairs the others. Reads then skip the lost
    /// offsets. Every source has to respond.
    pub fn accept_loss(&self, log: &Log, run: &RepairRun<'_>) -> Result<(), RepairError> {
        let _alone = log.repairing.lock();
        let lacks_response = Cell::new(false);
        let strict = RepairRun {
            fetch: &|source, from| {
                let records = (run.fetch)(source, from);
                lacks_response.set(lacks_response.get() || records.is_none());
                records
            },
            is_wanted: &|| !lacks_response.get() && (run.is_wanted)(),
            ..*run
        };

        match self.accept_loss_alone(log, &strict) {
            Err(_) if lacks_response.get() => Err(RepairError::NoResponse),
            result => result,
        }
    }

    fn accept_loss_alone(&self, log: &Log, run: &RepairRun<'_>) -> Result<(), RepairError> {
        match self.repair_alone(log, run) {
            Err(RepairError::Unavailable { .. }) if (run.is_wanted)() => {}
            repaired => return repaired,
        }

        log.salvage_below(self.prepare_repair(log)?, run)?;

        log.remember_shortened_segments();
        log.sync_manifest()?;
        let places = self.places.read_recursive();
        self.note_compacted(self.dir_of(log), log)?;
        drop(places);

        log.give_up_below(self.prepare_repair(log)?, run)
    }

    /// Returns the stored recovery point.
    fn prepare_repair(&self, log: &Log) -> Result<Offset, StorageError> {
        log.seal_for_repair()?;

        let _places = self.places.read_recursive();
        let dir = self.dir_of(log);
        let raised = self.raise_recovery_point(dir, log, log.sealed_end(Offset(i64::MAX)));
        raised.map_err(|error| dir.health.judge_write(error))
    }

    /// Notes that a directory of the previous start is gone. Its replacement need not look new,
    /// because a start that was refused has already used it.
    pub fn note_lost_dir(&self) {
        self.has_lost_dir.store(true, Ordering::Relaxed);
    }

    /// Notes that `log` replaces a sole replica of which the start has found neither a directory
    /// nor a recovery point. A crash has just interrupted its creation, unless a disk is new. If
    /// the entries for new segments are lost too, its first offset counts as damaged.
    pub fn note_missing(&self, log: &Log, now: TimestampMs) {
        let mut end = self.end_of_missing(log.topic_id, &log.partition);
        if self.dirs.iter().any(Dir::has_lost_new_segments) {
            end = end.max(Offset(1));
        }
        if end > log.log_end_offset() {
            log.change_damage(|damage| damage.note_lost_end(end, false));
            return self.report_if_shorter(log);
        }

        let is_new = |dir: &Dir| dir.is_new;
        let has_new_disk = self.has_lost_dir.load(Ordering::Relaxed)
            || (self.dirs.iter().any(is_new) && !self.dirs.iter().all(is_new));
        if has_new_disk || self.dirs.iter().all(|dir| dir.keeps_page_cache) {
            log.change_damage(|damage| damage.replaced_at = Some(now));
        }

        if has_new_disk {
            self.has_lost_synced_records.store(true, Ordering::Relaxed);
            tracing::error!(partition = %log.partition,
                "the directory of a partition's only replica is missing, so its log starts empty \
                 and may assign offsets again. Restore the topic, or reset the offsets of its \
                 consumer groups");
        }
    }

    /// Notes how far logs had come at least that a start has not found.
    pub(super) fn note_ends_of_missing(&self, found: impl Iterator<Item = (LogId, Offset)>) {
        let mut ends = self.ends_of_missing.lock();
        for (log, end) in found {
            let known = ends.entry(log).or_default();
            *known = end.max(*known);
        }
    }

    /// How far a log without a directory had come, by the journal and the new segments; zero if
    /// they had no entry of it.
    pub(super) fn end_of_missing(&self, topic_id: TopicId, partition: &TopicPartition) -> Offset {
        let ends = self.ends_of_missing.lock();
        ends.get(&(topic_id, partition.partition)).copied().unwrap_or_default()
    }

    /// Creates an empty log in place of one that had reached `end`.
    pub(super) fn replace_lost_log(
        &self,
        place: LogLocation,
        end: Offset,
        was_closed: bool,
    ) -> Result<Arc<Log>, StorageError> {
        restore_partition_metadata(&place.health, &place.dir, place.topic_id)?;
        let log = Arc::new(Log::assemble(place, LoadedLog::default()));
        log.change_damage(|damage| damage.note_lost_end(end, was_closed));

        let dir = self.dir_of(&log);
        let committed = dir
            .written
            .lock()
            .get(names::HIGH_WATERMARKS)
            .and_then(|offsets| find(offsets, &log.partition));
        self.high_watermarks
            .write()
            .extend(committed.map(|offset| (log.partition.clone(), offset)));

        dir.log_count.fetch_add(1, Ordering::Relaxed);
        self.logs.write().insert(log.partition.clone(), Arc::clone(&log));
        Ok(log)
    }
}

/// Creates the directory `dir` and its `partition.metadata`, unless they are intact.
pub(crate) fn restore_partition_metadata(
    health: &DirHealth,
    dir: &Path,
    topic_id: TopicId,
) -> Result<(), StorageError> {
    if inspect::read_topic_id(dir)? == topic_id {
        return Ok(());
    }

    let disk = health.disk();
    disk.create_new_dir(dir)?;
    health.note_new_folder();

    let text = meta::partition_metadata(topic_id);
    disk.replace(&dir.join(names::PARTITION_METADATA), text.as_bytes(), true)?;
    health.sync_folders()
}
