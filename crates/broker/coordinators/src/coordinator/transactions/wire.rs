//! Encodes the requests between brokers about transactions, with Kafka's APIs.

use std::collections::BTreeMap;

use bytes::Bytes;
use gofka_core::error::ErrorCode;
use gofka_core::ids::{TopicName, TopicPartition};
use gofka_core::record::EndTransactionMarker;
use gofka_core::txn::Add;
use gofka_node::wire::{by_topic, wire_transactional_id};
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

const ADD_VERSION: i16 = 5;
const MARKERS_VERSION: i16 = 1;

/// A call of AddPartitionsToTxn.
pub(super) const ADD: (i16, i16) = (ApiKey::AddPartitionsToTxn as i16, ADD_VERSION);
/// A call of WriteTxnMarkers.
pub(super) const MARKERS: (i16, i16) = (ApiKey::WriteTxnMarkers as i16, MARKERS_VERSION);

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

/// Asks for a marker to be written to partitions.
pub(super) fn encode_marker(ended: &Ended, partitions: &[TopicPartition]) -> Vec<u8> {
    let topics = by_topic(partitions);
    let topics = topics.map(|(name, partition_indexes)| MarkerTopic { name, partition_indexes });
    let EndTransactionMarker { commits, coordinator_epoch } = ended.marker;
    let marker = Marker {
        producer_id: ended.producer.id.0.into(),
        producer_epoch: ended.producer.epoch.0,
        transaction_result: commits,
        topics: topics.collect(),
        coordinator_epoch,
        number: ended.number,
        ..Marker::default()
    };
    call_body(&WriteTxnMarkersRequest { markers: vec![marker] }, MARKERS_VERSION)
}

/// What became of the one marker; `None` where the answer cannot be read.
pub(super) fn decode_marked(mut answer: Bytes) -> Option<Outcomes> {
    let response = WriteTxnMarkersResponse::decode(&mut answer, MARKERS_VERSION).ok()?;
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
