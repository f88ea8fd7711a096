//! Tells the offset gaps that a log has copied from those that a flipped bit has made.
//!
//! No batch's checksum covers its base offset, and a batch beside a gap can move without touching
//! its neighbours. So the manifest has a digest of each segment up to its last gap. A segment that
//! compaction has written needs none, because it has a digest of all its batches.

use std::sync::atomic::Ordering;

use gofka_core::ids::Offset;
use gofka_core::record::{Batch, BatchHeader};
use serde::{Deserialize, Serialize};

use super::verify::extend_digest;
use crate::error::StorageError;
use crate::log::Log;
use crate::scan::Headers;
use crate::segment::Segment;

/// The first batches of a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Prefix {
    /// The segment's base offset.
    pub(crate) base: Offset,
    pub(crate) end: Offset,
    pub(crate) size: u64,
    /// As [`crate::segment::Expected::digest`].
    digest: u32,
}

/// What a segment knows about its gaps.
#[derive(Debug, Default)]
pub(crate) struct Gaps {
    /// These batches are synced.
    prefix: Option<Prefix>,
    /// The prefix has to be extended to this offset, once that is synced.
    wanted_end: Option<Offset>,
}

impl Prefix {
    pub(super) const fn empty(base: Offset) -> Self {
        Self { base, end: base, size: 0, digest: 0 }
    }

    pub(super) fn add(&mut self, header: &BatchHeader) {
        self.end = header.next_offset();
        self.size += header.size() as u64;
        self.digest = extend_digest(self.digest, header);
    }
}

impl Segment {
    /// The batches that the file should begin with, if it has gaps.
    pub(crate) fn prefix(&self) -> Option<Prefix> {
        self.gaps.lock().as_ref()?.prefix
    }

    /// Has the file compared with `prefix` before its first read.
    pub(crate) fn expect_prefix(&self, prefix: Prefix) {
        *self.gaps.lock() = Some(Box::new(Gaps { prefix: Some(prefix), wanted_end: None }));
        self.has_unchecked_digest.store(true, Ordering::Release);
    }

    /// Whether the file begins with the batches of `prefix`.
    pub(super) fn begins_with(&self, prefix: Prefix) -> bool {
        self.read_prefix(Prefix::empty(self.base), prefix.end).is_ok_and(|found| found == prefix)
    }

    /// Extends `prefix` by the batches before `end`.
    fn read_prefix(&self, mut prefix: Prefix, end: Offset) -> Result<Prefix, StorageError> {
        let mut headers = Headers::new(&self.log, prefix.size, self.size(), prefix.end)?;
        while prefix.end < end
            && let Some(placed) = headers.next_header()?
        {
            prefix.add(&placed.header);
        }

        Ok(prefix)
    }
}

impl Log {
    /// Notes the gaps among the appended `batches`, before which the log ended at `end`.
    pub(crate) fn note_gaps(&self, mut end: Offset, batches: &[Batch]) {
        for Batch { header, .. } in batches {
            if header.base_offset > end {
                // The gap can begin in one segment, and end in the next one.
                for offset in [end, header.base_offset] {
                    if let Some(segment) = self.segment_at(offset) {
                        self.note_gap(&segment, header.next_offset());
                    }
                }
            }
            end = header.next_offset();
        }
    }

    /// Has a digest of the segment's batches before `end` stored with the next manifest.
    pub(crate) fn note_gap(&self, segment: &Segment, end: Offset) {
        let mut gaps = segment.gaps.lock();
        let gaps = gaps.get_or_insert_default();
        gaps.wanted_end = gaps.wanted_end.max(Some(end));

        self.note_manifest_change();
    }

    /// Extends the prefixes over the gaps that are synced. The caller holds `syncing`.
    pub(crate) fn extend_prefixes(&self) {
        for segment in self.all_segments() {
            let wanted_end = segment.gaps.lock().as_ref().and_then(|gaps| gaps.wanted_end);
            let Some(end) = wanted_end else { continue };
            if end > self.recovery_point() {
                self.note_manifest_change();
                continue;
            }

            // After an error, the background check finds the damage, or notes the gap again.
            let known = segment.prefix().unwrap_or(Prefix::empty(segment.base));
            let extended = segment.read_prefix(known, end).ok().filter(|prefix| prefix.size > 0);

            let mut gaps = segment.gaps.lock();
            let gaps = gaps.get_or_insert_default();
            gaps.prefix = extended.or(gaps.prefix);
            gaps.wanted_end.take_if(|wanted| *wanted == end);
        }
    }
}
