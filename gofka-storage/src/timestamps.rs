//! From a timestamp to an offset (ListOffsets).
//!
//! Called by the partition. Finds the segment by its largest timestamp, the batch by the time
//! index, and opens that one batch to find the record.
//!
//! A header's largest timestamp may be too low (`BatchHeader::understates_time`) if it was stored
//! as the producer sent it. Such a batch is decompressed where that matters.

use crate::error::StorageError;
use crate::log::Log;
use crate::scan::BatchPosition;
use crate::segment::{Largest, Segment};
use crate::verified_ranges::READ_AHEAD_MAX;
use gofka_core::ids::Offset;
use gofka_core::record::{Batch, BatchError, BatchHeader, BatchView};
use gofka_core::time::TimestampMs;
use std::ops::ControlFlow;
use std::sync::Arc;

impl Log {
    /// The first record at or after `timestamp`, below `up_to`, with its own timestamp.
    pub fn offset_for_timestamp(
        &self,
        timestamp: TimestampMs,
        up_to: Offset,
    ) -> Result<Option<(Offset, TimestampMs)>, StorageError> {
        let found = self.retrying(|| self.find_timestamp(timestamp, up_to))?;

        self.check_intact(Offset::ZERO..found.map_or(up_to, |(offset, _)| offset.plus(1)))?;
        Ok(found)
    }

    fn find_timestamp(
        &self,
        timestamp: TimestampMs,
        up_to: Offset,
    ) -> Result<Option<(Offset, TimestampMs)>, StorageError> {
        let start = self.log_start_offset();
        for segment in self.all_segments() {
            let Some((largest, _)) = segment.largest()? else { continue };
            if largest < timestamp {
                continue;
            }
            self.check_before_read(&segment)?;
            if let Some(found) = segment.first_at_or_after(timestamp, start)? {
                return Ok(Some(found).filter(|(offset, _)| *offset < up_to));
            }
        }
        Ok(None)
    }

    /// The first record with the largest timestamp, where it is below `up_to`.
    pub fn max_timestamp_offset(
        &self,
        up_to: Offset,
    ) -> Result<Option<(Offset, TimestampMs)>, StorageError> {
        self.check_intact(Offset::ZERO..up_to)?;
        self.retrying(|| self.find_max_timestamp(up_to))
    }

    fn find_max_timestamp(
        &self,
        up_to: Offset,
    ) -> Result<Option<(Offset, TimestampMs)>, StorageError> {
        let mut best: Option<(TimestampMs, Offset, Arc<Segment>)> = None;
        for segment in self.all_segments() {
            if let Some((timestamp, offset)) = segment.largest()?
                && timestamp >= TimestampMs(0)
                && best.as_ref().is_none_or(|(largest, ..)| timestamp > *largest)
            {
                best = Some((timestamp, offset, segment));
            }
        }
        let Some((_, offset, segment)) = best else { return Ok(None) };
        let Some(place) = segment.locate(offset)? else { return Ok(None) };
        // Some producers round up what they write into the header, so it is not looked for.
        let found = segment.newest_in(&place, self.log_start_offset())?;
        Ok(found.filter(|(offset, _)| *offset < up_to))
    }

    /// The timestamp of the record at `from`, or of the next one, from its batch's header: that of
    /// the batch's first record, or of its append. `None` if no consumer gets a record from there
    /// on: at the log's end, or if only transaction markers and aborted records follow.
    pub fn time_at(&self, from: Offset) -> Result<Option<TimestampMs>, StorageError> {
        self.retrying(|| self.find_time(from))
    }

    pub(crate) fn all_segments(&self) -> Vec<Arc<Segment>> {
        self.segments.read().clone()
    }
}

impl Segment {
    /// The first record at or after both `timestamp` and the offset `start`.
    fn first_at_or_after(
        &self,
        timestamp: TimestampMs,
        start: Offset,
    ) -> Result<Option<(Offset, TimestampMs)>, StorageError> {
        let from = self.end_before(timestamp)?.max(start);
        let Some(place) = self.locate(from)? else { return Ok(None) };
        let mut headers = self.headers(place.position)?;
        while let Some(placed) = headers.next_header()? {
            if placed.header.max_timestamp < timestamp && !placed.header.understates_time() {
                if !self.verified.covers(&(placed.position..placed.end())) {
                    self.load(&placed)?;
                }
                continue;
            }
            let Some(found) = self.first_in_batch(&placed, timestamp, start)? else { continue };
            // No checksum covers the offset of a batch.
            let place = self.locate(found.0)?;
            if place.is_none_or(|place| place.position != placed.position) {
                let what =
                    format!("the batch at position {} has unexpected offsets", placed.position);
                return Err(StorageError::corrupt(self.log.path(), what));
            }
            return Ok(Some(found));
        }
        Ok(None)
    }

    /// An offset before which every timestamp is smaller.
    fn end_before(&self, timestamp: TimestampMs) -> Result<Offset, StorageError> {
        let look = || {
            let Some(entry) = self.times.floor(TimestampMs(timestamp.0.saturating_sub(1)))? else {
                return Ok(self.base);
            };
            self.check_time(entry)?;
            Ok(self.base.plus(i64::from(entry.relative) + 1))
        };
        match look() {
            Err(problem) if self.blames_index(&problem) => {
                self.rebuild_indexes(&problem)?;
                look()
            }
            found => found,
        }
    }

    /// The first record of a batch at or after both `timestamp` and the offset `start`.
    fn first_in_batch(
        &self,
        place: &BatchPosition,
        timestamp: TimestampMs,
        start: Offset,
    ) -> Result<Option<(Offset, TimestampMs)>, StorageError> {
        let batch = self.load(place)?;
        let first = first_record_at_or_after(&batch.view(), timestamp, start);
        first.map_err(|problem| self.unreadable(place, &problem))
    }

    /// The first record with the largest timestamp of a batch, from `start` on.
    fn newest_in(
        &self,
        place: &BatchPosition,
        start: Offset,
    ) -> Result<Option<(Offset, TimestampMs)>, StorageError> {
        let mut newest = None;
        self.each_in(place, |offset, time| {
            if offset >= start && newest.is_none_or(|(_, largest)| time > largest) {
                newest = Some((offset, time));
            }
            ControlFlow::Continue(())
        })?;
        Ok(newest)
    }

    /// Passes the offset and timestamp of each of a batch's records to `see`, until it declines.
    fn each_in(
        &self,
        place: &BatchPosition,
        see: impl FnMut(Offset, TimestampMs) -> ControlFlow<()>,
    ) -> Result<(), StorageError> {
        let batch = self.load(place)?;
        each_time(&batch.view(), see).map_err(|problem| self.unreadable(place, &problem))
    }

    fn unreadable(&self, place: &BatchPosition, problem: &BatchError) -> StorageError {
        let what = format!("batch at offset {}: {problem}", place.header.base_offset);
        StorageError::corrupt(self.log.path(), what)
    }

    /// The largest timestamp, corrected for headers that understate it. Used by retention.
    pub(crate) fn newest(&self) -> Result<Option<TimestampMs>, StorageError> {
        let mut newest = self.largest()?;
        let mut headers = self.headers(0)?;
        let (file, mut ahead) = (self.log.file()?, 0);
        while let Some(placed) = headers.next_header()? {
            if placed.position >= ahead {
                // A disk gives large pieces much sooner than a header here and there.
                ahead = placed.position + READ_AHEAD_MAX;
                self.verified.read_ahead(&file, &(placed.position..ahead));
            }
            if placed.header.understates_time() {
                let header = corrected_header(&self.load(&placed)?.view());
                newest = newest.max(Some((header.max_timestamp, header.last_offset())));
            }
        }
        if let Some((timestamp, offset)) = newest {
            // More may have been appended meanwhile.
            let mut known = self.largest.lock();
            if !matches!(*known, Largest::Known(Some(entry)) if entry.timestamp >= timestamp) {
                *known = Largest::Known(Some(self.time_entry(timestamp, offset)));
            }
        }
        Ok(newest.map(|(timestamp, _)| timestamp))
    }
}

/// The first record of `batch` at or after both `timestamp` and the offset `start`.
pub fn first_record_at_or_after(
    batch: &BatchView<'_>,
    timestamp: TimestampMs,
    start: Offset,
) -> Result<Option<(Offset, TimestampMs)>, BatchError> {
    let mut first = None;
    each_time(batch, |offset, time| {
        if time < timestamp || offset < start {
            return ControlFlow::Continue(());
        }
        first = Some((offset, time));
        ControlFlow::Break(())
    })?;
    Ok(first)
}

/// Whether a batch has this largest timestamp by its records, although its header says less.
pub(crate) fn has_time(batch: &Batch, timestamp: TimestampMs) -> bool {
    batch.header.understates_time() && corrected_header(&batch.view()).max_timestamp == timestamp
}

/// The header of a batch with the largest timestamp of its records, where the producer has
/// understated that.
pub fn corrected_header(batch: &BatchView<'_>) -> BatchHeader {
    let mut header = batch.header;
    if header.understates_time() {
        let mut newest = TimestampMs::NONE;
        let opened = each_time(batch, |_, time| {
            newest = newest.max(time);
            ControlFlow::Continue(())
        });
        // A batch that cannot be decompressed keeps its header's timestamp.
        if opened.is_ok() {
            header.max_timestamp = newest;
        }
    }
    header
}

fn each_time(
    batch: &BatchView<'_>,
    mut see: impl FnMut(Offset, TimestampMs) -> ControlFlow<()>,
) -> Result<(), BatchError> {
    let (header, mut records) = (&batch.header, batch.stream()?);
    while let Some(record) = records.next_record()? {
        let (offset, time) = (record.offset_delta, record.timestamp_delta);
        if see(header.offset_at(offset), header.timestamp_at(time)).is_break() {
            break;
        }
    }
    Ok(())
}
