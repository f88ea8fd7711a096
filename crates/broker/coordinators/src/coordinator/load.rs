//! Loading a shard: its log from the start, replayed. Records that are not committed yet are part
//! of the state, as while the shard serves: replies that would show them wait.
//!
//! Called by `apply_metadata` in a task of its own; reading and decoding run on a blocking thread.

use std::sync::Arc;
use std::time::Duration;

use gofka_core::coordinator::{Skipped, replay_batch};
use gofka_core::error::ErrorCode;
use gofka_core::ids::Offset;
use gofka_core::record::{Batch, split};
use gofka_node::log;
use gofka_node::tasks::blocking;
use gofka_replicas::partition::{Isolation, Partition, ReadRequest};

use super::coordinator_type::CoordinatorType;

/// All shards load at the same time, and there are usually 50 for each coordinator.
const READ_BYTES: usize = 256 << 10;
/// The pause before a log that is being repaired is read again.
const REPAIR_PAUSE: Duration = Duration::from_millis(100);

/// Reads everything that the log holds.
pub(super) async fn load<C: CoordinatorType>(
    partition: Arc<Partition>,
    limits: Arc<C::Settings>,
) -> Result<C, ErrorCode> {
    let end = partition.log().log_end_offset();
    loop {
        // A repair may be replacing the segments, so that they do not fit together yet.
        while partition.log().is_damaged() && partition.is_being_repaired() {
            tokio::time::sleep(REPAIR_PAUSE).await;
        }

        let (limits, partition_here) = (limits.clone(), partition.clone());
        let loaded = blocking(move || {
            let mut machine = C::new(limits);
            replay_log(&partition_here, end, &mut machine)?;
            Ok(machine)
        });
        match loaded.await {
            // Another replica is being asked for what has changed on the disk here.
            Err(ErrorCode::CorruptMessage) if partition.is_being_repaired() => {
                tokio::time::sleep(REPAIR_PAUSE).await;
            }
            loaded => return loaded,
        }
    }
}

/// Returns when the partition has been seen damaged, and then whole.
pub(super) async fn end_of_damage(partition: &Partition) {
    for awaited in [true, false] {
        while partition.log().is_damaged() != awaited {
            tokio::time::sleep(REPAIR_PAUSE).await;
        }
    }
}

fn replay_log<C: CoordinatorType>(
    partition: &Partition,
    end: Offset,
    machine: &mut C,
) -> Result<(), ErrorCode> {
    let mut from = partition.log().log_start_offset();
    while from < end {
        let request = ReadRequest {
            from,
            max_bytes: READ_BYTES,
            isolation: Isolation::Everything,
            at_least_one_batch: true,
        };
        let read = partition.read(&request)?;
        let records = partition.load(read.records, from)?;
        let batches = split(records).map_err(|_| ErrorCode::CorruptMessage)?;
        // Compaction may have emptied the end of the log.
        let Some(last) = batches.last() else { return Ok(()) };
        from = last.header.next_offset();
        for batch in &batches {
            replay(partition, batch, machine)?;
        }
    }
    Ok(())
}

fn replay<C: CoordinatorType>(
    partition: &Partition,
    batch: &Batch,
    machine: &mut C,
) -> Result<(), ErrorCode> {
    let partition = partition.name();
    let replayed = replay_batch(machine, batch, |offset, why| match why {
        Skipped::OtherType(record_type) => {
            log::debug!(%partition, %offset, record_type, "skipped a record of another type");
        }
        Skipped::Unreadable(error) => {
            log::error!(
                %partition, %offset, %error,
                "skipped a coordinator record that cannot be decoded"
            );
        }
    });
    replayed.map_err(|error| {
        let offset = batch.header.base_offset;
        log::error!(
            %partition, %offset, %error,
            "could not decode a batch in the coordinator's log"
        );
        ErrorCode::CorruptMessage
    })
}
