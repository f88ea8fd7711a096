//! ElectLeaders (43), versions 0-2: manual leader election (KIP-183, KIP-460).
//!
//! Behaviour: type 0 elects the preferred leader (the first replica). Type 1 elects the available
//! replica with the longest log if there is no leader. No partition list means all partitions: the
//! response names every topic, with the partitions that needed an election.
//!
//! ACLs: Alter on the cluster.
//!
//! Version notes: 1 adds the election type and a top-level error; 2 is flexible.

use std::collections::BTreeMap;

use gofka_auth::authorizer::Operation;
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::TopicPartition;
use gofka_node::wire::{error_parts, topic_name};
use gofka_raft::ElectionKind;
use gofka_requests::{Api, Outcome, RequestContext, States, permission};
use kafka_protocol::messages::elect_leaders_request::TopicPartitions;
use kafka_protocol::messages::elect_leaders_response::{PartitionResult, ReplicaElectionResult};
use kafka_protocol::messages::{ElectLeadersRequest, ElectLeadersResponse};

/// The row of the API table.
pub const API: Api =
    Api::new::<ElectLeadersRequest>(0, 2).changes(States::ROLES).sees(States::ROLES);

/// Responds when the leaders are elected.
pub async fn handle(context: &RequestContext, request: ElectLeadersRequest) -> Outcome {
    let context = context.clone();
    Outcome::later(async move {
        let named = request.topic_partitions.as_deref().map(partitions);
        let elected = elect(&context, request.election_type, named.clone()).await;
        let error = elected.as_ref().err().map(|error| error.code);
        // A top-level error is repeated for each partition: version 0 has no other field for it.
        let elected = elected.unwrap_or_else(|error| {
            let each = named.into_iter().flatten();
            each.map(|partition| (partition, Err(error.clone()))).collect()
        });
        let failed = elected.iter().filter_map(|(_, result)| result.as_ref().err());
        let codes: Vec<ErrorCode> = failed.map(|error| error.code).chain(error).collect();
        let topics = match &request.topic_partitions {
            Some(topics) => as_asked(topics, elected),
            None if error.is_some() => Vec::new(),
            None => by_topic(&context, elected),
        };
        let mut response = ElectLeadersResponse::default().with_replica_election_results(topics);
        if let Some(error) = error.filter(|_| context.api_version > 0) {
            response.error_code = error.code();
        }
        context.reply(&response).with_errors(codes)
    })
}

type Elected = (TopicPartition, Result<(), ApiError>);

fn partitions(topics: &[TopicPartitions]) -> Vec<TopicPartition> {
    let each = topics.iter().flat_map(|topic| {
        let name = topic.topic.as_str();
        topic.partitions.iter().map(move |index| TopicPartition::new(name, *index))
    });
    each.collect()
}

async fn elect(
    context: &RequestContext,
    kind: i8,
    partitions: Option<Vec<TopicPartition>>,
) -> Result<Vec<Elected>, ApiError> {
    permission::on_cluster(context, Operation::Alter)?;
    let kind = match kind {
        0 => ElectionKind::Preferred,
        1 => ElectionKind::Unclean,
        other => {
            let text = format!("Unknown election type {other}");
            return Err(ApiError::new(ErrorCode::InvalidRequest, text));
        }
    };
    let mut compared = match kind {
        ElectionKind::Preferred => Vec::new(),
        ElectionKind::Unclean => {
            context.broker.log_collector().force(partitions.as_deref()).await?
        }
    };
    compared.sort_unstable();
    let is_for_all = partitions.is_none();
    let mut elected = context.broker.controller.elect_leaders(kind, partitions).await?;
    // The controller finds that these partitions need no election any more.
    for (partition, result) in &mut elected {
        if compared.binary_search(partition).is_ok() {
            *result = Ok(());
        }
    }
    if is_for_all {
        elected.extend(compared.into_iter().map(|partition| (partition, Ok(()))));
    }
    Ok(elected)
}

/// The results in the shape of the request.
fn as_asked(topics: &[TopicPartitions], elected: Vec<Elected>) -> Vec<ReplicaElectionResult> {
    let mut results = elected.into_iter().map(result);
    let topics = topics.iter().map(|topic| {
        let results = results.by_ref().take(topic.partitions.len()).collect();
        ReplicaElectionResult::default()
            .with_topic(topic.topic.clone())
            .with_partition_result(results)
    });
    topics.collect()
}

/// The results, grouped under all existing topics.
fn by_topic(context: &RequestContext, elected: Vec<Elected>) -> Vec<ReplicaElectionResult> {
    let image = context.broker.controller.image();
    let names = image.topics.values().map(|topic| topic.name.as_str());
    let mut topics: BTreeMap<&str, Vec<PartitionResult>> =
        names.map(|name| (name, Vec::new())).collect();
    for one in elected {
        // A topic that was deleted meanwhile needs no leader.
        if let Some(results) = topics.get_mut(one.0.topic.as_str()) {
            results.push(result(one));
        }
    }
    let topics = topics.into_iter().map(|(name, results)| {
        ReplicaElectionResult::default().with_topic(topic_name(name)).with_partition_result(results)
    });
    topics.collect()
}

fn result((partition, result): Elected) -> PartitionResult {
    let (code, message) = result.map_or_else(error_parts, |()| (0, None));
    PartitionResult::default()
        .with_partition_id(partition.partition.0)
        .with_error_code(code)
        .with_error_message(message)
}
