//! The leader epochs of recently deleted topics, from which a topic of the same name continues.
//!
//! librdkafka ignores a leader whose epoch is lower than one that it has seen, even if the topic
//! has a new ID. Its producers would keep writing to the deleted topic's leader. With an equal
//! epoch, consumers would take the new log for the old one, and skip its first records.

use std::collections::VecDeque;
use std::sync::Arc;

use gofka_core::ids::{LeaderEpoch, TopicName};

use super::partition_list::PartitionList;

const TOPICS_MAX: usize = 1_000;

/// Oldest first. A snapshot does not have them, so they do not count when images are compared.
#[derive(Clone, Debug, Default)]
pub struct DeletedTopics(Arc<VecDeque<(TopicName, LeaderEpoch)>>);

impl DeletedTopics {
    pub(super) fn add(&mut self, name: &TopicName, partitions: &PartitionList) {
        let epochs = partitions.iter().map(|partition| partition.leader_epoch);
        let Some(epoch) = epochs.max().filter(|epoch| epoch.0 > 0) else { return };

        let deleted = Arc::make_mut(&mut self.0);
        if deleted.len() == TOPICS_MAX {
            deleted.pop_front();
        }
        deleted.push_back((name.clone(), epoch));
    }

    /// The leader epoch of a new partition of `topic`.
    pub(crate) fn first_epoch(&self, topic: &str) -> LeaderEpoch {
        let deleted = self.0.iter().rfind(|(name, _)| name.as_str() == topic);
        deleted.map_or(LeaderEpoch(0), |(_, epoch)| LeaderEpoch(epoch.0.saturating_add(1)))
    }
}

impl PartialEq for DeletedTopics {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::image::partition::PartitionImage;

    fn delete(deleted: &mut DeletedTopics, name: &str, epochs: &[i32]) {
        let partitions = epochs.iter().map(|epoch| PartitionImage {
            leader_epoch: LeaderEpoch(*epoch),
            ..PartitionImage::default()
        });
        deleted.add(&TopicName::new(name), &partitions.collect());
    }

    #[test]
    fn the_highest_epoch_of_a_name_stays_until_many_others_follow() {
        let mut deleted = DeletedTopics::default();
        delete(&mut deleted, "orders", &[1]);
        delete(&mut deleted, "orders", &[1, 7, 3]);
        for _ in 1..TOPICS_MAX {
            delete(&mut deleted, "other", &[2]);
            delete(&mut deleted, "unmoved", &[0]);
        }
        assert_eq!(deleted.first_epoch("orders"), LeaderEpoch(8));
        assert_eq!(deleted.first_epoch("new"), LeaderEpoch(0));

        delete(&mut deleted, "other", &[2]);
        assert_eq!(deleted.first_epoch("orders"), LeaderEpoch(0));
    }
}
