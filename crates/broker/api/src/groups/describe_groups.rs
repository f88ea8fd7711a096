//! DescribeGroups (15), versions 0-6: classic groups with their members.
//!
//! Behaviour: members' subscriptions are returned once the group is stable. A group of another type
//! is treated as missing. A group requested twice is returned once. Each group that exceeds the
//! response size limit gets its own error. With `tagged_fields::REBALANCES`, the response says why
//! each group rebalanced and, if only one group is requested, which partitions moved (for the
//! topics that the client may describe).
//!
//! ACLs: Describe on each group; only unauthorized groups fail.
//!
//! Version notes: 3 adds authorized operations (KIP-430); 4 static members (KIP-345); 6
//! GROUP_ID_NOT_FOUND for a missing group, which earlier versions report as `Dead` (KIP-1043).

use std::collections::HashSet;

use gofka_auth::authorizer::{Operation, ResourceType};
use gofka_coordinators::coordinator::PendingGroupReply;
use gofka_core::error::ErrorCode;
use gofka_core::tagged_fields;
use gofka_groups::group::reply::{DescribedGroup, DescribedMember};
use gofka_groups::group::{Command, Reply as GroupReply};
use gofka_requests::budget::{ResponseLimit, TOO_MUCH};
use gofka_requests::{Api, Outcome, RequestContext, States, operations};
use kafka_protocol::messages::describe_groups_response::{self, DescribedGroupMember};
use kafka_protocol::messages::{DescribeGroupsRequest, DescribeGroupsResponse, GroupId};

use crate::common::group_wire::{group_id, text, unavailable};

/// This API's entry in the API table.
pub const API: Api = Api::new::<DescribeGroupsRequest>(0, 6).sees(States::GENERATIONS);

const STATE_DEAD: &str = "Dead";

/// Reads in stage one, up to the response size limit.
pub async fn handle(context: &RequestContext, request: DescribeGroupsRequest) -> Outcome {
    let rights_are_asked = request.include_authorized_operations && context.api_version >= 3;
    let why_is_asked = request.unknown_tagged_fields.contains_key(&tagged_fields::REBALANCES);
    let mut pending = Vec::with_capacity(request.groups.len());
    let mut seen = HashSet::new();
    let mut budget = ResponseLimit::default();
    for id in request.groups {
        if !seen.insert(id.clone()) {
            continue;
        }
        budget.turn().await;
        pending.push((submit_within(&mut budget, context, &id), id));
    }
    let context = context.clone();
    Outcome::later(async move {
        let mut groups = Vec::with_capacity(pending.len());
        let mut errors = Vec::new();
        let is_alone = pending.len() == 1;
        for (pending, id) in pending {
            let mut is_classic = true;
            let described = match pending {
                Ok(pending) => match pending.reply().await {
                    GroupReply::Describe(group) => Ok(group),
                    GroupReply::OtherType => {
                        is_classic = false;
                        Ok(None)
                    }
                    other => Err(unavailable(&other)),
                },
                Err(error) => Err(error),
            };
            errors.extend(described.as_ref().err());
            let asked = group_id(&id);
            let is_refused = matches!(described, Err(ErrorCode::GroupAuthorizationFailed));
            let operations = operations::of_group(&context, asked.as_str(), rights_are_asked);
            let mut group = group(context.api_version, id, described, operations);
            if let Some(message) = group.error_message.as_mut().filter(|_| !is_classic) {
                *message = text(&format!("Group {asked} is not a classic group."));
            }
            if why_is_asked && !is_refused {
                let mut changes = context.broker.groups.changes(&asked);
                let is_seen =
                    |it: &str| context.is_allowed(Operation::Describe, ResourceType::Topic, it);
                for change in &mut changes {
                    change.moves.retain(|moved| is_alone && is_seen(&moved.topic));
                }
                let json = serde_json::to_vec(&changes).expect("plain texts and numbers");
                group.unknown_tagged_fields.insert(tagged_fields::REBALANCES, json.into());
            }
            groups.push(group);
        }
        let response = DescribeGroupsResponse::default().with_groups(groups);
        context.reply(&response).with_errors(errors)
    })
}

/// Queries a group if the client may describe it and it fits in the response. A group that does not
/// fit is dropped immediately, instead of being kept while the other replies wait for the commit.
fn submit_within(
    budget: &mut ResponseLimit,
    context: &RequestContext,
    id: &GroupId,
) -> Result<PendingGroupReply, ErrorCode> {
    context.check(Operation::Describe, ResourceType::Group, id)?;
    if budget.is_spent() {
        return Err(ErrorCode::InvalidRequest);
    }
    let group = group_id(id);
    let command = Command::Describe(group.clone());
    let mut pending = context.broker.groups.submit(group.as_str(), context.now, command);
    match pending.decided() {
        Some(GroupReply::Describe(group)) if !fits(budget, group.as_ref()) => {
            Err(ErrorCode::InvalidRequest)
        }
        _ => Ok(pending),
    }
}

fn fits(budget: &mut ResponseLimit, group: Option<&DescribedGroup>) -> bool {
    let members = group.map_or(&[][..], |group| &group.members);
    let texts = |member: &DescribedMember| {
        let ids = member.member.as_str().len() + member.client_id.len() + member.client_host.len();
        ids + member.metadata.len() + member.assignment.len()
    };
    budget.take(1 + members.len(), members.iter().map(texts).sum())
}

fn group(
    version: i16,
    id: GroupId,
    described: Result<Option<DescribedGroup>, ErrorCode>,
    operations: i32,
) -> describe_groups_response::DescribedGroup {
    let message = format!("Group {} not found.", id.as_str());
    let mut group = describe_groups_response::DescribedGroup::default()
        .with_group_id(id)
        .with_authorized_operations(operations::NOT_ASKED);
    match described {
        Ok(Some(described)) => {
            group.group_state = text(described.state);
            group.protocol_type = text(&described.protocol_type);
            group.protocol_data = text(&described.protocol);
            group.authorized_operations = operations;
            group.members = described.members.into_iter().map(|m| member(version, m)).collect();
        }
        Ok(None) => {
            group.group_state = text(STATE_DEAD);
            if version >= 6 {
                group.error_code = ErrorCode::GroupIdNotFound.code();
                group.error_message = Some(text(&message));
            } else {
                group.authorized_operations = operations;
            }
        }
        Err(error) => {
            group.error_code = error.code();
            if version >= 6 && error == ErrorCode::InvalidRequest {
                group.error_message = Some(text(TOO_MUCH));
            }
        }
    }
    group
}

fn member(version: i16, member: DescribedMember) -> DescribedGroupMember {
    let instance = member.instance.filter(|_| version >= 4);
    DescribedGroupMember::default()
        .with_member_id(text(member.member.as_str()))
        .with_group_instance_id(instance.map(|instance| text(instance.as_str())))
        .with_client_id(text(&member.client_id))
        .with_client_host(text(&member.client_host))
        .with_member_metadata(member.metadata)
        .with_member_assignment(member.assignment)
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use gofka_groups::group::{InstanceId, MemberId};

    use super::*;
    use crate::common::group_wire::assert_encodes;

    #[test]
    fn answers_encode_in_every_version() {
        let described = DescribedGroup {
            state: "Stable",
            protocol_type: "consumer".into(),
            protocol: "range".into(),
            members: vec![DescribedMember {
                member: MemberId::new("m"),
                instance: Some(InstanceId::new("i")),
                client_id: "c".into(),
                client_host: "/127.0.0.1".into(),
                metadata: Bytes::from_static(b"x"),
                assignment: Bytes::from_static(b"y"),
            }],
        };
        for described in [Ok(Some(described)), Ok(None), Err(ErrorCode::NotCoordinator)] {
            assert_encodes(&API, |version| {
                // Requested from version 3 on.
                let operations = if version >= 3 { 1 << 8 } else { operations::NOT_ASKED };
                let id = GroupId(text("g"));
                let group = group(version, id, described.clone(), operations);
                DescribeGroupsResponse::default().with_groups(vec![group])
            });
        }
    }

    #[test]
    fn a_group_that_is_not_there_is_an_error_from_version_6_on() {
        for (version, error) in [(5, ErrorCode::None), (6, ErrorCode::GroupIdNotFound)] {
            let group = group(version, GroupId(text("g")), Ok(None), operations::NOT_ASKED);
            assert_eq!(group.error_code, error.code());
            assert_eq!(group.group_state.as_str(), "Dead");
        }
    }
}
