//! Starts, cancels and lists partition reassignments (KIP-455).
//!
//! A move begins with the new replicas added to the old ones. It ends when the new ones are in
//! sync, in `partition_change.rs`, with whatever change of the partition makes that true.

use std::collections::HashSet;

use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::{NodeId, TopicPartition};

use super::partition_change::{Revision, Rules};
use super::{Decision, Draft, Environment, balancer_state, placement, replication};
use crate::image::{MetadataImage, PartitionImage};
use crate::record::MetadataRecord;
use crate::request_types::{OngoingReassignment, Reassignment};

/// Starts or cancels each of `wanted` that is valid. The replication factor changes only if
/// `allow_factor_change` is set (KIP-860).
pub fn alter_reassignments(
    image: &MetadataImage,
    environment: Environment<'_>,
    wanted: &[Reassignment],
    allow_factor_change: bool,
) -> Decision<Vec<Result<(), ApiError>>> {
    let mut draft = Draft::of(image);
    let mut answer = Vec::with_capacity(wanted.len());
    for reassignment in wanted {
        let topic = reassignment.partition.topic.as_str();
        let record = reassign(&draft.image, environment, reassignment, allow_factor_change);
        answer.push(record.map(|record| {
            let chosen = replication::chosen_later(&draft.image, reassignment);
            let is_manual = balancer_state::is_manual(&draft.image, reassignment);
            draft.add_change(environment, topic, record);
            draft.note_reassigned(&reassignment.partition, is_manual);
            draft.add(chosen.into_iter().collect());
        }));
    }
    draft.decide(false, answer)
}

fn reassign(
    image: &MetadataImage,
    environment: Environment<'_>,
    wanted: &Reassignment,
    allow_factor_change: bool,
) -> Result<Option<MetadataRecord>, ApiError> {
    let TopicPartition { topic: name, partition: index } = &wanted.partition;
    let unknown = |what: String| ApiError::new(ErrorCode::UnknownTopicOrPartition, what);
    let topic = image
        .topic(name.as_str())
        .ok_or_else(|| unknown(format!("Unable to find a topic named {name}.")))?;
    let now = image
        .partition(name.as_str(), *index)
        .ok_or_else(|| unknown(format!("Unable to find partition {name}:{index}.")))?;
    let rules = Rules::of(image, environment, name.as_str());
    let mut revision = rules.revise(now);
    match &wanted.replicas {
        Some(target) => {
            placement::check(image, (target, &now.replicas), None)?;
            if !allow_factor_change {
                check_factor(now, target)?;
            }
            move_to(&mut revision, now, target);
        }
        None => call_off(&mut revision, now, &wanted.partition, rules.allow_unclean())?,
    }
    environment.check_drained(revision.record(topic.id, *index))
}

fn without(nodes: &[NodeId], others: &[NodeId]) -> Vec<NodeId> {
    nodes.iter().filter(|node| !others.contains(node)).copied().collect()
}

fn check_factor(now: &PartitionImage, target: &[NodeId]) -> Result<(), ApiError> {
    let heading = without(&now.replicas, &now.removing).len();
    if heading == target.len() {
        return Ok(());
    }
    let text = format!("The replication factor is changed from {heading} to {}", target.len());
    Err(ApiError::new(ErrorCode::InvalidReplicationFactor, text))
}

/// Starts a move to `target`, also during an earlier move. A replica that the earlier move has not
/// finished copying, and that `target` lacks, does not count.
pub(super) fn move_to(revision: &mut Revision<'_>, now: &PartitionImage, target: &[NodeId]) {
    let settled = without(&now.replicas, &now.adding);
    let is_complete =
        |node: &NodeId| settled.contains(node) || now.isr.contains(node) || now.elr.contains(node);
    let next = &mut revision.next;
    next.adding = without(target, &settled);
    next.removing = without(&now.replicas, target);
    next.removing.retain(is_complete);
    next.replicas = [target, &next.removing].concat();
}

/// Goes back to the replicas from before the move.
pub(super) fn call_off(
    revision: &mut Revision<'_>,
    now: &PartitionImage,
    partition: &TopicPartition,
    allow_unclean: bool,
) -> Result<(), ApiError> {
    if !now.is_reassigning() {
        let text = "No partition reassignment is in progress.";
        return Err(ApiError::new(ErrorCode::NoReassignmentInProgress, text));
    }
    let next = &mut revision.next;
    next.replicas = now.original_replicas().collect();
    next.isr = without(&now.isr, &now.adding);
    let complete =
        next.replicas.iter().any(|node| now.isr.contains(node) || now.elr.contains(node));
    if !complete && !allow_unclean {
        let TopicPartition { topic, partition } = partition;
        let text = format!(
            "Unable to revert partition assignment for {topic}:{partition} because it would \
             require an unclean leader election."
        );
        return Err(ApiError::new(ErrorCode::InvalidReplicaAssignment, text));
    }
    next.adding.clear();
    next.removing.clear();
    Ok(())
}

/// The reassignments in progress, of `partitions` or of all.
pub fn list_reassignments(
    image: &MetadataImage,
    partitions: Option<&[TopicPartition]>,
) -> Vec<OngoingReassignment> {
    let named: Option<HashSet<&TopicPartition>> = partitions.map(|named| named.iter().collect());

    let mut ongoing = Vec::new();
    for topic in image.topics.values() {
        for (index, now) in (0..).zip(&topic.partitions).filter(|(_, now)| now.is_reassigning()) {
            let partition = TopicPartition::new(topic.name.as_str(), index);
            if named.as_ref().is_none_or(|named| named.contains(&partition)) {
                ongoing.push(OngoingReassignment {
                    partition,
                    replicas: now.replicas.clone(),
                    adding: now.adding.clone(),
                    removing: now.removing.clone(),
                });
            }
        }
    }
    ongoing
}
