//! ListGroups (16), versions 0-5: the groups that this broker coordinates.
//!
//! ACLs: Describe on the cluster to list all groups; otherwise Describe on each listed group.
//!
//! Version notes: 4 adds states (KIP-518); 5 types (KIP-848). Both have case-insensitive filters.

use gofka_auth::authorizer::{Operation, ResourceType};
use gofka_core::error::ErrorCode;
use gofka_groups::group::command::ListFilter;
use gofka_groups::group::reply::ListedGroup;
use gofka_groups::group::{Command, Reply as GroupReply};
use gofka_requests::{Api, ListenerKind, Outcome, Reply, RequestContext, States};
use kafka_protocol::messages::{ListGroupsRequest, ListGroupsResponse, list_groups_response};
use kafka_protocol::protocol::StrBytes;

use crate::common::group_census::all_here;
use crate::common::group_wire::{text, unavailable, wire_group_id};

/// This API's entry in the API table.
pub const API: Api = Api::new::<ListGroupsRequest>(0, 5).sees(States::GENERATIONS);

/// Queries every shard. If any shard is still loading, the whole request fails and must be retried.
pub async fn handle(context: &RequestContext, request: ListGroupsRequest) -> Outcome {
    let own = |texts: &[StrBytes]| texts.iter().map(|text| text.as_str().to_owned()).collect();
    let filter =
        ListFilter { states: own(&request.states_filter), types: own(&request.types_filter) };
    if context.listener().kind == ListenerKind::Internal {
        return Outcome::later(for_member(context.clone(), filter));
    }
    let pending = context.broker.groups.submit_all(context.now, &Command::List(filter));
    let context = context.clone();
    Outcome::later(async move {
        let mut response = ListGroupsResponse::default();
        let mut error = ErrorCode::None;
        for pending in pending {
            match pending.reply().await {
                GroupReply::List(groups) => {
                    let seen = groups.iter().filter(|group| is_seen(&context, group));
                    response.groups.extend(seen.map(|group| listed(context.api_version, group)));
                }
                // The shard's new coordinator lists its groups.
                GroupReply::Unavailable(ErrorCode::NotCoordinator) => {}
                other => error = unavailable(&other),
            }
        }
        if error != ErrorCode::None {
            response = ListGroupsResponse::default().with_error_code(error.code());
        }
        context.reply(&response).with_error(error)
    })
}

/// Serves a request from another broker, which must be sure that no group is missing.
async fn for_member(context: RequestContext, filter: ListFilter) -> Reply {
    let mut response = ListGroupsResponse::default();
    match all_here(&context.broker, filter).await {
        Ok(all) => response.groups.extend(all.iter().map(|it| listed(context.api_version, it))),
        Err(error) => response.error_code = error.code(),
    }
    context.reply(&response)
}

fn is_seen(context: &RequestContext, group: &ListedGroup) -> bool {
    let name = group.group.as_str();
    context.is_allowed_by_cluster(Operation::Describe, ResourceType::Group, name)
        || context.is_allowed(Operation::Describe, ResourceType::Group, name)
}

fn listed(version: i16, group: &ListedGroup) -> list_groups_response::ListedGroup {
    let mut listed = list_groups_response::ListedGroup::default()
        .with_group_id(wire_group_id(&group.group))
        .with_protocol_type(text(&group.protocol_type));
    if version >= 4 {
        listed.group_state = text(group.state);
    }
    if version >= 5 {
        listed.group_type = text(group.group_type);
    }
    listed
}

#[cfg(test)]
mod tests {
    use gofka_groups::group::GroupId;

    use super::*;
    use crate::common::group_wire::assert_encodes;

    #[test]
    fn answers_encode_in_every_version() {
        let group = ListedGroup {
            group: GroupId::new("g"),
            protocol_type: "consumer".into(),
            state: "Stable",
            group_type: "classic",
        };
        assert_encodes(&API, |version| {
            ListGroupsResponse::default().with_groups(vec![listed(version, &group)])
        });
    }
}
