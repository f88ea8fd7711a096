//! Requests that describe and expire delegation tokens.
//!
//! Used by `gofka token`, and by `gofka user remove` for a name that has no password in the
//! metadata. Gofka expires the tokens itself when a user's last password is deleted.

use bytes::Bytes;
use gofka_auth::principal::Principal;
use gofka_client::blocking::Client;
use gofka_client::text;
use gofka_core::error::ErrorCode;
use kafka_protocol::messages::describe_delegation_token_request::DescribeDelegationTokenOwner;
use kafka_protocol::messages::{
    DescribeDelegationTokenRequest, DescribeDelegationTokenResponse, ExpireDelegationTokenRequest,
    ExpireDelegationTokenResponse,
};

use crate::{Result, error};

/// The first version that includes the token requester.
const DESCRIBE_VERSION: i16 = 3;
const AT_ONCE: i64 = -1;

/// The visible tokens that `user` owns, has requested or may renew. Without a user, all of them.
pub fn describe(
    client: &mut Client,
    user: Option<&str>,
) -> Result<DescribeDelegationTokenResponse> {
    let owner = user.map(|user| {
        DescribeDelegationTokenOwner::default()
            .with_principal_type(text(Principal::KIND))
            .with_principal_name(text(user))
    });
    let request = DescribeDelegationTokenRequest::default().with_owners(owner.map(|it| vec![it]));
    Ok(client.any().call(DESCRIBE_VERSION, &request)?)
}

/// Expires a token immediately. A token that no longer exists is not an error.
pub fn expire(client: &mut Client, id: &str, hmac: Bytes) -> Result<()> {
    let request =
        ExpireDelegationTokenRequest::default().with_hmac(hmac).with_expiry_time_period_ms(AT_ONCE);
    let codes = |response: &ExpireDelegationTokenResponse| vec![response.error_code];
    let code = client.send_to_controller(2, &request, codes)?.error_code;
    if code == ErrorCode::DelegationTokenNotFound.code() {
        return Ok(());
    }
    check(&format!("delegation token {id}"), code)
}

/// Expires the visible tokens that `user` owns or requested. Returns whether there were any.
pub fn end(client: &mut Client, user: &str) -> Result<bool> {
    if !client.any().supports::<DescribeDelegationTokenRequest>(DESCRIBE_VERSION) {
        return Ok(false);
    }
    // If tokens are disabled or this client lacks permission, the response has an error and no
    // tokens.
    let mut tokens = describe(client, Some(user))?.tokens;
    tokens.retain(|it| {
        [&it.principal_name, &it.token_requester_principal_name].contains(&&text(user))
    });
    for token in &tokens {
        expire(client, &token.token_id, token.hmac.clone())?;
    }
    Ok(!tokens.is_empty())
}

/// Like [`error::check`]. The responses about tokens have no messages, so this supplies them.
pub fn check(what: &str, code: i16) -> Result<()> {
    let message = match ErrorCode::from_code(code) {
        Some(ErrorCode::DelegationTokenAuthDisabled) => {
            "delegation tokens are disabled; set delegation.token.secret.key on all brokers"
        }
        Some(ErrorCode::DelegationTokenRequestNotAllowed) => {
            "only an authenticated user can do this; pass --command-config with a user's settings"
        }
        Some(ErrorCode::DelegationTokenOwnerMismatch) => {
            "only the owner and the renewers of the token can do this"
        }
        Some(ErrorCode::DelegationTokenAuthorizationFailed) => {
            "the current user lacks CreateTokens permission on the owner of the token"
        }
        Some(ErrorCode::DelegationTokenExpired | ErrorCode::DelegationTokenNotFound) => {
            "the token has expired; create a new one"
        }
        _ => "",
    };
    error::check(what, code, Some(&text(message)))
}
