//! Code shared by the delegation token handlers: checks on the caller, and calls to the controller.

use gofka_auth::authorizer::Operation;
use gofka_auth::principal::Principal;
use gofka_auth::sasl::{DelegationToken, TokenKey};
use gofka_core::config::{Setting, broker_setting};
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::time::TimestampMs;
use gofka_raft::TokenChange;
use gofka_requests::RequestContext;

use crate::common::audit_events;

/// How long a token is valid after it is created or renewed.
pub(crate) const PERIOD: Setting<i64> = broker_setting::DELEGATION_TOKEN_EXPIRY_TIME_MS;

/// The secret key for tokens. Fails unless the client has authenticated, and not with a token.
pub(crate) fn key(context: &RequestContext) -> Result<&TokenKey, ErrorCode> {
    if context.connection.principal.get().is_none_or(Principal::is_delegated) {
        return Err(ErrorCode::DelegationTokenRequestNotAllowed);
    }
    context.broker.config.token_key.as_deref().ok_or(ErrorCode::DelegationTokenAuthDisabled)
}

/// The token whose secret is `hmac`.
pub(crate) fn find(context: &RequestContext, hmac: &[u8]) -> Result<DelegationToken, ErrorCode> {
    let image = context.broker.controller.image();
    key(context)?.find(&image.tokens, hmac).cloned().ok_or(ErrorCode::DelegationTokenNotFound)
}

/// The time `wanted_ms` from now, capped at `setting`. Uses `setting` if `wanted_ms` is not
/// positive.
pub(crate) fn end_of(
    context: &RequestContext,
    wanted_ms: i64,
    setting: Setting<i64>,
) -> TimestampMs {
    let most = context.broker.config.integer(setting);
    let period = if wanted_ms > 0 { wanted_ms.min(most) } else { most };
    TimestampMs(context.now.wall.0.saturating_add(period))
}

/// Tokens that expired before this time are no longer listed.
pub(crate) fn forget_before(context: &RequestContext) -> TimestampMs {
    let kept_ms =
        context.broker.config.integer(broker_setting::DELEGATION_TOKEN_EXPIRY_CHECK_INTERVAL_MS);
    TimestampMs(context.now.wall.0.saturating_sub(kept_ms))
}

/// Asks the controller to change `token`, and waits until this broker has applied the change.
/// Returns the token's new expiry time.
pub(crate) async fn alter(
    context: &RequestContext,
    token: &DelegationToken,
    change: TokenChange,
) -> Result<TimestampMs, ErrorCode> {
    let what = match change {
        TokenChange::Create { .. } => "was made",
        TokenChange::Limit { .. } => "has another end",
        TokenChange::Remove { .. } => "was removed",
    };
    let altered = async {
        if matches!(change, TokenChange::Create { .. }) {
            let is_encrypted = context.broker.controller.image().trust.policy.signer.is_some();
            if !is_encrypted && !context.may_on_cluster(Operation::Alter) {
                let why = "delegation tokens require TLS between the nodes; run gofka cert renew \
                           to enable it";
                return Err(ApiError::new(ErrorCode::DelegationTokenAuthorizationFailed, why));
            }
            context.broker.trust.encrypt_for_users().await?;
        }
        context.broker.controller.alter_token(change).await
    };
    let altered = altered.await;
    match &altered {
        Ok(expiry) => audit_events::token_changed(context, token, *expiry, what),
        // These responses have no error message field, so log the message.
        Err(error) => {
            if let Some(why) = &error.message {
                let problem = format_args!("a delegation token request was rejected: {why}");
                context.broker.hints.warn(context.now.monotonic, context.peer(), problem);
            }
        }
    }
    altered.map_err(|error| error.code)
}

/// The error code and timestamp of a response. On an error, the timestamp is -1 if Kafka rejects
/// the request on the broker, and 0 if it does so on the controller.
pub(crate) fn code_and_time(result: Result<TimestampMs, ErrorCode>) -> (ErrorCode, i64) {
    match result {
        Ok(time) => (ErrorCode::None, time.0),
        Err(
            code @ (ErrorCode::DelegationTokenRequestNotAllowed
            | ErrorCode::DelegationTokenAuthorizationFailed
            | ErrorCode::InvalidPrincipalType),
        ) => (code, -1),
        Err(code) => (code, 0),
    }
}
