//! The batches that a member gets for the records that it has acquired.
//!
//! Like Kafka, a delivery has whole batches. In a group with delays, the records of a batch become
//! due one by one, so there a batch is cut down to the acquired records. Called by `read.rs`.

use std::ops::Range;

use bytes::Bytes;
use gofka_core::ids::Offset;
use gofka_core::record::{BatchBuilder, BatchView};
use gofka_groups::share::{Acquired, DECOMPRESSED_BYTES_MAX};

use super::read::stored;

/// What a member gets of one partition.
#[derive(Debug, Default)]
pub struct Delivery {
    /// Record batches.
    pub records: Bytes,
    /// Which of their records are the member's.
    pub ranges: Vec<Acquired>,
}

impl Delivery {
    /// `ranges` with those batches of `bytes` that have any of their offsets. If it `may_trim`,
    /// this opens batches, and blocks.
    pub(super) fn of(bytes: &Bytes, ranges: Vec<Acquired>, may_trim: bool) -> Self {
        let mut parts: Vec<Bytes> = Vec::new();
        for (place, batch) in stored(bytes) {
            let acquired = count_in(&ranges, batch.header.base_offset..batch.header.next_offset());
            if acquired == 0 {
                continue;
            }
            let is_worth_it = may_trim && 2 * acquired <= i64::from(batch.header.record_count);
            let smaller = is_worth_it.then(|| trimmed(&batch, &ranges)).flatten();
            parts.push(smaller.filter(|it| it.len() < place.len()).unwrap_or(bytes.slice(place)));
        }
        // A slice would keep all of what was read in memory.
        let is_all = parts.iter().map(Bytes::len).sum::<usize>() == bytes.len();
        Self { records: if is_all { bytes.clone() } else { parts.concat().into() }, ranges }
    }

    /// The number of offsets in its ranges.
    pub fn count(&self) -> i64 {
        self.ranges.iter().map(|range| range.offsets.end.0 - range.offsets.start.0).sum()
    }
}

/// How many of `offsets` are in `ranges`, which are in order.
fn count_in(ranges: &[Acquired], offsets: Range<Offset>) -> i64 {
    let from = ranges.partition_point(|range| range.offsets.end <= offsets.start);
    let touching = ranges[from..].iter().take_while(|range| range.offsets.start < offsets.end);
    touching
        .map(|it| it.offsets.end.min(offsets.end).0 - it.offsets.start.max(offsets.start).0)
        .sum()
}

/// The batch as compaction would leave it if it kept only `ranges`. `None` if it cannot be opened.
fn trimmed(batch: &BatchView<'_>, ranges: &[Acquired]) -> Option<Bytes> {
    let (header, attributes) = (&batch.header, batch.header.attributes);
    let payload = batch.uncompressed(DECOMPRESSED_BYTES_MAX).ok()?;
    let codec = attributes.compression().unwrap_or_default();
    let mut builder = BatchBuilder::new(header.base_offset, codec, attributes.timestamp_type())
        .producer(header.producer_id, header.producer_epoch, header.base_sequence)
        .leader_epoch(header.leader_epoch);
    if attributes.is_transactional() {
        builder = builder.transactional();
    }
    let is_acquired = |offset: Offset| count_in(ranges, offset..offset.plus(1)) > 0;
    builder.copy(header, &payload, |record| is_acquired(header.offset_of(record))).ok()?;
    (builder.record_count() > 0).then(|| builder.build())
}
