//! ShareGroupHeartbeat (76), version 1: share group members join, heartbeat and leave (KIP-932).
//!
//! Behaviour: a member is assigned partitions once their state is initialized; until then it is
//! asked to heartbeat again within 50 ms. If the last response was lost, the assignment is resent.
//!
//! ACLs: Read on the group, and Describe on all topics in the request.

use gofka_auth::authorizer::{Operation, ResourceType};
use gofka_coordinators::coordinator::PendingGroupReply;
use gofka_core::error::ApiError;
use gofka_core::ids::TopicName;
use gofka_groups::group::{Generation, ShareCommand, ShareHeartbeat, ShareReply};
use gofka_node::wire::error_parts;
use gofka_requests::{Api, Outcome, RequestContext};
use kafka_protocol::messages::share_group_heartbeat_response::{Assignment, TopicPartitions};
use kafka_protocol::messages::{ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse};

use super::share_wire::{self, by_topic_id, unexpected};
use crate::common::group_wire::{member_id, shared};

/// This API's entry in the API table.
pub const API: Api = Api::new::<ShareGroupHeartbeatRequest>(1, 1);

/// Responds when the state it reports is committed.
pub async fn handle(context: &RequestContext, request: ShareGroupHeartbeatRequest) -> Outcome {
    let (pending, context) = (submit(context, &request), context.clone());
    Outcome::later(async move {
        let mut response = ShareGroupHeartbeatResponse::default();
        let told = share_wire::reply(pending).await.and_then(|reply| match reply {
            ShareReply::Heartbeat(told) => Ok(told),
            other => Err(unexpected(other)),
        });
        match told {
            Ok(told) => {
                response.member_id = Some(request.member_id);
                response.member_epoch = told.epoch.0;
                response.heartbeat_interval_ms = told.interval.as_millis() as i32;
                response.assignment = told.assignment.map(|all| {
                    let topics = by_topic_id(&all).into_iter().map(|(id, indexes)| {
                        TopicPartitions::default().with_topic_id(id.0).with_partitions(indexes)
                    });
                    Assignment::default().with_topic_partitions(topics.collect())
                });
            }
            Err(error) => (response.error_code, response.error_message) = error_parts(error),
        }
        context.reply(&response).with_error(response.error_code.into())
    })
}

fn submit(
    context: &RequestContext,
    request: &ShareGroupHeartbeatRequest,
) -> Result<PendingGroupReply, ApiError> {
    share_wire::check_group(context, Operation::Read, &request.group_id)?;
    share_wire::check_member(&request.member_id)?;
    let topics = request.subscribed_topic_names.as_ref();
    for name in topics.into_iter().flatten() {
        context.check(Operation::Describe, ResourceType::Topic, name)?;
    }
    let heartbeat = ShareHeartbeat {
        member: member_id(&request.member_id),
        epoch: Generation(request.member_epoch),
        rack: request.rack_id.as_ref().map(shared),
        topics: topics.map(|names| names.iter().map(|name| TopicName::new(name)).collect()),
        client_id: context.client_id().into(),
        client_host: format!("/{}", context.peer().ip().to_canonical()).into(),
        cluster: context.broker.groups.view(),
    };
    Ok(share_wire::submit(context, &request.group_id, ShareCommand::Heartbeat(heartbeat.into())))
}
