//! FindCoordinator (10), versions 0-6: which broker coordinates a group, a transactional id, or a
//! share partition.
//!
//! Behaviour: returns the leader of the key's partition of `__consumer_offsets`,
//! `__transaction_state` or `__share_group_state`. The topic is created on first use, and the
//! response waits for it, so the first consumer finds its coordinator without a retry (Kafka first
//! returns COORDINATOR_NOT_AVAILABLE). `common/redirect.rs` covers a broker that is cut off.
//!
//! ACLs: Describe on the group, or on the transactional id, for each key; ClusterAction on the
//! cluster for a share partition.
//!
//! Version notes: 1 adds the key type and the error message; 4 multiple keys (KIP-699); 6 share
//! groups (KIP-932).

use gofka_auth::authorizer::{Operation, ResourceType};
use gofka_coordinators::coordinator::{self, CoordinatorType};
use gofka_core::error::ErrorCode;
use gofka_core::ids::NodeId;
use gofka_groups::share::ShareKey;
use gofka_requests::addresses::AdvertisedAddresses;
use gofka_requests::{Api, Outcome, Reply, RequestContext};
use kafka_protocol::messages::find_coordinator_response::Coordinator;
use kafka_protocol::messages::{BrokerId, FindCoordinatorRequest, FindCoordinatorResponse};
use kafka_protocol::protocol::StrBytes;

use crate::common::group_wire::text;
use crate::common::redirect::Redirect;

/// This API's entry in the API table.
pub const API: Api = Api::new::<FindCoordinatorRequest>(0, 6);

const TYPE_GROUP: i8 = 0;
const TYPE_TRANSACTION: i8 = 1;
const TYPE_SHARE: i8 = 2;
/// The first version with several keys.
const BATCHED_FROM: i16 = 4;
/// The first version that supports share groups.
const SHARE_FROM: i16 = 6;

/// Where a coordinator can be reached.
struct Address {
    node: i32,
    host: StrBytes,
    port: i32,
}

/// Responds once the offsets topic exists.
pub async fn handle(context: &RequestContext, request: FindCoordinatorRequest) -> Outcome {
    let context = context.clone();
    Outcome::later(async move {
        let redirect = Redirect::prepare(&context).await;
        if context.api_version < BATCHED_FROM {
            return find_one(&context, redirect.as_ref(), &request).await;
        }
        let mut coordinators = Vec::with_capacity(request.coordinator_keys.len());
        let mut errors = Vec::new();
        for key in request.coordinator_keys {
            let found = find(&context, redirect.as_ref(), request.key_type, &key).await;
            errors.extend(found.as_ref().err());
            coordinators.push(batched(key, found));
        }
        let response = FindCoordinatorResponse::default().with_coordinators(coordinators);
        context.reply(&response).with_errors(errors)
    })
}

async fn find_one(
    context: &RequestContext,
    redirect: Option<&Redirect<'_>>,
    request: &FindCoordinatorRequest,
) -> Reply {
    let found = find(context, redirect, request.key_type, &request.key).await;
    let error = found.as_ref().err().copied();
    context.reply(&single(context.api_version, found)).with_errors(error)
}

fn single(version: i16, found: Result<Address, ErrorCode>) -> FindCoordinatorResponse {
    let error = found.as_ref().err().copied().unwrap_or(ErrorCode::None);
    let mut response = FindCoordinatorResponse::default()
        .with_error_code(error.code())
        .with_node_id(BrokerId(-1))
        .with_port(-1);
    if version >= 1 {
        response.error_message = Some(message(error));
    }
    if let Ok(address) = found {
        response.node_id = BrokerId(address.node);
        response.host = address.host;
        response.port = address.port;
    }
    response
}

fn batched(key: StrBytes, found: Result<Address, ErrorCode>) -> Coordinator {
    let coordinator = Coordinator::default().with_key(key);
    match found {
        Ok(address) => coordinator
            .with_node_id(BrokerId(address.node))
            .with_host(address.host)
            .with_port(address.port)
            .with_error_message(Some(StrBytes::default())),
        Err(error) => coordinator
            .with_node_id(BrokerId(-1))
            .with_port(-1)
            .with_error_code(error.code())
            .with_error_message(Some(message(error))),
    }
}

fn message(error: ErrorCode) -> StrBytes {
    match error {
        ErrorCode::CoordinatorNotAvailable => {
            StrBytes::from_static_str("The coordinator is not available.")
        }
        ErrorCode::InvalidRequest => {
            StrBytes::from_static_str("The coordinator type or key is invalid.")
        }
        ErrorCode::GroupAuthorizationFailed => {
            StrBytes::from_static_str("The client lacks Describe permission on the group.")
        }
        ErrorCode::TransactionalIdAuthorizationFailed => StrBytes::from_static_str(
            "The client lacks Describe permission on the transactional ID.",
        ),
        other => text(other.name()),
    }
}

async fn node_of<C: CoordinatorType>(
    coordinator: &coordinator::Coordinator<C>,
    redirect: Option<&Redirect<'_>>,
    key: &str,
) -> Result<NodeId, ErrorCode> {
    if let Some(redirect) = redirect
        && let Ok(partition) = coordinator.partition_name(key)
        && let Some(successor) = redirect.coordinator(&partition)
    {
        return Ok(successor);
    }
    coordinator.find(key).await
}

async fn find(
    context: &RequestContext,
    redirect: Option<&Redirect<'_>>,
    key_type: i8,
    key: &StrBytes,
) -> Result<Address, ErrorCode> {
    let node = match key_type {
        TYPE_GROUP => {
            context.check(Operation::Describe, ResourceType::Group, key)?;
            node_of(&context.broker.groups, redirect, key).await?
        }
        TYPE_TRANSACTION => {
            context.check(Operation::Describe, ResourceType::TransactionalId, key)?;
            node_of(&context.broker.transactions, redirect, key).await?
        }
        // Only brokers look up share coordinators.
        TYPE_SHARE if context.api_version >= SHARE_FROM => {
            context.check_on_cluster(Operation::ClusterAction)?;
            ShareKey::parse(key).ok_or(ErrorCode::InvalidRequest)?;
            context.broker.shares.coordinator().find(key.as_str()).await?
        }
        _ => return Err(ErrorCode::InvalidRequest),
    };
    let image = context.broker.controller.image();
    let broker = image.brokers.get(&node).ok_or(ErrorCode::CoordinatorNotAvailable)?;
    let found = AdvertisedAddresses::of(context, &image).to(broker);
    let found = found.ok_or(ErrorCode::CoordinatorNotAvailable)?;
    Ok(Address { node: node.0, host: text(&found.host), port: found.port.into() })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::common::group_wire::assert_encodes;

    #[test]
    fn answers_encode_in_every_version() {
        let address = || Address { node: 1, host: text("h"), port: 9092 };
        let errors = [ErrorCode::CoordinatorNotAvailable, ErrorCode::InvalidRequest];
        for error in errors.map(Some).into_iter().chain([None]) {
            assert_encodes(&API, |version| {
                let found = error.map_or_else(|| Ok(address()), Err);
                if version < BATCHED_FROM {
                    return single(version, found);
                }
                let coordinators = vec![batched(text("g"), found)];
                FindCoordinatorResponse::default().with_coordinators(coordinators)
            });
        }
    }
}
