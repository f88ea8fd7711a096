//! Repairs corrupt records on this broker with the bytes of other replicas.
//!
//! All replicas hold the same bytes, so the records are rewritten at their old position, and
//! neither the leader nor the ISR changes.

use std::sync::Arc;
use std::time::Duration;

use gofka_core::error::ErrorCode;
use gofka_core::ids::{NodeId, Offset};
use gofka_core::record::{Batch, split};
use gofka_node::log;
use gofka_node::tasks::blocking;
use gofka_storage::CorruptRange;

use super::{ReplicationOptions, ReplicationSettings, wire};
use crate::partition::Partition;

/// The longest wait for the answer of another replica.
const ANSWER_LIMIT: Duration = Duration::from_secs(10);

/// Repairs one partition after the other, until the task is stopped.
pub(super) async fn run(options: Arc<ReplicationOptions>) {
    let corrupt_records = options.partitions.corrupt_records();
    loop {
        let (name, offset) = corrupt_records.next().await;
        let Ok(partition) = options.partitions.get(&name) else {
            corrupt_records.dismiss(&name);
            continue;
        };
        let give_up = |problem: &str| {
            log::error!(
                partition = %name, problem,
                "could not use another replica's data to repair unreadable records"
            );
            partition.log().note_corrupt(offset);
            corrupt_records.give_up(&name);
        };
        match repair(&options, &partition, offset).await {
            Ok(true) => corrupt_records.repaired(&name),
            Ok(false) if corrupt_records.was_just_repaired(&name) => corrupt_records.dismiss(&name),
            Ok(false) => give_up("no corrupt batch was found"),
            Err(problem) => give_up(&problem),
        }
        partition.wake_waiters();
    }
}

/// Repairs all corrupt records in the segment that holds `offset`. Returns whether it had any.
async fn repair(
    options: &ReplicationOptions,
    partition: &Arc<Partition>,
    offset: Offset,
) -> Result<bool, String> {
    let mut next = find(partition, offset).await?;
    let had_any = next.is_some();
    while let Some(corrupt) = next {
        let filled = fill(options, partition, &corrupt).await;
        filled.map_err(|problem| format!("{corrupt}: {problem}"))?;
        next = find(partition, offset).await?;
    }
    Ok(had_any)
}

/// Finds the first corrupt records in the segment that holds `offset`.
async fn find(partition: &Partition, offset: Offset) -> Result<Option<CorruptRange>, String> {
    let log = partition.log().clone();
    let found = blocking(move || log.find_corrupt(offset)).await;
    found.map_err(|error| error.to_string())
}

/// Overwrites one range of corrupt records in a log with the first copy that fits there.
async fn fill(
    options: &ReplicationOptions,
    partition: &Arc<Partition>,
    corrupt: &CorruptRange,
) -> Result<(), String> {
    let mut problem = "no other replica is in sync".to_owned();
    for node in others(options, partition) {
        let copy = match copy(options, partition, node, corrupt.offset()).await {
            Ok(copy) => copy,
            Err(error) => {
                problem = format!("node {node}: {error}");
                continue;
            }
        };
        let (log, place) = (partition.log().clone(), corrupt.clone());
        let fits = blocking(move || log.repair(&place, &copy)).await;
        if fits.map_err(|error| error.to_string())? {
            log::warn!(
                partition = %partition.name(), damage = %corrupt, from = %node,
                "repaired corrupt records on disk by copying them from another replica"
            );
            return Ok(());
        }
        problem = format!(
            "the records of node {node} from offset {} do not match the corrupt range",
            corrupt.offset()
        );
    }
    Err(problem)
}

/// The other in-sync replicas: they have all committed records.
fn others(options: &ReplicationOptions, partition: &Partition) -> Vec<NodeId> {
    let image = options.partitions.applied().borrow().clone();
    let name = partition.name();
    let isr = image.partition(name.topic.as_str(), name.partition).map(|known| known.isr.clone());
    let mut others = isr.unwrap_or_default();
    others.retain(|node| *node != options.node);
    others
}

/// Fetches the batches of `node` from `from` on, as many as one answer holds.
async fn copy(
    options: &ReplicationOptions,
    partition: &Partition,
    node: NodeId,
    from: Offset,
) -> Result<Vec<Batch>, String> {
    let key = partition.id();
    let ReplicationSettings { partition_max_bytes, response_max_bytes, .. } = options.settings;
    let body = wire::encode_copy(key, from, partition_max_bytes, response_max_bytes, wire::ALL);
    let answer = options.links.call(node, wire::FETCH, body, ANSWER_LIMIT).await;
    let response = wire::decode(answer.map_err(|error| error.to_string())?);
    let answered = response.and_then(|response| response.partitions.into_iter().next());
    let answered = answered.ok_or("the response could not be decoded")?;
    match answered.answer.error {
        ErrorCode::None => split(answered.records).map_err(|error| error.to_string()),
        error => Err(error.to_string()),
    }
}
