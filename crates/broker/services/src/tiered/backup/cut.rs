//! The keeper takes a consistent cut through all partitions (ADR 30).
//!
//! For a few round trips, the transaction coordinators write no commit markers. Each transaction
//! then has all its markers or none, and the leaders note where their partitions end. The
//! starts of the partitions are held from before that until the upload (`deletion_gate.rs`).

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use gofka_core::ids::{LeaderEpoch, NodeId, PartitionIndex};
use gofka_core::tiered::StoredKind;
use gofka_core::time::TimestampMs;
use gofka_core::topic_name::TRANSACTION_STATE;
use gofka_raft::{MetadataImage, PartitionImage};
use gofka_tiered::layout::PartitionId;
use gofka_tiered::plan::wanted_kind;
use gofka_tiered::upload::Runtime;

use super::messages::{BackupRequest, Replies, Stage, ask_all};
use crate::tiered::shared::Shared;
use crate::tiered::snapshot::name_of;

/// How long a broker may take to respond to one step.
pub(super) const STEP_LIMIT: Duration = Duration::from_secs(2);

/// Why a cut is not consistent.
#[derive(Debug, thiserror::Error)]
pub(super) enum Inconsistency {
    #[error("{0} has no leader that responds")]
    NoLeader(String),
    #[error("a transaction has not ended in time")]
    SplitCommit,
    /// The reason is the text that the leader has sent.
    #[error("{partitions} cannot be backed up: {reason}")]
    Behind { partitions: String, reason: String },
}

/// What the brokers have confirmed.
#[derive(Debug)]
pub(super) struct Marks {
    pub(super) id: u64,
    pub(super) taken_at: TimestampMs,
    /// The partitions whose ends were noted, with their leader epochs.
    marked: HashMap<PartitionId, LeaderEpoch>,
    /// The same for the partitions of `__transaction_state` that have held their commits.
    held: HashMap<PartitionId, LeaderEpoch>,
}

/// The partitions of `image` whose records belong in a backup.
pub(super) fn backed_up<'a>(
    shared: &Shared,
    image: &'a MetadataImage,
) -> Vec<(PartitionId, &'a PartitionImage)> {
    let (node, fixed) = (shared.options.partitions.node(), &shared.options.config.fixed);
    let mut all = Vec::new();
    for topic in image.topics.values() {
        let name = topic.name.as_str();
        if wanted_kind(name, &image.topic_config(name, node, fixed), true) != StoredKind::None {
            all.extend((0..).map(|index| (topic.id, PartitionIndex(index))).zip(&topic.partitions));
        }
    }
    all
}

fn coordinators(image: &MetadataImage) -> Vec<(PartitionId, &PartitionImage)> {
    let Some(topic) = image.topic(TRANSACTION_STATE) else { return Vec::new() };
    (0..).map(|index| (topic.id, PartitionIndex(index))).zip(&topic.partitions).collect()
}

/// Why a cut with only these `nodes` cannot be consistent, if it cannot.
pub(super) fn obstacle(
    shared: &Shared,
    image: &MetadataImage,
    nodes: &[NodeId],
) -> Option<Inconsistency> {
    let mut all = backed_up(shared, image).into_iter().chain(coordinators(image));
    let (id, _) = all.find(|(_, it)| it.leader.is_none_or(|leader| !nodes.contains(&leader)))?;
    Some(Inconsistency::NoLeader(name_of(image, id)))
}

fn led(replies: Replies) -> impl Iterator<Item = (PartitionId, LeaderEpoch)> {
    replies.into_values().flatten().flat_map(|reply| reply.led)
}

/// Has `nodes` note where their partitions end. Commits are held even if the cut cannot be
/// consistent, so that a partition without a leader affects only its own transactions.
pub(super) async fn take(shared: &Arc<Shared>, nodes: &[NodeId]) -> Marks {
    let (id, taken_at) = (shared.random(), shared.options.clock.now().wall);
    let image = shared.options.controller.image();
    let is_coordinator =
        |node: &NodeId| coordinators(&image).iter().any(|it| it.1.leader == Some(*node));
    let holders: Vec<NodeId> = nodes.iter().copied().filter(is_coordinator).collect();
    let mut nodes = nodes.to_vec();
    if image.supports_backup_level_2() {
        let replies = ask_all(shared, &nodes, STEP_LIMIT, |_| BackupRequest::HoldStarts(id)).await;
        nodes.retain(|node| replies[node].is_ok());
    }
    let mut held = ask_all(shared, &holders, STEP_LIMIT, |_| BackupRequest::Hold(id)).await;
    let mut marked = HashMap::new();
    for stage in [Stage::Offsets, Stage::Records] {
        marked.extend(led(
            ask_all(shared, &nodes, STEP_LIMIT, |_| BackupRequest::Mark(id, stage)).await
        ));
    }
    let released = ask_all(shared, &holders, STEP_LIMIT, |_| BackupRequest::Release(id)).await;
    held.retain(|node, _| released[node].as_ref().is_ok_and(|reply| reply.is_true));
    marked.extend(led(ask_all(shared, &nodes, STEP_LIMIT, |_| {
        BackupRequest::Mark(id, Stage::Schemas)
    })
    .await));
    Marks { id, taken_at, marked, held: led(held).collect() }
}

impl Marks {
    /// The partitions of `image`, which is newer than the cut, that the cut lacks.
    pub(super) fn missing(
        &self,
        shared: &Shared,
        image: &MetadataImage,
    ) -> BTreeMap<PartitionId, String> {
        let all = backed_up(shared, image).into_iter();
        let missing = all.filter(|(id, it)| self.marked.get(id) != Some(&it.leader_epoch));
        missing.map(|(id, _)| (id, "it has no leader, or a new one".to_owned())).collect()
    }

    /// Whether a transaction may have been committed during the cut. `image` is newer than the cut.
    pub(super) fn may_split_a_commit(&self, image: &MetadataImage) -> bool {
        coordinators(image).iter().any(|(id, it)| self.held.get(id) != Some(&it.leader_epoch))
    }
}
