//! The partition that a marker is for, and the leadership in which it may be written (ADR 45).
//!
//! Only the leader that has appended a marker recognizes a second copy of it. In a later leader
//! epoch, that copy would end the producer's next transaction.

use gofka_core::error::ErrorCode;
use gofka_core::ids::{LeaderEpoch, NodeId, TopicId, TopicPartition};
use gofka_raft::MetadataImage;
use gofka_replicas::partition::Partition;

/// A partition as the sender of a marker knows it. Administrators and releases up to 0.5.0 send
/// only the name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MarkerTarget {
    pub name: TopicPartition,
    /// [`TopicId::NONE`] for any topic of that name.
    pub topic_id: TopicId,
    /// [`LeaderEpoch::NONE`] for any epoch.
    pub leader_epoch: LeaderEpoch,
}

impl MarkerTarget {
    /// The epoch in which the marker may be appended to `partition`.
    pub(super) fn check(&self, partition: &Partition) -> Result<LeaderEpoch, ErrorCode> {
        if self.topic_id != TopicId::NONE && self.topic_id != partition.topic_id() {
            return Err(ErrorCode::InconsistentTopicId);
        }
        if self.leader_epoch == LeaderEpoch::NONE {
            return Ok(partition.leader_epoch());
        }

        partition.check_leader(self.leader_epoch)?;
        Ok(self.leader_epoch)
    }
}

/// Where the coordinator sends a marker.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Route {
    pub(super) leader: Option<NodeId>,
    pub(super) target: MarkerTarget,
}

impl Route {
    /// `None` if the partition was deleted, and so needs no marker.
    pub(super) fn find(image: &MetadataImage, name: &TopicPartition) -> Option<Self> {
        let topic_id = image.topic(name.topic.as_str())?.id;
        let partition = image.partition_by_id((topic_id, name.partition))?;

        let target =
            MarkerTarget { name: name.clone(), topic_id, leader_epoch: partition.leader_epoch };
        Some(Self { leader: partition.leader, target })
    }

    pub(super) fn is_outdated(&self, image: &MetadataImage) -> bool {
        Self::find(image, &self.target.name).as_ref() != Some(self)
    }
}
