//! The format of a `.records` object: blocks of record batches as they are in a segment, followed
//! by an index of the blocks and of the aborted transactions that overlap them.
//!
//! The metadata has the checksum of the index, and the index has the checksum of each block. These
//! checksums also cover offsets and epochs, which a batch's own checksum does not.

use std::ops::Range;

use bytes::Bytes;
use gofka_core::ids::{LeaderEpoch, Offset, ProducerId};
use gofka_core::record::{BatchView, whole_batches};
use gofka_core::tiered::{Extent, ObjectId};
use gofka_core::time::TimestampMs;
use gofka_storage::{AbortedRange, AbortedTransaction, Log, ReadError, corrected_header};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::error::StoreError;

/// The size of a block, unless one batch is larger. It is what clients fetch by default.
pub(crate) const BLOCK_BYTES: usize = 1 << 20;
/// The first byte of an index or a manifest.
const FORMAT: u8 = 1;

/// One block in the index.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct BlockEntry {
    /// The offset after its last batch. It begins where the block before it ends.
    pub(crate) end: Offset,
    pub(crate) bytes: u32,
    pub(crate) checksum: u32,
    pub(crate) max_timestamp: TimestampMs,
}

/// The end of a `.records` object.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Index {
    pub(crate) blocks: Vec<BlockEntry>,
    /// The producer, the first offset and the marker's offset of each aborted transaction.
    aborted: Vec<(ProducerId, Offset, Offset)>,
}

impl Index {
    /// Whether its blocks are in order, and cover exactly the offsets and the bytes of `extent`.
    fn describes(&self, extent: &Extent) -> bool {
        let ends = std::iter::once(extent.start).chain(self.blocks.iter().map(|block| block.end));
        ends.is_sorted_by(|one, next| one < next)
            && self.blocks.last().is_some_and(|last| last.end == extent.end)
            && self.position(self.blocks.len()) == extent.record_bytes
    }

    /// Reads the index of `extent` from its verified `bytes`, which are in the object `key`.
    pub(crate) fn decode(key: &str, extent: &Extent, bytes: &[u8]) -> Result<Self, StoreError> {
        let index: Self = decode(key, bytes)?;
        if !index.describes(extent) {
            return Err(StoreError::corrupt(key, "its index does not match its offsets and size"));
        }
        Ok(index)
    }

    /// The number of the block that covers `offset`.
    pub(crate) fn block_of(&self, offset: Offset) -> usize {
        self.blocks.partition_point(|block| block.end <= offset)
    }

    /// The position in the object at which block `number` begins.
    pub(crate) fn position(&self, number: usize) -> u64 {
        self.blocks[..number].iter().map(|block| u64::from(block.bytes)).sum()
    }

    /// Block `number` with its verified `bytes`, in an object that begins at the offset `start`.
    pub(crate) fn block(&self, start: Offset, number: usize, bytes: Bytes) -> Block {
        let start = number.checked_sub(1).map_or(start, |before| self.blocks[before].end);
        let offsets = start..self.blocks[number].end;
        let aborted = self.aborted.iter().map(|&(producer_id, first_offset, marker_offset)| {
            AbortedRange { producer_id, first_offset, marker_offset }
        });
        Block { aborted: aborted.filter(|it| overlaps(it, &offsets)).collect(), offsets, bytes }
    }
}

fn overlaps(aborted: &AbortedRange, offsets: &Range<Offset>) -> bool {
    aborted.first_offset < offsets.end && aborted.marker_offset >= offsets.start
}

/// An index or a manifest as bytes.
pub(crate) fn encode(value: &impl Serialize) -> Bytes {
    postcard::to_extend(value, vec![FORMAT]).expect("plain numbers").into()
}

/// Reads the index or the manifest of the object `key`.
pub(crate) fn decode<T: DeserializeOwned>(key: &str, bytes: &[u8]) -> Result<T, StoreError> {
    let Some((&FORMAT, rest)) = bytes.split_first() else {
        return Err(StoreError::corrupt(key, "its format is unknown to this release"));
    };
    postcard::from_bytes(rest).map_err(|error| StoreError::corrupt(key, error.to_string()))
}

/// Verified batches from the store.
#[derive(Debug)]
pub struct Block {
    /// The offsets that it covers. Compaction may have left gaps, but not at the end.
    pub offsets: Range<Offset>,
    /// Whole batches.
    pub bytes: Bytes,
    aborted: Vec<AbortedRange>,
}

/// The result of a read.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Batches {
    /// Whole batches. The first one may begin before the requested offset.
    pub bytes: Bytes,
    /// The offset after them.
    pub next_offset: Offset,
    /// The aborted transactions that overlap them.
    pub aborted: Vec<AbortedTransaction>,
}

impl Block {
    /// The batches that end within `wanted`, up to `max_bytes`. With `at_least_one`, the first of
    /// them is returned whatever its size.
    pub fn read(&self, wanted: Range<Offset>, max_bytes: usize, at_least_one: bool) -> Batches {
        let (mut taken, mut next_offset) = (0..0, wanted.start);
        for BatchView { header, .. } in whole_batches(&self.bytes) {
            let end = taken.end + header.size();
            if header.last_offset() < wanted.start {
                taken = end..end;
                continue;
            }
            let fits = end - taken.start <= max_bytes || (at_least_one && taken.is_empty());
            if !fits || header.last_offset() >= wanted.end {
                break;
            }
            (taken.end, next_offset) = (end, header.next_offset());
        }
        if taken.is_empty() {
            return Batches { next_offset, ..Batches::default() };
        }
        // A small response must not keep a large block in memory.
        let bytes = if taken.len() * 2 >= self.bytes.len() {
            self.bytes.slice(taken)
        } else {
            Bytes::copy_from_slice(&self.bytes[taken])
        };
        let aborted = self.aborted.iter().filter(|it| overlaps(it, &(wanted.start..next_offset)));
        Batches { bytes, next_offset, aborted: aborted.map(AbortedRange::transaction).collect() }
    }

    /// Whether `next`, the block after this one, may be in the same response. A client skips the
    /// batches of an aborted producer until it sees the marker, or until the response ends. An
    /// unclean election or a restore may have lost a marker that was not uploaded yet, and another
    /// transaction's marker may have its offset now. So both blocks must list the same transactions
    /// across their boundary.
    pub(crate) fn may_precede(&self, next: &Self) -> bool {
        let boundary = self.offsets.end;
        let spans = |it: &&AbortedRange| it.first_offset < boundary && it.marker_offset >= boundary;

        self.aborted.iter().filter(spans).all(|it| next.aborted.contains(it))
            && next.aborted.iter().filter(spans).all(|it| self.aborted.contains(it))
    }

    /// The memory that it takes.
    pub(crate) fn memory_bytes(&self) -> usize {
        self.bytes.len() + size_of_val(&self.aborted[..])
    }
}

/// The pieces of an upload, and the CRC-32C of each.
pub(crate) type Parts = (Vec<Bytes>, Vec<u32>);

/// An object that is ready for its upload.
#[derive(Debug, Default)]
pub(crate) struct NewObject {
    pub(crate) blocks: Vec<Bytes>,
    pub(crate) index: Index,
    /// The leader epochs of the records, each with an offset at which it applies.
    pub(crate) epochs: Vec<(LeaderEpoch, Offset)>,
}

impl NewObject {
    /// Reads the first batches of `offsets` from `log`: as many as fit into `bytes_max`, and at
    /// least one if there is any. Their checksums are verified. Waits for the disk. An error
    /// comes with the offset that could not be read.
    pub(crate) fn read(
        log: &Log,
        offsets: Range<Offset>,
        bytes_max: u64,
    ) -> Result<Self, (Offset, ReadError)> {
        let (mut object, mut from, mut left) = (Self::default(), offsets.start, bytes_max as usize);
        while from < offsets.end {
            let read = log.read(from, left.min(BLOCK_BYTES), offsets.end, true);
            let read = read.map_err(|error| (from, error))?;
            if read.records.len() > left && !object.blocks.is_empty() {
                break;
            }
            let bytes = read.records.load().map_err(|error| (from, error.into()))?;
            left = left.saturating_sub(bytes.len());
            let Some(end) = object.add_block(log, bytes) else { break };
            from = end;
        }
        let aborted = log.aborted_ranges(&(offsets.start..from));
        let aborted = aborted.map_err(|error| (offsets.start, error.into()))?.into_iter();
        object.index.aborted =
            aborted.map(|it| (it.producer_id, it.first_offset, it.marker_offset)).collect();
        // Removed segments take their transaction indexes and their epochs along.
        let (start, end) = (log.log_start_offset(), log.log_end_offset());
        if start > offsets.start {
            return Err((start, ReadError::OutOfRange { offset: offsets.start, start, end }));
        }
        Ok(object)
    }

    /// The object's extent, its parts and their checksums; `None` if it has no records. It begins
    /// at the offset `start`.
    pub(crate) fn finish(
        mut self,
        start: Offset,
        (cluster, id): (u16, ObjectId),
        now: TimestampMs,
    ) -> Option<(Extent, Parts)> {
        let Self { index, .. } = &self;
        let newest = index.blocks.iter().map(|block| block.max_timestamp).max();
        let encoded = encode(index);
        let extent = Extent {
            start,
            end: index.blocks.last()?.end,
            level: 0,
            cluster,
            id,
            record_bytes: index.position(index.blocks.len()),
            objects: 1,
            max_timestamp: newest.filter(|time| time.0 >= 0).unwrap_or(now),
            index_bytes: encoded.len() as u32,
            index_checksum: crc32c::crc32c(&encoded),
        };
        let checksums = index.blocks.iter().map(|block| block.checksum);
        let checksums = checksums.chain([extent.index_checksum]).collect();
        self.blocks.push(encoded);
        Some((extent, (self.blocks, checksums)))
    }

    /// Adds `bytes` as a block, and returns its end; `None` if it has no batch.
    fn add_block(&mut self, log: &Log, bytes: Bytes) -> Option<Offset> {
        let (mut end, mut max_timestamp, mut epoch) = (None, TimestampMs::NONE, None);
        for batch in whole_batches(&bytes) {
            let header = corrected_header(&batch);
            if epoch.replace(header.leader_epoch) != Some(header.leader_epoch) {
                // Replicas compare the epochs of their logs, which imported batches may not have.
                self.epochs.push((log.epoch_of(header.last_offset()), header.base_offset));
            }
            (end, max_timestamp) =
                (Some(header.next_offset()), max_timestamp.max(header.max_timestamp));
        }
        let checksum = crc32c::crc32c(&bytes);
        self.index.blocks.push(BlockEntry {
            end: end?,
            bytes: bytes.len() as u32,
            checksum,
            max_timestamp,
        });
        self.blocks.push(bytes);
        end
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A block in which one producer has aborted transactions with these first and marker offsets.
    fn block(offsets: Range<i64>, aborted: &[(i64, i64)]) -> Block {
        let range = |&(first, marker): &(i64, i64)| AbortedRange {
            producer_id: ProducerId(7),
            first_offset: Offset(first),
            marker_offset: Offset(marker),
        };

        Block {
            offsets: Offset(offsets.start)..Offset(offsets.end),
            bytes: Bytes::new(),
            aborted: aborted.iter().map(range).collect(),
        }
    }

    #[test]
    fn blocks_with_the_same_transactions_across_their_boundary_share_a_response() {
        assert!(block(0..10, &[(2, 9)]).may_precede(&block(10..20, &[(10, 15)])));
        assert!(block(0..10, &[(8, 15)]).may_precede(&block(10..20, &[(8, 15), (16, 18)])));
    }

    #[test]
    fn a_lost_abort_marker_ends_the_response() {
        for marker in [10, 15] {
            assert!(!block(0..10, &[(8, marker)]).may_precede(&block(10..20, &[])));
        }
    }

    #[test]
    fn another_marker_at_the_offset_of_a_lost_one_ends_the_response() {
        assert!(!block(0..10, &[(8, 15)]).may_precede(&block(10..20, &[(13, 15)])));
    }

    #[test]
    fn an_abort_that_only_the_next_block_lists_ends_the_response() {
        assert!(!block(0..10, &[]).may_precede(&block(10..20, &[(8, 15)])));
    }
}
