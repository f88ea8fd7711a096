//! What the metadata says about partitions that wait for a comparison of their replicas' logs.
//!
//! Used by the controller's `decisions/recovery.rs`, and by the brokers that collect the logs.

use std::time::Duration;

use gofka_core::config::{ConfigLayers, broker_setting};
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::{NodeId, PartitionIndex};

use super::{BrokerImage, MetadataImage, PartitionImage, TopicImage};
use crate::decisions::RECOVERY_FEATURE;

/// From this level of [`RECOVERY_FEATURE`] on, voters raise their generation each second.
const LIMITED_WAITS_LEVEL: i16 = 2;
/// From this level on, a broker responds to [`crate::PeerApi::Symptoms`], `ReturnLeaders` and
/// `Drain`, knows `TrustPolicy::enforces_acls`, accepts batches in pieces, and serves ordered
/// queues.
pub(crate) const RELEASE_0_6_LEVEL: i16 = 3;

impl BrokerImage {
    /// Whether it sends and receives records in pieces, in replication streams and in fetches.
    pub fn accepts_pieces(&self) -> bool {
        self.coordinates_handovers()
    }

    pub(crate) fn coordinates_handovers(&self) -> bool {
        self.features.get(RECOVERY_FEATURE).is_some_and(|range| range.1 >= RELEASE_0_6_LEVEL)
    }
}

impl MetadataImage {
    /// Whether all nodes run a release that compares logs before a restarted replica leads.
    pub fn compares_logs(&self) -> bool {
        self.features.contains_key(RECOVERY_FEATURE)
    }

    /// Whether all brokers run a release whose voters raise their generation each second. Only then
    /// may a partition do without one of its last in-sync replicas (ADR 29).
    pub fn can_limit_waits(&self) -> bool {
        let supports = |range: &(i16, i16)| range.1 >= LIMITED_WAITS_LEVEL;
        let mut all = self.brokers.values().map(|broker| broker.features.get(RECOVERY_FEATURE));
        self.compares_logs() && all.all(|range| range.is_some_and(supports))
    }

    /// A broker whose release lacks `gofka acl enforce`, ordered queues,
    /// `retention.wait.for.queues` and job options.
    pub fn broker_before_0_6(&self) -> Option<NodeId> {
        self.brokers.values().find(|broker| !broker.coordinates_handovers()).map(|broker| broker.id)
    }

    /// Refuses `gofka acl enforce` while a broker would ignore it.
    pub fn check_acl_enforcement(&self) -> Result<(), ApiError> {
        let Some(broker) = self.broker_before_0_6() else { return Ok(()) };
        let why = format!(
            "broker {broker} runs an earlier release, which would not enforce the ACLs; upgrade \
             it first"
        );
        Err(ApiError::new(ErrorCode::PolicyViolation, why))
    }

    /// All partitions without a leader.
    pub fn leaderless(
        &self,
    ) -> impl Iterator<Item = (&TopicImage, PartitionIndex, &PartitionImage)> {
        self.unsteady_topics().flat_map(|topic| {
            let all = (0..).map(PartitionIndex).zip(&topic.partitions);
            let leaderless = all.filter(|(_, partition)| partition.leader.is_none());
            leaderless.map(move |(index, partition)| (&**topic, index, partition))
        })
    }

    /// The replicas of `partition` that could lead it now, in their assigned order.
    pub fn usable_replicas<'a>(
        &'a self,
        partition: &'a PartitionImage,
    ) -> impl Iterator<Item = NodeId> + 'a {
        let replicas = partition.replicas.iter().copied();
        replicas.filter(|node| self.is_live(*node) && !partition.is_lost(*node))
    }

    /// The absent replicas that a partition without a leader waits for, in ascending order.
    pub fn awaited_replicas(&self, partition: &PartitionImage) -> Vec<NodeId> {
        let known = partition.elr.iter().chain(&partition.last_known_elr).copied();
        let is_absent = |node: &NodeId| !self.is_live(*node) || partition.is_lost(*node);
        let mut awaited: Vec<NodeId> = known.filter(is_absent).collect();
        awaited.sort_unstable();
        awaited.dedup();
        awaited
    }

    /// The broker that collects the logs of a partition without a leader.
    pub fn collector_of(&self, partition: &PartitionImage) -> Option<NodeId> {
        self.usable_replicas(partition).next().filter(|_| self.compares_logs())
    }
}

/// Which of the last in-sync replicas of a partition are back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Returned {
    /// All of them.
    All,
    /// One that was complete when it shut down cleanly.
    Clean,
    /// At least two. Only one disk is assumed to be restored or damaged.
    Two,
    /// Only one, which may have lost records.
    One,
    /// None of them.
    NoPeers,
}

/// How long a partition waits for its last in-sync replicas. `None` is no limit.
#[derive(Clone, Copy, Debug)]
pub struct RecoveryWaits {
    /// `recovery.replica.wait.ms`
    pub for_replicas: Option<Duration>,
    /// `recovery.max.wait.ms`
    pub at_most: Option<Duration>,
}

impl RecoveryWaits {
    /// The values that apply on one node.
    pub fn of(layers: &ConfigLayers<'_>) -> Self {
        let limit = |setting| {
            let millis: i64 = layers.number(setting)?;
            u64::try_from(millis).ok().map(Duration::from_millis)
        };
        Self {
            for_replicas: limit(broker_setting::RECOVERY_REPLICA_WAIT_MS),
            at_most: limit(broker_setting::RECOVERY_MAX_WAIT_MS),
        }
    }
}

impl PartitionImage {
    /// The replicas that were in the last confirmed ISR and have left it, the complete ones last.
    pub fn last_in_sync(&self) -> Vec<NodeId> {
        let incomplete = self.last_known_elr.iter().filter(|node| !self.elr.contains(node));
        incomplete.chain(&self.elr).copied().collect()
    }

    /// The replica that left the ISR last, if the partition has no leader. Kafka reports it as
    /// `LastKnownElr`.
    pub fn last_leader(&self) -> Option<NodeId> {
        self.last_in_sync().pop().filter(|_| self.leader.is_none())
    }

    /// Whether `node` is eligible, and has restarted after a clean shutdown. Such a replica is in
    /// both the ELR and the last known ELR.
    pub fn is_back_clean(&self, node: NodeId) -> bool {
        self.elr.contains(&node) && self.last_known_elr.contains(&node)
    }

    /// Which of the last in-sync replicas are among those that are `present`.
    pub fn returned(&self, present: impl Fn(NodeId) -> bool) -> Returned {
        let mut known = self.last_in_sync();
        let all = known.len();
        known.retain(|node| present(*node));
        match known.len() {
            0 => Returned::NoPeers,
            count if count == all => Returned::All,
            _ if known.iter().any(|node| self.is_back_clean(*node)) => Returned::Clean,
            1 => Returned::One,
            _ => Returned::Two,
        }
    }

    /// Whether `node` has to confirm by a heartbeat that it leads. Until then the ISR may consist
    /// of processes that have ended, and its former members are needed.
    pub fn awaits_confirmation_by(&self, node: NodeId) -> bool {
        self.leader == Some(node)
            && (self.isr.len() > 1 || self.elr.is_empty())
            && self.last_known_elr.iter().any(|former| !self.elr.contains(former))
    }
}
