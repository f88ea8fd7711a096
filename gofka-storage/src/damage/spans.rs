//! Finds and corrects a base offset that has changed in a segment with offset gaps.
//!
//! No batch's checksum covers its base offset, and a batch beside a gap can move without touching
//! its neighbours. So the manifest has two sums for each span of such a segment's batches. The sum
//! of the offsets shows how far a batch has moved, and the sum of their hashes shows which one.
//!
//! A read compares the sums whenever it verifies batches, and compaction does before it begins.

use std::io::IoSlice;
use std::ops::Range;

use gofka_core::ids::Offset;
use gofka_core::record::BatchHeader;
use serde::{Deserialize, Serialize};

use crate::error::StorageError;
use crate::scan::{BatchPosition, Headers};
use crate::segment::Segment;

/// A read that needs one batch of a span has to read all its headers.
const SPAN_BYTES: u64 = if cfg!(test) { 400 } else { 4 << 20 };

/// Consecutive batches of a segment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Span {
    pub(crate) bytes: Range<u64>,
    /// The offset after its last batch.
    pub(crate) end: Offset,
    offset_sum: i64,
    hash_sum: u64,
}

/// What a segment with gaps knows about its offsets.
#[derive(Debug, Default)]
pub(crate) struct Spans {
    /// From the start of the file up to its last gap at least. Their batches are synced.
    pub(super) known: Vec<Span>,
    /// They have to be extended to this offset, once that is synced.
    pub(super) wanted_end: Option<Offset>,
    /// The log knows which offsets are damaged, and has to serve the others.
    pub(super) is_damaged: bool,
}

/// A batch's position, and the base offset that it was written with.
pub(crate) type Correction = (u64, Offset);

impl Span {
    pub(super) const fn empty_at(position: u64) -> Self {
        Self { bytes: position..position, end: Offset::ZERO, offset_sum: 0, hash_sum: 0 }
    }

    pub(super) fn add(&mut self, header: &BatchHeader) {
        self.offset_sum = self.offset_sum.wrapping_add(header.base_offset.0);
        self.hash_sum = self.hash_sum.wrapping_add(hash(self.bytes.end, header.base_offset));
        self.bytes.end += header.size() as u64;
        self.end = header.next_offset();
    }

    pub(super) fn has_sums_of(&self, other: &Self) -> bool {
        (self.offset_sum, self.hash_sum) == (other.offset_sum, other.hash_sum)
    }

    /// The offset of `batch` that would give `found` the sums of this span, if there is one.
    fn correction(&self, found: &Self, batch: &BatchPosition) -> Option<Correction> {
        let distance = self.offset_sum.wrapping_sub(found.offset_sum);
        let wrong = batch.header.base_offset;
        let right = Offset(wrong.0.wrapping_add(distance));

        let others = found.hash_sum.wrapping_sub(hash(batch.position, wrong));
        let fits = others.wrapping_add(hash(batch.position, right)) == self.hash_sum;
        fits.then_some((batch.position, right))
    }
}

/// The finalizer of `SplitMix64`, twice. With a CRC, the same flip would look alike in all batches.
fn hash(position: u64, offset: Offset) -> u64 {
    const fn mix(mut value: u64) -> u64 {
        value = (value ^ (value >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        value = (value ^ (value >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        value ^ (value >> 31)
    }

    mix(mix(position) ^ offset.0.cast_unsigned())
}

impl Segment {
    pub(crate) fn known_spans(&self) -> Vec<Span> {
        self.spans.lock().as_ref().map(|spans| spans.known.clone()).unwrap_or_default()
    }

    pub(crate) fn expect_spans(&self, known: Vec<Span>) {
        self.spans.lock().get_or_insert_default().known = known;
    }

    /// Extends `spans` by the batches before `end`.
    pub(crate) fn read_spans(
        &self,
        mut spans: Vec<Span>,
        end: Offset,
    ) -> Result<Vec<Span>, StorageError> {
        let mut headers = self.headers(spans.last().map_or(0, |last| last.bytes.end))?;

        while spans.last().is_none_or(|last| last.end < end)
            && let Some(placed) = headers.next_header()?
        {
            let open = spans.pop_if(|last| last.bytes.end - last.bytes.start < SPAN_BYTES);
            let mut span = open.unwrap_or_else(|| Span::empty_at(placed.position));
            span.add(&placed.header);
            spans.push(span);
        }
        Ok(spans)
    }

    /// Whether the span that should have `offset` has changed since its bytes were verified.
    pub(super) fn has_moved_batch_near(&self, offset: Offset) -> bool {
        let bytes = {
            let spans = self.spans.lock();
            let Some(known) = spans.as_ref().map(|spans| &spans.known) else { return false };
            let index = known.partition_point(|span| span.end <= offset);
            let Some(span) = known.get(index) else { return false };
            span.bytes.clone()
        };

        !self.verified.covers(&bytes) && self.has_moved_batch(&(bytes.end - 1..bytes.end))
    }

    /// Fails if a span with any of `bytes` has changed. The caller then marks them as verified.
    pub(crate) fn check_spans(&self, bytes: &Range<u64>) -> Result<(), StorageError> {
        if self.has_moved_batch(bytes) {
            return Err(
                self.changed(bytes.start, "its offset, or that of a batch nearby, is wrong")
            );
        }
        Ok(())
    }

    pub(super) fn has_moved_batch(&self, bytes: &Range<u64>) -> bool {
        for span in self.uncompared_spans(bytes) {
            if self.read_span(&span).is_some_and(|found| !found.has_sums_of(&span)) {
                return true;
            }
            self.verified.set_compared(span.bytes);
        }
        false
    }

    fn uncompared_spans(&self, bytes: &Range<u64>) -> Vec<Span> {
        let spans = self.spans.lock();
        let Some(spans) = spans.as_ref().filter(|spans| !spans.is_damaged) else {
            return Vec::new();
        };
        let first = spans.known.partition_point(|span| span.bytes.end <= bytes.start);

        let compared = self.verified.compared();
        let mut uncompared = Vec::new();
        for span in spans.known[first..].iter().take_while(|span| span.bytes.start < bytes.end) {
            let is_compared = span.bytes.end == compared.end
                && compared.start <= bytes.start.max(span.bytes.start);
            if !is_compared {
                uncompared.push(span.clone());
            }
        }
        uncompared
    }

    /// What the file has in the place of `span`. `None` after other damage, which others find.
    fn read_span(&self, span: &Span) -> Option<Span> {
        let mut headers = self.headers_of(span).ok()?;

        let mut found = Span::empty_at(span.bytes.start);
        while let Some(placed) = headers.next_header().ok()? {
            found.add(&placed.header);
        }
        Some(found)
    }

    fn headers_of(&self, span: &Span) -> Result<Headers, StorageError> {
        let headers = Headers::new(&self.log, span.bytes.start, span.bytes.end, self.base)?;
        Ok(headers.noting(&self.verified).in_any_order())
    }

    /// The bytes and the offsets of the spans in which batches have moved. None in another file.
    pub(super) fn changed_spans(&self) -> Vec<(Range<u64>, Range<Offset>)> {
        let mut changed = Vec::new();
        if self.expected.lock().size.is_some() {
            return changed;
        }

        let mut start = self.base;
        for span in self.known_spans() {
            if self.read_span(&span).is_some_and(|found| !found.has_sums_of(&span)) {
                changed.push((span.bytes, start..span.end));
            }
            start = span.end;
        }
        changed
    }

    /// One correction for each span in which exactly one batch has moved.
    pub(crate) fn find_corrections(&self) -> Vec<Correction> {
        let spans = self.known_spans();
        let in_spans = spans.iter().filter_map(|span| self.find_correction(span));

        in_spans.chain(spans.last().and_then(|last| self.correction_after(last))).collect()
    }

    /// No gap follows the `last` span. If the next batch overlaps it, both would count as damaged.
    fn correction_after(&self, last: &Span) -> Option<Correction> {
        let Ok(Some(next)) = self.headers(last.bytes.end).ok()?.in_any_order().next_header() else {
            return None;
        };

        let found = next.header.base_offset;
        let has_fallen =
            found < last.end && (found.0 ^ last.end.0).cast_unsigned().is_power_of_two();
        (has_fallen && self.load(&next).is_ok()).then_some((next.position, last.end))
    }

    fn find_correction(&self, span: &Span) -> Option<Correction> {
        let found = self.read_span(span).filter(|found| !found.has_sums_of(span))?;

        let mut headers = self.headers_of(span).ok()?;
        while let Ok(Some(placed)) = headers.next_header() {
            if let Some(correction) = span.correction(&found, &placed) {
                return Some(correction);
            }
        }
        None
    }

    /// Writes the original offsets back. No truncation may run.
    pub(crate) fn correct(&self, corrections: &[Correction]) -> Result<(), StorageError> {
        let (disk, path) = (self.log.disk(), self.log.path());

        for (position, offset) in corrections {
            let file = self.log.file()?;
            disk.write_at(&file, path, &mut [IoSlice::new(&offset.0.to_be_bytes())], *position)?;
            self.log.sync()?;

            tracing::warn!(file = %path.display(), %offset,
                "corrected the offset of a batch that had changed in the file; check the disk");
        }
        Ok(())
    }
}
