//! The moves of replicas that are in progress.
//!
//! Progress is the size of each new replica compared with that of the partition's largest replica.

use std::collections::BTreeMap;

use gofka_auth::authorizer::Operation;
use gofka_client::blocking::Client;
use gofka_client::{CHANGE_MS, PartitionName};
use kafka_protocol::messages::metadata_response::MetadataResponsePartition;
use kafka_protocol::messages::{BrokerId, ListPartitionReassignmentsRequest};

use crate::log_dirs::{LogDirs, SHORT_WAIT};
use crate::{Result, check_operation};

/// A partition that is moving between nodes (KIP-455).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reassignment {
    /// All current replicas, including those that are being added or removed.
    pub replicas: Vec<i32>,
    pub adding: Vec<i32>,
    pub removing: Vec<i32>,
}

/// A move in progress.
#[derive(Clone, Debug)]
pub struct Move {
    pub partition: PartitionName,
    pub kind: MoveKind,
    /// The bytes that the new replicas have; a node that does not report its sizes counts as 0.
    pub copied_bytes: u64,
    /// The bytes that the new replicas need, together.
    pub total_bytes: u64,
}

/// Where a partition is moving.
#[derive(Clone, Debug)]
pub enum MoveKind {
    /// To other nodes.
    Nodes(Reassignment),
    /// To the log directory `to` of the same node.
    LogDir { node: i32, to: String },
}

impl Reassignment {
    /// The replicas that the partition has again if the reassignment is cancelled.
    pub fn origin(&self) -> Vec<i32> {
        self.replicas.iter().copied().filter(|node| !self.adding.contains(node)).collect()
    }

    /// The replicas that the partition has when the reassignment has finished.
    pub fn target(&self) -> Vec<i32> {
        self.replicas.iter().copied().filter(|node| !self.removing.contains(node)).collect()
    }
}

/// Converts the node IDs of a response.
pub fn node_ids(ids: &[BrokerId]) -> Vec<i32> {
    ids.iter().map(|id| id.0).collect()
}

/// Whether a replica is out of sync. One that is replacing another replica does not count.
pub fn is_under_replicated(
    (replicas, in_sync): (&[i32], &[i32]),
    reassignment: Option<&Reassignment>,
) -> bool {
    let replacing = reassignment.filter(|it| !it.removing.is_empty());
    let arriving = replacing.map_or(&[][..], |it| &it.adding);
    replicas.iter().any(|node| !in_sync.contains(node) && !arriving.contains(node))
}

/// The same for a partition of `topic` in the metadata.
pub(crate) fn is_partition_under_replicated(
    topic: &str,
    partition: &MetadataResponsePartition,
    moves: &BTreeMap<PartitionName, Reassignment>,
) -> bool {
    let (replicas, in_sync) = (node_ids(&partition.replica_nodes), node_ids(&partition.isr_nodes));
    is_under_replicated(
        (&replicas, &in_sync),
        moves.get(&(topic.to_owned(), partition.partition_index)),
    )
}

/// All reassignments in progress, without their sizes.
pub fn reassignments(client: &mut Client) -> Result<BTreeMap<PartitionName, Reassignment>> {
    let request =
        ListPartitionReassignmentsRequest::default().with_topics(None).with_timeout_ms(CHANGE_MS);
    let response = client.send_to_controller(0, &request, |response| vec![response.error_code])?;
    let (code, message) = (response.error_code, response.error_message.as_ref());
    check_operation(Operation::Describe, "partition reassignments", code, message)?;
    let mut all = BTreeMap::new();
    for topic in &response.topics {
        for partition in &topic.partitions {
            let reassignment = Reassignment {
                replicas: node_ids(&partition.replicas),
                adding: node_ids(&partition.adding_replicas),
                removing: node_ids(&partition.removing_replicas),
            };
            all.insert((topic.name.to_string(), partition.partition_index), reassignment);
        }
    }
    Ok(all)
}

/// All reassignments in progress, with the bytes copied so far.
pub fn ongoing(client: &mut Client) -> Result<Vec<Move>> {
    let reassignments = reassignments(client)?;
    if reassignments.is_empty() {
        return Ok(Vec::new());
    }
    let sizes = LogDirs::of_partitions(client, reassignments.keys(), SHORT_WAIT)?;
    Ok(between_nodes(reassignments, &sizes))
}

/// These reassignments with the progress that `sizes` shows.
pub fn between_nodes(
    reassignments: BTreeMap<PartitionName, Reassignment>,
    sizes: &LogDirs,
) -> Vec<Move> {
    let moves = reassignments.into_iter().map(|(partition, reassignment)| {
        let new = reassignment.adding.iter().filter_map(|node| sizes.replica(&partition, *node));
        let copied_bytes = new.map(|replica| replica.size_bytes).sum();
        let size_bytes = sizes.partition_bytes(&partition).unwrap_or(0);
        let total_bytes = size_bytes * reassignment.adding.len() as u64;
        Move { partition, kind: MoveKind::Nodes(reassignment), copied_bytes, total_bytes }
    });
    moves.collect()
}

/// The moves between log directories that `sizes` shows.
pub fn between_log_dirs(sizes: &LogDirs) -> Vec<Move> {
    let futures = sizes.replicas().filter(|(_, replica)| replica.is_future);
    let moves = futures.map(|(partition, future)| {
        let source_bytes = sizes.replica(partition, future.node).map_or(0, |it| it.size_bytes);
        Move {
            partition: partition.clone(),
            kind: MoveKind::LogDir { node: future.node, to: future.dir.clone() },
            copied_bytes: future.size_bytes,
            total_bytes: source_bytes.max(future.size_bytes),
        }
    });
    moves.collect()
}
