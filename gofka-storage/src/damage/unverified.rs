//! What a log cannot verify by itself if it was opened without its manifest.
//!
//! Lost first segments look like retention, and lost or outdated compacted segments look like
//! compaction. The log remembers these doubts until the broker has asked the other replicas.

use std::ops::Range;
use std::sync::atomic::Ordering;

use gofka_core::config::TimestampType;
use gofka_core::ids::Offset;
use gofka_core::time::TimestampMs;

use super::state::Recopy;
use crate::error::StorageError;
use crate::log::Log;

impl Log {
    /// Whether the start or the compacted segments have to be compared with other replicas.
    pub fn needs_comparison(&self) -> bool {
        let damage = self.damage.lock();
        damage.has_unconfirmed_start || (damage.unverified_end.is_some() && damage.recopy.is_none())
    }

    /// The end of the compacted segments whose manifest was lost, until they are copied or trusted.
    pub fn unverified_end(&self) -> Option<Offset> {
        self.damage.lock().unverified_end
    }

    /// Accepts those segments as they are.
    pub fn trust_segments(&self) {
        self.change_damage(|damage| damage.unverified_end = None);
    }

    /// Whether a tombstone or a marker after the newest record can have expired by `now`. Blocks.
    pub fn is_older_than_tombstones(&self, now: TimestampMs) -> bool {
        let mut newest = TimestampMs::NONE;
        for segment in self.all_segments() {
            if let Ok(Some((largest, _))) = segment.largest() {
                newest = newest.max(largest);
            }
        }

        // A producer's timestamp can lie this far ahead of the time of the append.
        let config = self.config();
        let ahead_ms = match config.timestamp_type {
            TimestampType::CreateTime => config.timestamp_after_max_ms,
            TimestampType::LogAppendTime => 0,
        };
        let appended = TimestampMs(newest.0.saturating_sub_unsigned(ahead_ms));
        appended.age_ms(now) >= config.delete_retention_ms
    }

    /// Keeps the runs of the cleaner that begin until `time` from removing tombstones and markers.
    pub fn keep_tombstones_until(&self, time: TimestampMs) {
        self.published.keeps_tombstones_until.fetch_max(time.0, Ordering::AcqRel);
    }

    /// Whether the sealed segments have missed tombstones, and have not been replaced yet.
    pub fn is_outdated(&self) -> bool {
        self.is_damaged() && self.damage.lock().recopy == Some(Recopy::Outdated)
    }

    /// Has the next repair replace all sealed segments.
    pub fn recopy_segments(&self, reason: Recopy) {
        let start = self.log_start_offset();

        self.published.first_dirty.store(start.0, Ordering::Release);
        self.change_damage(|damage| {
            damage.recopy = damage.recopy.max(Some(reason));
            damage.mark_stale(start);
            damage.mark_undecided(start..self.log_end_offset());
        });
    }

    /// Whether no retention or DeleteRecords is known to have caused the log start offset.
    pub fn has_unconfirmed_start(&self) -> bool {
        self.published.unverified.load(Ordering::Acquire)
            && self.damage.lock().has_unconfirmed_start
    }

    /// Whether a read from `offset` on could miss records that other replicas have.
    pub fn is_unverified_at(&self, offset: Offset) -> bool {
        self.published.unverified.load(Ordering::Acquire)
            && (self.unverified_end().is_some_and(|end| offset < end)
                || (self.has_unconfirmed_start() && offset < self.log_start_offset()))
    }

    /// The offset below which followers may remove their records.
    pub fn confirmed_start(&self) -> Offset {
        if self.has_unconfirmed_start() { Offset::ZERO } else { self.log_start_offset() }
    }

    /// Notes that nothing is missing before the log start offset.
    pub fn confirm_start(&self) {
        self.change_damage(|damage| damage.has_unconfirmed_start = false);
    }

    /// Whether retention would remove a segment before the first one, whose newest record has the
    /// timestamp `newest`.
    pub fn has_expired_before_start(&self, newest: TimestampMs, now: TimestampMs) -> bool {
        let config = self.config();
        let retention = config.retention();

        let is_too_old = retention.ms.is_some_and(|limit| newest.age_ms(now) > limit)
            && config.queues.is_empty();
        let is_too_large = retention.bytes.is_some_and(|limit| self.size_bytes() >= limit);
        config.cleanup_policy.delete && (is_too_old || is_too_large)
    }

    /// Lowers an unconfirmed start from the end of `lost` to its start. These offsets are then
    /// damaged, so that a repair copies them. Waits for the disk.
    pub fn lower_start(&self, lost: Range<Offset>) -> Result<(), StorageError> {
        let _alone = self.abort_compaction();
        self.check_usable()?;
        if !self.has_unconfirmed_start() || self.log_start_offset() != lost.end {
            return Ok(());
        }

        self.insert_missing_segment(lost.start)?;
        self.change_damage(|damage| {
            // DeleteRecords may have raised the start meanwhile.
            let (start, order) = (&self.published.start, Ordering::SeqCst);
            if start.compare_exchange(lost.end.0, lost.start.0, order, order).is_ok() {
                damage.add(lost);
            }
            damage.has_unconfirmed_start = false;
        });
        Ok(())
    }
}
