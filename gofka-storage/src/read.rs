//! Reading: from an offset to bytes of a file, by way of the index.
//!
//! Called by the partition for fetches, by followers and to replay a log. Takes no lock that an
//! append holds for longer than it takes to publish.
//!
//! **Invariant:** a read never skips. It moves to the next segment only if the current one has no
//! batch at or after the offset; a budget that ends inside a batch ends the read.

use crate::error::{ReadError, StorageError};
use crate::log::{AbortedTransaction, Log};
use crate::range::LogRange;
use crate::scan::BatchPosition;
use crate::segment::Segment;
use crate::tiering::AbortedRange;
use bytes::Bytes;
use gofka_core::ids::Offset;
use gofka_core::record::BatchHeader;
use gofka_core::time::TimestampMs;
use std::sync::Arc;

/// The result of a read.
#[derive(Clone, Debug, Default)]
pub struct LogRead {
    /// Whole batches as they are on disk; empty when there is nothing below the bound. The first
    /// may begin before the offset asked for, and holds it.
    pub records: Records,
    /// The offset after the last of them.
    pub next_offset: Offset,
}

/// Whole batches.
#[derive(Clone, Debug)]
pub enum Records {
    /// A few batches, or batches that had to be verified.
    Loaded(Bytes),
    /// Their range in the file.
    InFile(LogRange),
}

impl Default for Records {
    fn default() -> Self {
        Self::Loaded(Bytes::new())
    }
}

impl Records {
    /// Number of bytes.
    pub const fn len(&self) -> usize {
        match self {
            Self::Loaded(bytes) => bytes.len(),
            Self::InFile(range) => range.len(),
        }
    }

    /// Whether there are none.
    pub const fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Whether they can be sent without waiting for the disk.
    pub fn is_warm(&self) -> bool {
        match self {
            Self::Loaded(_) => true,
            Self::InFile(range) => range.is_warm(),
        }
    }

    /// Their bytes. Those that are in a file are read, and their checksums compared, which blocks.
    pub fn load(self) -> Result<Bytes, StorageError> {
        match self {
            Self::Loaded(bytes) => Ok(bytes),
            Self::InFile(range) => range.load(),
        }
    }
}

/// Batches that no consumer gets, one after the other, which are passed on the way to a record.
const UNSEEN_MAX: usize = 100;
/// Attempts at a read whose segment is being removed or replaced.
const ATTEMPTS: usize = 3;

impl Log {
    /// Whole batches from the one that holds `from` on, all of them below `up_to`, at most
    /// `max_bytes` of them, but one where `at_least_one_batch` says so.
    pub fn read(
        &self,
        from: Offset,
        max_bytes: usize,
        up_to: Offset,
        at_least_one_batch: bool,
    ) -> Result<LogRead, ReadError> {
        let found = self.retrying(|| {
            let (start, end) = (self.log_start_offset(), self.log_end_offset());
            if from < start || from > end {
                return Ok(Err(ReadError::OutOfRange { offset: from, start, end }));
            }
            let up_to = up_to.min(end);
            if from >= up_to {
                return Ok(Ok(LogRead::default()));
            }
            self.read_once(from, max_bytes, up_to, at_least_one_batch).map(Ok)
        });
        found?
    }

    /// Whether a read from `from` on begins without waiting for the disk, as far as one can tell.
    pub fn is_hot(&self, from: Offset) -> bool {
        self.segment_at(from).is_none_or(|segment| segment.is_hot(from))
    }

    /// Expires verified ranges: bytes that were neither written nor verified since the last call
    /// are verified again at their next read. Another program may have made the kernel read them
    /// from the disk again, which the kernel does not report.
    pub fn expire_verified_ranges(&self) {
        for segment in self.all_segments() {
            segment.verified.expire();
        }
    }

    /// Retries if a segment was removed or replaced since it was looked up.
    pub(crate) fn retrying<T>(
        &self,
        look: impl Fn() -> Result<T, StorageError>,
    ) -> Result<T, StorageError> {
        for _ in 1..ATTEMPTS {
            self.check_usable()?;
            match look() {
                // A truncation holds the writer's lock until it is done.
                Err(error) if error.is_not_found() => drop(self.writer.lock()),
                found => return found,
            }
        }
        self.check_usable()?;
        look()
    }

    fn read_once(
        &self,
        from: Offset,
        max_bytes: usize,
        up_to: Offset,
        at_least_one_batch: bool,
    ) -> Result<LogRead, StorageError> {
        let up_to_damage = self.intact_end(from..up_to)?;
        let tail = self.segment_at(from).and_then(|segment| {
            segment.read_tail(max_bytes, from..up_to_damage, |offset| self.epoch_of(offset))
        });
        if let Some(tail) = tail {
            return Ok(tail);
        }
        let Some((segment, place)) = self.find(from)? else { return Ok(LogRead::default()) };
        segment.epochs.get_or_init(|| Arc::clone(&self.epochs));
        // The lookup may have found more damage.
        let end = self.intact_end(from..up_to)?;
        // A file that an operator has put here can reach into the next segment.
        let wanted = from.max(segment.base)..end.min(segment.end_offset());
        segment.read(&place, max_bytes, wanted, at_least_one_batch)
    }

    /// The first batch that ends at `from` or later.
    pub(crate) fn find(
        &self,
        from: Offset,
    ) -> Result<Option<(Arc<Segment>, BatchPosition)>, StorageError> {
        let mut segment = self.segment_at(from);
        while let Some(this) = segment {
            self.check_before_read(&this)?;
            if let Some(place) = self.locate_with_right_offsets(&this, from)? {
                self.check_intact(from..place.header.next_offset())?;
                return Ok(Some((this, place)));
            }
            segment = self.segment_after(&this)?;
            if let Some(next) = &segment {
                self.check_gap(&this, from, next);
            }
        }
        self.check_intact(from..self.log_end_offset())?;
        Ok(None)
    }

    /// The segment in which `offset` is, if any; else the first one.
    pub(crate) fn segment_at(&self, offset: Offset) -> Option<Arc<Segment>> {
        let segments = self.segments.read();
        let after = segments.partition_point(|segment| segment.base <= offset);
        segments.get(after.saturating_sub(1)).cloned()
    }

    /// The segment after `this`. Fails if `this` was replaced, perhaps together with that one.
    pub(crate) fn segment_after(
        &self,
        this: &Segment,
    ) -> Result<Option<Arc<Segment>>, StorageError> {
        let segments = self.segments.read();
        this.check_present()?;
        let after = segments.partition_point(|segment| segment.base <= this.base);
        Ok(segments.get(after).cloned())
    }

    /// Transactions with a record in `from..up_to` that were aborted.
    pub fn aborted_transactions(
        &self,
        from: Offset,
        up_to: Offset,
    ) -> Result<Vec<AbortedTransaction>, StorageError> {
        self.retrying(|| self.find_aborted(from, up_to))
    }

    pub(crate) fn find_aborted(
        &self,
        from: Offset,
        up_to: Offset,
    ) -> Result<Vec<AbortedTransaction>, StorageError> {
        let ranges = self.find_aborted_ranges(from, up_to)?;
        Ok(ranges.iter().map(AbortedRange::transaction).collect())
    }

    pub(crate) fn find_aborted_ranges(
        &self,
        from: Offset,
        up_to: Offset,
    ) -> Result<Vec<AbortedRange>, StorageError> {
        let mut found = Vec::new();
        let mut segment = self.segment_at(from);
        'segments: while let Some(this) = segment {
            for entry in self.aborted_in(&this)? {
                if entry.last_offset >= from && entry.first_offset < up_to {
                    let (producer_id, first_offset) = (entry.producer_id, entry.first_offset);
                    let marker_offset = entry.last_offset;
                    found.push(AbortedRange { producer_id, first_offset, marker_offset });
                }
                // Everything that ends later began at or after this last stable offset.
                if entry.last_stable_offset >= up_to {
                    break 'segments;
                }
            }
            segment = self.segment_after(&this)?;
        }

        self.check_decided(&(from..up_to))?;
        Ok(found)
    }

    /// See [`Log::time_at`].
    pub(crate) fn find_time(&self, mut from: Offset) -> Result<Option<TimestampMs>, StorageError> {
        let mut passed = 0;
        loop {
            let Some((_, place)) = self.find(from)? else { return Ok(None) };
            let header = &place.header;
            // If too many batches have to be skipped, the first unexamined one counts as a record.
            if passed == UNSEEN_MAX || !self.is_unseen(header)? {
                return Ok(Some(header.first_timestamp()));
            }
            from = header.next_offset();
            passed += 1;
        }
    }

    fn is_unseen(&self, header: &BatchHeader) -> Result<bool, StorageError> {
        if header.attributes.is_control() || !header.attributes.is_transactional() {
            return Ok(header.attributes.is_control());
        }
        let aborted = self.find_aborted(header.base_offset, header.next_offset())?;
        Ok(aborted.iter().any(|it| it.producer_id == header.producer_id))
    }
}
