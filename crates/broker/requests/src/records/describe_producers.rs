//! DescribeProducers (61), version 0: which producers a partition remembers (KIP-664).
//!
//! Behaviour: uses the log's in-memory producer state; a field without a value is -1. Partitions
//! that exceed the response size limit are refused individually. Followers respond too, as in
//! Kafka. An isolated leader refuses clients.
//!
//! ACLs: Read on each topic.

use gofka_auth::authorizer::{Operation, ResourceType};
use gofka_core::error::ErrorCode;
use gofka_core::ids::{LeaderEpoch, PartitionIndex};
use gofka_core::topic_name;
use gofka_replicas::partition::{Partition, PartitionMap};
use gofka_storage::ProducerStatus;
use kafka_protocol::messages::describe_producers_response::{
    PartitionResponse, ProducerState, TopicResponse,
};
use kafka_protocol::messages::{DescribeProducersRequest, DescribeProducersResponse};
use kafka_protocol::protocol::StrBytes;

use crate::budget::{ResponseLimit, TOO_MUCH};
use crate::permission::TOPIC_DENIED;
use crate::{Api, Outcome, RequestContext, States};

/// The row of the API table.
pub const API: Api = Api::new::<DescribeProducersRequest>(0, 0).sees(States::TRANSACTIONS);

/// Responds immediately.
pub async fn handle(context: &RequestContext, request: DescribeProducersRequest) -> Outcome {
    let refusals = request.topics.iter().map(|topic| refusal(context, topic.name.as_str()));
    let refusals = refusals.collect();
    context.now(&answer(&context.broker.partitions.snapshot(), request, refusals).await)
}

/// Why a topic is refused.
type Refusal = (ErrorCode, &'static str);

fn refusal(context: &RequestContext, topic: &str) -> Option<Refusal> {
    if !topic_name::is_valid(topic) {
        return Some((ErrorCode::InvalidTopicException, "The topic name is invalid."));
    }
    let may_read = context.may(Operation::Read, ResourceType::Topic, topic);
    (!may_read).then_some((ErrorCode::TopicAuthorizationFailed, TOPIC_DENIED))
}

/// The response, with a refusal or none for each topic of the request.
async fn answer(
    map: &PartitionMap,
    request: DescribeProducersRequest,
    refusals: Vec<Option<Refusal>>,
) -> DescribeProducersResponse {
    let mut budget = ResponseLimit::default();
    let mut topics = Vec::with_capacity(request.topics.len());
    for (topic, refusal) in request.topics.into_iter().zip(refusals) {
        let mut partitions = Vec::with_capacity(topic.partition_indexes.len());
        for index in topic.partition_indexes {
            budget.turn().await;
            partitions.push(match refusal {
                Some((code, text)) => failed(index, code, text),
                None => describe(&mut budget, map, topic.name.as_str(), index),
            });
        }
        topics.push(TopicResponse::default().with_name(topic.name).with_partitions(partitions));
    }
    DescribeProducersResponse::default().with_topics(topics)
}

fn describe(
    budget: &mut ResponseLimit,
    map: &PartitionMap,
    topic: &str,
    index: i32,
) -> PartitionResponse {
    let answer = PartitionResponse::default().with_partition_index(index);
    if let Err(code) = map.topic(topic) {
        return failed(index, code, "This server does not host this topic-partition.");
    }
    let partition = match replica_of(map, topic, index) {
        _ if budget.is_spent() => return too_much(index),
        Ok(partition) => partition,
        Err(code) => return answer.with_error_code(code.code()),
    };
    if !budget.take(1 + partition.log().producer_count(), 0) {
        return too_much(index);
    }
    let producers = partition.log().active_producers();
    answer.with_active_producers(producers.iter().map(state).collect())
}

fn too_much(index: i32) -> PartitionResponse {
    failed(index, ErrorCode::InvalidRequest, TOO_MUCH)
}

fn failed(index: i32, code: ErrorCode, text: &'static str) -> PartitionResponse {
    PartitionResponse::default()
        .with_partition_index(index)
        .with_error_code(code.code())
        .with_error_message(Some(StrBytes::from_static_str(text)))
}

fn replica_of<'a>(
    map: &'a PartitionMap,
    topic: &str,
    index: i32,
) -> Result<&'a Partition, ErrorCode> {
    let partition = map.topic(topic)?.get(PartitionIndex(index))?;
    partition.check_replica_for_client(LeaderEpoch::NONE)?;
    Ok(partition)
}

fn state(producer: &ProducerStatus) -> ProducerState {
    ProducerState::default()
        .with_producer_id(producer.producer_id.0.into())
        .with_producer_epoch(i32::from(producer.epoch.0))
        .with_last_sequence(producer.last_sequence.0)
        .with_last_timestamp(producer.last_timestamp.0)
        .with_coordinator_epoch(producer.coordinator_epoch)
        .with_current_txn_start_offset(producer.current_txn_start.map_or(-1, |offset| offset.0))
}

#[cfg(test)]
#[path = "describe_producers_tests.rs"]
mod tests;
