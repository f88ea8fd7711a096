//! Sends clients away from a broker that others may have replaced as a leader (ADR 38).
//!
//! Clients ask the broker that they are connected to, so "no leader" would keep them here for ever.
//! Metadata and FindCoordinator therefore name the likely successor.

use std::sync::atomic::Ordering;
use std::time::Duration;

use gofka_core::error::ErrorCode;
use gofka_core::ids::{NodeId, TopicPartition};
use gofka_core::tagged_fields::{COMMANDS, CONSOLE};
use gofka_node::wire::broker_id;
use gofka_raft::PartitionImage;
use gofka_requests::RequestContext;
use gofka_requests::failover::{FAILOVER_TIME, WAIT_STEP};
use kafka_protocol::messages::MetadataResponse;

/// The longest wait of a request for a failover.
const WAIT_MAX: Duration = Duration::from_secs(3);
/// While the other voters refuse connections, this broker and its successor are named in turns.
const TURN_MS: u128 = 1_750;
/// A client that has asked this often is making no progress here.
const LOOKUPS_MAX: u32 = 3;

/// How a broker whose metadata may be outdated responds to one request.
pub(crate) struct Redirect<'a> {
    context: &'a RequestContext,
    /// Gofka's own tools stay, to ask what is wrong.
    is_own_tool: bool,
}

impl<'a> Redirect<'a> {
    /// `None` if the usual response applies. Waits while a failover is under way.
    pub(crate) async fn prepare(context: &'a RequestContext) -> Option<Self> {
        let broker = &context.broker;
        let partitions = &broker.partitions;
        let lookups = &context.connection.stale_lookups;
        if partitions.lease_given_up_for().is_zero() && !partitions.has_suspended() {
            lookups.store(0, Ordering::Relaxed);
            return None;
        }
        let is_own_tool = is_own_tool(context);
        // If the other nodes are down, consumers can read the committed records only here. But a
        // firewall refuses connections in the same way, so a stuck client gets to try both.
        if broker.controller.are_voters_down() {
            let is_stuck = lookups.fetch_add(1, Ordering::Relaxed) >= LOOKUPS_MAX;
            let is_successors_turn = partitions.lease_given_up_for().as_millis() / TURN_MS % 2 == 1;
            if is_own_tool || !is_stuck || !is_successors_turn {
                return None;
            }
        }
        let redirect = Self { context, is_own_tool };
        let started = broker.clock.stopwatch();
        while !is_own_tool
            && partitions.lease_given_up_for() < FAILOVER_TIME
            && started.elapsed() < WAIT_MAX
            && redirect.leads_any(Leadership::Outdated)
        {
            tokio::time::sleep(WAIT_STEP).await;
        }
        Some(redirect)
    }

    /// Replaces this broker in `response` where it may not be the leader any more.
    pub(crate) fn rewrite(&self, response: &mut MetadataResponse) {
        let node = self.context.broker.node;
        let mut has_redirected = false;
        for topic in &mut response.topics {
            let name = topic.name.as_ref().map_or("", |name| name.as_str());
            for partition in topic.partitions.iter_mut().filter(|led| led.leader_id.0 == node.0) {
                let name = TopicPartition::new(name, partition.partition_index);
                let Some(successor) = self.successor(&name) else { continue };
                if self.is_own_tool {
                    partition.error_code = ErrorCode::LeaderNotAvailable.code();
                    partition.leader_id = broker_id(None);
                } else {
                    // The epoch stays: clients would prefer a higher one, or none, to the truth.
                    partition.leader_id = broker_id(Some(successor));
                    has_redirected = true;
                }
            }
        }
        if has_redirected && self.may_hide_broker() {
            leave_out(node, response);
        }
    }

    /// The broker to name as the coordinator whose state is in `partition`, in place of this one.
    pub(crate) fn coordinator(&self, partition: &TopicPartition) -> Option<NodeId> {
        self.successor(partition).filter(|_| !self.is_own_tool)
    }

    /// `None` unless the metadata names this broker as the leader, and may be wrong.
    fn successor(&self, name: &TopicPartition) -> Option<NodeId> {
        let broker = &self.context.broker;
        let image = broker.controller.image();
        let known = image.partition(name.topic.as_str(), name.partition)?;
        let is_outdated = known.leader == Some(broker.node)
            && broker.partitions.get(name).ok()?.may_be_outdated();
        if is_outdated { likely_successor(known) } else { None }
    }

    /// Whether the client should drop its connection. Not if this broker may be the only one left,
    /// or still has followers. librdkafka moves anyway, and a consumer of it can stop for good if
    /// it loses its last broker.
    fn may_hide_broker(&self) -> bool {
        let software = self.context.connection.software.get();
        !software.is_some_and(|(name, version)| is_librdkafka(name, version))
            && !self.context.broker.controller.are_voters_down()
            && !self.leads_any(Leadership::Followed)
    }

    fn leads_any(&self, wanted: Leadership) -> bool {
        let broker = &self.context.broker;
        let image = broker.controller.image();
        broker.partitions.snapshot().here().filter(|partition| partition.leads()).any(|partition| {
            let name = partition.name();
            let known = image.partition(name.topic.as_str(), name.partition);
            known.is_some_and(|known| known.leader == Some(broker.node) && known.isr.len() > 1)
                && partition.may_be_outdated() == (wanted == Leadership::Outdated)
        })
    }
}

/// The state of a leader that has in-sync followers.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Leadership {
    Followed,
    Outdated,
}

/// Bindings of librdkafka send their own names in ApiVersions.
fn is_librdkafka(name: &str, version: &str) -> bool {
    name.contains("rdkafka") || version.contains("rdkafka") || name.starts_with("confluent-kafka")
}

/// The replica that the controller elects when it fences the leader.
fn likely_successor(partition: &PartitionImage) -> Option<NodeId> {
    let others = partition.replicas.iter().copied().filter(|id| Some(*id) != partition.leader);
    others.min_by_key(|id| (!partition.isr.contains(id), !partition.elr.contains(id)))
}

/// Removes `node` from the list of brokers, unless the client still needs it. With only one other
/// broker, which may be dead, a client could never find back.
fn leave_out(node: NodeId, response: &mut MetadataResponse) {
    let mut partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
    if response.brokers.len() > 2 && !partitions.any(|led| led.leader_id.0 == node.0) {
        response.brokers.retain(|broker| broker.node_id.0 != node.0);
        response.controller_id = response.brokers[0].node_id;
    }
}

/// Whether the client is an admin command or the console.
pub(crate) fn is_own_tool(context: &RequestContext) -> bool {
    // `gofka produce` and `gofka consume` have the same client ID, but use librdkafka.
    [COMMANDS, CONSOLE].contains(&context.client_id())
        && context.connection.software.get().is_none_or(|(name, _)| name.is_empty())
}

#[cfg(test)]
mod tests {
    use kafka_protocol::messages::metadata_response::{
        MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic,
    };

    use super::*;

    #[test]
    fn the_successor_is_the_first_other_replica_that_is_complete() {
        for (isr, elr, expected) in
            [(vec![0, 1, 2], vec![], 2), (vec![0, 1], vec![], 1), (vec![0], vec![1], 1)]
        {
            let partition = PartitionImage {
                replicas: [0, 2, 1].map(NodeId).into(),
                leader: Some(NodeId(0)),
                isr: isr.into_iter().map(NodeId).collect(),
                elr: elr.into_iter().map(NodeId).collect(),
                ..PartitionImage::default()
            };
            assert_eq!(likely_successor(&partition), Some(NodeId(expected)));
        }
    }

    #[test]
    fn a_broker_stays_listed_if_it_leads_or_has_only_one_peer() {
        for (brokers, leader, first) in [(3, 1, 1), (3, 0, 0), (2, 1, 0)] {
            let brokers = (0..brokers)
                .map(|id: i32| MetadataResponseBroker::default().with_node_id(id.into()));
            let partition = MetadataResponsePartition::default().with_leader_id(leader.into());
            let mut response = MetadataResponse::default()
                .with_brokers(brokers.collect())
                .with_controller_id(0.into())
                .with_topics(vec![
                    MetadataResponseTopic::default().with_partitions(vec![partition]),
                ]);
            leave_out(NodeId(0), &mut response);
            assert_eq!(response.brokers[0].node_id.0, first);
            assert_eq!(response.controller_id.0, first);
        }
    }
}
