//! Copies the new batches of logs into the journal, and syncs it.
//!
//! Called by the server's flusher. The batches are read back from the page cache, so appends know
//! nothing of the journal.

use std::cell::LazyCell;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use gofka_core::ids::Offset;
use gofka_core::record::BatchHeader;

use super::Journal;
use super::entry::{HEADER_BYTES, Header};
use super::file::JournalFile;
use crate::disk;
use crate::error::StorageError;
use crate::log::{DurableEnd, Log};
use crate::segment::Segment;

/// A log with more new bytes syncs its own files. That costs less than writing them twice.
const ENTRY_BYTES_MAX: u64 = 256 << 10;
/// The same while the segments are preferred.
const SMALL_ENTRY_BYTES_MAX: u64 = 32 << 10;
/// Entries are written when they fill so much of the buffer.
const WRITTEN_AT_ONCE: usize = 512 << 10;

/// The batches of a log that are not durable yet.
struct NewBatches {
    segment: Arc<Segment>,
    from: DurableEnd,
    to: DurableEnd,
}

impl Journal {
    /// Makes what was appended to `logs` durable with one sync, and returns their synced offsets.
    /// `None` stands for a log that needs [`Log::sync`] instead: after an error, if it has a new
    /// segment or many new bytes, or if a journal file would exceed `file_bytes_max`. The caller
    /// keeps `buffer` for the next call.
    pub fn commit(
        &self,
        logs: &[&Arc<Log>],
        file_bytes_max: u64,
        buffer: &mut Vec<u8>,
    ) -> Vec<Option<Offset>> {
        let mut file = self.current.lock();
        if !file.is_open() && self.is_worth_creating(logs, file_bytes_max) {
            drop(file);
            if self.create().is_err() {
                return vec![None; logs.len()];
            }
            file = self.current.lock();
        }
        let Ok(ends) = self.write(&mut file, logs, file_bytes_max, buffer) else {
            return vec![None; logs.len()];
        };
        let publish = |(log, end): (&&Arc<Log>, Option<DurableEnd>)| {
            log.note_durable(end?);
            Some(log.synced_offset())
        };
        logs.iter().zip(ends).map(publish).collect()
    }

    fn entry_bytes_max(&self) -> u64 {
        let prefers_segments = self.prefers_segments.load(Ordering::Relaxed);
        if prefers_segments { SMALL_ENTRY_BYTES_MAX } else { ENTRY_BYTES_MAX }
    }

    fn is_worth_creating(&self, logs: &[&Arc<Log>], file_bytes_max: u64) -> bool {
        logs.iter().any(|log| {
            log.new_batches(self.entry_bytes_max()).is_some_and(|new| new.from != new.to)
        }) && self.health.space().has_plenty(self.health.path(), file_bytes_max)
    }

    fn write(
        &self,
        file: &mut JournalFile,
        logs: &[&Arc<Log>],
        file_bytes_max: u64,
        buffer: &mut Vec<u8>,
    ) -> Result<Vec<Option<DurableEnd>>, StorageError> {
        let health = &self.health;
        let has_space = LazyCell::new(|| health.space().has_plenty(health.path(), file_bytes_max));
        let size_before = file.size;
        let (mut position, mut filled) = (file.used, 0);
        let mut ends = Vec::with_capacity(logs.len());
        for log in logs {
            // In this order: without a ban, a log cannot move before this commit has ended.
            let new = log
                .new_batches(self.entry_bytes_max())
                .filter(|_| Arc::ptr_eq(&log.health, health));
            let end = new.and_then(|new| {
                if new.from == new.to {
                    return Some(new.to);
                }
                let end = filled + HEADER_BYTES + (new.to.position - new.from.position) as usize;
                let needed = position + end as u64;
                let fits = file.is_open() && (needed <= file.size || *has_space);
                (fits && needed <= file_bytes_max).then_some(())?;
                buffer.resize(end.max(buffer.len()), 0);
                new.read(&mut buffer[filled + HEADER_BYTES..end])?;
                file.add(log);
                if new.to.position - new.from.position > SMALL_ENTRY_BYTES_MAX {
                    self.has_medium_entries.store(true, Ordering::Relaxed);
                }
                new.header(log).write(file.tag(position + filled as u64), &mut buffer[filled..end]);
                filled = end;
                Some(new.to)
            });
            ends.push(end);
            if filled >= WRITTEN_AT_ONCE {
                file.write(health, position, &buffer[..filled])?;
                position += std::mem::take(&mut filled) as u64;
            }
        }
        if filled > 0 {
            file.write(health, position, &buffer[..filled])?;
            position += filled as u64;
        }
        if file.size > size_before {
            file.add_zeros(health, file_bytes_max)?;
        }
        if position > file.used {
            file.commit(health, position)?;
        }
        Ok(ends)
    }
}

impl Log {
    /// `None` if the journal cannot take them.
    fn new_batches(&self, bytes_max: u64) -> Option<NewBatches> {
        if self.journal_bans.load(Ordering::Acquire) > 0 || self.check_usable().is_err() {
            return None;
        }
        let writer = self.writer.lock();
        let (from, segment) = (writer.durable?, self.segments.read().last().cloned()?);
        let (base, position) = (segment.base, segment.size());
        let to = DurableEnd { base, position, offset: self.log_end_offset() };
        let is_small = position.checked_sub(from.position)? <= bytes_max;
        (from.base == base && is_small).then_some(NewBatches { segment, from, to })
    }
}

impl NewBatches {
    /// Fills `bytes` with the batches. `None` if that fails, or their offsets have a gap, after
    /// which recovery would not continue.
    fn read(&self, bytes: &mut [u8]) -> Option<()> {
        let file = self.segment.log.file().ok()?;
        let filled = disk::fill_at(&file, self.from.position, bytes).ok()?;
        let (mut rest, mut next) = (&bytes[..filled], self.from.offset);
        while !rest.is_empty() {
            let header = BatchHeader::parse(rest).ok().filter(|it| it.base_offset == next)?;
            (rest, next) = (rest.get(header.size()..)?, header.next_offset());
        }
        (filled == bytes.len() && next == self.to.offset).then_some(())
    }

    fn header(&self, log: &Log) -> Header {
        let partition = (log.topic_id, log.partition.partition);
        Header { partition, base: self.to.base, position: self.from.position, end: self.to.offset }
    }
}
