//! Reads segments that are in doubt, and truncates the log where a crash has torn it.
//!
//! Batches below the recovery point were synced before the stop, so only their headers are read, to
//! rebuild the indexes and the producer state. Batches above it are read completely. If the headers
//! do not lead to the recovery point, all batches are read completely. Where the valid
//! batches end, the journal may have the next ones. Invalid bytes that no crash explains are
//! skipped, and their offsets are noted as damage.

use super::Recovery;
use super::decisive::LastHeaders;
use crate::damage::IntactBatches;
use crate::error::StorageError;
use crate::index::TxnChecksum;
use crate::names;
use crate::scan::{BadBatch, BatchPosition, Batches, Found, Headers};
use crate::segment::{Expected, Growth, Segment};
use crate::timestamps::corrected_header;
use crate::truncated_records::LogTail;
use gofka_core::ids::Offset;
use gofka_core::record::{Batch, BatchHeader, EndTransactionMarker};
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// How reading a segment ended.
enum End {
    /// With its file.
    Whole,
    /// With zeros that were preallocated for batches.
    Zeros,
    /// With something that is no batch, or not the next one.
    Bad(BadBatch),
}

impl Recovery<'_> {
    /// Reads a segment in doubt, batch by batch; false when it was cut and the log ends here.
    pub(super) fn scan(&mut self, at: usize) -> Result<bool, StorageError> {
        let segment = Arc::clone(&self.segments[at]);
        let walked = if self.synced > segment.base {
            self.walk_or_forget(at, &segment)?
        } else {
            self.begin(&segment)?;
            0
        };
        let (mut size, mut end) = self.read_valid(at, &segment, walked)?;
        while let Some(position) = self.skip_damage(at, &segment, size, &end)? {
            (size, end) = self.read_valid(at, &segment, position)?;
        }

        if size > 0 {
            self.writer.growth.first_append = Some(self.now);
        }
        let goes_on = self.skip_damaged_end(at, &end) || self.close_end(at, size, &end)?;
        segment.set_largest(self.writer.growth.largest);
        let is_last = at + 1 == self.segments.len();
        if self.end > self.synced || !matches!(end, End::Whole) || !self.journal.is_empty() {
            self.writer.note_dirty(&segment.log);
            self.writer.active_is_dirty = is_last;
            self.writer.new_entries = true;
        }
        if !is_last {
            self.seal(&segment)?;
        }
        // Until someone reads or writes it, the log costs no open file.
        segment.log.close();
        Ok(goes_on)
    }

    /// Reads the valid batches from `position` on, and those that the journal has after them.
    fn read_valid(
        &mut self,
        at: usize,
        segment: &Segment,
        position: u64,
    ) -> Result<(u64, End), StorageError> {
        let (mut size, mut end) = self.check_from(at, segment, position)?;

        // A batch that is invalid in the journal too must not be written again and again.
        let mut continued_at = None;
        while continued_at.replace(size) != Some(size)
            && self.journal.continue_segment(segment, size, self.end)?
        {
            (size, end) = self.check_from(at, segment, size)?;
        }

        segment.verified.mark_verified(position..size);
        Ok((size, end))
    }

    /// The position of the next intact batch after `invalid`, unless a crash explains these bytes.
    fn skip_damage(
        &mut self,
        at: usize,
        segment: &Segment,
        invalid: u64,
        end: &End,
    ) -> Result<Option<u64>, StorageError> {
        let End::Bad(problem) = end else { return Ok(None) };
        let was_complete = self.has_all_writes && !matches!(problem, BadBatch::Unfinished(_));
        if self.end >= self.durable_end && !was_complete {
            return Ok(None);
        }

        let mut batches = IntactBatches::new(segment, self.end_max(at, segment), true)?;
        if let Some(next) = batches.find_after(invalid, self.end)? {
            self.skip_to(next.header.base_offset);
            return Ok(Some(next.position));
        }

        // The last batch is truncated, but its offsets may have been acknowledged.
        if was_complete
            && let Some(header) = batches.header_at(invalid)?
            && flipped_bits(header.base_offset, self.end) <= 1
            && header.last_offset_delta.checked_add(1) == Some(header.record_count)
        {
            self.durable_end = self.durable_end.max(self.end.plus(i64::from(header.record_count)));
        }
        Ok(None)
    }

    /// Continues with the next segment if this one ends too early, and no crash explains that.
    fn skip_damaged_end(&mut self, at: usize, end: &End) -> bool {
        let Some(next) = self.segments.get(at + 1).map(|next| next.base) else { return false };
        let is_incomplete = self.contiguous || !matches!(end, End::Whole);
        let was_emptied = self.segments[at].size() == 0 && self.segments[at].first_crc().is_some();
        let is_damaged = if was_emptied {
            true
        } else if self.end < self.durable_end {
            is_incomplete || self.loses_to(next)
        } else {
            is_incomplete && self.has_all_writes
        };
        if !is_damaged || self.end >= next {
            return false;
        }

        self.segments[at].expect(Expected::LONGER);
        self.skip_to(next);
        true
    }

    fn skip_to(&mut self, next: Offset) {
        self.damage.add_skipped(self.end..next, self.writer.producers.first_open_offset());
        self.end = next;
    }

    /// Forgets what was derived from the segment.
    fn begin(&mut self, segment: &Segment) -> Result<(), StorageError> {
        segment.offsets.restart(Vec::new());
        segment.times.restart(Vec::new());
        // An earlier walk may have written the file, and has listed it then.
        if self.has_file(segment.base, names::TXN_INDEX) || !self.writer.dirty.is_empty() {
            segment.txns.reset()?;
        }
        segment.txns.expect(TxnChecksum::EMPTY);
        segment.expect(Expected::default());
        self.writer.growth = Growth::default();
        self.end = segment.base;
        Ok(())
    }

    /// Walks over the headers below the recovery point; where what is there ends. Nothing is
    /// kept of a walk that does not end at the recovery point.
    fn walk_or_forget(&mut self, at: usize, segment: &Segment) -> Result<u64, StorageError> {
        let before = (self.writer.producers.clone(), self.epochs.clone());
        self.begin(segment)?;
        match self.walk(at, segment) {
            Err(problem @ StorageError::Corrupt { .. }) => {
                tracing::error!(
                    %problem,
                    "found corruption in data that was already synced to disk; checking the whole \
                     segment"
                );
                (self.writer.producers, self.epochs) = before;
                self.begin(segment)?;
                Ok(0)
            }
            walked => walked,
        }
    }

    fn walk(&mut self, at: usize, segment: &Segment) -> Result<u64, StorageError> {
        let mut headers = Headers::new(&segment.log, 0, segment.size(), segment.base)?;
        let mut last: Option<BatchPosition> = None;
        let mut is_doubtful = false;
        let mut last_headers = LastHeaders::default();
        while self.end < self.synced
            && let Some(placed) = headers.next_header()?
        {
            let header = &placed.header;
            if header.base_offset >= self.synced {
                // The batches in between were compacted away.
                break;
            }
            if self.leaves_gap(at, header) || header.next_offset() > self.end_max(at, segment) {
                let what =
                    format!("the batch at position {} has unexpected offsets", placed.position);
                return Err(StorageError::corrupt(segment.log.path(), what));
            }
            is_doubtful = header.base_offset != self.end;
            if last_headers.is_decisive(header) || header.understates_time() {
                let batch = segment.load(&placed)?;
                let marker = EndTransactionMarker::of(header, batch.payload());
                self.enter(segment, &corrected_header(&batch.view()), marker, placed.position)?;
            } else {
                self.enter(segment, header, None, placed.position)?;
            }
            last = Some(placed);
        }
        // Batches at the end of a compacted segment may be gone.
        let mut reached =
            self.end == self.synced || self.end < self.synced && !self.is_contiguous(at);
        if let Some(last) = &last {
            let bytes = segment.read_bytes(last.position, last.header.size())?.into();
            reached &= Batch { header: last.header, bytes }.check_crc().is_ok();
            if is_doubtful {
                reached &= !is_overlapped(segment, last)? && !self.has_fallen(at, &last.header);
            }
        }
        if !reached {
            let what = format!("no batch ends at the recovery point {}", self.synced);
            return Err(StorageError::corrupt(segment.log.path(), what));
        }
        Ok(last.map_or(0, |last| last.end()))
    }

    /// Reads whole batches from `position` on. Returns where the last valid one ends, and why.
    fn check_from(
        &mut self,
        at: usize,
        segment: &Segment,
        position: u64,
    ) -> Result<(u64, End), StorageError> {
        let range = self.end.max(segment.base)..self.end_max(at, segment);
        let mut batches = Batches::new(&segment.log, position, segment.size(), range)?;
        let mut size = position;
        // The batch before, where it came after a gap that may be a changed bit.
        let mut doubtful: Option<(BatchPosition, Option<EndTransactionMarker>)> = None;
        loop {
            let found = batches.next_batch()?;
            if let Some((placed, marker)) = doubtful.take() {
                let has_moved = match found {
                    Found::Bad(_) => is_overlapped(segment, &placed)?,
                    Found::End | Found::Zeros => self.has_last_batch_moved(at, &placed.header),
                    Found::Batch(..) | Found::Old(_) => false,
                };
                if has_moved {
                    return Ok((size, End::Bad(BadBatch::AfterGap)));
                }
                self.enter(segment, &placed.header, marker, placed.position)?;
                size = placed.end();
            }
            match found {
                Found::Batch(_, batch) if self.leaves_gap(at, &batch.header) => {
                    return Ok((size, End::Bad(BadBatch::AfterGap)));
                }
                Found::Batch(position, batch) => {
                    let marker = EndTransactionMarker::of(&batch.header, batch.payload);
                    let header = corrected_header(&batch);
                    if header.base_offset != self.end {
                        doubtful = Some((BatchPosition { position, header }, marker));
                        continue;
                    }
                    self.enter(segment, &header, marker, position)?;
                    size = position + batch.header.size() as u64;
                }
                Found::Bad(problem) => return Ok((size, End::Bad(problem))),
                // Old messages that an operator has put here are never truncated.
                Found::Old(magic) => return Err(segment.is_old(magic)),
                Found::Zeros => return Ok((size, End::Zeros)),
                Found::End => return Ok((size, End::Whole)),
            }
        }
    }

    /// The offsets of a segment end before those of the next one begin.
    fn end_max(&self, at: usize, segment: &Segment) -> Offset {
        let end = segment.offsets_range().end;
        self.segments.get(at + 1).map_or(end, |next| end.min(next.base))
    }

    fn next_begins_at_end(&self, at: usize) -> bool {
        self.segments.get(at + 1).is_none_or(|next| next.base == self.end)
    }

    /// No checksum covers the base offset. If nothing was ever compacted, as in the last segment, a
    /// gap is a flipped bit. Below the recovery point, compaction is uncertain.
    fn leaves_gap(&self, at: usize, header: &BatchHeader) -> bool {
        let follows = header.base_offset == self.end || header.next_offset() <= self.synced;
        self.is_contiguous(at) && !follows
    }

    /// The same for the last batch of a log with compaction, which no later batch contradicts. The
    /// gap before it is a flipped bit if the batch would end at the recovery point without the gap,
    /// or if the gap is above that point and no append was interrupted.
    fn has_last_batch_moved(&self, at: usize, header: &BatchHeader) -> bool {
        if !self.contiguous && header.next_offset() <= self.synced {
            return self.has_fallen(at, header);
        }

        let unmoved_end = self.end.plus(i64::from(header.last_offset_delta) + 1);
        let ends_synced_gap = self.was_compacted && header.base_offset == self.synced;
        let is_unsynced_gap =
            self.holes_are_synced && !ends_synced_gap && !self.has_unfinished_gap();

        at + 1 == self.segments.len() && (unmoved_end == self.synced || is_unsynced_gap)
    }

    /// Whether the last batch of the log would end at the recovery point if it had one more bit.
    fn has_fallen(&self, at: usize, header: &BatchHeader) -> bool {
        let unmoved = self.synced.plus(-1 - i64::from(header.last_offset_delta));

        at + 1 == self.segments.len()
            && unmoved > header.base_offset
            && flipped_bits(unmoved, header.base_offset) == 1
    }

    /// Whether what was between here and a segment that begins at `offset` was never compacted, but
    /// lost: files get to the disk in any order. Within one, what is lost is zeros, and no gap.
    fn loses_to(&self, offset: Offset) -> bool {
        !self.contiguous && self.holes_are_synced && offset > self.end.max(self.synced)
    }

    fn is_contiguous(&self, at: usize) -> bool {
        self.contiguous && at + 1 == self.segments.len()
    }

    fn enter(
        &mut self,
        segment: &Segment,
        header: &BatchHeader,
        marker: Option<EndTransactionMarker>,
        position: u64,
    ) -> Result<(), StorageError> {
        segment.index(&mut self.writer.growth, header, position, self.index_interval);
        self.end = header.next_offset();
        self.epochs.observe(header.leader_epoch, header.base_offset);
        let completed = self.writer.producers.replay(header, marker, self.now);
        if let Some(completed) = completed.filter(|completed| completed.aborted) {
            let stable = self.writer.producers.last_stable_offset_after(&completed);
            segment.append_aborted(&completed, stable)?;
            self.writer.note_dirty(segment.txns.slot());
            self.writer.new_entries = true;
        }
        Ok(())
    }

    /// Truncates after `size` bytes of the segment at `at`, and decides whether the log continues
    /// with the next one.
    fn close_end(&mut self, at: usize, size: u64, end: &End) -> Result<bool, StorageError> {
        let goes_on = match end {
            // Where nothing was compacted, a segment ends where the next one begins, unless a
            // part of it did not get to the disk.
            End::Whole if self.contiguous && !self.next_begins_at_end(at) => false,
            End::Whole if self.segments.get(at + 1).is_some_and(|it| self.loses_to(it.base)) => {
                false
            }
            End::Whole => return Ok(true),
            // The power went between the first record of the next segment and this one's cut.
            End::Zeros => at + 1 < self.segments.len() && self.next_begins_at_end(at),
            End::Bad(_) => false,
        };
        let segment = Arc::clone(&self.segments[at]);
        let (path, lost) = (segment.log.path(), segment.size() - size);
        let count = self.segments.len();
        let last = if goes_on { count } else { at + 1 };
        // A batch that was written completely may have been acknowledged before it was synced.
        let is_corrupt = matches!(end, End::Bad(bad) if !matches!(bad, BadBatch::Unfinished(_)));
        let is_synced = self.end < self.synced && (matches!(end, End::Bad(_)) || last < count);
        if is_corrupt || is_synced {
            self.keep_tail(at, size);
        }
        for later in self.segments.drain(last..).rev() {
            tracing::warn!(
                path = %later.log.path().display(),
                "deleting a segment that follows a gap in the log"
            );
            later.remove()?;
        }
        if self.segments.len() < count {
            // They must not reappear after the records that replace them.
            self.disk.sync_dir(&self.dir)?;
        }
        let (path_shown, synced) = (path.display(), self.synced);
        match end {
            End::Bad(problem) if self.end < synced => {
                let end = self.end;
                tracing::error!(path = %path_shown, at = size, bytes = lost, %end, %synced,
                    problem = problem.to_string(),
                    "truncating the log below the recovery point, which removes data that was \
                     already synced to disk");
            }
            End::Bad(problem) => {
                tracing::warn!(
                    path = %path_shown, at = size, bytes = lost, problem = problem.to_string(),
                    "truncating an incomplete or corrupt end of the log"
                );
            }
            _ => tracing::debug!(
                path = %path_shown, at = size, bytes = lost,
                "trimming unused space from the segment"
            ),
        }
        let file = segment.log.file()?;
        self.disk.set_len(&file, path, size)?;
        if lost > 0 {
            // Nor may these bytes reappear, after the end of a segment that is sealed by then.
            self.disk.sync_file(&file, path)?;
        }
        segment.allocated.store(0, Ordering::Relaxed);
        segment.publish(size);
        Ok(goes_on)
    }

    /// Keeps the bytes after `position` of the segment at `at`, and all later segments. A failure
    /// does not stop the recovery: on a full disk the node could never start otherwise.
    fn keep_tail(&self, at: usize, position: u64) {
        let tail = LogTail { offset: self.end, segments: &self.segments[at..], position };
        if let Err(error) = tail.keep(&self.disk, &self.dir) {
            tracing::error!(
                %error,
                "could not save a copy of the corrupt end of the log; truncating it anyway"
            );
        }
    }

    /// Writes the indexes of a segment that nothing is appended to. On a full disk they stay in
    /// memory, and the next start that needs them rebuilds them.
    fn seal(&mut self, segment: &Segment) -> Result<(), StorageError> {
        match segment.write_indexes(&self.writer.growth) {
            Ok(()) => {}
            Err(error @ StorageError::Full { .. }) => {
                tracing::warn!(%error, "the disk is full, so an index is kept only in memory");
                return Ok(());
            }
            Err(error) => return Err(error),
        }
        segment.mark_sealed();
        for slot in [segment.offsets.slot(), segment.times.slot()] {
            self.writer.note_dirty(slot);
        }
        self.writer.new_entries = true;
        Ok(())
    }
}

fn flipped_bits(first: Offset, second: Offset) -> u32 {
    (first.0 ^ second.0).count_ones()
}

/// Whether the batch after `placed`, which came after a gap, begins before `placed` ends: then
/// `placed` may have moved.
fn is_overlapped(segment: &Segment, placed: &BatchPosition) -> Result<bool, StorageError> {
    let (position, end) = (placed.end(), segment.size());
    let mut headers = Headers::new(&segment.log, position, end, segment.base)?;
    match headers.next_header() {
        Ok(next) => {
            Ok(next.is_some_and(|next| next.header.base_offset < placed.header.next_offset()))
        }
        Err(StorageError::Corrupt { .. }) => Ok(false),
        Err(error) => Err(error),
    }
}
