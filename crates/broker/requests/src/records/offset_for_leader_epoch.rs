//! OffsetForLeaderEpoch (23), versions 2-4: where an epoch ended in this log (KIP-101, KIP-279).
//!
//! Behaviour: for the current epoch, the log end offset; for an older one, the last epoch not above
//! it and its end offset; -1 and -1 if the log does not reach back that far. The client's current
//! leader epoch is checked first. An isolated leader responds to replicas but refuses consumers,
//! because its log may end at a different offset than that of a newer leader.
//!
//! ACLs: Describe on each topic, or ClusterAction on the cluster.
//!
//! Version notes: 3 replica id, 4 flexible.

use gofka_auth::authorizer::{Operation, ResourceType};
use gofka_core::error::ErrorCode;
use gofka_core::ids::{LeaderEpoch, Offset, PartitionIndex};
use gofka_replicas::partition::PartitionMap;
use kafka_protocol::messages::offset_for_leader_epoch_request::OffsetForLeaderPartition;
use kafka_protocol::messages::offset_for_leader_epoch_response::{
    EpochEndOffset, OffsetForLeaderTopicResult,
};
use kafka_protocol::messages::{OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse};

use crate::{Api, Outcome, RequestContext, States};

/// The row of the API table.
pub const API: Api = Api::new::<OffsetForLeaderEpochRequest>(2, 4).sees(States::RECORDS);

/// Responds immediately.
#[allow(clippy::unused_async, reason = "every handler has this signature")]
pub async fn handle(context: &RequestContext, request: OffsetForLeaderEpochRequest) -> Outcome {
    let everything = context.is_allowed_on_cluster(Operation::ClusterAction);
    let may_see =
        |topic: &str| everything || context.may(Operation::Describe, ResourceType::Topic, topic);
    context.now(&answer(&context.broker.partitions.snapshot(), request, may_see))
}

fn answer(
    map: &PartitionMap,
    request: OffsetForLeaderEpochRequest,
    may_see: impl Fn(&str) -> bool,
) -> OffsetForLeaderEpochResponse {
    let is_replica = request.replica_id.0 >= 0;
    let topics = request.topics.into_iter().map(|topic| {
        let is_seen = may_see(topic.topic.as_str());
        let partitions = topic.partitions.iter().map(|asked| {
            let answer = EpochEndOffset::default().with_partition(asked.partition);
            let found = if is_seen {
                find(map, topic.topic.as_str(), asked, is_replica)
            } else {
                Err(ErrorCode::TopicAuthorizationFailed)
            };
            match found {
                Ok((epoch, end)) => answer.with_leader_epoch(epoch.0).with_end_offset(end.0),
                Err(code) => answer.with_error_code(code.code()),
            }
        });
        let partitions = partitions.collect();
        OffsetForLeaderTopicResult::default().with_topic(topic.topic).with_partitions(partitions)
    });
    OffsetForLeaderEpochResponse::default().with_topics(topics.collect())
}

fn find(
    map: &PartitionMap,
    topic: &str,
    asked: &OffsetForLeaderPartition,
    is_replica: bool,
) -> Result<(LeaderEpoch, Offset), ErrorCode> {
    let partition = map.topic(topic)?.get(PartitionIndex(asked.partition))?;
    let believed = LeaderEpoch(asked.current_leader_epoch);
    if is_replica {
        partition.check_leader(believed)?;
    } else {
        partition.check_leader_for_client(believed)?;
    }
    Ok(partition.end_offset_for_epoch(LeaderEpoch(asked.leader_epoch)))
}

#[cfg(test)]
#[path = "offset_for_leader_epoch_tests.rs"]
mod tests;
