//! AlterShareGroupOffsets (91), version 0: sets an empty share group's start offsets (KIP-932).
//!
//! Behaviour: discards the partitions' delivery state. Creates the group if it does not exist.
//!
//! ACLs: Read on the group, and on each topic.

use std::collections::BTreeMap;

use gofka_auth::authorizer::{Operation, ResourceType};
use gofka_coordinators::coordinator::PendingGroupReply;
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::Offset;
use gofka_groups::group::{ShareCommand, ShareReply};
use gofka_node::wire::error_parts;
use gofka_requests::{Api, Outcome, RequestContext, permission};
use kafka_protocol::messages::{AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsResponse};

use super::share_state_wire::pushed;
use super::share_wire::{self, partition_id, unexpected};

/// This API's entry in the API table.
pub const API: Api = Api::new::<AlterShareGroupOffsetsRequest>(0, 0);

/// Responds when the share coordinators have stored the new start offsets.
pub async fn handle(context: &RequestContext, request: AlterShareGroupOffsetsRequest) -> Outcome {
    let mut response = AlterShareGroupOffsetsResponse::default();
    let (pending, context) = (submit(context, &request, &mut response), context.clone());
    Outcome::later(async move {
        let reply = share_wire::reply(pending).await.and_then(|reply| match reply {
            ShareReply::Reset(failures) => Ok(failures),
            other => Err(unexpected(other)),
        });
        let failures = reply.unwrap_or_else(|error| {
            response.responses.clear();
            (response.error_code, response.error_message) = error_parts(error);
            BTreeMap::new()
        });
        let mut errors = vec![response.error_code.into()];
        for topic in &mut response.responses {
            for told in &mut topic.partitions {
                let failure = failures.get(&partition_id(topic.topic_id, told.partition_index));
                told.error_code = failure.map_or(told.error_code, |error| error.code());
                errors.push(told.error_code.into());
            }
        }
        context.reply(&response).with_errors(errors)
    })
}

/// Adds each partition to `response`, with an error if the partition is rejected.
fn submit(
    context: &RequestContext,
    request: &AlterShareGroupOffsetsRequest,
    response: &mut AlterShareGroupOffsetsResponse,
) -> Result<PendingGroupReply, ApiError> {
    share_wire::check_group(context, Operation::Read, &request.group_id)?;
    let image = context.broker.controller.image();
    let unknown = || {
        ApiError::new(ErrorCode::UnknownTopicOrPartition, "The topic or partition does not exist.")
    };
    // If a partition is listed twice, the last entry wins.
    let mut starts = BTreeMap::new();
    for asked in &request.topics {
        let name = asked.topic_name.as_str();
        let found = context.check(Operation::Read, ResourceType::Topic, name);
        let found =
            found.map_err(permission::denied).and_then(|()| image.topic(name).ok_or_else(unknown));
        let topic = pushed(&mut response.responses);
        topic.topic_name = asked.topic_name.clone();
        topic.topic_id = found.as_ref().map(|found| found.id.0).unwrap_or_default();
        for partition in &asked.partitions {
            let id = partition_id(topic.topic_id, partition.partition_index);
            let told = pushed(&mut topic.partitions);
            told.partition_index = id.index.0;
            match found
                .clone()
                .and_then(|it| image.partition(name, id.index).and(Some(it)).ok_or_else(unknown))
            {
                Ok(found) => {
                    let start = Offset(partition.start_offset).max(Offset::NONE);
                    starts.insert(id, (found.name.clone(), id, start));
                }
                Err(error) => (told.error_code, told.error_message) = error_parts(error),
            }
        }
    }
    let command = ShareCommand::Reset(starts.into_values().collect());
    Ok(share_wire::submit(context, &request.group_id, command))
}
