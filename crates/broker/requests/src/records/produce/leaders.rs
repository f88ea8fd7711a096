//! Names the new leader in the response of an old one (KIP-951), so that a producer needs no
//! back-off.

use gofka_core::error::ErrorCode;
use gofka_core::ids::{PartitionIndex, TopicId};
use gofka_replicas::partition::PartitionMap;
use kafka_protocol::messages::ProduceResponse;
use kafka_protocol::messages::produce_response::LeaderIdAndEpoch;

use super::request::TOPIC_ID_SINCE;
use crate::RequestContext;
use crate::leader_hint::{self, LeaderHint};

/// Names the leaders of partitions that are led elsewhere (KIP-951).
pub(super) fn add_leaders(
    context: &RequestContext,
    map: &PartitionMap,
    response: &mut ProduceResponse,
) {
    let mut leaders = Vec::new();
    for topic in &mut response.responses {
        let entry = if context.api_version >= TOPIC_ID_SINCE {
            map.topic_by_id(TopicId(topic.topic_id))
        } else {
            map.topic(topic.name.as_str())
        };
        let Ok(entry) = entry else { continue };
        for partition in &mut topic.partition_responses {
            let missed = ErrorCode::NotLeaderOrFollower;
            if partition.error_code != missed.code() {
                continue;
            }
            let index = PartitionIndex(partition.index);
            if let Some(hint) = LeaderHint::find(context, entry.name.as_str(), index, missed) {
                leaders.push(hint.leader.0);
                partition.current_leader = LeaderIdAndEpoch::default()
                    .with_leader_id(hint.leader.0.into())
                    .with_leader_epoch(hint.epoch.0);
            }
        }
    }
    response.node_endpoints = leader_hint::produce_endpoints(context, &leaders);
}
