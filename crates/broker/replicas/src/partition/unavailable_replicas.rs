//! The replicas on this broker that need a failover, because their log directory is offline or
//! full, or because they are damaged.
//!
//! Partitions and housekeeping report them (`replica_reports`). `gofka-cluster` reads them
//! here and informs the controller.

use gofka_core::error::ErrorCode;
use gofka_core::ids::{PartitionIndex, TopicId};

use super::map::Slot;
use super::partitions::Partitions;

impl Partitions {
    /// The replicas on this broker whose log directory has failed, unless the metadata says so
    /// already. Their partitions refuse all requests from now on.
    pub fn lost(&self) -> Vec<(TopicId, PartitionIndex)> {
        let mut lost = Vec::new();
        if !self.dirs().is_any_offline() {
            return lost;
        }
        let image = self.applied().borrow().clone();
        for entry in self.snapshot().by_id.values() {
            let known = image.topic_by_id(entry.id).map_or(&[][..], |topic| &topic.partitions);
            for ((index, slot), partition) in (0..).zip(&entry.slots).zip(known) {
                let is_lost = match slot {
                    Slot::Here(here) if here.log().is_offline() => {
                        here.close(ErrorCode::KafkaStorageError);
                        true
                    }
                    Slot::Lost => true,
                    Slot::Here(_) | Slot::Elsewhere | Slot::Failed => false,
                };
                if is_lost && !partition.is_lost(self.node()) {
                    lost.push((entry.id, PartitionIndex(index)));
                }
            }
        }
        lost
    }

    /// The replicas on this broker that have no room for more records, while other replicas are in
    /// sync and may have room.
    pub fn without_room(&self) -> Vec<(TopicId, PartitionIndex)> {
        let image = self.applied().borrow().clone();
        self.unavailable_replicas().take_without_room(|(topic, index)| {
            let topic = image.topic_by_id(*topic);
            let partition = topic.and_then(|topic| topic.partitions.get(index.0 as usize));
            partition.is_some_and(|it| it.isr.len() > 1 && it.isr.contains(&self.node()))
        })
    }

    /// The leaders that should hand over while they are repaired. Each report is read once.
    pub fn damaged_leaders(&self) -> Vec<(TopicId, PartitionIndex)> {
        self.unavailable_replicas().take_damaged()
    }

    /// Returns when more replicas may be lost or without room.
    pub async fn more_unavailable(&self) {
        self.unavailable_replicas().reported().await;
    }
}
