//! Finds and corrects a base offset that has changed in a segment with offset gaps.
//!
//! No batch's checksum covers its base offset, and a batch beside a gap can move without touching
//! its neighbours. So the manifest has two sums for each run of such a segment's batches. The sum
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

/// A read that needs one batch of a run has to read all its headers.
const RUN_BYTES: u64 = if cfg!(test) { 400 } else { 4 << 20 };

/// Consecutive batches of a segment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Run {
    pub(crate) bytes: Range<u64>,
    /// The offset after its last batch.
    pub(crate) end: Offset,
    offset_sum: i64,
    hash_sum: u64,
}

/// What a segment with gaps knows about its offsets.
#[derive(Debug, Default)]
pub(crate) struct Runs {
    /// From the start of the file up to its last gap at least. Their batches are synced.
    pub(super) known: Vec<Run>,
    /// They have to be extended to this offset, once that is synced.
    pub(super) wanted_end: Option<Offset>,
    /// The rest of the run that was compared last. A sequential reader thus compares each run once.
    compared: Range<u64>,
    /// The log knows which offsets are damaged, and has to serve the others.
    pub(super) is_damaged: bool,
}

/// A batch's position, and the base offset that it was written with.
pub(crate) type Correction = (u64, Offset);

impl Run {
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

    /// The offset of `batch` that would give `found` the sums of this run, if there is one.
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
    pub(crate) fn known_runs(&self) -> Vec<Run> {
        self.runs.lock().as_ref().map(|runs| runs.known.clone()).unwrap_or_default()
    }

    pub(crate) fn expect_runs(&self, known: Vec<Run>) {
        self.runs.lock().get_or_insert_default().known = known;
    }

    /// Extends `runs` by the batches before `end`.
    pub(crate) fn read_runs(
        &self,
        mut runs: Vec<Run>,
        end: Offset,
    ) -> Result<Vec<Run>, StorageError> {
        let mut headers = self.headers(runs.last().map_or(0, |last| last.bytes.end))?;

        while runs.last().is_none_or(|last| last.end < end)
            && let Some(placed) = headers.next_header()?
        {
            let open = runs.pop_if(|last| last.bytes.end - last.bytes.start < RUN_BYTES);
            let mut run = open.unwrap_or_else(|| Run::empty_at(placed.position));
            run.add(&placed.header);
            runs.push(run);
        }
        Ok(runs)
    }

    /// Whether the run that should have `offset` has changed since its bytes were verified.
    pub(super) fn has_moved_batch_near(&self, offset: Offset) -> bool {
        let bytes = {
            let runs = self.runs.lock();
            let Some(known) = runs.as_ref().map(|runs| &runs.known) else { return false };
            let index = known.partition_point(|run| run.end <= offset);
            let Some(run) = known.get(index) else { return false };
            run.bytes.clone()
        };

        !self.verified.covers(&bytes) && self.has_moved_batch(&(bytes.end - 1..bytes.end))
    }

    /// Fails if a run with any of `bytes` has changed. The caller then marks them as verified.
    pub(crate) fn check_runs(&self, bytes: &Range<u64>) -> Result<(), StorageError> {
        if self.has_moved_batch(bytes) {
            return Err(
                self.changed(bytes.start, "its offset, or that of a batch nearby, is wrong")
            );
        }

        if let Some(runs) = self.runs.lock().as_mut() {
            runs.compared.start = runs.compared.start.max(bytes.end);
        }
        Ok(())
    }

    /// Has each run compared again at its next use.
    pub(crate) fn distrust_runs(&self) {
        if let Some(runs) = self.runs.lock().as_mut() {
            runs.compared = 0..0;
        }
    }

    pub(super) fn has_moved_batch(&self, bytes: &Range<u64>) -> bool {
        for run in self.uncompared_runs(bytes) {
            if self.read_run(&run).is_some_and(|found| !found.has_sums_of(&run)) {
                return true;
            }
            self.runs.lock().get_or_insert_default().compared = run.bytes;
        }
        false
    }

    fn uncompared_runs(&self, bytes: &Range<u64>) -> Vec<Run> {
        let runs = self.runs.lock();
        let Some(runs) = runs.as_ref().filter(|runs| !runs.is_damaged) else { return Vec::new() };
        let first = runs.known.partition_point(|run| run.bytes.end <= bytes.start);

        let mut uncompared = Vec::new();
        for run in runs.known[first..].iter().take_while(|run| run.bytes.start < bytes.end) {
            let is_compared = run.bytes.end == runs.compared.end
                && runs.compared.start <= bytes.start.max(run.bytes.start);
            if !is_compared {
                uncompared.push(run.clone());
            }
        }
        uncompared
    }

    /// What the file has in the place of `run`. `None` after other damage, which other checks find.
    fn read_run(&self, run: &Run) -> Option<Run> {
        let mut headers = self.headers_of(run).ok()?;

        let mut found = Run::empty_at(run.bytes.start);
        while let Some(placed) = headers.next_header().ok()? {
            found.add(&placed.header);
        }
        Some(found)
    }

    fn headers_of(&self, run: &Run) -> Result<Headers, StorageError> {
        let headers = Headers::new(&self.log, run.bytes.start, run.bytes.end, self.base)?;
        Ok(headers.noting(&self.verified).in_any_order())
    }

    /// The bytes and the offsets of the runs in which batches have moved. None in another file.
    pub(super) fn changed_runs(&self) -> Vec<(Range<u64>, Range<Offset>)> {
        let mut changed = Vec::new();
        if self.expected.lock().size.is_some() {
            return changed;
        }

        let mut start = self.base;
        for run in self.known_runs() {
            if self.read_run(&run).is_some_and(|found| !found.has_sums_of(&run)) {
                changed.push((run.bytes, start..run.end));
            }
            start = run.end;
        }
        changed
    }

    /// One correction for each run in which exactly one batch has moved.
    pub(crate) fn find_corrections(&self) -> Vec<Correction> {
        let runs = self.known_runs();
        let in_runs = runs.iter().filter_map(|run| self.find_correction(run));

        in_runs.chain(runs.last().and_then(|last| self.correction_after(last))).collect()
    }

    /// No gap follows the `last` run. If the next batch overlaps it, both would count as damaged.
    fn correction_after(&self, last: &Run) -> Option<Correction> {
        let Ok(Some(next)) = self.headers(last.bytes.end).ok()?.in_any_order().next_header() else {
            return None;
        };

        let found = next.header.base_offset;
        let has_fallen =
            found < last.end && (found.0 ^ last.end.0).cast_unsigned().is_power_of_two();
        (has_fallen && self.load(&next).is_ok()).then_some((next.position, last.end))
    }

    fn find_correction(&self, run: &Run) -> Option<Correction> {
        let found = self.read_run(run).filter(|found| !found.has_sums_of(run))?;

        let mut headers = self.headers_of(run).ok()?;
        while let Ok(Some(placed)) = headers.next_header() {
            if let Some(correction) = run.correction(&found, &placed) {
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
