//! Reads the intact batches of a segment, and reports the offsets that are missing between them.
//!
//! Unlike `scan::Batches`, it continues after invalid bytes, at the next batch with a valid
//! checksum and plausible offsets.

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::sync::Arc;

use gofka_core::ids::Offset;
use gofka_core::record::{BATCH_HEADER_SIZE, BatchHeader, BatchView};
use rustix::io::Errno;

use crate::error::StorageError;
use crate::scan::BatchPosition;
use crate::segment::Segment;

const CHUNK_BYTES: usize = 256 << 10;
/// Direct reads need buffers, positions and lengths that are multiples of this.
const BLOCK_BYTES: usize = 4096;
/// The position of the magic byte in a batch, and its value.
const MAGIC_POSITION: usize = 16;
const MAGIC: u8 = 2;

/// The next part of a segment.
pub(crate) enum Item<'a> {
    Batch(BatchView<'a>),
    Missing(Range<Offset>),
}

/// A reader of one segment.
pub(crate) struct IntactBatches<'a> {
    segment: &'a Segment,
    /// `None` if the file was removed.
    file: Option<Arc<File>>,
    is_direct: bool,
    size: u64,
    position: u64,
    /// The offsets that the remaining batches can have.
    offsets: Range<Offset>,
    /// Compaction may have removed the last batches.
    may_end_early: bool,
    buffer: Vec<u8>,
    /// The part of `buffer` that has the file's bytes from `window_position` on.
    window: Range<usize>,
    window_position: u64,
}

impl<'a> IntactBatches<'a> {
    /// Reads the batches that `segment` has now, which should reach the offset `end`.
    pub(crate) fn new(
        segment: &'a Segment,
        end: Offset,
        has_gaps: bool,
    ) -> Result<Self, StorageError> {
        let file = match segment.log.file() {
            Err(error) if error.is_not_found() && !segment.log.is_retired() => None,
            file => Some(file?),
        };
        let size = segment.size();
        // A file from before a compaction can be larger, and still end early.
        let expected = *segment.expected.lock();
        let is_shortened =
            expected.is_of_another_file() || expected.size.is_some_and(|bytes| size < bytes);

        Ok(Self {
            segment,
            file,
            is_direct: false,
            size,
            position: 0,
            offsets: segment.base..end,
            may_end_early: has_gaps && !is_shortened,
            buffer: Vec::new(),
            window: 0..0,
            window_position: 0,
        })
    }

    /// Reads from the disk itself and leaves the page cache as it is, if the file system can.
    pub(crate) fn bypass_page_cache(&mut self) {
        let direct = self.file.as_deref().and_then(|file| self.segment.log.open_direct(file));
        let Some(direct) = direct else { return };
        let cached = self.file.replace(Arc::new(direct));
        self.is_direct = true;

        if self.load(0, BATCH_HEADER_SIZE).is_err() {
            self.file = cached;
            self.is_direct = false;
        }
    }

    /// Where the last batch that was returned ends.
    pub(crate) const fn position(&self) -> u64 {
        self.position
    }

    pub(crate) fn next_item(&mut self) -> Result<Option<Item<'_>>, StorageError> {
        let Range { start, end } = self.offsets;
        if start >= end || (self.position >= self.size && self.may_end_early) {
            return Ok(None);
        }

        let header = match self.intact_at(self.position)? {
            Some(header) => header,
            None => match self.find_after(self.position, start)? {
                Some(found) if found.header.base_offset == start => found.header,
                found => {
                    self.offsets.start = found.map_or(end, |found| found.header.base_offset);
                    return Ok(Some(Item::Missing(start..self.offsets.start)));
                }
            },
        };

        let position = self.position;
        self.position += header.size() as u64;
        self.offsets.start = header.next_offset();

        let payload = &self.bytes(position, header.size())?[BATCH_HEADER_SIZE..];
        Ok(Some(Item::Batch(BatchView { header, payload })))
    }

    /// Moves to the first intact batch after the invalid one at `invalid`, from the offset `from`
    /// on.
    pub(crate) fn find_after(
        &mut self,
        invalid: u64,
        from: Offset,
    ) -> Result<Option<BatchPosition>, StorageError> {
        self.offsets.start = from;
        if self.file.is_none() {
            return Ok(None);
        }

        // Usually its length is right. A search could take a record's value for a batch.
        if let Some(corrupt) = self.header_at(invalid)? {
            self.position = invalid + corrupt.size() as u64;
            if let Some(next) = self.header_at(self.position)?
                && self.may_have_fallen(&next, (invalid, corrupt))?
            {
                self.position += next.size() as u64;
            }
            if self.position == self.size {
                return Ok(None);
            }
            if let Some(header) = self.intact_at(self.position)? {
                return Ok(Some(BatchPosition { position: self.position, header }));
            }
        }

        self.position = invalid + 1;
        while self.position + BATCH_HEADER_SIZE as u64 <= self.size {
            if let Some(header) = self.intact_at(self.position)? {
                return Ok(Some(BatchPosition { position: self.position, header }));
            }

            let rest = &self.bytes(self.position + 1, BLOCK_BYTES)?[MAGIC_POSITION..];
            let skipped = rest.iter().position(|byte| *byte == MAGIC).unwrap_or(rest.len());
            self.position += 1 + skipped as u64;
        }

        Ok(None)
    }

    /// Whether `next` overlaps the batch before it, and either of them can have a flipped offset.
    /// If that batch would exactly fill its gap, only it has moved.
    fn may_have_fallen(
        &mut self,
        next: &BatchHeader,
        (position, header): (u64, BatchHeader),
    ) -> Result<bool, StorageError> {
        let unmoved_end = self.offsets.start.plus(i64::from(header.last_offset_delta) + 1);
        if header.base_offset <= self.offsets.start
            || !(self.offsets.start..header.next_offset()).contains(&next.base_offset)
            || next.base_offset == unmoved_end
        {
            return Ok(false);
        }

        let payload = &self.bytes(position, header.size())?[BATCH_HEADER_SIZE..];
        Ok(BatchView { header, payload }.check_crc().is_ok())
    }

    /// The unverified header at `position`, if its batch is within the file.
    pub(crate) fn header_at(&mut self, position: u64) -> Result<Option<BatchHeader>, StorageError> {
        if position >= self.size {
            return Ok(None);
        }

        let header = BatchHeader::parse(self.bytes(position, BATCH_HEADER_SIZE)?).ok();
        Ok(header.filter(|header| position + header.size() as u64 <= self.size))
    }

    fn intact_at(&mut self, position: u64) -> Result<Option<BatchHeader>, StorageError> {
        let Some(header) = self.header_at(position)? else { return Ok(None) };
        if !self.offsets.contains(&header.base_offset)
            || header.last_offset_delta < 0
            || header.next_offset() > self.offsets.end.min(self.segment.offsets_range().end)
        {
            return Ok(None);
        }

        // No checksum covers the base offset. One that has risen overlaps the next batch.
        if header.base_offset > self.offsets.start {
            self.bytes(position, header.size() + BATCH_HEADER_SIZE)?;
            let next = self.header_at(position + header.size() as u64)?;
            if next.is_some_and(|next| next.base_offset < header.next_offset()) {
                return Ok(None);
            }
        }

        let payload = &self.bytes(position, header.size())?[BATCH_HEADER_SIZE..];
        Ok(BatchView { header, payload }.check_crc().is_ok().then_some(header))
    }

    /// The bytes that the file lacks, or that the disk cannot read, are zeros.
    fn bytes(&mut self, position: u64, len: usize) -> Result<&[u8], StorageError> {
        let window_end = self.window_position + self.window.len() as u64;
        if position < self.window_position || position + len as u64 > window_end {
            let loaded = self.load(position, len);
            loaded.map_err(|error| StorageError::io(self.segment.log.path(), error))?;
        }

        let start = self.window.start + (position - self.window_position) as usize;
        Ok(&self.buffer[start..start + len])
    }

    fn load(&mut self, position: u64, len: usize) -> io::Result<()> {
        let skipped = position as usize % BLOCK_BYTES;
        let ahead = CHUNK_BYTES.min(self.size.saturating_sub(position) as usize);
        let len = (skipped + len + ahead).next_multiple_of(BLOCK_BYTES);
        let position = position - skipped as u64;

        self.window = 0..0;
        self.buffer.clear();
        self.buffer.resize(len + BLOCK_BYTES, 0);
        let start = self.buffer.as_ptr().align_offset(BLOCK_BYTES);

        if !self.is_direct {
            self.segment.verified.mark_unverified(position..position + len as u64);
        }
        if let Some(file) = &self.file {
            read_blocks(file, position, &mut self.buffer[start..start + len])?;
        }

        self.window = start..start + len;
        self.window_position = position;
        Ok(())
    }
}

/// Fills `buffer` up to the end of the file, except for the blocks that the disk cannot read.
fn read_blocks(file: &File, position: u64, buffer: &mut [u8]) -> io::Result<()> {
    let mut filled = 0;
    let mut step = buffer.len();

    while filled < buffer.len() {
        let end = buffer.len().min(filled + step);
        match file.read_at(&mut buffer[filled..end], position + filled as u64) {
            Ok(count) if count == 0 || count % BLOCK_BYTES != 0 => break,
            Ok(count) => filled += count,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) if Errno::from_io_error(&error) != Some(Errno::IO) => return Err(error),
            Err(_) if step == BLOCK_BYTES => filled = end,
            Err(_) => step = BLOCK_BYTES,
        }
    }

    Ok(())
}
