//! Heartbeat (12), versions 0-4: keeps a member's session alive and reports rebalances to it.
//!
//! ACLs: Read on the group.
//!
//! Version notes: 3 adds static members (KIP-345).

use gofka_auth::authorizer::{Operation, ResourceType};
use gofka_core::error::ErrorCode;
use gofka_groups::group::command::MemberOf;
use gofka_groups::group::{Command, Generation, Reply as GroupReply};
use gofka_requests::{Api, Outcome, RequestContext};
use kafka_protocol::messages::{HeartbeatRequest, HeartbeatResponse};

use crate::common::group_wire::{group_id, instance_id, member_id, unavailable};

/// This API's entry in the API table.
pub const API: Api = Api::new::<HeartbeatRequest>(0, 4);

/// Responds immediately.
pub async fn handle(context: &RequestContext, request: HeartbeatRequest) -> Outcome {
    if let Err(error) = context.check(Operation::Read, ResourceType::Group, &request.group_id) {
        return answer(context, error);
    }
    let member = MemberOf {
        group: group_id(&request.group_id),
        member: member_id(&request.member_id),
        instance: instance_id(request.group_instance_id.as_ref()),
        generation: Generation(request.generation_id),
    };
    let group = member.group.clone();
    let pending =
        context.broker.groups.submit(group.as_str(), context.now, Command::Heartbeat(member));
    let error = match pending.reply().await {
        GroupReply::Heartbeat(error) => error,
        // The member may still be valid, so it gets no error while the group is loading.
        GroupReply::Unavailable(ErrorCode::CoordinatorLoadInProgress) => ErrorCode::None,
        other => unavailable(&other),
    };
    answer(context, error)
}

fn answer(context: &RequestContext, error: ErrorCode) -> Outcome {
    let response = HeartbeatResponse::default().with_error_code(error.code());
    Outcome::Now(context.reply(&response).with_error(error))
}
