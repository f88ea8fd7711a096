//! The value of a share group's `ShareGroupStatePartitionMetadata` record: the partitions whose
//! state is being initialized, is initialized, or is being deleted.

use std::collections::{BTreeMap, BTreeSet};

use gofka_core::ids::{Offset, PartitionIndex, TopicId, TopicName};

use crate::group::types::ids::{Assignment, TopicIdPartition};

/// The bytes of a topic in a record, without its name and partitions.
const TOPIC_BYTES: usize = 24;

/// Partitions, by topic.
pub(super) type Topics = BTreeMap<TopicId, (TopicName, BTreeSet<PartitionIndex>)>;

/// The partitions for which the share coordinators have, or may have, state of a group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StateTopics {
    pub(in crate::group) initializing: Topics,
    pub(in crate::group) initialized: Topics,
    pub(in crate::group) deleting: BTreeMap<TopicId, TopicName>,
}

impl StateTopics {
    pub(in crate::group) fn is_initialized(&self, partition: TopicIdPartition) -> bool {
        self.initialized.get(&partition.topic).is_some_and(|(_, it)| it.contains(&partition.index))
    }

    pub(in crate::group) fn initialized_partitions(
        &self,
    ) -> impl Iterator<Item = TopicIdPartition> {
        flat(&self.initialized)
    }

    /// Returns a copy in which the uninitialized partitions of `starts` are marked as initializing.
    pub(in crate::group) fn about_to_have(
        &self,
        starts: &[(TopicName, TopicIdPartition, Offset)],
    ) -> Self {
        let mut topics = self.clone();
        for (name, partition, _) in starts.iter().filter(|(_, it, _)| !self.is_initialized(*it)) {
            topics.deleting.remove(&partition.topic);
            insert(&mut topics.initializing, name, *partition);
        }
        topics
    }

    /// Marks `partition` as initialized.
    pub(in crate::group) fn finish(&mut self, partition: TopicIdPartition) {
        let Some((name, indexes)) = self.initializing.get_mut(&partition.topic) else { return };
        if indexes.remove(&partition.index) {
            insert(&mut self.initialized, name, partition);
        }
        if indexes.is_empty() {
            self.initializing.remove(&partition.topic);
        }
    }

    /// Removes a topic from all lists. Returns its name and known partitions, if it was listed.
    pub(in crate::group) fn remove(&mut self, id: TopicId) -> Option<(TopicName, Assignment)> {
        let mut name = self.deleting.remove(&id);
        let mut partitions = Assignment::new();
        for topics in [&mut self.initializing, &mut self.initialized] {
            let Some((known, indexes)) = topics.remove(&id) else { continue };
            partitions
                .extend(indexes.into_iter().map(|index| TopicIdPartition { topic: id, index }));
            name = Some(known);
        }
        Some((name?, partitions))
    }

    /// The topics on any list.
    pub(in crate::group) fn ids(&self) -> Vec<TopicId> {
        let listed = self.initializing.keys().chain(self.initialized.keys());
        listed.chain(self.deleting.keys()).copied().collect()
    }

    /// An upper bound on the record size, even when only some partitions are initialized.
    pub(in crate::group) fn bytes_max(&self) -> usize {
        let listed = self.initializing.values().chain(self.initialized.values());
        let listed = listed.map(|(name, indexes)| Self::topic_bytes_max(name, indexes.len()));
        listed.chain(self.deleting.values().map(|name| Self::topic_bytes_max(name, 0))).sum()
    }

    pub(in crate::group) fn topic_bytes_max(name: &TopicName, partitions: usize) -> usize {
        2 * (TOPIC_BYTES + name.as_str().len()) + partitions * size_of::<i32>()
    }
}

fn insert(topics: &mut Topics, name: &TopicName, partition: TopicIdPartition) {
    let (_, indexes) = topics.entry(partition.topic).or_insert_with(|| (name.clone(), [].into()));
    indexes.insert(partition.index);
}

fn flat(topics: &Topics) -> impl Iterator<Item = TopicIdPartition> {
    topics.iter().flat_map(|(topic, (_, indexes))| {
        indexes.iter().map(|index| TopicIdPartition { topic: *topic, index: *index })
    })
}
