//! The metrics that depend on the object store. Called by `state_metrics.rs` at each scrape, and
//! makes no request to the store.

use gofka_core::ids::Offset;
use gofka_core::time::TimestampMs;
use gofka_node::metrics::{RemoteMetrics, RemoteOperation};
use gofka_replicas::partition::Partition;
use gofka_services::tiered::Tiering;
use gofka_tiered::Operation;

/// `None` if the broker has no object store.
pub(super) fn of(tiering: &Tiering) -> Option<RemoteMetrics> {
    let (status, counters) = (tiering.status()?, tiering.bucket().counters());
    let operations = Operation::ALL.map(|operation| RemoteOperation {
        name: operation.name(),
        requests: counters.requests(operation),
        errors: counters.errors(operation),
        bytes: counters.bytes(operation),
    });
    let mut metrics = RemoteMetrics {
        operations: operations.into(),
        backup_interval: status.backup_interval,
        metadata_lag: status.keeper.map(|keeper| keeper.lag).unwrap_or_default(),
        has_lost_ownership: status.ownership_problem.is_some(),
        is_unusable: status.access_problem.is_some(),
        damaged_objects: status.damaged_count,
        memory_bytes: status.memory_bytes,
        ..RemoteMetrics::default()
    };
    for partition in status.partitions {
        let topic = metrics.topics.entry(partition.name.topic).or_default();
        topic.stored_bytes += partition.stored_bytes;
        topic.lag_bytes += partition.lag_bytes;
        topic.lag = topic.lag.max(partition.lag);
    }
    Some(metrics)
}

/// If the first record from `next` on is only in the object store: the largest timestamp of the
/// object or the manifest that has it. The record is at least that old.
pub(super) fn time_in_store(partition: &Partition, next: Offset) -> Option<TimestampMs> {
    let stored = partition.stored()?;
    let next = next.max(stored.start);
    let mut extents = stored.oldest.iter().chain(&stored.extents);
    let extent = extents.find(|extent| extent.end > next)?;
    (next < partition.log().log_start_offset()).then_some(extent.max_timestamp)
}
