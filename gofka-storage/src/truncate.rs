//! Truncates a log to an earlier end, or removes all of its records.
//!
//! Called by a follower whose leader has other records, or has removed those that would continue
//! the follower's log.

use crate::damage::{IntactBatches, Item};
use crate::error::StorageError;
use crate::journal::JournaledBatches;
use crate::log::{self, LoadedLog, Log, LogLocation, Writer};
use crate::recovery::{self, RecoveryInput};
use crate::retention::remove_snapshots_below;
use crate::segment::Segment;
use gofka_core::ids::Offset;
use gofka_core::time::TimestampMs;
use parking_lot::MutexGuard;
use std::sync::Arc;
use std::sync::atomic::Ordering;

impl Log {
    /// See `LogDirs::truncate`, which sees to the recovery point and the journal.
    pub(crate) fn truncate_to(&self, offset: Offset, now: TimestampMs) -> Result<(), StorageError> {
        let _alone = self.abort_compaction();
        let _no_sync = self.syncing.lock();
        let mut writer = self.writer.lock();
        self.check_usable()?;
        if offset >= self.log_end_offset() {
            return Ok(());
        }
        // The log must not end with damaged offsets, which the leader has to send again.
        let mut damaged = self.damaged_offsets().into_iter();
        let offset = damaged
            .find(|range| range.contains(&offset.plus(-1)))
            .map_or(offset, |range| range.start);

        let listed = self.listed_segments(offset);
        self.unlist_from(offset)?;
        self.cut_files(offset).map_err(|error| self.health.judge_write(error))?;
        // The remaining state is recovered as at a start, so that there is only one way to do it.
        let before = RecoveryInput {
            clean: false,
            is_checkpointed: true,
            lacks_recovery_points: false,
            knows_new_segments: true,
            keeps_page_cache: true,
            is_open: true,
            expects_manifest: false,
            recovery_point: self.recovery_point().min(offset),
            listed: &listed,
            is_listed_as_simple: false,
            new_segments: &[],
            start: self.log_start_offset().min(offset),
            compacted: self.was_compacted(),
            holes_are_synced: false,
            newest_epoch: None,
            now,
        };
        let opened = recovery::load_files(&self.place(), before, JournaledBatches::NONE)
            .map_err(|error| self.health.judge_write(error))?;
        self.take_over(&mut writer, opened);
        Ok(())
    }

    /// See `LogDirs::truncate_fully_and_start_at`, which sees to the checkpoints.
    pub(crate) fn truncate_fully_and_start_at(
        &self,
        offset: Offset,
        now: TimestampMs,
    ) -> Result<(), StorageError> {
        let _alone = self.abort_compaction();
        let _no_sync = self.syncing.lock();
        let mut writer = self.writer.lock();
        self.check_usable()?;
        self.remove_manifest().map_err(|error| self.health.judge_write(error))?;
        self.drop_files(offset).map_err(|error| self.health.judge_write(error))?;
        let before =
            RecoveryInput { start: offset, recovery_point: offset, now, ..RecoveryInput::UNKNOWN };
        let opened = recovery::load_files(&self.place(), before, JournaledBatches::NONE)
            .map_err(|error| self.health.judge_write(error))?;
        self.epochs.write().truncate_from_end(Offset::ZERO);
        self.take_over(&mut writer, opened);
        self.published.synced.store(offset.0, Ordering::Release);
        self.published.recovery_point.store(offset.0, Ordering::Release);
        self.health.note_synced_more();
        self.published.first_dirty.store(offset.0, Ordering::Release);
        drop(writer);
        self.change_damage(|damage| {
            damage.note_rebuilt_state();
            damage.note_replaced_segments();
            damage.has_unconfirmed_start = false;
        });
        self.store_epochs_and_manifest(true)
    }

    /// Aborts a running compaction. No other one begins before the guard is dropped.
    pub(crate) fn abort_compaction(&self) -> MutexGuard<'_, ()> {
        self.compaction_aborts.fetch_add(1, Ordering::AcqRel);
        let alone = self.maintenance.lock();
        self.compaction_aborts.fetch_sub(1, Ordering::AcqRel);
        alone
    }

    /// Removes every segment, from the end backwards so that a crash leaves no hole, and creates an
    /// empty one at `offset`.
    fn drop_files(&self, offset: Offset) -> Result<(), StorageError> {
        self.health.new_segments().cancel_from(self, Offset::ZERO)?;

        let mut segments = self.segments.write();
        while let Some(last) = segments.pop() {
            last.remove()?;
        }
        let disk = self.health.disk();
        // The producer state is rebuilt from the records that follow.
        remove_snapshots_below(disk, &self.dir, Offset(i64::MAX))?;
        disk.sync_dir(&self.dir)?;
        segments.push(Arc::new(Segment::create(disk, &self.dir, offset)?));
        disk.sync_dir(&self.dir)
    }

    /// Removes segments from `offset` on, from the end backwards, then truncates the one that holds
    /// it. It syncs, so that no crash restores the records beside their replacements.
    fn cut_files(&self, offset: Offset) -> Result<(), StorageError> {
        self.health.new_segments().cancel_from(self, offset)?;

        let mut segments = self.segments.write();
        while segments.len() > 1 && segments.last().is_some_and(|last| last.base >= offset) {
            if let Some(last) = segments.pop() {
                last.remove()?;
            }
        }
        let Some(last) = segments.last().cloned() else { return Ok(()) };
        let (disk, path) = (self.health.disk(), last.log.path());
        let mut cut = None;
        if let Some(position) = last.end_position_before(offset)? {
            let file = last.log.file_or_create()?;
            disk.set_len(&file, path, position)?;
            cut = Some(file);
        }
        segments.iter().for_each(|segment| segment.retire());
        drop(segments);
        if let Some(file) = cut {
            disk.sync_file(&file, path)?;
        }
        disk.sync_dir(&self.dir)
    }

    pub(crate) fn place(&self) -> LogLocation {
        LogLocation {
            partition: self.partition.clone(),
            topic_id: self.topic_id,
            dir: self.dir.clone(),
            health: self.health.clone(),
            config: self.config(),
        }
    }

    fn take_over(&self, writer: &mut Writer, opened: LoadedLog) {
        log::note_ends(&opened.segments, opened.end);
        let size = opened.segments.iter().map(|segment| segment.size()).sum();
        *self.segments.write() = opened.segments;
        let mut epochs = self.epochs.write();
        // The known epochs are more reliable than the headers.
        epochs.truncate_from_end(opened.end);
        epochs.truncate_from_start(opened.start);
        epochs.dirty = true;
        drop(epochs);
        let before = std::mem::replace(writer, opened.writer);
        writer.epoch = before.epoch;
        // Files beside the segments may still wait for their first sync: whose log it is, above
        // all.
        writer.dirty.extend(before.dirty.into_iter().filter(|slot| !slot.is_retired()));
        writer.new_entries |= before.new_entries;
        self.publish_producers(writer);
        self.published.size.store(size, Ordering::Relaxed);
        self.published.synced.fetch_min(opened.end.0, Ordering::AcqRel);
        self.published.recovery_point.fetch_min(opened.end.0, Ordering::AcqRel);
        self.published.first_dirty.fetch_min(opened.end.0, Ordering::AcqRel);
        self.published.start.store(opened.start.0, Ordering::Release);
        self.published.end.store(opened.end.0, Ordering::Release);
        self.change_damage(|damage| damage.merge(opened.damage));
    }
}

impl Segment {
    /// Where the intact batches before `offset` end, if anything follows them.
    pub(crate) fn end_position_before(&self, offset: Offset) -> Result<Option<u64>, StorageError> {
        match self.locate(offset) {
            Err(StorageError::Corrupt { .. }) => {}
            Err(error) if error.is_not_found() => {}
            found => return Ok(found?.map(|place| place.position)),
        }

        let mut position = 0;
        let mut batches = IntactBatches::new(self, offset, true)?;
        while let Some(item) = batches.next_item()? {
            if matches!(item, Item::Batch(_)) {
                position = batches.position();
            }
        }

        Ok(Some(position))
    }
}
