//! DeleteGroups (42), versions 0-3: deletes empty groups and their offsets (KIP-229).
//!
//! ACLs: Delete on each group; only unauthorized groups fail.
//!
//! Version notes: 2 is flexible; 3 adds a message to each error.

use gofka_auth::authorizer::{Operation, ResourceType};
use gofka_groups::group::{Command, Reply as GroupReply};
use gofka_requests::{Api, Outcome, RequestContext};
use gofka_wire::messages::delete_groups::{
    DeletableGroupResult, DeleteGroupsRequest, DeleteGroupsResponse,
};
use kafka_protocol::messages::GroupId;

use crate::common::group_wire::{group_id, unavailable};

/// This API's entry in the API table.
pub const API: Api = Api::new::<DeleteGroupsRequest>(0, 3);

/// Appends in stage one. A group named twice is deleted once.
pub async fn handle(context: &RequestContext, request: DeleteGroupsRequest) -> Outcome {
    let mut names: Vec<GroupId> = Vec::with_capacity(request.groups_names.len());
    let mut seen = std::collections::HashSet::new();
    for name in request.groups_names {
        if seen.insert(name.clone()) {
            names.push(name);
        }
    }
    let mut pending = Vec::with_capacity(names.len());
    for id in names {
        let asked = context.check(Operation::Delete, ResourceType::Group, &id).map(|()| {
            let group = group_id(&id);
            let command = Command::DeleteGroup(group.clone());
            context.broker.groups.submit(group.as_str(), context.now, command)
        });
        pending.push((asked, id));
    }
    let context = context.clone();
    Outcome::later(async move {
        let mut results = Vec::with_capacity(pending.len());
        let mut errors = Vec::new();
        for (pending, id) in pending {
            let error = match pending {
                Ok(pending) => match pending.reply().await {
                    GroupReply::DeleteGroup(error) => error,
                    other => unavailable(&other),
                },
                Err(error) => error,
            };
            errors.push(error);
            results.push(DeletableGroupResult {
                group_id: id,
                error_code: error.code(),
                error_message: None,
            });
        }
        let response = DeleteGroupsResponse { throttle_time_ms: 0, results };
        context.reply(&response).with_errors(errors)
    })
}
