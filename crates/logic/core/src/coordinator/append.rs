//! The log of a shard, and how records become batches in it.
//!
//! Called by the runner, which appends the records of a step before it decides the next one: the
//! order of the log is the order of decisions.

use bytes::Bytes;

use super::LogRecord;
use crate::error::ErrorCode;
use crate::ids::{Offset, ProducerIdAndEpoch, Sequence};
use crate::record::{
    BATCH_HEADER_SIZE, Batch, BatchBuilder, Compression, NewRecord, TimestampType,
};
use crate::time::TimestampMs;

/// Varints and attributes around a record's key and value.
const RECORD_OVERHEAD_MAX: usize = 40;

/// The log of a shard, as far as the runner knows it.
pub trait ShardLog {
    /// The codec of the batches.
    fn compression(&self) -> Compression;

    /// The size of the largest batch that the log takes.
    fn batch_bytes_max(&self) -> usize;

    /// Appends a batch, and returns the offset of its first record. The log rejects the batch if
    /// another leader may write to the partition by now, because the decision is then invalid.
    fn append(&mut self, batch: Batch) -> Result<Offset, ErrorCode>;
}

/// Appends `records`, of which there is at least one, in as few batches as the log allows, and
/// gives the offset of the first record. Offsets are consecutive.
pub(super) fn append<Record: LogRecord>(
    log: &mut impl ShardLog,
    records: &[Record],
    transaction: Option<ProducerIdAndEpoch>,
    now: TimestampMs,
) -> Result<Offset, ErrorCode> {
    let (compression, limit) = (log.compression(), log.batch_bytes_max());
    let new_batch = || OpenBatch::new(compression, transaction);
    let mut first = None;
    let mut batch = new_batch();
    for record in records {
        let (key, value) = record.encode();
        let size = size_in_batch(&key, value.as_ref());
        if batch.bytes + size > limit && batch.bytes > BATCH_HEADER_SIZE {
            let full = std::mem::replace(&mut batch, new_batch());
            first.get_or_insert(log.append(full.builder.build_batch())?);
        }
        batch.push(&key, value.as_deref(), size, now);
    }
    let last = log.append(batch.builder.build_batch())?;
    Ok(first.unwrap_or(last))
}

/// The most that `records` take of one batch, beside its header.
pub fn batch_bytes<Record: LogRecord>(records: &[Record]) -> usize {
    let encoded = records.iter().map(Record::encode);
    encoded.map(|(key, value)| size_in_batch(&key, value.as_ref())).sum()
}

fn size_in_batch(key: &Bytes, value: Option<&Bytes>) -> usize {
    key.len() + value.map_or(0, Bytes::len) + RECORD_OVERHEAD_MAX
}

/// A batch that takes more records.
struct OpenBatch {
    builder: BatchBuilder,
    /// The most that the batch may take uncompressed.
    bytes: usize,
}

impl OpenBatch {
    fn new(compression: Compression, transaction: Option<ProducerIdAndEpoch>) -> Self {
        let mut builder = BatchBuilder::new(Offset::ZERO, compression, TimestampType::CreateTime);
        if let Some(ProducerIdAndEpoch { id, epoch }) = transaction {
            builder = builder.producer(id, epoch, Sequence::NONE).transactional();
        }
        Self { builder, bytes: BATCH_HEADER_SIZE }
    }

    fn push(&mut self, key: &[u8], value: Option<&[u8]>, size: usize, now: TimestampMs) {
        self.builder.push(&NewRecord { timestamp: now, key: Some(key), value, headers: &[] });
        self.bytes += size;
    }
}
