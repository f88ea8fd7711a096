//! The committed metadata at one offset, as a shared immutable value.
//!
//! Only `replay` builds it. Parts that did not change are shared between one image and the next.

mod backup;
mod balancer;
mod deleted_topics;
mod mirrors;
mod partition;
mod partition_list;
mod recovery;
mod replay;
mod replicas;
mod schema_store;
mod tiering;
mod topic_changes;
pub mod trust;

use std::collections::BTreeMap;
use std::sync::Arc;

use gofka_auth::authorizer::Acls;
use gofka_auth::sasl::{DelegationTokens, NOBODY, ScramUsers};
use gofka_core::config::{
    ConfigLayers, OfTopic, Setting, StaticConfig, TopicConfig, broker_setting,
};
use gofka_core::ids::{NodeId, Offset, PartitionIndex, ProducerId, TopicId, TopicName, Uuid};
use gofka_core::quota::Quotas;

use serde::{Deserialize, Serialize};

pub use balancer::{BalancerState, PartitionId};
pub use deleted_topics::DeletedTopics;
pub use mirrors::{MIRROR_FEATURE, MIRROR_LEVEL_MAX};
pub use partition::{LOST_DIRECTORY, PartitionImage};
pub use partition_list::PartitionList;
pub(crate) use recovery::RELEASE_0_6_LEVEL;
pub use recovery::{RecoveryWaits, Returned};
pub use replay::ReplayError;
pub(crate) use schema_store::marks_schema_store;
pub use tiering::{BACKUP_FEATURE, BucketState, StoreAccess, StoredLogs, TIERING_FEATURE};
pub use topic_changes::TopicChanges;
use trust::Trust;

/// Settings of one resource: Kafka's names, values as text.
pub type ConfigMap = BTreeMap<String, String>;

/// Whether a topic's own `settings` have `setting=true`.
pub(crate) fn is_set_to_true(settings: &ConfigMap, setting: Setting<bool, OfTopic>) -> bool {
    settings.get(setting.name()).is_some_and(|value| value.trim().eq_ignore_ascii_case("true"))
}

/// The cluster's metadata after everything up to [`MetadataImage::offset`].
#[derive(Clone, Debug, Default, PartialEq)]
pub struct MetadataImage {
    /// The cluster's id, as clients see it.
    pub cluster_id: Arc<str>,
    /// End offset of the metadata log that this image covers.
    pub offset: Offset,
    /// Registered brokers.
    pub brokers: Arc<BTreeMap<NodeId, Arc<BrokerImage>>>,
    /// Topics by name.
    pub topics: Arc<BTreeMap<TopicName, Arc<TopicImage>>>,
    /// Names by topic id.
    pub topic_names: Arc<BTreeMap<TopicId, TopicName>>,
    /// Dynamic settings.
    pub configs: Arc<BTreeMap<ConfigResource, Arc<ConfigMap>>>,
    /// Finalized feature levels.
    pub features: Arc<BTreeMap<String, i16>>,
    /// The first producer id that was never given out.
    pub next_producer_id: ProducerId,
    /// Users that authenticate with a password.
    pub users: Arc<ScramUsers>,
    /// Delegation tokens, by their ids.
    pub tokens: Arc<DelegationTokens>,
    /// The ACLs.
    pub acls: Arc<Acls>,
    /// How much users, clients and addresses may do.
    pub quotas: Arc<Quotas>,
    /// The cluster's own CA, and the certificates of its members.
    pub trust: Arc<Trust>,
    /// What the object store has of each partition.
    pub stored_logs: Arc<BTreeMap<TopicId, Arc<StoredLogs>>>,
    /// The cluster's relation to the directories in the object store.
    pub bucket: Arc<BucketState>,
    /// The mirrors by name.
    pub mirrors: Arc<BTreeMap<String, Arc<MirrorImage>>>,
    /// The leader epochs of recently deleted topics.
    pub deleted_topics: DeletedTopics,
}

/// The kind of resource that a setting belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[repr(i8)]
pub enum ResourceKind {
    /// A topic.
    Topic = 2,
    /// A broker; the empty name stands for all of them.
    Broker = 4,
    /// The log levels of a broker.
    BrokerLogger = 8,
    /// Client telemetry.
    ClientMetrics = 16,
    /// A group.
    Group = 32,
}

/// One thing that has settings.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ConfigResource {
    /// Its kind.
    pub kind: ResourceKind,
    /// Its name; empty for the default of all brokers.
    pub name: String,
}

/// One mirror.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct MirrorImage {
    /// Its source and its state.
    pub mirror: Arc<gofka_mirror::Mirror>,
    /// Its topics by name, including those that have been deleted here.
    pub topics: BTreeMap<String, Arc<gofka_mirror::MirrorTopic>>,
}

/// A registered broker.
#[derive(Clone, Debug, PartialEq)]
pub struct BrokerImage {
    /// Its id.
    pub id: NodeId,
    /// The registration's number; a later registration has a higher one.
    pub epoch: i64,
    /// The id of its process.
    pub incarnation: Uuid,
    /// Where it can be reached.
    pub endpoints: Vec<Endpoint>,
    /// `broker.rack`
    pub rack: Option<String>,
    /// Feature levels it supports.
    pub features: BTreeMap<String, (i16, i16)>,
    /// Its log directories.
    pub log_dirs: Vec<Uuid>,
    /// Registered, but not allowed to lead yet.
    pub fenced: bool,
    /// On its way down.
    pub in_controlled_shutdown: bool,
}

/// One address of a broker.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Endpoint {
    /// The listener's name.
    pub listener: String,
    /// Host name or address.
    pub host: String,
    /// TCP port.
    pub port: u16,
    /// Kafka's number of the security protocol; 0 is plaintext.
    pub security_protocol: i16,
}

/// A topic.
#[derive(Clone, Debug, PartialEq)]
pub struct TopicImage {
    /// Its id.
    pub id: TopicId,
    /// Its name.
    pub name: TopicName,
    /// Its partitions, the index being the position.
    pub partitions: PartitionList,
}

/// Marks a slow broker among the features of its registration. Earlier releases keep the mark and
/// ignore it, and it ends with the broker's process.
pub(crate) const SLOW_NETWORK: &str = "gofka.slow.network";

impl BrokerImage {
    /// Whether it may lead: neither fenced nor on its way down.
    pub fn is_live(&self) -> bool {
        !self.fenced && !self.in_controlled_shutdown
    }

    /// Whether the controller has found its network too slow, and not quick again since.
    pub fn is_slow(&self) -> bool {
        self.features.contains_key(SLOW_NETWORK)
    }
}

impl ConfigResource {
    /// A topic's settings.
    pub fn topic(name: &str) -> Self {
        Self { kind: ResourceKind::Topic, name: name.to_owned() }
    }

    /// One broker's settings.
    pub fn broker(id: NodeId) -> Self {
        Self { kind: ResourceKind::Broker, name: id.to_string() }
    }

    /// The settings of all brokers.
    pub fn all_brokers() -> Self {
        Self { kind: ResourceKind::Broker, name: String::new() }
    }

    /// A group's settings.
    pub fn group(name: &str) -> Self {
        Self { kind: ResourceKind::Group, name: name.to_owned() }
    }
}

static NO_CONFIGS: ConfigMap = ConfigMap::new();

/// The default replication factor of a new topic; with `auto` it follows the number of brokers.
pub(crate) const DEFAULT_FACTOR: &str = broker_setting::DEFAULT_REPLICATION_FACTOR.name();

impl MetadataImage {
    /// The topic of this name.
    pub fn topic(&self, name: &str) -> Option<&Arc<TopicImage>> {
        self.topics.get(name)
    }

    /// The topic of this id.
    pub fn topic_by_id(&self, id: TopicId) -> Option<&Arc<TopicImage>> {
        self.topics.get(self.topic_names.get(&id)?)
    }

    /// The partition of this name and index.
    pub fn partition(&self, topic: &str, index: PartitionIndex) -> Option<&PartitionImage> {
        self.topic(topic)?.partitions.get(usize::try_from(index.0).ok()?)
    }

    /// The partition with this topic ID and index.
    pub fn partition_by_id(&self, (topic, index): PartitionId) -> Option<&PartitionImage> {
        self.topic_by_id(topic)?.partitions.get(usize::try_from(index.0).ok()?)
    }

    /// The cluster ID that clients see. Many unrelated clusters share the ID from an example, so
    /// nodes, directories and backups are matched by the random `cluster_id`.
    pub fn advertised_cluster_id(&self) -> &str {
        let name = gofka_core::config::broker_setting::ADVERTISED_CLUSTER_ID.name();
        let given = self.configs_of(&ConfigResource::all_brokers()).get(name);
        given.filter(|id| !id.is_empty()).map_or(&self.cluster_id, String::as_str)
    }

    /// The settings of `resource`, which may be empty.
    pub fn configs_of(&self, resource: &ConfigResource) -> &ConfigMap {
        self.configs.get(resource).map_or(&NO_CONFIGS, |map| map)
    }

    /// The settings in force for `topic` on the broker `node`, which was started with `fixed`.
    pub fn topic_config(&self, topic: &str, node: NodeId, fixed: &StaticConfig) -> TopicConfig {
        let layers = ConfigLayers {
            own: self.configs_of(&ConfigResource::topic(topic)),
            replicas: self.replicas_of(topic),
            ..self.broker_layers(node, fixed)
        };
        if gofka_core::topic_name::is_internal(topic) {
            TopicConfig::resolve_internal(&layers)
        } else {
            TopicConfig::resolve(&layers)
        }
    }

    /// The settings in force for the broker `node`, which was started with `fixed`.
    pub fn broker_layers<'a>(&'a self, node: NodeId, fixed: &'a StaticConfig) -> ConfigLayers<'a> {
        let mut layers = ConfigLayers {
            own: &NO_CONFIGS,
            broker: self.configs_of(&ConfigResource::broker(node)),
            cluster: self.configs_of(&ConfigResource::all_brokers()),
            fixed,
            replicas: self.copies_by_default(),
        };
        let number = layers.number(broker_setting::DEFAULT_REPLICATION_FACTOR);
        layers.replicas = number.unwrap_or(layers.replicas);
        layers
    }

    /// The replication factor of `topic`; 1 if there is no such topic.
    pub fn replicas_of(&self, topic: &str) -> usize {
        self.topic(topic).and_then(|topic| topic.partitions.fewest_copies()).unwrap_or(1)
    }

    /// The topics with a partition that is not [steady](PartitionImage::is_steady).
    pub fn unsteady_topics(&self) -> impl Iterator<Item = &Arc<TopicImage>> {
        self.topics.values().filter(|topic| !topic.partitions.are_steady())
    }

    /// The automatic replication factor: the number of live brokers, up to 3.
    pub fn copies_by_default(&self) -> usize {
        self.staying_brokers().count().clamp(1, 3)
    }

    /// Brokers that may lead.
    pub fn live_brokers(&self) -> impl Iterator<Item = &Arc<BrokerImage>> {
        self.brokers.values().filter(|broker| broker.is_live())
    }

    /// Whether `node` is a broker that may lead.
    pub fn is_live(&self, node: NodeId) -> bool {
        self.brokers.get(&node).is_some_and(|broker| broker.is_live())
    }

    /// Whether `partition` has a leader, from which live brokers are copying new replicas.
    pub fn is_copying(&self, partition: &PartitionImage) -> bool {
        let PartitionImage { adding, isr, leader, .. } = partition;
        leader.is_some()
            && adding.iter().any(|node| !isr.contains(node))
            && adding.iter().all(|node| self.is_live(*node))
    }

    /// The replicas of `partition` that cannot be reached: their broker is gone, or the log
    /// directory is.
    pub fn offline_replicas(&self, partition: &PartitionImage) -> Vec<NodeId> {
        let is_gone = |node: &NodeId| self.brokers.get(node).is_none_or(|broker| broker.fenced);
        let offline = |node: &&NodeId| is_gone(node) || partition.is_lost(**node);
        partition.replicas.iter().filter(offline).copied().collect()
    }

    /// Whether the metadata has records of users, ACLs or a mirror's credentials, which no outsider
    /// may see. Records of users may stay in the log after the last user is deleted. The secret of
    /// [`NOBODY`] stays too, and shows that.
    pub(crate) fn is_secured(&self) -> bool {
        !self.users.is_empty()
            || !self.acls.is_empty()
            || self.mirrors.values().any(|it| it.mirror.definition.source.has_secret())
    }

    /// Whether there are, or have been, users with a password.
    pub fn has_users(&self) -> bool {
        // See `decisions::users`: removing the last user must not open the cluster again.
        self.users.iter().any(|(name, credentials)| name != NOBODY || credentials.len() > 1)
    }

    /// Partitions of all topics.
    pub fn partition_count(&self) -> usize {
        self.topics.values().map(|topic| topic.partitions.len()).sum()
    }
}
