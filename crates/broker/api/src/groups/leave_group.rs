//! LeaveGroup (13), versions 0-5: members leave, or are removed by an administrator.
//!
//! ACLs: Read on the group.
//!
//! Version notes: 3 adds multiple members, by member id or instance id (KIP-345), each with its own
//! error; 5 the reason (KIP-800).

use gofka_auth::authorizer::{Operation, ResourceType};
use gofka_core::error::ErrorCode;
use gofka_groups::group::command::{Leave, LeavingMember};
use gofka_groups::group::{Command, InstanceId, MemberId, Reply as GroupReply};
use gofka_requests::{Api, Outcome, Reply, RequestContext};
use kafka_protocol::messages::leave_group_response::MemberResponse;
use kafka_protocol::messages::{LeaveGroupRequest, LeaveGroupResponse};

use crate::common::group_wire::{group_id, instance_id, member_id, text, unavailable};

/// This API's entry in the API table.
pub const API: Api = Api::new::<LeaveGroupRequest>(0, 5);

const BATCHED_FROM: i16 = 3;

/// Leaves in stage one; if the group becomes empty, the response waits for the group's record.
pub async fn handle(context: &RequestContext, request: LeaveGroupRequest) -> Outcome {
    if let Err(error) = context.check(Operation::Read, ResourceType::Group, &request.group_id) {
        return Outcome::Now(answer(context, Err(error)));
    }
    let group = group_id(&request.group_id);
    let members = leavers(context.api_version, &request);
    let command = Command::Leave(Leave { group: group.clone(), members });
    let pending = context.broker.groups.submit(group.as_str(), context.now, command);
    let context = context.clone();
    Outcome::later(async move {
        let outcome = match pending.reply().await {
            GroupReply::Leave(outcome) => outcome,
            other => Err(unavailable(&other)),
        };
        answer(&context, outcome)
    })
}

fn leavers(version: i16, request: &LeaveGroupRequest) -> Vec<LeavingMember> {
    if version < BATCHED_FROM {
        let member = member_id(&request.member_id);
        return vec![LeavingMember { member, instance: None, reason: None }];
    }
    request
        .members
        .iter()
        .map(|member| LeavingMember {
            member: member_id(&member.member_id),
            instance: instance_id(member.group_instance_id.as_ref()),
            reason: member.reason.as_ref().map(|reason| reason.as_str().to_owned()),
        })
        .collect()
}

type LeaveResult = Result<Vec<(MemberId, Option<InstanceId>, ErrorCode)>, ErrorCode>;

fn answer(context: &RequestContext, outcome: LeaveResult) -> Reply {
    let errors: Vec<ErrorCode> = match &outcome {
        Ok(members) => members.iter().map(|(_, _, error)| *error).collect(),
        Err(error) => vec![*error],
    };
    context.reply(&left(context.api_version, outcome)).with_errors(errors)
}

fn left(version: i16, outcome: LeaveResult) -> LeaveGroupResponse {
    let response = LeaveGroupResponse::default();
    match outcome {
        Err(error) => response.with_error_code(error.code()),
        // The only member's error becomes the top-level error.
        Ok(members) if version < BATCHED_FROM => {
            let error = members.first().map_or(ErrorCode::None, |(_, _, error)| *error);
            response.with_error_code(error.code())
        }
        Ok(members) => {
            let members = members.into_iter().map(|(member, instance, error)| {
                MemberResponse::default()
                    .with_member_id(text(member.as_str()))
                    .with_group_instance_id(instance.map(|i| text(i.as_str())))
                    .with_error_code(error.code())
            });
            response.with_members(members.collect())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::common::group_wire::assert_encodes;

    #[test]
    fn answers_encode_in_every_version() {
        let gone = || (MemberId::new("m"), Some(InstanceId::new("i")), ErrorCode::UnknownMemberId);
        assert_encodes(&API, |version| left(version, Ok(vec![gone()])));
        assert_encodes(&API, |version| left(version, Err(ErrorCode::NotCoordinator)));
    }

    #[test]
    fn one_members_error_is_the_answers_for_old_clients() {
        let gone = (MemberId::new("m"), None, ErrorCode::UnknownMemberId);
        let response = left(2, Ok(vec![gone]));
        assert_eq!(response.error_code, ErrorCode::UnknownMemberId.code());
        assert!(response.members.is_empty());
    }
}
