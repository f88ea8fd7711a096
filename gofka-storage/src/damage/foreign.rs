//! Tells a segment from the file of another log that was copied over it.
//!
//! All partitions have segments with the same names, and their batches are valid in any of them. So
//! a log remembers the checksum of each segment's first batch.

use std::sync::atomic::Ordering;

use gofka_core::ids::Offset;
use gofka_core::record::{BATCH_HEADER_SIZE, BatchHeader};

use crate::log::Log;
use crate::manifest::{ListedSegment, Manifest};
use crate::scan::BatchPosition;
use crate::segment::Segment;

/// The stored checksums of one log's first batches.
pub(crate) struct FirstBatches<'a> {
    pub(crate) manifest: Option<&'a Manifest>,
    pub(crate) listed: &'a [ListedSegment],
    /// Segments before this offset may have been rewritten since they were listed.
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
        if base < self.unchanged_from {
            return None;
        }

        if let Ok(index) = self.listed.binary_search_by_key(&base, |segment| segment.base) {
            return self.listed[index].first_crc;
        }

        let manifest = self.manifest.filter(|manifest| base < manifest.synced)?;
        manifest.active.filter(|active| active.base == base)?.first_crc
    }
}

impl Log {
    /// The first offsets of the open segments that were overwritten with another log's file. The
    /// closed ones are compared again at their next read.
    pub fn find_overwritten_segments(&self) -> Vec<Offset> {
        let mut overwritten = Vec::new();
        for segment in self.all_segments() {
            if !segment.log.is_open() {
                segment.has_unchecked_first_batch.store(true, Ordering::Release);
            } else if segment.is_foreign()
                && self.check_intact(segment.base..self.end_of(&segment)).is_ok()
            {
                overwritten.push(segment.base.max(self.log_start_offset()));
            }
        }

        overwritten
    }
}

impl Segment {
    /// The checksum that the first batch should have, if it is known. A segment that compaction
    /// has written has a digest instead.
    pub(crate) fn first_crc(&self) -> Option<u32> {
        *self.first_crc.lock()
    }

    /// Notes the checksum of a first batch that this process has written or verified.
    pub(crate) fn set_first_crc(&self, crc: Option<u32>) {
        *self.first_crc.lock() = crc;
    }

    /// Notes a stored checksum, which the first read compares with the file.
    pub(crate) fn expect_first_crc(&self, crc: Option<u32>) {
        self.set_first_crc(crc);
        self.has_unchecked_first_batch.store(crc.is_some(), Ordering::Release);
    }

    /// Whether the file begins with a valid batch that is not this segment's.
    pub(crate) fn is_foreign(&self) -> bool {
        let Some(expected) = self.first_crc() else { return false };

        self.first_header().is_some_and(|header| {
            header.crc != expected && self.load(&BatchPosition { position: 0, header }).is_ok()
        })
    }

    /// `None` if the file is empty, corrupt or unreadable, which other checks report.
    pub(crate) fn first_header(&self) -> Option<BatchHeader> {
        let bytes = self.read_bytes(0, BATCH_HEADER_SIZE).ok()?;
        BatchHeader::parse(&bytes).ok().filter(|header| header.size() as u64 <= self.size())
    }
}
