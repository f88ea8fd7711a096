//! DescribeQuorum (55), versions 0-2: the state of the metadata quorum (KIP-595).
//!
//! Behaviour: any node forwards the query to the active controller. Only partition 0 of
//! `__cluster_metadata` has a quorum, and it must be the only partition in the request. Timestamps
//! say when a member last responded to the leader, or are -1 if it never did. All members are
//! listed with their internal listener. With `tagged_fields::VERSIONS`, the response also includes
//! the release that each member runs, and stalled disks.
//!
//! ACLs: Describe on the cluster.
//!
//! Version notes: 1 times of fetches (KIP-836); 2 directory ids, nodes and messages (KIP-853).

use gofka_auth::authorizer::Operation;
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::tagged_fields::{STALLS, VERSIONS};
use gofka_core::time::TimestampMs;
use gofka_core::topic_name::CLUSTER_METADATA;
use gofka_node::wire::{broker_id, error_parts};
use gofka_raft::{MemberView, MetadataImage, QuorumView};
use gofka_requests::{Api, Outcome, RequestContext, States, permission};
use kafka_protocol::messages::describe_quorum_response::{
    Listener, Node, PartitionData, ReplicaState, TopicData,
};
use kafka_protocol::messages::{BrokerId, DescribeQuorumRequest, DescribeQuorumResponse};
use kafka_protocol::protocol::StrBytes;

use super::describe_cluster::json;

/// This API's entry in the API table.
pub const API: Api = Api::new::<DescribeQuorumRequest>(0, 2).sees(States::ROLES);

/// The listener name reported for each member.
const LISTENER: &str = "CONTROLLER";

/// Responds when the active controller has responded.
pub async fn handle(context: &RequestContext, request: DescribeQuorumRequest) -> Outcome {
    if let Err(denied) = permission::on_cluster(context, Operation::Describe) {
        let code = denied.code;
        let response = answer(context, request, Err(denied));
        return Outcome::Now(context.reply(&response).with_error(code));
    }
    let context = context.clone();
    Outcome::later(async move {
        let controller = &context.broker.controller;
        let versions = async {
            if !request.unknown_tagged_fields.contains_key(&VERSIONS) {
                return Vec::new();
            }
            let (versions, mut stalls) =
                tokio::join!(controller.versions(), controller.stalls_elsewhere());
            for disk in context.broker.disks() {
                stalls.extend(disk.describe_stall().map(|stall| (context.broker.node, stall)));
            }
            vec![(VERSIONS, json(&versions)), (STALLS, json(&stalls))]
        };
        let (view, versions) = tokio::join!(controller.quorum(), versions);
        let error = view.as_ref().err().map(|error| error.code);
        let mut response = answer(&context, request, view);
        response.unknown_tagged_fields.extend(versions);
        context.reply(&response).with_errors(error)
    })
}

fn answer(
    context: &RequestContext,
    request: DescribeQuorumRequest,
    view: Result<QuorumView, ApiError>,
) -> DescribeQuorumResponse {
    let view = match view {
        Ok(view) => view,
        Err(error) => {
            let (code, message) = error_parts(error);
            let message = message.filter(|_| context.api_version >= 2);
            return DescribeQuorumResponse::default()
                .with_error_code(code)
                .with_error_message(message);
        }
    };
    let is_quorum = asks_for_quorum(&request);
    let topics = request.topics.into_iter().map(|topic| {
        let partitions = topic.partitions.iter().map(|asked| {
            if is_quorum {
                partition(&view, context)
            } else {
                PartitionData::default()
                    .with_partition_index(asked.partition_index)
                    .with_error_code(ErrorCode::UnknownTopicOrPartition.code())
            }
        });
        TopicData::default().with_partitions(partitions.collect()).with_topic_name(topic.topic_name)
    });
    let response = DescribeQuorumResponse::default().with_topics(topics.collect());
    if context.api_version < 2 || !is_quorum {
        return response;
    }
    let image = context.broker.controller.image();
    response.with_nodes(view.members.iter().map(|member| node(member, &image)).collect())
}

fn asks_for_quorum(request: &DescribeQuorumRequest) -> bool {
    let [topic] = &request.topics[..] else { return false };
    let [partition] = &topic.partitions[..] else { return false };
    topic.topic_name.as_str() == CLUSTER_METADATA && partition.partition_index == 0
}

fn partition(view: &QuorumView, context: &RequestContext) -> PartitionData {
    let now = context.now.wall;
    let replicas = |votes: bool| {
        let members = view.members.iter().filter(|member| member.votes == votes);
        members.map(|member| replica(member, now, context.api_version)).collect()
    };
    PartitionData::default()
        .with_leader_id(broker_id(Some(view.leader)))
        .with_leader_epoch(i32::try_from(view.term).unwrap_or(i32::MAX))
        .with_high_watermark(view.high_watermark.0)
        .with_current_voters(replicas(true))
        .with_observers(replicas(false))
}

fn replica(member: &MemberView, now: TimestampMs, version: i16) -> ReplicaState {
    let state = ReplicaState::default()
        .with_replica_id(BrokerId(member.node.0))
        .with_log_end_offset(member.log_end.map_or(-1, |end| end.0));
    if version < 1 {
        return state;
    }
    let heard = member.silent_ms.and_then(|silent| i64::try_from(silent).ok());
    let heard = heard.map_or(-1, |silent| now.0 - silent);
    let state = state.with_last_fetch_timestamp(heard).with_last_caught_up_timestamp(heard);
    if version < 2 { state } else { state.with_replica_directory_id(member.directory) }
}

fn node(member: &MemberView, image: &MetadataImage) -> Node {
    let (host, port) = member.address.rsplit_once(':').unwrap_or((&member.address, "0"));
    // A single node that is bound to the wildcard address has no known host yet.
    let broker = image.brokers.get(&member.node).filter(|_| host.is_empty());
    let host = broker.and_then(|broker| broker.endpoints.first()).map_or(host, |first| &first.host);
    let listener = Listener::default()
        .with_name(StrBytes::from_static_str(LISTENER))
        .with_host(StrBytes::from_string(host.trim_matches(['[', ']']).to_owned()))
        .with_port(port.parse().unwrap_or(0));
    Node::default().with_node_id(BrokerId(member.node.0)).with_listeners(vec![listener])
}
