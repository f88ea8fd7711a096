//! ExpireDelegationToken (40), versions 1-2: expires a token, immediately or later (KIP-48).
//!
//! Behaviour: a negative period removes the token. Connections that authenticated with it are also
//! closed.
//!
//! ACLs: allowed for the token's owner and renewers, and for the node's owner.
//!
//! Version notes: 2 is flexible.

use gofka_core::error::ErrorCode;
use gofka_core::time::TimestampMs;
use gofka_raft::TokenChange;
use gofka_requests::{Api, ListenerKind, Outcome, RequestContext};
use kafka_protocol::messages::{ExpireDelegationTokenRequest, ExpireDelegationTokenResponse};

use super::delegation;

/// This API's entry in the API table.
pub const API: Api = Api::new::<ExpireDelegationTokenRequest>(1, 2);

/// Sends the change to the controller and waits until this broker has applied it.
pub async fn handle(context: &RequestContext, request: ExpireDelegationTokenRequest) -> Outcome {
    let (code, expiry) = delegation::code_and_time(expire(context, &request).await);
    let response = ExpireDelegationTokenResponse::default()
        .with_error_code(code.code())
        .with_expiry_timestamp_ms(expiry);
    Outcome::Now(context.reply(&response).with_error(code))
}

async fn expire(
    context: &RequestContext,
    request: &ExpireDelegationTokenRequest,
) -> Result<TimestampMs, ErrorCode> {
    let token = delegation::find(context, &request.hmac)?;
    let owns_node = context.listener().kind == ListenerKind::Owner;
    let by = if owns_node { &token.owner } else { context.principal().name() };
    let (id, by, now) = (token.id.clone(), by.to_owned(), context.now.wall);
    let change = match request.expiry_time_period_ms {
        ..0 => TokenChange::Remove { id, by, now },
        ms => TokenChange::Limit { id, by, now, until: TimestampMs(now.0.saturating_add(ms)) },
    };
    delegation::alter(context, &token, change).await
}
