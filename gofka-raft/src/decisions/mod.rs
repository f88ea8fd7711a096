//! The controller's decisions: pure functions from image and request to records and response.
//!
//! Called by `propose.rs`, one at a time, against the image that includes all earlier decisions,
//! committed or not, and by a simulator, which does the same without openraft. Nothing here changes
//! anything; `replay` of the records does. Requests to a cluster go through [`crate::Controller`].

mod acls;
mod balancer_state;
mod balancing;
mod balancing_moves;
mod brokers;
#[cfg(test)]
mod brokers_tests;
mod configs;
mod directories;
mod durability;
mod epochs;
mod features;
mod isr;
#[cfg(test)]
mod isr_tests;
mod leaders;
mod lost_topics;
mod mirrors;
#[cfg(test)]
mod model_tests;
mod object_store;
#[cfg(test)]
mod object_store_tests;
mod partition_change;
#[cfg(test)]
mod partition_change_tests;
mod partitions;
mod placement;
mod producer_ids;
mod quotas;
mod reassignments;
#[cfg(test)]
mod reassignments_tests;
mod recovery;
mod replication;
mod restore;
mod restored_topics;
mod schema_store;
mod slow_network;
mod stored_logs;
mod tiering;
#[cfg(test)]
mod tiering_tests;
mod tokens;
mod topic_name;
mod topics;
#[cfg(test)]
mod topics_tests;
mod trust;
mod undrained;
mod users;

use gofka_core::config::StaticConfig;
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::{NodeId, Uuid};

use crate::image::MetadataImage;
use crate::record::MetadataRecord;

pub(crate) use acls::{create_acls, delete_acls};
pub use balancing::{change_balancer, create_balancer};
pub(crate) use balancing_moves::{copying, is_over};
pub(crate) use brokers::{
    FIRST_NAMED_NODE, name_node, raise_security_feature, set_endpoints, unregister_broker,
};
pub use brokers::{NODE_NAME_CONFIG, fence_broker, heartbeat, register_broker};
pub use configs::alter_configs;
pub(crate) use directories::{lose_replicas, step_aside};
pub use durability::began_to_sync;
pub use epochs::skip_leader_epochs;
pub use features::{
    GROUP_FEATURE, METADATA_VERSION_MAX, OWN_FEATURES, SHARE_FEATURE, STREAMS_FEATURE,
};
pub(crate) use features::{finalize_features, update_features};
pub use isr::alter_partitions;
pub use leaders::{balance_leaders, elect_leaders};
pub(crate) use lost_topics::restore_topics;
pub(crate) use mirrors::needs_upgrade;
pub use mirrors::{change_mirror, no_such_mirror};
pub use object_store::has_partitions_to_relieve;
pub(crate) use partitions::create_partitions;
pub(crate) use placement::is_cordoned;
pub use producer_ids::allocate_producer_ids;
pub(crate) use producer_ids::skip_producer_ids;
pub(crate) use quotas::alter_quotas;
pub use reassignments::{alter_reassignments, list_reassignments};
pub use recovery::{elect_by_logs, raise_recovery_feature};
pub(crate) use replication::raise_replication;
pub use restore::restored_metadata;
pub use restored_topics::{topic_to_restore, with_restored_topic};
pub use slow_network::{partitions_that_can_spare, set_slow};
pub use tiering::change_tiering;
pub(crate) use tokens::alter_token;
pub use topics::{create_topics, delete_topics};
pub(crate) use trust::{change_trust, review_trust};
pub use undrained::Undrained;
pub(crate) use undrained::check_leader_stays;
pub(crate) use users::alter_users;

/// These settings decide what is acknowledged and which replica may lead after that, so all nodes
/// have the same values.
pub const AGREED_SETTINGS: [&str; 4] =
    ["min.insync.replicas", "durability", "recovery.replica.wait.ms", "recovery.max.wait.ms"];

/// Features as they are finalized once all brokers know them: Kafka 4.3's metadata records are what
/// is written, and each end of a transaction raises its producer's epoch (KIP-890).
pub(crate) const FEATURES: &[(&str, i16)] = &[
    ("eligible.leader.replicas.version", 1),
    (GROUP_FEATURE, 1),
    ("kraft.version", 1),
    ("metadata.version", 30),
    (SHARE_FEATURE, 2),
    (STREAMS_FEATURE, 1),
    ("transaction.version", 2),
];

/// Finalized before any record of users, ACLs, quotas or certificates, on which earlier releases
/// fail, and before a feature is set manually, which they would undo. Clients do not see it.
pub const SECURITY_FEATURE: &str = "gofka.security.version";

/// Finalized once all members of a cluster can compare logs before an election, and can check each
/// other's metadata (ADR 21). It keeps earlier releases out. It is hidden from clients.
pub const RECOVERY_FEATURE: &str = "gofka.recovery.version";
/// The level of [`RECOVERY_FEATURE`] that brokers support. The levels from 2 on add no record:
/// their rules apply while the registered brokers support them. Only an ordered queue and
/// `gofka acl enforce` finalize level 3.
pub const RECOVERY_LEVEL_MAX: i16 = 3;

/// ACLs or quotas that one request may change.
const CHANGES_MAX: usize = 10_000;

/// The inputs of a decision other than the image and the request.
#[derive(Clone, Copy)]
pub struct Environment<'a> {
    /// This node, whose settings are the defaults of topics.
    pub node: NodeId,
    /// The settings the process was started with.
    pub fixed: &'a StaticConfig,
    /// Generates a random id.
    pub new_id: &'a dyn Fn() -> Uuid,
    /// Partitions that keep their leaders, because their followers lack records (see `drains.rs`).
    pub undrained: &'a Undrained,
}

impl<'a> Environment<'a> {
    /// One in which each leader may be replaced.
    pub const fn new(node: NodeId, fixed: &'a StaticConfig, new_id: &'a dyn Fn() -> Uuid) -> Self {
        Self { node, fixed, new_id, undrained: const { &Undrained::new() } }
    }

    /// Refuses a change that would replace the leader of an undrained partition.
    fn check_drained(
        &self,
        record: Option<MetadataRecord>,
    ) -> Result<Option<MetadataRecord>, ApiError> {
        record.iter().try_for_each(|record| check_leader_stays(self.undrained, record))?;
        Ok(record)
    }

    /// A random number. A counter that skips it does not repeat itself after a rollback.
    fn random(&self) -> u32 {
        // The multiplier also spreads the consecutive ids of tests and of the simulator.
        ((self.new_id)().as_u128() as u32).wrapping_mul(0x9e37_79b1)
    }
}

/// Records to append, and the response to send once they are committed.
#[derive(Clone, Debug, PartialEq)]
pub struct Decision<T> {
    /// In order; together or not at all.
    pub records: Vec<MetadataRecord>,
    /// The response.
    pub answer: T,
}

impl<T> Decision<Vec<Result<T, ApiError>>> {
    /// The same refusal of each of `count` things.
    fn refusal(count: usize, error: &ApiError) -> Self {
        let answer = (0..count).map(|_| Err(error.clone())).collect();
        Self { records: Vec::new(), answer }
    }

    /// Rejects a decision with more than [`CHANGES_MAX`] records.
    fn limited(self) -> Self {
        if self.records.len() <= CHANGES_MAX {
            return self;
        }
        let text = "Unable to perform excessively large batch operation.";
        Self::refusal(self.answer.len(), &ApiError::new(ErrorCode::PolicyViolation, text))
    }
}

/// An image on which the parts of one request are tried one after the other, so that each sees
/// those before it.
struct Draft {
    image: MetadataImage,
    records: Vec<MetadataRecord>,
}

impl Draft {
    fn of(image: &MetadataImage) -> Self {
        Self { image: image.clone(), records: Vec::new() }
    }

    /// Takes records that were decided against this very image.
    fn add(&mut self, records: Vec<MetadataRecord>) {
        for record in records {
            self.image.replay(&record).expect("a decision fits the image it was made from");
            self.records.push(record);
        }
    }

    /// The outcome; a request that only validates leaves no records.
    fn decide<T>(self, validate_only: bool, answer: T) -> Decision<T> {
        let records = if validate_only { Vec::new() } else { self.records };
        Decision { records, answer }
    }
}

#[cfg(test)]
pub(crate) mod testing;
