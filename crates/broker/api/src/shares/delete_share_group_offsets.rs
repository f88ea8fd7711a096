//! DeleteShareGroupOffsets (92), version 0: deletes an empty share group's offsets for the given
//! topics (KIP-932).
//!
//! Behaviour: if a member subscribes to such a topic again, `share.auto.offset.reset` applies.
//!
//! ACLs: Delete on the group, and Read on each topic.

use std::collections::BTreeMap;

use gofka_auth::authorizer::{Operation, ResourceType};
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::TopicId;
use gofka_groups::group::{ShareCommand, ShareReply};
use gofka_node::wire::error_parts;
use gofka_requests::{Api, Outcome, RequestContext, permission};
use kafka_protocol::messages::{DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsResponse};

use super::share_state_wire::pushed;
use super::share_wire::{self, unexpected};

/// This API's entry in the API table.
pub const API: Api = Api::new::<DeleteShareGroupOffsetsRequest>(0, 0);

/// Responds when the share coordinators have deleted the state.
pub async fn handle(context: &RequestContext, request: DeleteShareGroupOffsetsRequest) -> Outcome {
    let mut topics = Vec::new();
    let pending =
        share_wire::check_group(context, Operation::Delete, &request.group_id).map(|()| {
            let image = context.broker.controller.image();
            for name in request.topics.into_iter().map(|topic| topic.topic_name) {
                let allowed = context.check(Operation::Read, ResourceType::Topic, &name);
                let id =
                    allowed.map(|()| image.topic(&name).map_or(TopicId::NONE, |topic| topic.id));
                topics.push((name, id.map_err(permission::denied)));
            }
            let ids = topics.iter().filter_map(|(_, id)| id.as_ref().ok().copied());
            share_wire::submit(context, &request.group_id, ShareCommand::Forget(ids.collect()))
        });
    let context = context.clone();
    Outcome::later(async move {
        let mut response = DeleteShareGroupOffsetsResponse::default();
        let reply = share_wire::reply(pending).await.and_then(|reply| match reply {
            ShareReply::Forgotten(outcomes) => Ok(outcomes),
            other => Err(unexpected(other)),
        });
        let outcomes = reply.unwrap_or_else(|error| {
            topics.clear();
            (response.error_code, response.error_message) = error_parts(error);
            BTreeMap::new()
        });
        let why = "The group has no offsets for this topic.";
        let unknown = || ApiError::new(ErrorCode::UnknownTopicOrPartition, why);
        for (name, id) in topics {
            let told = pushed(&mut response.responses);
            told.topic_name = name;
            match id.and_then(|id| Ok((id, *outcomes.get(&id).ok_or_else(unknown)?))) {
                Ok((id, outcome)) => (told.topic_id, told.error_code) = (id.0, outcome.code()),
                Err(error) => (told.error_code, told.error_message) = error_parts(error),
            }
        }
        let errors = response.responses.iter().map(|told| told.error_code);
        context.reply(&response).with_errors(errors.chain([response.error_code]).map(Into::into))
    })
}
