//! The types of the metadata records. `codec` converts them to bytes and back.

use std::sync::Arc;

use gofka_auth::authorizer::Acl;
use gofka_auth::sasl::{DelegationToken, ScramCredential, ScramMechanism};
use gofka_core::ids::{LeaderEpoch, NodeId, PartitionIndex, ProducerId, TopicId, TopicName};
use gofka_core::quota::{QuotaEntity, QuotaKey};
use gofka_core::tiered::StoredLog;
use gofka_mirror::{Mirror, MirrorTopic};

use crate::image::trust::{Fingerprint, NodeTrust, TrustPolicy};
use crate::image::{BrokerImage, BucketState, ConfigResource, PartitionId, PartitionImage};

/// One change of the cluster's metadata.
#[derive(Clone, Debug, PartialEq)]
pub enum MetadataRecord {
    /// Type 0: a broker registered.
    RegisterBroker(BrokerImage),
    /// Type 1: a broker is unregistered.
    UnregisterBroker {
        /// Which.
        id: NodeId,
        /// Its registration.
        epoch: i64,
    },
    /// Type 2: a topic; its partitions follow.
    Topic {
        /// Its name.
        name: TopicName,
        /// Its id.
        id: TopicId,
    },
    /// Type 3: a partition, whole.
    Partition {
        /// Of which topic.
        topic: TopicId,
        /// Which.
        index: PartitionIndex,
        /// Everything about it.
        partition: PartitionImage,
    },
    /// Type 4: a setting; `None` removes it.
    Config {
        /// Whose.
        resource: ConfigResource,
        /// Which.
        name: String,
        /// What.
        value: Option<String>,
    },
    /// Type 5: parts of a partition change.
    PartitionChange {
        /// Of which topic.
        topic: TopicId,
        /// Which.
        index: PartitionIndex,
        /// What changes.
        change: PartitionChange,
    },
    /// Type 9: a topic and all its partitions and settings are deleted.
    RemoveTopic {
        /// Which.
        id: TopicId,
    },
    /// Type 10: a delegation token, new or changed.
    DelegationToken(Arc<DelegationToken>),
    /// Type 26: a delegation token is deleted.
    RemoveDelegationToken {
        /// Which.
        id: String,
    },
    /// Type 11: a user has a password, or another one.
    UserCredential {
        /// The user's name.
        user: String,
        /// The credential's mechanism.
        mechanism: ScramMechanism,
        /// The credential.
        credential: ScramCredential,
    },
    /// Type 12: a feature is finalized at a level; 0 removes it.
    FeatureLevel {
        /// Which.
        name: String,
        /// The level.
        level: i16,
    },
    /// Type 14: a quota is set or removed.
    ClientQuota(QuotaChange),
    /// Type 15: producer ids below this one are given out.
    ProducerIds {
        /// The broker.
        broker: NodeId,
        /// Its registration.
        broker_epoch: i64,
        /// The first that is not.
        next: ProducerId,
    },
    /// Type 17: a broker's state changes.
    BrokerRegistrationChange {
        /// Which.
        id: NodeId,
        /// Its registration.
        epoch: i64,
        /// Fenced or no longer fenced.
        fenced: Option<bool>,
        /// In controlled shutdown.
        in_controlled_shutdown: bool,
        /// Its log directories, if they change.
        log_dirs: Vec<gofka_core::ids::Uuid>,
    },
    /// Type 18: an ACL is created.
    Acl {
        /// Its id.
        id: gofka_core::ids::Uuid,
        /// The ACL.
        acl: Acl,
    },
    /// Type 19: an ACL is deleted.
    RemoveAcl {
        /// Which.
        id: gofka_core::ids::Uuid,
    },
    /// Type 20: nothing.
    NoOp,
    /// Type 22: a user has no password any more.
    RemoveUserCredential {
        /// The user's name.
        user: String,
        /// The credential's mechanism.
        mechanism: ScramMechanism,
    },
    /// Type 7000, Gofka's own: the trust policy for all members.
    TrustPolicy(Box<TrustPolicy>),
    /// Type 7001, Gofka's own: a node's key and certificate.
    NodeTrust {
        /// Its key.
        key: Fingerprint,
        /// Everything about it; `None` removes it.
        node: Option<Box<NodeTrust>>,
    },
    /// Type 7002, Gofka's own: what the object store has of a partition.
    StoredLog(PartitionId, Arc<StoredLog>),
    /// Type 7003, Gofka's own: the cluster's relation to the directories in the object store.
    Bucket(Arc<BucketState>),
    /// Type 7004, Gofka's own: the mirror of this name; `None` removes it, but not its topics.
    Mirror(String, Option<Arc<Mirror>>),
    /// Type 7005, Gofka's own: the names of a mirror and of one of its topics, and that topic.
    MirrorTopic(String, String, Arc<MirrorTopic>),
}

/// The parts of a partition that change; `None` leaves one as it is.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PartitionChange {
    /// In-sync replicas.
    pub isr: Option<Vec<NodeId>>,
    /// The leader, `Some(None)` being none.
    pub leader: Option<Option<NodeId>>,
    /// All replicas.
    pub replicas: Option<Vec<NodeId>>,
    /// Replicas that a reassignment removes.
    pub removing: Option<Vec<NodeId>>,
    /// Replicas that a reassignment adds.
    pub adding: Option<Vec<NodeId>>,
    /// Eligible leaders outside the ISR.
    pub elr: Option<Vec<NodeId>>,
    /// See [`PartitionImage::last_known_elr`].
    pub last_known_elr: Option<Vec<NodeId>>,
    /// Marks the election of `leader` as unclean, and sets its leader epoch.
    pub unclean_epoch: Option<LeaderEpoch>,
    /// Directory of each replica.
    pub directories: Option<Vec<gofka_core::ids::Uuid>>,
}

/// One quota that changes.
#[derive(Clone, Debug, PartialEq)]
pub struct QuotaChange {
    /// The entity that it applies to.
    pub entity: QuotaEntity,
    /// What it limits.
    pub key: QuotaKey,
    /// From now on; `None` removes it.
    pub value: Option<f64>,
}
