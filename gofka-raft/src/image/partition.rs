//! One partition in the metadata: its replicas, its leader and its epochs.

use gofka_core::ids::{LeaderEpoch, NodeId, PartitionEpoch, Uuid};
use serde::{Deserialize, Serialize};

/// Stands for the directory of a replica that its broker has lost with it, as in Kafka.
pub const LOST_DIRECTORY: Uuid = Uuid::from_u128(1);

/// A partition.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartitionImage {
    /// The assigned brokers, the preferred leader first.
    pub replicas: Vec<NodeId>,
    /// The replicas that have all committed records.
    pub isr: Vec<NodeId>,
    /// Eligible leaders outside the ISR (KIP-966): they have everything that was acknowledged, and
    /// while there are any, nothing more is.
    pub elr: Vec<NodeId>,
    /// Former members of the ISR whose logs are compared if no replica is known to be complete
    /// (KIP-966), in the order in which they left. Without [`crate::RECOVERY_FEATURE`] it is only
    /// the last leader of a partition that has none.
    pub last_known_elr: Vec<NodeId>,
    /// Replicas on their way in.
    pub adding: Vec<NodeId>,
    /// Replicas on their way out.
    pub removing: Vec<NodeId>,
    /// The directory of each replica, in the order of `replicas`.
    pub directories: Vec<Uuid>,
    /// The leader, if there is one.
    pub leader: Option<NodeId>,
    /// Raised at each election.
    pub leader_epoch: LeaderEpoch,
    /// The epoch of the last election that may have lost acknowledged records.
    pub unclean_epoch: Option<LeaderEpoch>,
    /// Raised at each change.
    pub partition_epoch: PartitionEpoch,
}

impl PartitionImage {
    /// The replicas that have their log and are outside the ISR.
    pub fn out_of_sync(&self) -> impl Iterator<Item = NodeId> {
        let replicas = self.replicas.iter().copied();
        replicas.filter(|replica| !self.isr.contains(replica) && !self.is_lost(*replica))
    }

    /// The replicas that should be in sync, and are not. A new replica is still being copied.
    pub fn lagging(&self) -> impl Iterator<Item = NodeId> {
        self.out_of_sync().filter(|replica| !self.adding.contains(replica))
    }

    /// Whether the leader is the first replica.
    pub fn has_preferred_leader(&self) -> bool {
        self.leader.is_some() && self.leader == self.replicas.first().copied()
    }

    /// Whether it has a leader, all replicas are in sync, and no move or election has left anything
    /// to do.
    pub fn is_steady(&self) -> bool {
        self.leader.is_some()
            && self.isr.len() == self.replicas.len()
            && self.elr.is_empty()
            && self.last_known_elr.is_empty()
            && !self.is_reassigning()
    }

    /// Whether replicas are on their way in or out.
    pub fn is_reassigning(&self) -> bool {
        !self.adding.is_empty() || !self.removing.is_empty()
    }

    /// The replicas that the partition has when its reassignment has finished.
    pub fn target_replicas(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.replicas.iter().copied().filter(|node| !self.removing.contains(node))
    }

    /// The replicas that it had before the reassignment that is in progress.
    pub fn original_replicas(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.replicas.iter().copied().filter(|node| !self.adding.contains(node))
    }

    /// Whether `node` has lost its copy with the log directory that it lay in.
    pub fn is_lost(&self, node: NodeId) -> bool {
        let position = self.replicas.iter().position(|replica| *replica == node);
        position.and_then(|at| self.directories.get(at)) == Some(&LOST_DIRECTORY)
    }

    /// The replication factor, without the replicas that are still being added.
    pub fn copies(&self) -> usize {
        self.replicas.len().saturating_sub(self.adding.len())
    }

    /// How many replicas must be in sync before the leader may acknowledge anything, if the topic
    /// requires `min_insync`. It exceeds the ISR's size while the controller relies on a replica
    /// outside the ISR, which would miss those records (KIP-966).
    pub fn insync_needed(&self, min_insync: usize) -> usize {
        let counted_on = if self.elr.is_empty() { 0 } else { self.isr.len() + 1 };
        min_insync.min(self.copies()).max(counted_on)
    }
}
