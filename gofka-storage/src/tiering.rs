//! What tiered storage asks of a local log: sizes and boundaries for uploads, and the state of the
//! producers whose records have left the disk.
//!
//! Called by `gofka-tiered` and by the server's `partition/`. The log itself knows nothing of the
//! object store: its start offset is the start of the records on the disk.

use std::ops::Range;
use std::sync::atomic::Ordering;

use gofka_core::ids::{LeaderEpoch, Offset, ProducerId};
use gofka_core::time::TimestampMs;

use crate::error::StorageError;
use crate::log::{AbortedTransaction, Log};
use crate::names;
use crate::producer_state::ProducerState;

/// The offsets that an aborted transaction spans.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AbortedRange {
    /// The transaction's producer.
    pub producer_id: ProducerId,
    /// Its first record.
    pub first_offset: Offset,
    /// Its abort marker.
    pub marker_offset: Offset,
}

impl AbortedRange {
    /// The part of it that a fetch response contains.
    pub fn transaction(&self) -> AbortedTransaction {
        AbortedTransaction { producer_id: self.producer_id, first_offset: self.first_offset }
    }
}

impl Log {
    /// Notes on the disk that the log lacks records of a backup until `epoch` begins. An earlier
    /// mark that still applies stays.
    pub fn mark_incomplete(&self, epoch: LeaderEpoch) -> Result<(), StorageError> {
        if self.is_incomplete() {
            return Ok(());
        }

        let path = self.dir().join(names::INCOMPLETE);
        self.health.disk().replace(&path, format!("{}\n", epoch.0).as_bytes(), true)
    }

    /// Whether the epoch of [`Self::mark_incomplete`] has not begun. Once the replica has led or
    /// followed in it, a mark that is left means nothing.
    pub fn is_incomplete(&self) -> bool {
        let text = std::fs::read_to_string(self.dir().join(names::INCOMPLETE)).unwrap_or_default();
        text.trim().parse().is_ok_and(|epoch| self.latest_epoch() < LeaderEpoch(epoch))
    }

    /// Removes the mark of [`Self::mark_incomplete`], if there is one.
    pub fn mark_complete(&self) -> Result<(), StorageError> {
        self.health.disk().remove(&self.dir().join(names::INCOMPLETE))
    }

    /// The aborted transactions that overlap `offsets`.
    pub fn aborted_ranges(
        &self,
        offsets: &Range<Offset>,
    ) -> Result<Vec<AbortedRange>, StorageError> {
        self.retrying(|| self.find_aborted_ranges(offsets.start, offsets.end))
    }

    /// The offsets of the segment that has the first batch at or after `from`, if there is one.
    pub fn segment_of(&self, from: Offset) -> Result<Option<Range<Offset>>, StorageError> {
        self.retrying(|| {
            let end = self.log_end_offset();
            let Some((segment, _)) = self.find(from)? else { return Ok(None) };
            Ok(Some(segment.base..self.segment_after(&segment)?.map_or(end, |next| next.base)))
        })
    }

    /// The size of the batches in `offsets`.
    pub fn bytes_in(&self, offsets: &Range<Offset>) -> Result<u64, StorageError> {
        if offsets.is_empty() {
            return Ok(0);
        }
        self.retrying(|| {
            let segments = self.all_segments();
            let mut bytes = 0;
            for (at, segment) in segments.iter().enumerate() {
                let next = segments.get(at + 1).map_or(Offset(i64::MAX), |next| next.base);
                if next <= offsets.start || segment.base >= offsets.end {
                    continue;
                }
                let size = segment.size();
                let position = |offset| match offset {
                    _ if offset <= segment.base => Ok(0),
                    _ if offset >= next => Ok(size),
                    _ => segment.locate(offset).map(|it| it.map_or(size, |it| it.position)),
                };
                bytes += position(offsets.end)?.saturating_sub(position(offsets.start)?);
            }
            Ok(bytes)
        })
    }

    /// The first offset that was never compacted.
    pub fn first_dirty_offset(&self) -> Offset {
        Offset(self.published.first_dirty.load(Ordering::Acquire))
    }

    /// A snapshot of the producers whose last batch is before `offset`. A replica that starts at
    /// that offset learns about the other producers from the records.
    pub fn producers_before(&self, offset: Offset) -> Vec<u8> {
        let earlier = self.writer.lock().producers.before(offset);
        earlier.to_snapshot()
    }

    /// Loads a snapshot from [`Log::producers_before`] into this log, which is empty.
    pub(crate) fn adopt_producers(
        &self,
        snapshot: &[u8],
        now: TimestampMs,
    ) -> Result<(), StorageError> {
        let producers = ProducerState::from_snapshot(snapshot, now).map_err(|problem| {
            let what = format!("the leader's producer snapshot is invalid: {problem}");
            StorageError::corrupt(&self.dir, what)
        })?;
        let mut writer = self.writer.lock();
        self.check_usable()?;
        (writer.producers, writer.last_snapshot) = (producers, None);
        let written = self.snapshot_producers(&mut writer, self.log_end_offset());
        written.map_err(|error| self.health.judge_write(error))
    }
}
