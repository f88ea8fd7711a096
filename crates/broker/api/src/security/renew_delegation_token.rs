//! RenewDelegationToken (39), versions 1-2: extends a token's expiry time (KIP-48).
//!
//! Behaviour: the token stays valid for the requested period, limited by the broker's settings and
//! the token's maximum lifetime.
//!
//! ACLs: allowed for the token's owner and renewers.
//!
//! Version notes: 2 is flexible.

use gofka_core::error::ErrorCode;
use gofka_core::time::TimestampMs;
use gofka_raft::TokenChange;
use gofka_requests::{Api, Outcome, RequestContext};
use kafka_protocol::messages::{RenewDelegationTokenRequest, RenewDelegationTokenResponse};

use super::delegation;

/// This API's entry in the API table.
pub const API: Api = Api::new::<RenewDelegationTokenRequest>(1, 2);

/// Sends the change to the controller and waits until this broker has applied it.
pub async fn handle(context: &RequestContext, request: RenewDelegationTokenRequest) -> Outcome {
    let (code, expiry) = delegation::code_and_time(renew(context, &request).await);
    let response = RenewDelegationTokenResponse::default()
        .with_error_code(code.code())
        .with_expiry_timestamp_ms(expiry);
    Outcome::Now(context.reply(&response).with_error(code))
}

async fn renew(
    context: &RequestContext,
    request: &RenewDelegationTokenRequest,
) -> Result<TimestampMs, ErrorCode> {
    let token = delegation::find(context, &request.hmac)?;
    let (id, by) = (token.id.clone(), context.principal().name().to_owned());
    let until = delegation::end_of(context, request.renew_period_ms, delegation::PERIOD);
    let change = TokenChange::Limit { id, by, now: context.now.wall, until };
    delegation::alter(context, &token, change).await
}
