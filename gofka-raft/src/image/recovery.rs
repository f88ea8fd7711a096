//! What the metadata says about partitions that wait for a comparison of their replicas' logs.
//!
//! Asked by the controller's `decisions/recovery.rs`, and by the brokers that collect the logs.

use gofka_core::ids::{NodeId, PartitionIndex};

use super::{MetadataImage, PartitionImage, TopicImage};
use crate::decisions::RECOVERY_FEATURE;

impl MetadataImage {
    /// Whether all nodes run a release that compares logs before a restarted replica leads.
    pub fn compares_logs(&self) -> bool {
        self.features.contains_key(RECOVERY_FEATURE)
    }

    /// All partitions without a leader.
    pub fn leaderless(
        &self,
    ) -> impl Iterator<Item = (&TopicImage, PartitionIndex, &PartitionImage)> {
        self.topics.values().flat_map(|topic| {
            let all = (0..).map(PartitionIndex).zip(&topic.partitions);
            let leaderless = all.filter(|(_, partition)| partition.leader.is_none());
            leaderless.map(move |(index, partition)| (&**topic, index, partition))
        })
    }

    /// The replicas of `partition` that could lead it now, in their assigned order.
    pub fn usable_replicas<'a>(
        &'a self,
        partition: &'a PartitionImage,
    ) -> impl Iterator<Item = NodeId> + 'a {
        let replicas = partition.replicas.iter().copied();
        replicas.filter(|node| self.is_live(*node) && !partition.is_lost(*node))
    }

    /// The absent replicas that a partition without a leader waits for, in ascending order.
    pub fn awaited_replicas(&self, partition: &PartitionImage) -> Vec<NodeId> {
        let known = partition.elr.iter().chain(&partition.last_known_elr).copied();
        let is_absent = |node: &NodeId| !self.is_live(*node) || partition.is_lost(*node);
        let mut awaited: Vec<NodeId> = known.filter(is_absent).collect();
        awaited.sort_unstable();
        awaited.dedup();
        awaited
    }

    /// The broker that has to collect the logs of a partition without a leader, once the partition
    /// waits for no replica.
    pub fn collector_of(&self, partition: &PartitionImage) -> Option<NodeId> {
        let is_ready = self.compares_logs()
            && !partition.last_known_elr.is_empty()
            && self.awaited_replicas(partition).is_empty();
        self.usable_replicas(partition).next().filter(|_| is_ready)
    }
}

impl PartitionImage {
    /// Whether `node` has to confirm by a heartbeat that it leads with an in-sync follower. Until
    /// then the ISR may consist of processes that have ended, and its former members are needed.
    pub fn awaits_confirmation_by(&self, node: NodeId) -> bool {
        self.leader == Some(node) && self.isr.len() > 1 && !self.last_known_elr.is_empty()
    }
}
