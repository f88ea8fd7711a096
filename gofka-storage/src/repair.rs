//! Repairs batches that are corrupt on the disk with the bytes of another replica, which are the
//! same on all replicas.
//!
//! Called by the server's `replication/` after a read has met a corrupt batch. Batches of the other
//! replica are written only where they fit exactly between intact ones.

use crate::error::StorageError;
use crate::log::Log;
use crate::scan::{BatchPosition, Batches, Found};
use crate::segment::Segment;
use gofka_core::ids::Offset;
use gofka_core::record::{BATCH_HEADER_SIZE, Batch, BatchHeader};
use std::fmt;
use std::io::IoSlice;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// A range of corrupt batches in a segment, by its start position.
#[derive(Clone, Debug)]
pub struct CorruptRange {
    segment: Arc<Segment>,
    position: u64,
    offset: Offset,
}

impl CorruptRange {
    /// The offset at which the batches of another replica have to begin.
    pub const fn offset(&self) -> Offset {
        self.offset
    }
}

impl fmt::Display for CorruptRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, position {}", self.segment.log.path().display(), self.position)
    }
}

impl Log {
    /// The first corrupt batch of the segment that holds `offset`, if there is one. Reads that
    /// segment from its beginning.
    pub fn find_corrupt(&self, offset: Offset) -> Result<Option<CorruptRange>, StorageError> {
        self.retrying(|| match self.segment_at(offset) {
            Some(segment) => segment.find_corrupt(self.was_compacted()),
            None => Ok(None),
        })
    }

    /// Overwrites `corrupt`, up to the next intact batch, with the first batches of `copy`, which
    /// come from another replica and begin at the offset of `corrupt`. False, and nothing is
    /// written, where they do not fit.
    pub fn repair(&self, corrupt: &CorruptRange, copy: &[Batch]) -> Result<bool, StorageError> {
        let _alone = self.maintenance.lock();
        self.check_usable()?;
        let CorruptRange { segment, position, .. } = corrupt;
        if !self.segments.read().iter().any(|one| Arc::ptr_eq(one, segment)) {
            // The segment was removed or replaced meanwhile, and the corrupt batches with it.
            return Ok(true);
        }
        let Some(count) = segment.count_missing(corrupt, copy)? else { return Ok(false) };
        let mut slices: Vec<_> = copy[..count].iter().map(|one| IoSlice::new(&one.bytes)).collect();
        let (file, path, disk) = (segment.log.file()?, segment.log.path(), segment.log.disk());
        // Reads that run meanwhile verify the checksums.
        segment.verified.mark_unverified(*position..u64::MAX);
        let written = disk.write_at(&file, path, &mut slices, *position);
        segment.repairs.fetch_add(1, Ordering::Release);
        written.map_err(|error| self.health.judge_write(error))?;
        disk.sync_file(&file, path).map_err(|error| self.health.judge_sync(error))?;
        segment.unreadable.lock().corrupt = None;
        Ok(true)
    }
}

impl Segment {
    fn find_corrupt(self: Arc<Self>, has_gaps: bool) -> Result<Option<CorruptRange>, StorageError> {
        // The checksums are compared here, but the bytes that this read brings into the page cache
        // do not count as verified for other reads.
        self.verified.mark_unverified(0..u64::MAX);
        let range = self.base..self.end_offset();
        let mut batches = Batches::new(&self.log, 0, self.size(), range)?;
        let (mut position, mut offset) = (0, self.base);
        loop {
            match batches.next_batch()? {
                // Messages in an old format are the same on other replicas.
                Found::End | Found::Old(_) => return Ok(None),
                // No checksum covers the base offset: it has to continue the batch before.
                Found::Batch(at, batch) if has_gaps || batch.header.base_offset == offset => {
                    position = at + batch.header.size() as u64;
                    offset = batch.header.next_offset();
                }
                Found::Batch(..) | Found::Bad(_) | Found::Zeros => break,
            }
        }
        Ok(Some(CorruptRange { segment: self, position, offset }))
    }

    /// How many batches of `copy` fill the corrupt bytes exactly; `None` where they do not.
    fn count_missing(
        &self,
        corrupt: &CorruptRange,
        copy: &[Batch],
    ) -> Result<Option<usize>, StorageError> {
        let (mut end, mut next) = (corrupt.position, corrupt.offset);
        for (at, batch) in copy.iter().enumerate() {
            if batch.header.base_offset < next || batch.check_crc().is_err() {
                break;
            }
            end += batch.bytes.len() as u64;
            next = batch.header.next_offset();
            if end > self.size() || next > self.end_offset() {
                break;
            }
            if end == self.size() || self.is_whole(end, next)? {
                return Ok(Some(at + 1));
            }
        }
        Ok(None)
    }

    /// Whether there is an intact batch at `position` that begins at `offset` or later.
    fn is_whole(&self, position: u64, offset: Offset) -> Result<bool, StorageError> {
        let head = self.read_bytes(position, BATCH_HEADER_SIZE)?;
        let Ok(header) = BatchHeader::parse(&head) else { return Ok(false) };
        let placed = BatchPosition { position, header };
        let fits = header.base_offset >= offset && placed.end() <= self.size();
        Ok(fits && self.check_crc(&placed)?.is_ok())
    }
}
