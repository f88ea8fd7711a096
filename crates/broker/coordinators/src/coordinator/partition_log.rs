//! Adapts a partition to the log that a shard's runner in `gofka-core` appends to.
//!
//! Used under the shard's lock. A batch is appended even if too few replicas are in sync, because a
//! refusal would stop the shard for all its clients. A client that depends on the commit waits for
//! it.

use std::sync::Arc;

use gofka_core::coordinator::ShardLog;
use gofka_core::error::ErrorCode;
use gofka_core::ids::{LeaderEpoch, Offset};
use gofka_core::record::{Batch, Compression};
use gofka_core::time::TimestampMs;
use gofka_node::log;
use gofka_replicas::partition::{AppendOptions, Partition};

/// The `acks` of a producer that does not ask how many replicas are in sync.
const LEADER_ALONE: i16 = 1;

/// The log of a shard at one moment.
pub(super) struct PartitionLog<'a> {
    pub(super) partition: &'a Arc<Partition>,
    /// The leader epoch of the shard. Batches are refused in a later one.
    pub(super) epoch: LeaderEpoch,
    pub(super) compression: Compression,
    pub(super) now: TimestampMs,
}

impl ShardLog for PartitionLog<'_> {
    fn compression(&self) -> Compression {
        self.compression
    }

    fn batch_bytes_max(&self) -> usize {
        self.partition.config().batch_bytes_max()
    }

    fn append(&mut self, batch: Batch) -> Result<Offset, ErrorCode> {
        let options = AppendOptions::internal(self.now);
        let options = options.with_acks(LEADER_ALONE).in_epoch(self.epoch);
        match self.partition.append(batch.bytes, options) {
            Ok(appended) => Ok(appended.first_offset),
            Err(rejection) => {
                let (name, message) = (self.partition.name(), &rejection.message);
                log::warn!(
                    %name, code = %rejection.error, message,
                    "could not append the coordinator's records to the log"
                );
                Err(rejection.error)
            }
        }
    }
}
