//! Whether a world has converged after its faults: all nodes have their expected roles and
//! metadata, and no client waits.

use std::time::Duration;

use gofka_core::ids::Offset;
use gofka_raft::{MetadataImage, PartitionImage};

use crate::messages::PartitionId;
use crate::node::{Node, balancing};
use crate::world::World;

/// How long that may take.
pub(crate) const LIMIT: Duration = Duration::from_secs(10);
/// And how long after the share group was last done with a record. Those on their last delivery
/// come one by one, each after a write: faults can leave more of them than fit into [`LIMIT`].
pub(crate) const QUEUE_LIMIT: Duration = Duration::from_secs(2);
/// And how much longer with tiered storage, whose last uploads and sweep come after all else.
pub(crate) const TIERING_LIMIT: Duration = Duration::from_secs(5);

/// The first thing that is not as it should be.
pub(crate) fn missing(world: &World) -> Option<String> {
    if let Some(waits) = world.clients.iter().find_map(|client| client.unfinished()) {
        return Some(waits);
    }
    let nodes: Option<Vec<&Node>> = world.machines.values().map(|it| it.node()).collect();
    let Some(nodes) = nodes else { return Some("a node is down".to_owned()) };
    let newest = nodes.iter().map(|node| node.image()).max_by_key(|image| image.offset)?;
    let behind = nodes.iter().position(|node| node.image().offset < newest.offset);
    if let Some(behind) = behind {
        return Some(format!("node {behind} lacks metadata"));
    }
    if let Some(plan) = world.plan.topics.iter().find(|it| newest.topic(&it.name).is_none()) {
        return Some(format!("there is no {}", plan.name));
    }
    if world.plan.tiering.is_some()
        && let Some(work) = nodes.iter().find_map(|node| node.unfinished_tiering())
    {
        return Some(work);
    }
    let imbalance = || balancing::imbalance(newest, &world.plan.fixed);
    in_sync(newest, &nodes).or_else(|| world.plan.has_balancer().then(imbalance).flatten())
}

fn in_sync(image: &MetadataImage, nodes: &[&Node]) -> Option<String> {
    for topic in image.topics.values() {
        for (index, partition) in (0..).zip(&topic.partitions) {
            let id = PartitionId { topic: topic.id, index: gofka_core::ids::PartitionIndex(index) };
            if partition.leader.is_none() || partition.isr.len() < partition.replicas.len() {
                return Some(format!("{id} has {partition:?}"));
            }
            if let Some(missing) = caught_up(id, partition, nodes) {
                return Some(missing);
            }
        }
    }
    None
}

fn caught_up(id: PartitionId, partition: &PartitionImage, nodes: &[&Node]) -> Option<String> {
    let mut ends: Vec<(Offset, Offset)> = Vec::new();
    for node in &partition.replicas {
        let replica = nodes.get(node.0 as usize)?.broker.replicas.get(&id);
        let Some(replica) = replica else { return Some(format!("{node} has no log of {id}")) };
        ends.push((replica.log.log_end_offset(), replica.high_watermark()));
    }
    let end = ends.iter().map(|(end, _)| *end).max()?;
    let all_there = ends.iter().all(|ends| *ends == (end, end));
    (!all_there).then(|| format!("the logs of {id} end at {ends:?}"))
}
