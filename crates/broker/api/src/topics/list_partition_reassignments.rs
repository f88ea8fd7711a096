//! ListPartitionReassignments (46), version 0: lists reassignments in progress (KIP-455).
//!
//! Behaviour: lists the reassignments of the named partitions, or all of them if the request has no
//! topic list.
//!
//! ACLs: Describe on the cluster.

use gofka_auth::authorizer::Operation;
use gofka_core::error::ApiError;
use gofka_core::ids::TopicPartition;
use gofka_node::wire::{broker_ids, error_parts, topic_name};
use gofka_raft::{OngoingReassignment, list_reassignments};
use gofka_requests::{Api, Outcome, RequestContext, States, permission};
use kafka_protocol::messages::list_partition_reassignments_response::{
    OngoingPartitionReassignment, OngoingTopicReassignment,
};
use kafka_protocol::messages::{
    ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse,
};

/// The row of the API table.
pub const API: Api = Api::new::<ListPartitionReassignmentsRequest>(0, 0).sees(States::ROLES);

/// Responds from the image.
pub async fn handle(
    context: &RequestContext,
    request: ListPartitionReassignmentsRequest,
) -> Outcome {
    if let Err(denied) = permission::on_cluster(context, Operation::Describe) {
        let code = denied.code;
        let response = refusal(denied, request);
        return Outcome::Now(context.reply(&response).with_error(code));
    }
    let named: Option<Vec<TopicPartition>> = request.topics.map(|topics| {
        let each = topics.iter().flat_map(|topic| {
            let name = topic.name.as_str();
            topic.partition_indexes.iter().map(move |index| TopicPartition::new(name, *index))
        });
        each.collect()
    });
    let image = context.broker.controller.image();
    let ongoing = list_reassignments(&image, named.as_deref());
    context.now(&answer(&ongoing))
}

/// A response with a top-level error and the requested partitions.
fn refusal(
    error: ApiError,
    request: ListPartitionReassignmentsRequest,
) -> ListPartitionReassignmentsResponse {
    let topics = request.topics.into_iter().flatten().map(|topic| {
        let partitions = topic
            .partition_indexes
            .into_iter()
            .map(|index| OngoingPartitionReassignment::default().with_partition_index(index));
        OngoingTopicReassignment::default()
            .with_name(topic.name)
            .with_partitions(partitions.collect())
    });
    let topics = topics.collect();
    let (code, message) = error_parts(error);
    ListPartitionReassignmentsResponse::default()
        .with_error_code(code)
        .with_error_message(message)
        .with_topics(topics)
}

fn answer(ongoing: &[OngoingReassignment]) -> ListPartitionReassignmentsResponse {
    let mut topics: Vec<OngoingTopicReassignment> = Vec::new();
    for one in ongoing {
        let partition = OngoingPartitionReassignment::default()
            .with_partition_index(one.partition.partition.0)
            .with_replicas(broker_ids(&one.replicas))
            .with_adding_replicas(broker_ids(&one.adding))
            .with_removing_replicas(broker_ids(&one.removing));
        let name = one.partition.topic.as_str();
        match topics.last_mut().filter(|topic| topic.name.as_str() == name) {
            Some(topic) => topic.partitions.push(partition),
            None => topics.push(
                OngoingTopicReassignment::default()
                    .with_name(topic_name(name))
                    .with_partitions(vec![partition]),
            ),
        }
    }
    ListPartitionReassignmentsResponse::default().with_topics(topics)
}
