//! Walks over the batches of a segment's file.
//!
//! Called by `segment` to find a batch (headers only, a few of them), to rebuild an index
//! (headers only, all of them), and by `recovery` and `compaction` (whole batches, checksums).

use crate::disk::{self, Disk, FileSlot};
use crate::error::StorageError;
use crate::verified_ranges::VerifiedRanges;
use bytes::Bytes;
use gofka_core::ids::Offset;
use gofka_core::record::{BATCH_HEADER_SIZE, BatchError, BatchHeader, BatchView, OldMessage};
use std::fs::File;
use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

/// The header of a batch, and its position in the segment.
#[derive(Clone, Copy, Debug)]
pub(crate) struct BatchPosition {
    pub(crate) position: u64,
    pub(crate) header: BatchHeader,
}

impl BatchPosition {
    /// The byte after the batch.
    pub(crate) fn end(&self) -> u64 {
        self.position + self.header.size() as u64
    }
}

/// Bytes read at once when looking for headers: an index entry's reach.
const PROBE: usize = 4096;
/// As much where batch follows upon small batch, so that a walk costs few reads.
const PROBE_MAX: usize = 64 << 10;

/// Walks over headers from a position on, reading little of what is between them.
pub(crate) struct Headers {
    file: Arc<File>,
    slot: Arc<FileSlot>,
    position: u64,
    end: u64,
    /// No batch may begin below.
    floor: Offset,
    checks_order: bool,
    /// Notified of bytes that come from the disk.
    verified: Option<Arc<VerifiedRanges>>,
    window: Vec<u8>,
    window_at: u64,
    /// Headers found in the window.
    found: usize,
}

impl Headers {
    /// The batches in `position..end`, of which `position` must be the start of one.
    pub(crate) fn new(
        slot: &Arc<FileSlot>,
        position: u64,
        end: u64,
        floor: Offset,
    ) -> Result<Self, StorageError> {
        Ok(Self {
            file: slot.file()?,
            slot: Arc::clone(slot),
            position,
            end,
            floor,
            checks_order: true,
            verified: None,
            window: Vec::new(),
            window_at: 0,
            found: 0,
        })
    }

    /// The same, telling `verified` of what comes from the disk.
    pub(crate) fn noting(self, verified: &Arc<VerifiedRanges>) -> Self {
        Self { verified: Some(Arc::clone(verified)), ..self }
    }

    /// The same, whatever the offsets of the batches are.
    pub(crate) fn in_any_order(self) -> Self {
        Self { checks_order: false, ..self }
    }

    /// Where the next batch begins.
    pub(crate) const fn position(&self) -> u64 {
        self.position
    }

    /// The next batch's header; `None` at the end, an error where there is no batch.
    pub(crate) fn next_header(&mut self) -> Result<Option<BatchPosition>, StorageError> {
        if self.position >= self.end {
            return Ok(None);
        }
        let header = {
            let bytes = self.bytes()?;
            BatchHeader::parse(bytes)
        };
        let placed = match header {
            Ok(header) => BatchPosition { position: self.position, header },
            Err(problem) => return Err(self.corrupt(&problem.to_string())),
        };
        if placed.end() > self.end {
            return Err(self.corrupt("the batch extends past the end of the segment"));
        }
        let header = &placed.header;
        if (header.base_offset < self.floor || header.last_offset_delta < 0) && self.checks_order {
            return Err(self.corrupt("the offsets decrease"));
        }
        self.position = placed.end();
        self.floor = placed.header.next_offset();
        Ok(Some(placed))
    }

    /// The bytes at the position, of which a header's worth is there unless the file ends.
    fn bytes(&mut self) -> Result<&[u8], StorageError> {
        let window_end = self.window_at + self.window.len() as u64;
        let inside = self.position >= self.window_at
            && self.position + BATCH_HEADER_SIZE as u64 <= window_end;
        if !inside {
            // A window that held several headers is worth being larger the next time.
            let len = if self.found > 2 { 2 * self.window.len() } else { PROBE };
            let len = (len.clamp(PROBE, PROBE_MAX) as u64).min(self.end - self.position);
            // The read replaces the contents, so a larger window need not copy them.
            if len as usize > self.window.len() {
                self.window = vec![0; len as usize];
            }
            self.window.truncate(len as usize);
            self.window_at = self.position;
            self.found = 0;
            let filled = match &self.verified {
                Some(verified) => verified.fill_at(&self.file, self.position, &mut self.window),
                None => disk::fill_at(&self.file, self.position, &mut self.window),
            };
            let filled = filled.map_err(|e| StorageError::io(self.slot.path(), e))?;
            self.window.truncate(filled);
        }
        self.found += 1;
        let at = (self.position - self.window_at) as usize;
        Ok(&self.window[at..])
    }

    fn corrupt(&self, problem: &str) -> StorageError {
        let what = format!("no valid batch at position {}: {problem}", self.position);
        StorageError::corrupt(self.slot.path(), what)
    }
}

/// The format of the whole message from before Kafka 0.11 that `bytes` of a file begin with.
pub(crate) fn old_format(file: &File, bytes: Range<u64>) -> io::Result<Option<i8>> {
    let room = bytes.end.saturating_sub(bytes.start);
    let head = disk::read_at(file, bytes.start, OldMessage::HEAD_SIZE)?;
    let old = OldMessage::parse(&head).filter(|old| old.size as u64 <= room);
    let Some(old) = old else { return Ok(None) };
    let message = disk::read_at(file, bytes.start, old.size)?;
    Ok(old.is_whole(&message).then_some(old.magic))
}

/// The error text for a file that has such a message.
pub(crate) fn old_format_problem(magic: i8) -> String {
    format!("contains records in message format {magic}, which is older than Kafka 0.11")
}

/// The read size of a full scan: small enough to still be in the CPU's cache when it is checked.
const CHUNK: usize = 256 << 10;
/// As much is asked for ahead of what is read.
const AHEAD: u64 = 1 << 20;

/// Walks over whole batches, checking each one's checksum.
pub(crate) struct Batches {
    file: Arc<File>,
    slot: Arc<FileSlot>,
    /// Used again for every chunk.
    buffer: Vec<u8>,
    /// Read, but not handed out; begins at `position`.
    unread: Range<usize>,
    position: u64,
    end: u64,
    /// Up to where the kernel was asked to read ahead.
    ahead: u64,
    range: Range<Offset>,
}

/// Why the bytes at a position are not the next batch.
#[derive(Debug, thiserror::Error)]
pub(crate) enum BadBatch {
    /// An unfinished write. The field names the incomplete part.
    #[error("the file ends inside a {0}")]
    Unfinished(&'static str),
    #[error(transparent)]
    Invalid(BatchError),
    #[error("the offsets of a batch are out of order")]
    OutOfOrder,
    #[error("there is an offset gap before the batch")]
    AfterGap,
}

/// The batch at a position, or the reason why there is none.
pub(crate) enum Found<'a> {
    Batch(u64, BatchView<'a>),
    Bad(BadBatch),
    /// A whole message of a format from before Kafka 0.11.
    Old(i8),
    /// Only zeros up to the end: space that was preallocated for batches.
    Zeros,
    End,
}

impl Batches {
    /// The batches in `position..end`, whose offsets are within `range`, and rise.
    pub(crate) fn new(
        slot: &Arc<FileSlot>,
        position: u64,
        end: u64,
        range: Range<Offset>,
    ) -> Result<Self, StorageError> {
        let (file, slot) = (slot.file()?, Arc::clone(slot));
        let (buffer, unread) = (Vec::new(), 0..0);
        Ok(Self { file, slot, buffer, unread, position, end, ahead: position, range })
    }

    /// All batches of a file that no broker uses, and that may be read-only.
    pub(crate) fn of_stopped(path: &Path, range: Range<Offset>) -> Result<Self, StorageError> {
        let failed = |e| StorageError::io(path, e);
        let file = Arc::new(File::open(path).map_err(failed)?);
        let end = file.metadata().map_err(failed)?.len();
        let slot = FileSlot::new(&Disk::new(1), path.to_owned());
        let (buffer, unread) = (Vec::new(), 0..0);
        Ok(Self { file, slot, buffer, unread, position: 0, end, ahead: 0, range })
    }

    /// Where the next batch begins.
    pub(crate) const fn position(&self) -> u64 {
        self.position
    }

    /// Returns the old message that was found. The next call continues after it.
    pub(crate) fn take_old(&mut self) -> Result<Bytes, StorageError> {
        let failed = |e| StorageError::io(self.slot.path(), e);
        let head = disk::read_at(&self.file, self.position, OldMessage::HEAD_SIZE);
        let size = OldMessage::parse(&head.map_err(failed)?).map_or(0, |old| old.size);
        let message = disk::read_at(&self.file, self.position, size).map_err(failed)?;
        self.position += size as u64;
        self.unread.start = (self.unread.start + size).min(self.unread.end);
        Ok(message.into())
    }

    /// Bytes that the next call will read; none where the next batch is in memory.
    pub(crate) fn about_to_read(&self) -> usize {
        let unread = &self.buffer[self.unread.clone()];
        let needed = BatchHeader::parse(unread).map_or(BATCH_HEADER_SIZE, |header| header.size());
        if needed <= unread.len() { 0 } else { self.len_to_read(needed) }
    }

    /// The next batch and its position.
    pub(crate) fn next_batch(&mut self) -> Result<Found<'_>, StorageError> {
        if self.position >= self.end {
            return Ok(Found::End);
        }
        if !self.fill(BATCH_HEADER_SIZE)? {
            return self.classify(BadBatch::Unfinished("header"));
        }
        let header = match BatchHeader::parse(&self.buffer[self.unread.clone()]) {
            Ok(header) => header,
            Err(problem) => return self.classify(BadBatch::Invalid(problem)),
        };
        let size = header.size();
        if self.position + size as u64 > self.end || !self.fill(size)? {
            return Ok(Found::Bad(BadBatch::Unfinished("batch")));
        }
        let start = self.unread.start;
        let payload = &self.buffer[start + BATCH_HEADER_SIZE..start + size];
        let batch = BatchView { header, payload };
        if let Err(problem) = batch.check_crc() {
            return Ok(Found::Bad(BadBatch::Invalid(problem)));
        }
        let rises = header.base_offset >= self.range.start && header.last_offset_delta >= 0;
        if !rises || header.last_offset() >= self.range.end {
            return Ok(Found::Bad(BadBatch::OutOfOrder));
        }
        let position = self.position;
        self.position += size as u64;
        self.unread.start += size;
        self.range.start = header.next_offset();
        Ok(Found::Batch(position, batch))
    }

    /// Tells preallocated space and old messages from an invalid batch.
    fn classify(&self, problem: BadBatch) -> Result<Found<'_>, StorageError> {
        let failed = |e| StorageError::io(self.slot.path(), e);
        let zeros = self.buffer[self.unread.clone()].iter().all(|byte| *byte == 0)
            && disk::is_zero(&self.file, self.position, self.end).map_err(failed)?;
        if zeros {
            return Ok(Found::Zeros);
        }
        let old = old_format(&self.file, self.position..self.end).map_err(failed)?;
        Ok(old.map_or(Found::Bad(problem), Found::Old))
    }

    /// How many bytes to read so that `len` bytes from the position on are in memory.
    fn len_to_read(&self, len: usize) -> usize {
        let have = self.unread.len();
        let rest = (self.end - self.position) as usize - have;
        CHUNK.max(len - have).min(rest)
    }

    /// Reads until `len` bytes are in memory; false if the file ends before.
    fn fill(&mut self, len: usize) -> Result<bool, StorageError> {
        let have = self.unread.len();
        if have >= len {
            return Ok(true);
        }
        let wanted = self.len_to_read(len);
        self.buffer.copy_within(self.unread.clone(), 0);
        if self.buffer.len() < have + wanted {
            self.buffer.reserve_exact(have + wanted - self.buffer.len());
            self.buffer.resize(have + wanted, 0);
        }
        let next = self.position + have as u64;
        self.read_ahead(next + wanted as u64);
        let filled = disk::fill_at(&self.file, next, &mut self.buffer[have..have + wanted])
            .map_err(|e| StorageError::io(self.slot.path(), e))?;
        self.unread = 0..have + filled;
        Ok(self.unread.len() >= len)
    }

    /// Asks the kernel to read ahead of `position`, in large steps.
    fn read_ahead(&mut self, position: u64) {
        let from = self.ahead.max(position);
        if from < position + AHEAD / 2 {
            self.ahead = (position + AHEAD).min(self.end).max(from);
            disk::read_ahead(&self.file, from..self.ahead);
        }
    }
}
