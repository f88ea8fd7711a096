//! Assigns the records of a request to partitions, and packs them into batches.

use bytes::Bytes;
use gofka_core::error::ApiError;
use gofka_core::ids::Offset;
use gofka_core::partitioner::partition_of_key;
use gofka_core::record::{BATCH_HEADER_SIZE, BatchBuilder, Compression, NewRecord, TimestampType};
use gofka_core::time::TimestampMs;

use crate::body::Draft;
use crate::routes::check_partition;
use crate::{Error, Result};

/// Where a record was stored.
#[derive(Clone, Copy, Debug, Default)]
pub struct Stored {
    pub partition: i32,
    pub offset: i64,
    pub timestamp: TimestampMs,
}

/// One batch of a request.
#[derive(Debug)]
pub struct Packed {
    pub partition: i32,
    pub bytes: Bytes,
    /// The position of each of its records in the request.
    pub indexes: Vec<usize>,
}

impl Packed {
    /// The response if the batch is refused, because of its record at `batch_index` if known.
    pub fn refusal(&self, error: ApiError, batch_index: Option<i32>) -> Error {
        let error = Error::from(error);
        match self.indexes.get(batch_index.unwrap_or(0) as usize) {
            Some(index) if matches!(error.status(), 413 | 422) => error.in_record(*index),
            _ => error,
        }
    }
}

/// How the records of one request are packed.
#[derive(Clone, Copy, Debug)]
pub struct Packing {
    pub partition_count: usize,
    /// All records without a key go here, and so keep their order.
    pub keyless_partition: i32,
    /// Only a batch of one record is larger.
    pub batch_bytes_max: usize,
    pub now: TimestampMs,
}

impl Packing {
    /// The batches, ordered by partition and then as in the request.
    pub fn pack(self, records: &[Draft]) -> Result<Vec<Packed>> {
        let mut order = Vec::with_capacity(records.len());
        for (index, record) in records.iter().enumerate() {
            let partition = match (record.partition, &record.key) {
                (Some(partition), _) => partition,
                (None, Some(key)) => partition_of_key(key, self.partition_count as u32) as i32,
                (None, None) => self.keyless_partition,
            };
            check_partition(partition, self.partition_count)
                .map_err(|error| error.in_record(index))?;
            order.push((partition, index));
        }
        order.sort_unstable();
        let mut batches = Vec::new();
        let mut order = order.into_iter().peekable();
        while let Some((partition, first)) = order.next() {
            let mut indexes = vec![first];
            let mut size = BATCH_HEADER_SIZE + records[first].size();
            while let Some((_, index)) = order.next_if(|&(next, index)| {
                next == partition && size + records[index].size() <= self.batch_bytes_max
            }) {
                size += records[index].size();
                indexes.push(index);
            }
            batches.push(Packed { partition, bytes: self.build(records, &indexes), indexes });
        }
        Ok(batches)
    }

    fn build(self, records: &[Draft], indexes: &[usize]) -> Bytes {
        let mut builder =
            BatchBuilder::new(Offset::ZERO, Compression::None, TimestampType::CreateTime);
        for record in indexes.iter().map(|index| &records[*index]) {
            let headers = record.headers.iter().map(|(name, value)| (&name[..], value.as_deref()));
            builder.push(&NewRecord {
                timestamp: record.timestamp.unwrap_or(self.now),
                key: record.key.as_deref(),
                value: record.value.as_deref(),
                headers: &headers.collect::<Vec<_>>(),
            });
        }
        builder.build()
    }
}
