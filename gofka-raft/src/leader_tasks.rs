//! The active controller's background work: it fences lost brokers, promotes members to voters,
//! raises replication factors and elects preferred leaders.
//!
//! One task on every member, owned by the controller; it sleeps where another member leads, or
//! where there is no other member.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::join_all;
use gofka_core::config::{ConfigLayers, broker_setting};
use gofka_core::ids::{NodeId, Offset};
use gofka_core::leader_lease::BrokerLeases;
use gofka_core::leader_lease::times::BROKER_LEASE;
use gofka_core::time::MonotonicMs;
use tokio::sync::Notify;

use crate::leader_return::{self, LeaderReturn};
use crate::membership::{DeadBrokers, Voters};
use crate::node::Node;
use crate::propose::Proposer;
use crate::raft::node_of;
use crate::requests::{FenceBroker, FinalizeFeatures, RaiseReplication};

/// The most partitions that get more replicas at the same time.
const COPIED_AT_ONCE: usize = 50;
/// Between two checks of the brokers.
const CHECK_PAUSE: Duration = Duration::from_millis(50);
/// Between two checks, where no lease of a broker can end before the next one.
const RARE_CHECK_PAUSE: Duration = Duration::from_millis(300);

/// The tasks, and the parts of the controller that they use.
pub(crate) struct LeaderTasks {
    pub(crate) node: Arc<Node>,
    pub(crate) proposer: Arc<Proposer>,
    pub(crate) voters: Arc<Voters>,
    pub(crate) dead_brokers: Arc<DeadBrokers>,
    /// Notified when another member's connection has ended, because its process may have ended too.
    pub(crate) hang_ups: Arc<Notify>,
    /// See [`configured_extra_time`].
    pub(crate) configured_extra_time: Duration,
}

/// By how much an explicit `broker.session.timeout.ms` lengthens the lease of every broker.
pub(crate) fn configured_extra_time(layers: &ConfigLayers<'_>) -> Duration {
    let setting = broker_setting::BROKER_SESSION_TIMEOUT_MS;
    if !layers.is_set(setting.name()) {
        return Duration::ZERO;
    }

    Duration::from_millis(layers.number(setting).unwrap_or(0)).saturating_sub(BROKER_LEASE)
}

impl LeaderTasks {
    /// Does the tasks whenever this member leads.
    pub(crate) async fn run(self) {
        // Neither a slow broker nor a queue of proposals may delay the checks.
        let elections_due = Notify::new();
        let growth_due = Notify::new();
        tokio::select! {
            () = self.check(&elections_due, &growth_due) => {}
            () = self.grow(&growth_due) => {}
            () = leader_return::run(&self.node, &self.proposer, &elections_due) => {}
        }
    }

    /// Adds the voters and the replicas that the cluster can have, whenever that is `due`.
    async fn grow(&self, due: &Notify) {
        let mut complete_at = None;
        loop {
            due.notified().await;
            if self.node.leading_term().await.is_none() {
                continue;
            }

            self.voters.raise_voters().await;
            complete_at = raise_replication(&self.node, &self.proposer, complete_at).await;
        }
    }

    async fn check(&self, elections_due: &Notify, growth_due: &Notify) {
        let node = &self.node;
        // Every decision here uses these metrics: raft publishes its other metrics later, and
        // nothing would wake this task again.
        let mut metrics = node.raft.server_metrics();
        // With the term that they belong to.
        let mut leases: Option<(u64, BrokerLeases)> = None;
        let mut predecessor = None;
        let mut leader_return = LeaderReturn::default();
        loop {
            let leader = metrics.borrow_and_update().current_leader.map(node_of);
            let other = leader.filter(|leader| *leader != node.id);
            predecessor = other.or(predecessor);
            let is_alone = node.members().len() < 2;
            // A single member sends no heartbeats.
            node.raft.runtime_config().tick(!is_alone);
            let term = if is_alone { None } else { node.leading_term().await };
            let wait = match term {
                Some(term) => {
                    let mut current = match leases.take().filter(|(of, _)| *of == term) {
                        Some((_, leases)) => leases,
                        None => BrokerLeases::new(self.begin_term(predecessor).await, predecessor),
                    };

                    // A controller that is resigning sends nothing, so brokers cannot respond.
                    let is_resigning = node.peers.is_resigning.load(Ordering::Relaxed);
                    current.note_check(node.now(), node.hears_quorum() && !is_resigning);
                    self.fence_lost(&current).await;

                    growth_due.notify_one();
                    if leader_return.is_due(node, &self.proposer.fixed) {
                        elections_due.notify_one();
                    }

                    let can_be_lost = !self.lost(&current, RARE_CHECK_PAUSE).is_empty();
                    leases = Some((term, current));
                    Some(if can_be_lost { CHECK_PAUSE } else { RARE_CHECK_PAUSE })
                }
                None => None,
            };
            tokio::select! {
                () = sleep(wait) => {}
                () = node.peers.contacts.process_ended.notified() => {}
                () = self.hang_ups.notified(), if wait.is_some() => {
                    self.dead_brokers.find().await;
                }
                changed = metrics.changed(), if wait.is_none() => if changed.is_err() {
                    return;
                },
            }
        }
    }

    /// The first thing that a new leader does; when its term began.
    async fn begin_term(&self, predecessor: Option<NodeId>) -> MonotonicMs {
        tracing::info!(node = %self.node.id, "this node is now the active controller");
        if let Some(predecessor) = predecessor {
            let members = self.node.members().into_keys();
            self.node.peers.contacts.inherit_patience(predecessor, members, self.node.now());
        }

        if let Err(error) = self.proposer.request(FinalizeFeatures {}).await {
            tracing::warn!(%error, "failed to finalize the feature levels");
        }
        self.node.now()
    }

    /// Fences brokers whose process has ended, or whose lease is over.
    async fn fence_lost(&self, leases: &BrokerLeases) {
        if !self.node.hears_quorum() {
            // This controller is cut off itself, and can decide nothing.
            return;
        }

        // A broker may return while the fencing of another one is being committed.
        let fences =
            self.lost(leases, Duration::ZERO).into_iter().map(|(broker, why)| async move {
                tracing::warn!(%broker, "fencing a broker because {why}");
                if let Err(error) = self.proposer.request(FenceBroker { broker }).await {
                    tracing::warn!(%broker, %error, "failed to fence the broker");
                }
            });
        join_all(fences).await;
    }

    /// The unfenced brokers that count as lost if they stay silent for `time` from now.
    fn lost(&self, leases: &BrokerLeases, time: Duration) -> Vec<(NodeId, &'static str)> {
        let node = &self.node;
        let (image, then) = (node.image(), node.now().after(time));
        let others = image.brokers.values().filter(|one| !one.fenced && one.id != node.id);
        let loss = |broker: NodeId| {
            let contact = node.peers.contacts.of(broker);
            let extra_time = node.peers.contacts.extra_time(broker).max(self.configured_extra_time);
            leases.loss(broker, contact, extra_time, then).map(|why| (broker, why))
        };
        others.filter_map(|other| loss(other.id)).collect()
    }
}

/// Adds the replicas that a larger cluster can have. Takes and returns the offset of the metadata
/// in which no partition lacks one.
async fn raise_replication(
    node: &Node,
    proposer: &Proposer,
    complete_at: Option<Offset>,
) -> Option<Offset> {
    let offset = node.image().offset;
    if complete_at == Some(offset) {
        return complete_at;
    }

    let lacking = proposer.request(RaiseReplication { most: COPIED_AT_ONCE }).await;
    lacking.is_ok_and(|lacking| lacking == 0).then_some(offset)
}

async fn sleep(wait: Option<Duration>) {
    match wait {
        Some(wait) => tokio::time::sleep(wait).await,
        None => std::future::pending().await,
    }
}

#[cfg(test)]
mod tests {
    use gofka_core::config::StaticConfig;

    use super::*;
    use crate::image::MetadataImage;

    #[test]
    fn only_an_explicit_and_longer_session_timeout_lengthens_the_leases() {
        for (value, expected_ms) in
            [(None, 0), (Some("9000"), 7_500), (Some("100"), 0), (Some("-1"), 0)]
        {
            let mut fixed = StaticConfig::default();
            fixed.0.extend(value.map(|ms| ("broker.session.timeout.ms".to_owned(), ms.to_owned())));

            let image = MetadataImage::default();
            let extra_time = configured_extra_time(&image.broker_layers(NodeId(0), &fixed));
            assert_eq!(extra_time.as_millis(), expected_ms, "{value:?}");
        }
    }
}
