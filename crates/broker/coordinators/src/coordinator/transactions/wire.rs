//! Encodes the requests between brokers about transactions, with Kafka's APIs.

use std::collections::BTreeMap;

use bytes::Bytes;
use gofka_core::error::ErrorCode;
use gofka_core::ids::{NodeId, TopicName, TopicPartition};
use gofka_core::record::EndTransactionMarker;
use gofka_core::txn::Add;
use gofka_node::wire::{by_topic, topic_name, wire_transactional_id};
use gofka_raft::{GROUP_FEATURE, MetadataImage};
use gofka_replicas::partition::Ended;
use gofka_replicas::replication::call_body;
use gofka_wire::ApiKey;
use gofka_wire::messages::write_txn_markers::{
    Marker, MarkerTopic, WriteTxnMarkersRequest, WriteTxnMarkersResponse,
};
use kafka_protocol::messages::add_partitions_to_txn_request::{
    AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction,
};
use kafka_protocol::messages::{AddPartitionsToTxnRequest, AddPartitionsToTxnResponse};
use kafka_protocol::protocol::Decodable;

use super::marker_target::MarkerTarget;

const ADD_VERSION: i16 = 5;

/// A call of AddPartitionsToTxn.
pub(super) const ADD: (i16, i16) = (ApiKey::AddPartitionsToTxn as i16, ADD_VERSION);
/// The key of WriteTxnMarkers.
pub(super) const MARKERS: i16 = ApiKey::WriteTxnMarkers as i16;

/// What became of each partition.
type Outcomes = BTreeMap<TopicPartition, ErrorCode>;

/// Asks for partitions to be added to a transaction, or whether they are part of it.
pub(super) fn encode_add(add: &Add) -> Vec<u8> {
    let topics = by_topic(&add.partitions).map(|(name, partitions)| {
        AddPartitionsToTxnTopic::default().with_name(name).with_partitions(partitions)
    });
    let transaction = AddPartitionsToTxnTransaction::default()
        .with_transactional_id(wire_transactional_id(&add.id))
        .with_producer_id(add.producer.id.0.into())
        .with_producer_epoch(add.producer.epoch.0)
        .with_verify_only(add.only_asks)
        .with_topics(topics.collect());
    call_body(
        &AddPartitionsToTxnRequest::default().with_transactions(vec![transaction]),
        ADD_VERSION,
    )
}

/// What the coordinator has answered; `None` where that cannot be read.
pub(super) fn decode_added(mut answer: Bytes) -> Option<Outcomes> {
    let response = AddPartitionsToTxnResponse::decode(&mut answer, ADD_VERSION).ok()?;
    let topics = response.results_by_transaction.into_iter().flat_map(|one| one.topic_results);
    let mut outcomes = Outcomes::new();
    for topic in topics {
        let name = TopicName::new(topic.name.as_str());
        for one in topic.results_by_partition {
            let partition = one.partition_index.into();
            let code = ErrorCode::from(one.partition_error_code);
            outcomes.insert(TopicPartition { topic: name.clone(), partition }, code);
        }
    }
    Some(outcomes)
}

/// The version of WriteTxnMarkers for `leader`. Only release 0.1.0 lacks version 2 (KIP-1228), and
/// only that release lacks the feature.
pub(super) fn markers_version(image: &MetadataImage, leader: NodeId) -> i16 {
    let broker = image.brokers.get(&leader);
    if broker.is_some_and(|broker| broker.features.contains_key(GROUP_FEATURE)) { 2 } else { 1 }
}

/// Asks for a marker to be written to partitions.
pub(super) fn encode_marker(ended: &Ended, targets: &[MarkerTarget], version: i16) -> Vec<u8> {
    let topics = targets.chunk_by(|one, other| one.topic_id == other.topic_id);
    let topics = topics.map(|targets| MarkerTopic {
        name: topic_name(targets[0].name.topic.as_str()),
        partition_indexes: targets.iter().map(|target| target.name.partition.0).collect(),
        topic_id: targets[0].topic_id.0,
        leader_epochs: targets.iter().map(|target| target.leader_epoch.0).collect(),
    });

    let EndTransactionMarker { commits, coordinator_epoch } = ended.marker;
    let marker = Marker {
        producer_id: ended.producer.id.0.into(),
        producer_epoch: ended.producer.epoch.0,
        transaction_result: commits,
        topics: topics.collect(),
        coordinator_epoch,
        number: ended.number,
        transaction_version: if ended.raises_epoch { 2 } else { 1 },
    };
    call_body(&WriteTxnMarkersRequest { markers: vec![marker] }, version)
}

/// What became of the one marker; `None` where the answer cannot be read.
pub(super) fn decode_marked(mut answer: Bytes, version: i16) -> Option<Outcomes> {
    let response = WriteTxnMarkersResponse::decode(&mut answer, version).ok()?;
    let mut outcomes = Outcomes::new();
    for topic in response.markers.into_iter().flat_map(|marker| marker.topics) {
        let name = TopicName::new(topic.name.as_str());
        for one in topic.partitions {
            let partition = one.partition_index.into();
            let code = ErrorCode::from(one.error_code);
            outcomes.insert(TopicPartition { topic: name.clone(), partition }, code);
        }
    }
    Some(outcomes)
}
