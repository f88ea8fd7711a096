//! Converts Gofka's values to the codec's, for messages about topics, brokers and transactions.
//!
//! Called by the handlers, and by the transaction coordinator when it calls other brokers.

use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::{self, NodeId, TopicPartition};
use gofka_raft::ResourceKind;
use kafka_protocol::messages::{BrokerId, TopicName, TransactionalId};
use kafka_protocol::protocol::StrBytes;

/// A topic's name.
pub fn topic_name(name: &str) -> TopicName {
    TopicName(StrBytes::from_string(name.to_owned()))
}

/// A transactional id.
pub fn wire_transactional_id(id: &ids::TransactionalId) -> TransactionalId {
    TransactionalId(StrBytes::from_string(id.as_str().to_owned()))
}

/// Groups partitions by topic, keeping their order.
pub fn by_topic(partitions: &[TopicPartition]) -> impl Iterator<Item = (TopicName, Vec<i32>)> {
    let topics = partitions.chunk_by(|one, other| one.topic == other.topic);
    topics.map(|partitions| {
        let indexes = partitions.iter().map(|partition| partition.partition.0).collect();
        (topic_name(partitions[0].topic.as_str()), indexes)
    })
}

/// A node's id; none is -1.
pub fn broker_id(node: Option<NodeId>) -> BrokerId {
    BrokerId(node.map_or(-1, |node| node.0))
}

/// Nodes' ids, in order.
pub fn broker_ids(nodes: &[NodeId]) -> Vec<BrokerId> {
    nodes.iter().map(|node| BrokerId(node.0)).collect()
}

/// Converts the codec's broker ids to node ids.
pub fn node_ids(brokers: &[BrokerId]) -> Vec<NodeId> {
    brokers.iter().map(|broker| NodeId(broker.0)).collect()
}

/// An error's code and message.
pub fn error_parts(error: ApiError) -> (i16, Option<StrBytes>) {
    (error.code.code(), error.message.map(StrBytes::from_string))
}

/// What a resource's number stands for (`ConfigResource.Type`).
pub fn resource_kind(number: i8) -> Result<ResourceKind, ApiError> {
    let kinds = [
        ResourceKind::Topic,
        ResourceKind::Broker,
        ResourceKind::BrokerLogger,
        ResourceKind::ClientMetrics,
        ResourceKind::Group,
    ];
    kinds.into_iter().find(|kind| *kind as i8 == number).ok_or_else(|| {
        let text = format!("Unknown resource type {number}");
        ApiError::new(ErrorCode::InvalidRequest, text)
    })
}
