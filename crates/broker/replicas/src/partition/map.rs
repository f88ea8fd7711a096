//! Which partitions there are, and which of them are served here: an immutable snapshot.
//!
//! Created by `Partitions` from each metadata image; read by every request without a lock.

use std::collections::HashMap;
use std::sync::Arc;

use gofka_core::error::ErrorCode;
use gofka_core::ids::{PartitionIndex, TopicId, TopicName};

use super::replica::Partition;

/// One partition, as this broker sees it.
#[derive(Clone, Debug)]
pub(super) enum Slot {
    /// Held here.
    Here(Arc<Partition>),
    /// Held by other brokers only.
    Elsewhere,
    /// Should be held here, but its log could not be made.
    Failed,
    /// It may lie in a log directory that cannot be used.
    Lost,
}

/// One topic.
#[derive(Debug)]
pub struct TopicEntry {
    /// Its name.
    pub name: TopicName,
    /// Its id.
    pub id: TopicId,
    pub(super) slots: Vec<Slot>,
    /// A log could not be created, or not be prepared for its leader.
    pub(super) has_failed: bool,
}

impl TopicEntry {
    pub(super) fn new(name: TopicName, id: TopicId, slots: Vec<Slot>) -> Self {
        let has_failed = slots.iter().any(|slot| match slot {
            Slot::Here(partition) => partition.cannot_lead(),
            other => matches!(other, Slot::Failed),
        });
        Self { name, id, slots, has_failed }
    }

    /// The partition `index`, where it is held here.
    pub fn get(&self, index: PartitionIndex) -> Result<&Arc<Partition>, ErrorCode> {
        let slot = usize::try_from(index.0).ok().and_then(|index| self.slots.get(index));
        match slot {
            Some(Slot::Here(partition)) => Ok(partition),
            Some(Slot::Elsewhere) => Err(ErrorCode::NotLeaderOrFollower),
            Some(Slot::Failed | Slot::Lost) => Err(ErrorCode::KafkaStorageError),
            None => Err(ErrorCode::UnknownTopicOrPartition),
        }
    }

    /// The partitions of it that are held here.
    pub fn here(&self) -> impl Iterator<Item = &Arc<Partition>> {
        self.slots.iter().filter_map(|slot| match slot {
            Slot::Here(partition) => Some(partition),
            Slot::Elsewhere | Slot::Failed | Slot::Lost => None,
        })
    }
}

/// All topics at one moment.
#[derive(Clone, Debug, Default)]
pub struct PartitionMap {
    pub(super) by_name: HashMap<TopicName, Arc<TopicEntry>>,
    /// IDs are random, so they need no hash that resists chosen keys.
    pub(super) by_id: HashMap<TopicId, Arc<TopicEntry>, foldhash::fast::RandomState>,
}

impl PartitionMap {
    /// The topic of this name.
    pub fn topic(&self, name: &str) -> Result<&Arc<TopicEntry>, ErrorCode> {
        self.by_name.get(name).ok_or(ErrorCode::UnknownTopicOrPartition)
    }

    /// The topic of this id.
    pub fn topic_by_id(&self, id: TopicId) -> Result<&Arc<TopicEntry>, ErrorCode> {
        self.by_id.get(&id).ok_or(ErrorCode::UnknownTopicId)
    }

    /// All topics, in no order.
    pub fn topics(&self) -> impl Iterator<Item = &Arc<TopicEntry>> {
        self.by_id.values()
    }

    /// Every partition that is held here.
    pub fn here(&self) -> impl Iterator<Item = &Arc<Partition>> {
        self.by_name.values().flat_map(|topic| topic.here())
    }

    /// Those of them that are compacted. Of any other topic only the first is looked at.
    pub(super) fn compacted(&self) -> impl Iterator<Item = &Arc<Partition>> {
        let is_compacted = |partition: &&Arc<Partition>| partition.config().cleanup_policy.compact;
        self.by_name.values().flat_map(move |topic| topic.here().take_while(is_compacted))
    }

    /// Whether a log could not be made, or not be prepared for its leader.
    pub(super) fn has_failed(&self) -> bool {
        self.by_id.values().any(|topic| topic.has_failed)
    }

    pub(super) fn insert(&mut self, entry: Arc<TopicEntry>) {
        self.by_id.insert(entry.id, entry.clone());
        self.by_name.insert(entry.name.clone(), entry);
    }

    pub(super) fn remove(&mut self, entry: &TopicEntry) {
        self.by_id.remove(&entry.id);
        // A topic that was made again under the same name is another one.
        if self.by_name.get(&entry.name).is_some_and(|current| current.id == entry.id) {
            self.by_name.remove(&entry.name);
        }
    }
}
