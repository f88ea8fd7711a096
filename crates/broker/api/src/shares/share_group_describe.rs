//! ShareGroupDescribe (77), version 1: share groups with their members (KIP-932).
//!
//! Behaviour: a group requested twice is returned once. Each group that exceeds the response size
//! limit gets its own error.
//!
//! ACLs: Describe on each group, and on all topics assigned to its members.

use std::collections::HashSet;

use gofka_auth::authorizer::{Operation, ResourceType};
use gofka_coordinators::coordinator::PendingGroupReply;
use gofka_core::error::{ApiError, ErrorCode};
use gofka_groups::group::reply::{DescribedConsumer, DescribedConsumerGroup};
use gofka_groups::group::{Reply as GroupReply, ShareCommand, ShareReply};
use gofka_node::wire::error_parts;
use gofka_requests::budget::{ResponseLimit, TOO_MUCH};
use gofka_requests::{Api, Outcome, RequestContext, operations, permission};
use kafka_protocol::messages::share_group_describe_response::{
    Assignment, DescribedGroup, Member, TopicPartitions,
};
use kafka_protocol::messages::{ShareGroupDescribeRequest, ShareGroupDescribeResponse};

use super::share_wire::{self, by_topic_id, unexpected};
use crate::common::group_wire::{text, wire_topic};

/// This API's entry in the API table.
pub const API: Api = Api::new::<ShareGroupDescribeRequest>(1, 1);

/// Reads in stage one, up to the response size limit.
pub async fn handle(context: &RequestContext, request: ShareGroupDescribeRequest) -> Outcome {
    let (mut pending, mut seen) = (Vec::new(), HashSet::new());
    let mut budget = ResponseLimit::default();
    for id in request.group_ids.into_iter().filter(|id| seen.insert(id.clone())) {
        budget.turn().await;
        pending.push((submit_within(&mut budget, context, &id), id));
    }
    let context = context.clone();
    Outcome::later(async move {
        let mut groups = Vec::with_capacity(pending.len());
        for (pending, id) in pending {
            let described = share_wire::reply(pending).await.and_then(|reply| match reply {
                ShareReply::Described(found) => group(&context, &found),
                other => Err(unexpected(other)),
            });
            let asked = request.include_authorized_operations && described.is_ok();
            let group = described.unwrap_or_else(|error| {
                let (code, message) = error_parts(error);
                DescribedGroup::default().with_error_code(code).with_error_message(message)
            });
            let operations = operations::of_group(&context, &id, asked);
            groups.push(group.with_group_id(id).with_authorized_operations(operations));
        }
        let response = ShareGroupDescribeResponse::default().with_groups(groups);
        context.reply(&response).with_errors(response.groups.iter().map(|it| it.error_code.into()))
    })
}

fn submit_within(
    budget: &mut ResponseLimit,
    context: &RequestContext,
    id: &str,
) -> Result<PendingGroupReply, ApiError> {
    share_wire::check_group(context, Operation::Describe, id).map_err(|error| error.code)?;
    let too_much = || ApiError::new(ErrorCode::InvalidRequest, TOO_MUCH);
    if budget.is_spent() {
        return Err(too_much());
    }
    let mut pending = share_wire::submit(context, id, ShareCommand::Describe);
    let (mut structures, mut bytes) = (1, id.len());
    if let Some(GroupReply::Share(Ok(ShareReply::Described(group)))) = pending.decided() {
        for DescribedConsumer { subscription, assignment, .. } in &group.members {
            let names: usize = subscription.topics.iter().map(|it| it.as_str().len()).sum();
            let rack = subscription.rack.as_deref().unwrap_or_default();
            structures += 1 + subscription.topics.len();
            bytes += 2 * names + subscription.client_id.len() + rack.len() + 4 * assignment.len();
        }
    }
    if budget.take(structures, bytes) { Ok(pending) } else { Err(too_much()) }
}

fn group(
    context: &RequestContext,
    found: &DescribedConsumerGroup,
) -> Result<DescribedGroup, ApiError> {
    let members = found.members.iter().map(|it| member(context, it));
    Ok(DescribedGroup::default()
        .with_group_state(text(found.state))
        .with_group_epoch(found.epoch.0)
        .with_assignment_epoch(found.target_epoch.0)
        .with_assignor_name(text(found.assignor))
        .with_members(members.collect::<Result<_, _>>()?))
}

fn member(context: &RequestContext, found: &DescribedConsumer) -> Result<Member, ApiError> {
    let image = context.broker.controller.image();
    let mut topics = Vec::new();
    for (id, indexes) in by_topic_id(&found.assignment) {
        let Some(name) = image.topic_by_id(id).map(|topic| &topic.name) else { continue };
        let allowed = context.check(Operation::Describe, ResourceType::Topic, name.as_str());
        allowed.map_err(permission::denied)?;
        let topic = TopicPartitions::default().with_topic_id(id.0).with_partitions(indexes);
        topics.push(topic.with_topic_name(wire_topic(name)));
    }
    let subscription = &found.subscription;
    Ok(Member::default()
        .with_member_id(text(found.member.as_str()))
        .with_rack_id(subscription.rack.as_deref().map(text))
        .with_member_epoch(found.epoch.0)
        .with_client_id(text(&subscription.client_id))
        .with_client_host(text(&subscription.client_host))
        .with_subscribed_topic_names(subscription.topics.iter().map(wire_topic).collect())
        .with_assignment(Assignment::default().with_topic_partitions(topics)))
}
