//! ConsumerGroupDescribe (69), versions 0-1: describes consumer groups (KIP-848), with the current
//! and target assignments of their members.
//!
//! Behaviour: GROUP_ID_NOT_FOUND for a group of another type; clients then fall back to
//! DescribeGroups. A group requested twice is returned once. Each group that exceeds the response
//! size limit gets its own error.
//!
//! ACLs: Describe on each group, and on all topics assigned in it; only unauthorized groups fail.
//!
//! Version notes: 1 adds the protocol that each member uses (KIP-1099).

use std::collections::BTreeSet;

use gofka_auth::authorizer::{Operation, ResourceType};
use gofka_coordinators::coordinator::PendingGroupReply;
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::{TopicId, TopicName};
use gofka_groups::group::reply::{DescribedConsumer, DescribedConsumerGroup};
use gofka_groups::group::{Assignment, ClusterView, Command, Reply as GroupReply};
use gofka_requests::budget::ResponseLimit;
use gofka_requests::{Api, Outcome, RequestContext, States, operations};
use kafka_protocol::messages::consumer_group_describe_response::{
    self, DescribedGroup, Member, TopicPartitions,
};
use kafka_protocol::messages::{
    ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse, GroupId,
};

use crate::common::group_protocols::CONSUMER;
use crate::common::group_wire::{by_topic, submit_describes, text, unavailable, wire_topic};

/// This API's entry in the API table.
pub const API: Api = Api::new::<ConsumerGroupDescribeRequest>(0, 1).sees(States::GENERATIONS);

/// Reads in stage one, up to the response size limit.
pub async fn handle(context: &RequestContext, request: ConsumerGroupDescribeRequest) -> Outcome {
    let view = context.broker.groups.view();
    let not_served = CONSUMER.not_served(context, &view);
    let command = Command::DescribeConsumerGroup;
    let pending = submit_describes(context, request.group_ids, not_served, command, all_fit).await;
    let context = context.clone();
    Outcome::later(async move {
        let mut groups = Vec::with_capacity(pending.len());
        let mut errors = Vec::new();
        for (pending, id) in pending {
            let group = match described(&context, &*view, pending, &id).await {
                Ok(described) => {
                    let asked = request.include_authorized_operations;
                    group(context.api_version, &described, &*view)
                        .with_authorized_operations(operations::of_group(&context, &id, asked))
                }
                Err(error) => {
                    errors.push(error.code);
                    DescribedGroup::default()
                        .with_error_code(error.code.code())
                        .with_error_message(error.message.as_deref().map(text))
                }
            };
            groups.push(group.with_group_id(id));
        }
        context
            .reply(&ConsumerGroupDescribeResponse::default().with_groups(groups))
            .with_errors(errors)
    })
}

fn all_fit(budget: &mut ResponseLimit, reply: &GroupReply) -> bool {
    let GroupReply::DescribeConsumerGroup(Some(group)) = reply else { return true };
    group.members.iter().all(|member| fits(budget, member))
}

fn fits(budget: &mut ResponseLimit, member: &DescribedConsumer) -> bool {
    /// The size of a partition in the coordinator's reply, kept until the response is built.
    const PARTITION_BYTES: usize = 16;
    let own = &member.subscription;
    let topics = by_topic(&member.assignment).len() + by_topic(&member.target).len();
    let names: usize =
        own.topics.iter().map(|name| size_of::<GroupId>() + name.as_str().len()).sum();
    let texts = member.member.as_str().len() + own.client_id.len() + own.pattern.len() + names;
    let texts = texts
        + own.instance.as_ref().map_or(0, |instance| instance.as_str().len())
        + own.rack.as_deref().map_or(0, str::len);
    let partitions = member.assignment.len() + member.target.len();
    budget.take(3 + topics, texts + partitions * PARTITION_BYTES)
}

/// Waits for the group's description and checks that this client may see it.
async fn described(
    context: &RequestContext,
    view: &dyn ClusterView,
    pending: Result<PendingGroupReply, ApiError>,
    id: &str,
) -> Result<DescribedConsumerGroup, ApiError> {
    let not_found = |text: String| Err(ApiError::new(ErrorCode::GroupIdNotFound, text));
    let group = match pending?.reply().await {
        GroupReply::DescribeConsumerGroup(Some(group)) => group,
        GroupReply::DescribeConsumerGroup(None) => {
            return not_found(format!("Group {id} not found."));
        }
        GroupReply::OtherType => return not_found(format!("Group {id} is not a consumer group.")),
        other => return Err(unavailable(&other).into()),
    };
    let partitions = group.members.iter().flat_map(|it| it.assignment.iter().chain(&it.target));
    let topics: BTreeSet<TopicId> = partitions.map(|partition| partition.topic).collect();
    let may_see =
        |it: &TopicName| context.may(Operation::Describe, ResourceType::Topic, it.as_str());
    if topics.into_iter().filter_map(|id| view.topic_name(id)).all(may_see) {
        return Ok(group);
    }
    let text = "The client lacks Describe permission on a topic that the group consumes.";
    Err(ApiError::new(ErrorCode::TopicAuthorizationFailed, text))
}

fn group(version: i16, group: &DescribedConsumerGroup, view: &dyn ClusterView) -> DescribedGroup {
    DescribedGroup::default()
        .with_group_state(text(group.state))
        .with_group_epoch(group.epoch.0)
        .with_assignment_epoch(group.target_epoch.0)
        .with_assignor_name(text(group.assignor))
        .with_members(group.members.iter().map(|it| member(version, it, view)).collect())
}

fn member(version: i16, member: &DescribedConsumer, view: &dyn ClusterView) -> Member {
    let own = &member.subscription;
    Member::default()
        .with_member_id(text(member.member.as_str()))
        .with_instance_id(own.instance.as_ref().map(|instance| text(instance.as_str())))
        .with_rack_id(own.rack.as_deref().map(text))
        .with_member_epoch(member.epoch.0)
        .with_client_id(text(&own.client_id))
        .with_client_host(text(&own.client_host))
        .with_subscribed_topic_names(own.topics.iter().map(wire_topic).collect())
        .with_subscribed_topic_regex(Some(text(&own.pattern)))
        .with_assignment(assignment(&member.assignment, view))
        .with_target_assignment(assignment(&member.target, view))
        .with_member_type(if version >= 1 { i8::from(own.classic.is_none()) } else { -1 })
}

/// Omits deleted topics.
fn assignment(
    partitions: &Assignment,
    view: &dyn ClusterView,
) -> consumer_group_describe_response::Assignment {
    let topic = |(id, partitions): (TopicId, Vec<i32>)| {
        let topic = TopicPartitions::default().with_topic_id(id.0).with_partitions(partitions);
        Some(topic.with_topic_name(wire_topic(view.topic_name(id)?)))
    };
    let topics = by_topic(partitions).into_iter().filter_map(topic).collect();
    consumer_group_describe_response::Assignment::default().with_topic_partitions(topics)
}
