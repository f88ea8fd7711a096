//! AlterPartitionReassignments (45), versions 0-1: moves partitions to other brokers (KIP-455).
//!
//! Behaviour: the new replicas copy the partition while the old ones serve it, and take over once
//! they are in sync. A null replica list cancels a reassignment in progress. With
//! `tagged_fields::BALANCING`, the request is one for the balancer
//! (`api/src/cluster/balancing.rs`).
//!
//! ACLs: Alter on the cluster. A top-level error is repeated for each partition.
//!
//! Version notes: 1 can forbid a change of the replication factor (KIP-860).

use gofka_auth::authorizer::Operation;
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::TopicPartition;
use gofka_core::tagged_fields::BALANCING;
use gofka_node::wire::{error_parts, node_ids};
use gofka_raft::Reassignment;
use gofka_requests::{Api, Outcome, RequestContext, States, permission};
use kafka_protocol::messages::alter_partition_reassignments_request::ReassignableTopic;
use kafka_protocol::messages::alter_partition_reassignments_response::{
    ReassignablePartitionResponse, ReassignableTopicResponse,
};
use kafka_protocol::messages::{
    AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse,
};

use crate::cluster::balancing;

/// The row of the API table.
pub const API: Api =
    Api::new::<AlterPartitionReassignmentsRequest>(0, 1).changes(States::ROLES).sees(States::ROLES);

/// Responds when the reassignments have started.
pub async fn handle(
    context: &RequestContext,
    request: AlterPartitionReassignmentsRequest,
) -> Outcome {
    let context = context.clone();
    Outcome::later(async move {
        if let Some(field) = request.unknown_tagged_fields.get(&BALANCING) {
            let json = Box::pin(balancing::respond(&context, field)).await;
            let response = AlterPartitionReassignmentsResponse::default();
            return context.reply(&response.with_unknown_tagged_field(BALANCING, json.into()));
        }
        let allowed = context.api_version < 1 || request.allow_replication_factor_change;
        let wanted: Vec<Reassignment> = request.topics.iter().flat_map(wanted).collect();
        let count = wanted.len();
        let altered = match permission::on_cluster(&context, Operation::Alter) {
            Ok(()) => context.broker.controller.alter_reassignments(wanted, allowed).await,
            Err(denied) => Err(denied),
        };
        let mut response = AlterPartitionReassignmentsResponse::default();
        response.allow_replication_factor_change = allowed;
        let codes: Vec<ErrorCode> = match altered {
            Ok(results) => {
                let failed = results.iter().filter_map(|result| result.as_ref().err());
                let codes = failed.map(|error| error.code).collect();
                response.responses = answers(&request.topics, results);
                codes
            }
            Err(error) => {
                let code = error.code;
                let each = (0..count).map(|_| Err(error.clone()));
                response.responses = answers(&request.topics, each.collect());
                (response.error_code, response.error_message) = error_parts(error);
                vec![code]
            }
        };
        context.reply(&response).with_errors(codes)
    })
}

fn wanted(topic: &ReassignableTopic) -> impl Iterator<Item = Reassignment> {
    topic.partitions.iter().map(|partition| Reassignment {
        partition: TopicPartition::new(topic.name.as_str(), partition.partition_index),
        replicas: partition.replicas.as_deref().map(node_ids),
    })
}

/// The results in the shape of the request.
fn answers(
    topics: &[ReassignableTopic],
    results: Vec<Result<(), ApiError>>,
) -> Vec<ReassignableTopicResponse> {
    let mut results = results.into_iter();
    let topics = topics.iter().map(|topic| {
        let partitions = topic.partitions.iter().zip(&mut results).map(|(partition, result)| {
            let (code, message) = result.map_or_else(error_parts, |()| (0, None));
            ReassignablePartitionResponse::default()
                .with_partition_index(partition.partition_index)
                .with_error_code(code)
                .with_error_message(message)
        });
        ReassignableTopicResponse::default()
            .with_partitions(partitions.collect())
            .with_name(topic.name.clone())
    });
    topics.collect()
}
