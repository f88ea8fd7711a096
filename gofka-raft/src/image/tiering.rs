//! The metadata of tiered storage and backups: each partition's objects, and the cluster's claim to
//! its directory in the object store.

use std::collections::BTreeMap;
use std::sync::Arc;

use gofka_core::config::topic_setting;
use gofka_core::ids::{PartitionIndex, TopicId, Uuid};
use gofka_core::tiered::StoredLog;
use serde::{Deserialize, Serialize};

use super::{BrokerImage, ConfigResource, MetadataImage, PartitionId, is_set_to_true};

/// A broker names this feature in its registration if it has `remote.storage.url`. The feature is
/// never finalized, and clients are not told of it.
pub const TIERING_FEATURE: &str = "gofka.tiering.version";

/// The stored logs of one topic's partitions.
pub type StoredLogs = BTreeMap<PartitionIndex, Arc<StoredLog>>;

/// How the cluster relates to the directories in the object store.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BucketState {
    /// The cluster's most recent claims. It owns its directory while the `owner` object there has
    /// one of them. The nil id stands for a missing `owner` object.
    pub claims: Vec<Uuid>,
    /// The clusters that this one was restored from, the oldest first. Its extents may refer to
    /// objects in their directories.
    pub origins: Vec<String>,
    /// Whether this cluster may delete objects in the directories of `origins`.
    pub has_taken_over: bool,
}

impl BrokerImage {
    /// Whether the broker has `remote.storage.url`.
    pub fn has_object_store(&self) -> bool {
        self.features.contains_key(TIERING_FEATURE)
    }
}

impl MetadataImage {
    /// What the object store has of a partition, if it ever had anything.
    pub fn stored_log(&self, (topic, index): PartitionId) -> Option<&Arc<StoredLog>> {
        self.stored_logs.get(&topic)?.get(&index)
    }

    /// Whether the topic with this id has `remote.storage.enable=true`.
    pub fn is_tiered(&self, topic: TopicId) -> bool {
        self.topic_names.get(&topic).is_some_and(|name| {
            let settings = self.configs_of(&ConfigResource::topic(name.as_str()));
            is_set_to_true(settings, topic_setting::REMOTE_STORAGE_ENABLE)
        })
    }

    /// The ids of the clusters whose objects this cluster may use, with its own id last. An extent
    /// names its cluster by the position in this list.
    pub fn lineage(&self) -> Arc<[String]> {
        self.bucket.origins.iter().cloned().chain([self.cluster_id.to_string()]).collect()
    }

    pub(super) fn replay_stored_log(&mut self, (topic, index): PartitionId, log: &Arc<StoredLog>) {
        let of_topic = Arc::make_mut(&mut self.stored_logs).entry(topic).or_default();
        Arc::make_mut(of_topic).insert(index, log.clone());
    }
}
