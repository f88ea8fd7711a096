//! Tells a segment from the file of another log that was copied over it.
//!
//! All partitions have segments with the same names, and their batches are valid in any of them. So
//! a log remembers the checksum of each segment's first batch, and each read compares it.

use std::sync::atomic::Ordering;

use gofka_core::ids::Offset;
use gofka_core::record::{BATCH_HEADER_SIZE, BatchHeader};

use crate::manifest::{ListedSegment, Manifest, NewSegment};
use crate::scan::BatchPosition;
use crate::segment::Segment;

/// The stored checksums of one log's first batches.
pub(crate) struct FirstBatches<'a> {
    pub(crate) manifest: Option<&'a Manifest>,
    pub(crate) listed: &'a [ListedSegment],
    pub(crate) new: &'a [NewSegment],
    /// The `listed` segments before this offset may have been rewritten since.
    pub(crate) unchanged_from: Offset,
}

impl FirstBatches<'_> {
    pub(crate) fn crc_at(&self, base: Offset) -> Option<u32> {
        if let Some(manifest) = self.manifest
            && base < manifest.outline.sealed_end
        {
            let index = manifest.sealed.binary_search_by_key(&base, |record| record.base).ok()?;
            return manifest.sealed[index].first_crc;
        }

        // Compaction changes nothing above the stored recovery point.
        if let Some(new) = self.new.iter().rfind(|new| new.base == base) {
            return Some(new.first_crc);
        }

        if base < self.unchanged_from {
            return None;
        }

        if let Ok(index) = self.listed.binary_search_by_key(&base, |segment| segment.base)
            && let Some(crc) = self.listed[index].first_crc
        {
            return Some(crc);
        }

        let manifest = self.manifest.filter(|manifest| base < manifest.synced)?;
        manifest.active.filter(|active| active.base == base)?.first_crc
    }
}

impl Segment {
    /// The checksum that the first batch should have, if it is known. A segment that compaction
    /// has written has a digest instead.
    pub(crate) fn first_crc(&self) -> Option<u32> {
        *self.first_crc.lock()
    }

    /// Notes the checksum of a first batch that was stored, written or verified.
    pub(crate) fn set_first_crc(&self, crc: Option<u32>) {
        *self.first_crc.lock() = crc;
    }

    /// Notes a batch at which a read of the segment's end can begin.
    pub(crate) fn note_indexed_batch(&self, position: u64, header: &BatchHeader) {
        self.indexed_batch.store(position << 32 | u64::from(header.crc), Ordering::Relaxed);
    }

    /// Whether the batches from `header` at `position` on are this segment's. That needs no system
    /// call for a reader that keeps up.
    pub(crate) fn is_own_from(&self, position: u64, header: &BatchHeader) -> bool {
        self.indexed_batch.load(Ordering::Relaxed) == position << 32 | u64::from(header.crc)
            || !self.is_foreign()
    }

    /// Whether the file begins with a valid batch that is not this segment's.
    pub(crate) fn is_foreign(&self) -> bool {
        self.first_crc().is_some_and(|expected| self.begins_with_other_than(expected))
    }

    pub(crate) fn begins_with_other_than(&self, crc: u32) -> bool {
        self.first_header().is_some_and(|header| {
            header.crc != crc && self.load(&BatchPosition { position: 0, header }).is_ok()
        })
    }

    /// `None` if the file is empty, corrupt or unreadable, which other checks report.
    pub(crate) fn first_header(&self) -> Option<BatchHeader> {
        let bytes = self.read_bytes(0, BATCH_HEADER_SIZE).ok()?;
        BatchHeader::parse(&bytes).ok().filter(|header| header.size() as u64 <= self.size())
    }
}
