//! ConsumerGroupHeartbeat (68), versions 0-1: a member of a consumer group (KIP-848) joins,
//! receives its assignment, or leaves.
//!
//! Behaviour: the response waits until the state it reports is committed. The heartbeat interval is
//! shorter while the group is changing. UNSUPPORTED_VERSION while `group.version` is 0; the broker
//! logs the reason.
//!
//! ACLs: Read on the group, and Describe on all topics in the request. A regular expression matches
//! only topics that the member may describe.
//!
//! Version notes: 1 adds subscription by regular expression, and client-generated member ids.

use std::sync::Arc;

use gofka_auth::authorizer::{Operation, ResourceType};
use gofka_coordinators::coordinator::{PendingGroupReply, View};
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::{PartitionIndex, TopicId, TopicName, Uuid};
use gofka_groups::group::command::{ConsumerHeartbeat, Matched, MemberOf};
use gofka_groups::group::reply::ConsumerHeartbeatReply;
use gofka_groups::group::{
    Assignment, ClusterView, Command, Generation, MemberId, Reply as GroupReply, TopicIdPartition,
};
use gofka_requests::{Api, Outcome, Reply, RequestContext};
use kafka_protocol::messages::consumer_group_heartbeat_response::{self, TopicPartitions};
use kafka_protocol::messages::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse};
use kafka_protocol::protocol::StrBytes;

use crate::common::group_protocols::CONSUMER;
use crate::common::group_wire::{
    by_topic, client_host, group_id, instance_id, member_id, shared, text, unavailable,
};

/// This API's entry in the API table.
pub const API: Api = Api::new::<ConsumerGroupHeartbeatRequest>(0, 1);

/// Submits the request to the group coordinator in stage one.
pub async fn handle(context: &RequestContext, request: ConsumerGroupHeartbeatRequest) -> Outcome {
    let (member, pending) = match submit(context, &request).await {
        Ok(submitted) => submitted,
        Err(error) => return Outcome::Now(refusal(context, &error)),
    };
    let context = context.clone();
    Outcome::later(async move {
        match pending.reply().await {
            GroupReply::ConsumerHeartbeat(Ok(reply)) => context.reply(&response(&member, &reply)),
            GroupReply::ConsumerHeartbeat(Err(error)) => refusal(&context, &error),
            // Another request changed the regular expression in the meantime; the client retries.
            GroupReply::Match(_) => refusal(&context, &ErrorCode::CoordinatorLoadInProgress.into()),
            other => refusal(&context, &unavailable(&other).into()),
        }
    })
}

async fn submit(
    context: &RequestContext,
    request: &ConsumerGroupHeartbeatRequest,
) -> Result<(MemberId, PendingGroupReply), ApiError> {
    let groups = &context.broker.groups;
    let view = groups.view();
    CONSUMER.check_served(context, &view)?;
    context.check(Operation::Read, ResourceType::Group, &request.group_id)?;
    for topic in request.subscribed_topic_names.iter().flatten() {
        context.check(Operation::Describe, ResourceType::Topic, topic)?;
    }
    check_fields(context.api_version, request)
        .map_err(|why| ApiError::new(ErrorCode::InvalidRequest, why))?;
    let mut heartbeat = heartbeat(context, request, &view);
    let leaves = heartbeat.member.generation < Generation::JOIN;
    if let Some(pattern) = heartbeat.pattern.as_ref().filter(|it| !it.is_empty() && !leaves) {
        heartbeat.matched = Some(matched(context, &view, pattern).await?);
    }
    let MemberOf { group, member, .. } = heartbeat.member.clone();
    let send = |it| groups.submit(group.as_str(), context.now, Command::ConsumerHeartbeat(it));
    let mut pending = send(Box::new(heartbeat.clone()));
    if let Some(GroupReply::Match(pattern)) = pending.decided() {
        // The shard may have seen a newer view of the cluster.
        let view = groups.view();
        heartbeat.matched = Some(matched(context, &view, pattern).await?);
        pending = send(Box::new(ConsumerHeartbeat { cluster: view, ..heartbeat }));
    }
    Ok((member, pending))
}

/// Validates the request's fields, independently of the group's state.
fn check_fields(version: i16, request: &ConsumerGroupHeartbeatRequest) -> Result<(), &'static str> {
    let is_blank = |text: &StrBytes| text.trim().is_empty();
    let epoch = Generation(request.member_epoch);
    let joins = epoch == Generation::JOIN;
    let needs_id = version >= 1 || epoch > Generation::JOIN || epoch == Generation::NONE;
    let subscribes =
        request.subscribed_topic_names.is_some() || request.subscribed_topic_regex.is_some();
    let owns_nothing = request.topic_partitions.as_ref().is_some_and(Vec::is_empty);
    let faults = [
        (needs_id && is_blank(&request.member_id), "MemberId must not be empty."),
        (is_blank(&request.group_id), "GroupId must not be empty."),
        (request.instance_id.as_ref().is_some_and(is_blank), "InstanceId must not be empty."),
        (request.rack_id.as_ref().is_some_and(is_blank), "RackId must not be empty."),
        (joins && request.rebalance_timeout_ms == -1, "RebalanceTimeoutMs is required to join."),
        (joins && !owns_nothing, "TopicPartitions must be an empty list when joining."),
        (joins && !subscribes, "SubscribedTopicNames or SubscribedTopicRegex is required to join."),
        (
            epoch == Generation::AWAY && request.instance_id.is_none(),
            "InstanceId is required when MemberEpoch is -2.",
        ),
        (epoch < Generation::AWAY, "MemberEpoch must be -2 or greater."),
    ];
    faults.into_iter().find(|(is_so, _)| *is_so).map_or(Ok(()), |(_, why)| Err(why))
}

fn heartbeat(
    context: &RequestContext,
    request: &ConsumerGroupHeartbeatRequest,
    view: &Arc<View>,
) -> ConsumerHeartbeat {
    let member = if request.member_id.is_empty() {
        MemberId::new(&Uuid::new_v4().to_string())
    } else {
        member_id(&request.member_id)
    };
    let topics = request.subscribed_topic_names.as_ref();
    let owned = request.topic_partitions.as_ref().map(|topics| {
        let partitions =
            topics.iter().flat_map(|it| it.partitions.iter().map(|at| (it.topic_id, *at)));
        let owned = |(id, at)| TopicIdPartition { topic: TopicId(id), index: PartitionIndex(at) };
        partitions.map(owned).collect()
    });
    ConsumerHeartbeat {
        member: MemberOf {
            group: group_id(&request.group_id),
            member,
            instance: instance_id(request.instance_id.as_ref()),
            generation: Generation(request.member_epoch),
        },
        rack: request.rack_id.as_ref().map(shared),
        rebalance_timeout_ms: Some(request.rebalance_timeout_ms).filter(|it| *it != -1),
        topics: topics.map(|names| names.iter().map(|name| TopicName::new(name)).collect()),
        pattern: request.subscribed_topic_regex.as_ref().map(shared),
        matched: None,
        assignor: request.server_assignor.as_ref().map(shared),
        owned,
        client_id: context.client_id.clone().unwrap_or_default(),
        client_host: client_host(context),
        cluster: view.clone(),
    }
}

/// The topics that match `pattern` and that this client may describe.
async fn matched(
    context: &RequestContext,
    view: &View,
    pattern: &Arc<str>,
) -> Result<Matched, ApiError> {
    let all = view.matches(pattern).await.map_err(|why| {
        let shown = gofka_node::audit::shown(pattern);
        let text =
            format!("SubscribedTopicRegex `{shown}` is not a valid regular expression: {why}.");
        ApiError::new(ErrorCode::InvalidRegularExpression, text)
    })?;
    let is_seen =
        |it: &&TopicName| context.is_allowed(Operation::Describe, ResourceType::Topic, it.as_str());
    let topics = all.iter().filter(is_seen).cloned().collect();
    Ok(Matched { pattern: pattern.clone(), version: view.names_version(), topics })
}

fn response(member: &MemberId, reply: &ConsumerHeartbeatReply) -> ConsumerGroupHeartbeatResponse {
    let assignment = |assignment: &Assignment| {
        let topic = |(id, partitions): (TopicId, _)| {
            TopicPartitions::default().with_topic_id(id.0).with_partitions(partitions)
        };
        let topics = by_topic(assignment).into_iter().map(topic).collect();
        consumer_group_heartbeat_response::Assignment::default().with_topic_partitions(topics)
    };
    ConsumerGroupHeartbeatResponse::default()
        .with_member_id(Some(text(member.as_str())))
        .with_member_epoch(reply.epoch.0)
        .with_heartbeat_interval_ms(i32::try_from(reply.interval.as_millis()).unwrap_or(i32::MAX))
        .with_assignment(reply.assignment.as_ref().map(assignment))
}

fn refusal(context: &RequestContext, error: &ApiError) -> Reply {
    let response = ConsumerGroupHeartbeatResponse::default()
        .with_error_code(error.code.code())
        .with_error_message(error.message.as_deref().map(text));
    context.reply(&response).with_error(error.code)
}
