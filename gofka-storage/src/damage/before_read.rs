//! The checks of a segment's identity and offsets before a read or a compaction.

use std::sync::atomic::Ordering;

use gofka_core::ids::Offset;

use crate::error::StorageError;
use crate::log::Log;
use crate::scan::BatchPosition;
use crate::segment::Segment;

/// A larger segment would delay its first read too long, and is left to the background check.
const CHECKED_AT_READ_BYTES_MAX: u64 = 128 << 20;

impl Log {
    /// Before each read of a segment, checks that it is the file that this log wrote.
    pub(crate) fn check_before_read(&self, segment: &Segment) -> Result<(), StorageError> {
        segment.distrust_if_edited();
        if segment.size() > CHECKED_AT_READ_BYTES_MAX {
            return self.check_first_batch(segment);
        }

        self.check_identity(segment)
    }

    fn check_first_batch(&self, segment: &Segment) -> Result<(), StorageError> {
        if segment.is_foreign() && self.check_intact(segment.base..self.end_of(segment)).is_ok() {
            return self.verify_segment(segment, &|_| true);
        }
        Ok(())
    }

    /// [`Log::locate_past_damage`], after correcting a batch that has moved near `offset`.
    pub(crate) fn locate_with_right_offsets(
        &self,
        segment: &Segment,
        offset: Offset,
    ) -> Result<Option<BatchPosition>, StorageError> {
        if segment.spans.lock().is_none() {
            return self.locate_past_damage(segment, offset);
        }

        // The lookup comes first, because it notices pages that come from the disk.
        let place = self.locate_past_damage(segment, offset);
        let has_moved = match place {
            Ok(_) => segment.has_moved_batch_near(offset),
            Err(_) => segment.has_moved_batch(&(0..segment.size())),
        };
        if !has_moved {
            return place;
        }

        if !self.correct_offsets(segment)? {
            self.verify_segment(segment, &|_| true)?;
        }
        self.locate_past_damage(segment, offset)
    }

    /// Compaction would make a wrong offset permanent, so it relies on no earlier comparison.
    pub(crate) fn check_before_compaction(&self, segment: &Segment) -> Result<(), StorageError> {
        segment.verified.set_compared(0..0);
        if segment.has_moved_batch(&(0..segment.size())) {
            return self.verify_segment(segment, &|_| true);
        }

        segment.verified.set_compared(0..0);
        self.check_identity(segment)
    }

    /// Compares the first batch and the digest of a segment. A difference is noted as damage.
    fn check_identity(&self, segment: &Segment) -> Result<(), StorageError> {
        self.check_first_batch(segment)?;
        if !segment.has_unchecked_digest.load(Ordering::Acquire) {
            return Ok(());
        }

        let found = segment.read_digest().ok();
        if found != segment.expected.lock().digest {
            return self.verify_segment(segment, &|_| true);
        }

        segment.has_unchecked_digest.store(false, Ordering::Release);
        Ok(())
    }
}
