//! A log start offset that only the name of the first segment shows.
//!
//! Without its manifest, a log cannot tell lost first segments from retention. It keeps such a start
//! from its followers, until the broker has compared it with that of the other replicas.

use std::ops::Range;
use std::sync::atomic::Ordering;

use gofka_core::ids::Offset;
use gofka_core::time::TimestampMs;

use crate::error::StorageError;
use crate::log::Log;

impl Log {
    /// Whether no retention or DeleteRecords is known to have caused the log start offset.
    pub fn has_unconfirmed_start(&self) -> bool {
        self.published.unconfirmed_start.load(Ordering::Acquire)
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
        let age_ms = u64::try_from(now.0.saturating_sub(newest.0)).unwrap_or(0);

        let is_too_old = retention.ms.is_some_and(|limit| age_ms > limit);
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
