//! The current leader of a partition, for a client that asked the wrong broker (KIP-951).
//!
//! Called by Produce and Fetch for `NOT_LEADER_OR_FOLLOWER` and `FENCED_LEADER_EPOCH`.

use gofka_core::error::ErrorCode;
use gofka_core::ids::{LeaderEpoch, NodeId, PartitionIndex};
use kafka_protocol::messages::produce_response;
use kafka_protocol::protocol::StrBytes;

use super::addresses::AdvertisedAddresses;
use crate::RequestContext;

/// Leader and epoch; both are -1 if the partition has no leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaderHint {
    /// The leader.
    pub leader: NodeId,
    /// Its epoch.
    pub epoch: LeaderEpoch,
}

/// The address of a leader, as advertised to the client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeaderEndpoint {
    /// The node.
    pub node: NodeId,
    /// Its host.
    pub host: String,
    /// Its port.
    pub port: u16,
    /// Its rack.
    pub rack: Option<String>,
}

impl LeaderHint {
    /// The leader according to the latest metadata, for a client that gets the error `code`. An
    /// isolated broker still sees itself as the leader and gives no hint: the client must find it.
    pub fn find(
        context: &RequestContext,
        topic: &str,
        index: PartitionIndex,
        code: ErrorCode,
    ) -> Option<Self> {
        let image = context.broker.controller.image();
        let partition = image.partition(topic, index)?;
        if code == ErrorCode::NotLeaderOrFollower && partition.leader == Some(context.broker.node) {
            return None;
        }
        let leader = partition.leader.unwrap_or(NodeId::NONE);
        Some(Self { leader, epoch: partition.leader_epoch })
    }
}

/// The endpoints of `leaders`, each once. Usually there are none: the client asked the leader.
pub fn endpoints(context: &RequestContext, leaders: &[i32]) -> Vec<LeaderEndpoint> {
    if leaders.is_empty() {
        return Vec::new();
    }
    let image = context.broker.controller.image();
    let advertised = AdvertisedAddresses::of(context, &image);
    let mut nodes: Vec<i32> = leaders.to_vec();
    nodes.sort_unstable();
    nodes.dedup();
    let mut found = Vec::new();
    for node in nodes {
        let Some(broker) = image.brokers.get(&NodeId(node)) else {
            continue;
        };
        if let Some(address) = advertised.to(broker) {
            found.push(LeaderEndpoint {
                node: NodeId(node),
                host: address.host,
                port: address.port,
                rack: broker.rack.clone(),
            });
        }
    }
    found
}

/// The endpoints of `leaders` for a Produce response.
pub(crate) fn produce_endpoints(
    context: &RequestContext,
    leaders: &[i32],
) -> Vec<produce_response::NodeEndpoint> {
    endpoints(context, leaders)
        .into_iter()
        .map(|endpoint| {
            produce_response::NodeEndpoint::default()
                .with_node_id(endpoint.node.0.into())
                .with_host(StrBytes::from_string(endpoint.host))
                .with_port(i32::from(endpoint.port))
                .with_rack(endpoint.rack.map(StrBytes::from_string))
        })
        .collect()
}
