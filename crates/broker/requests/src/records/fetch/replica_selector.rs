//! Sends a consumer to an in-sync replica in its own rack (KIP-392), as Kafka's
//! RackAwareReplicaSelector does.

use std::collections::BTreeSet;

use gofka_core::config::broker_setting;
use gofka_core::ids::{NodeId, Offset};
use gofka_replicas::partition::Partition;

use crate::RequestContext;

/// The brokers in a consumer's rack.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ReplicaSelector(BTreeSet<NodeId>);

impl ReplicaSelector {
    /// The brokers in `rack`; `None` if redirecting the consumer would make no difference.
    pub(super) fn of(context: &RequestContext, rack: &str) -> Option<Self> {
        if rack.is_empty()
            || context.broker.config.text(broker_setting::REPLICA_SELECTOR_CLASS).trim().is_empty()
        {
            return None;
        }
        let image = context.broker.controller.image();
        let there = image.live_brokers().filter(|broker| broker.rack.as_deref() == Some(rack));
        let there: BTreeSet<NodeId> = there.map(|broker| broker.id).collect();
        (!there.contains(&context.broker.node)).then_some(Self(there))
    }

    /// The most caught-up of these replicas that has `offset`, for a partition that is led here.
    pub(super) fn choose(&self, partition: &Partition, offset: Offset) -> Option<NodeId> {
        let chosen = partition.ask_leader(|leader| {
            let there = leader.holders(offset).filter(|(node, _)| self.0.contains(node));
            there.max_by_key(|(node, end)| (*end, std::cmp::Reverse(*node)))
        });
        chosen.flatten().map(|(node, _)| node)
    }

    #[cfg(test)]
    pub(super) fn at(nodes: &[NodeId]) -> Self {
        Self(nodes.iter().copied().collect())
    }
}
