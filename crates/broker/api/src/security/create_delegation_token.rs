//! CreateDelegationToken (38), versions 1-3: creates a token to authenticate with (KIP-48).
//!
//! Behaviour: DELEGATION_TOKEN_AUTH_DISABLED without `delegation.token.secret.key`, and
//! DELEGATION_TOKEN_REQUEST_NOT_ALLOWED if the client is anonymous or authenticated with a token.
//!
//! ACLs: CreateTokens on the owner, unless the caller is the owner. Also Alter on the cluster if
//! TLS between nodes is not enabled yet, because creating a token enables it.
//!
//! Version notes: 2 flexible; 3 tokens for other users, and the token's requester (KIP-373).

use std::sync::atomic::Ordering::Relaxed;

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use gofka_auth::authorizer::{Operation, ResourceType};
use gofka_auth::principal::Principal;
use gofka_auth::sasl::DelegationToken;
use gofka_core::config::broker_setting;
use gofka_core::error::ErrorCode;
use gofka_raft::TokenChange;
use gofka_requests::{Api, Outcome, RequestContext};
use kafka_protocol::messages::{CreateDelegationTokenRequest, CreateDelegationTokenResponse};
use kafka_protocol::protocol::StrBytes;

use super::delegation;

/// This API's entry in the API table.
pub const API: Api = Api::new::<CreateDelegationTokenRequest>(1, 3);

/// The first version whose response includes the requester.
const REQUESTER_SINCE: i16 = 3;

/// Sends the change to the controller and waits until this broker has applied it.
pub async fn handle(context: &RequestContext, request: CreateDelegationTokenRequest) -> Outcome {
    let response = with_names(context.api_version, request.clone(), context.principal());
    let owner = (response.principal_type.as_str(), response.principal_name.as_str());
    let (code, [issued, expiry, max], response) = match create(context, &request, owner).await {
        Ok((token, hmac)) => {
            let response = response.with_token_id(token.id.into()).with_hmac(hmac.into());
            (ErrorCode::None, [token.issued.0, token.expiry.0, token.max.0], response)
        }
        Err(code) => (code, [delegation::code_and_time(Err(code)).1; 3], response),
    };
    let response = response
        .with_error_code(code.code())
        .with_issue_timestamp_ms(issued)
        .with_expiry_timestamp_ms(expiry)
        .with_max_timestamp_ms(max);
    Outcome::Now(context.reply(&response).with_error(code))
}

/// Creates a token for `owner`, whose principal type is `kind`; returns the token and its HMAC.
async fn create(
    context: &RequestContext,
    request: &CreateDelegationTokenRequest,
    (kind, owner): (&str, &str),
) -> Result<(DelegationToken, Vec<u8>), ErrorCode> {
    let key = delegation::key(context);
    if let Err(code @ ErrorCode::DelegationTokenRequestNotAllowed) = key {
        return Err(code);
    }
    let requester = context.principal().name();
    if (kind, owner) != (Principal::KIND, requester) {
        context.check(Operation::CreateTokens, ResourceType::User, &format!("{kind}:{owner}"))?;
    }
    let mut kinds = request.renewers.iter().map(|it| it.principal_type.as_str());
    if kinds.any(|kind| kind != Principal::KIND) || (key.is_ok() && kind != Principal::KIND) {
        return Err(ErrorCode::InvalidPrincipalType);
    }
    let key = key?;
    let max = delegation::end_of(
        context,
        request.max_lifetime_ms,
        broker_setting::DELEGATION_TOKEN_MAX_LIFETIME_MS,
    );
    let token = DelegationToken {
        id: BASE64_URL_SAFE_NO_PAD.encode(gofka_storage::new_id()),
        owner: owner.to_owned(),
        requester: requester.to_owned(),
        renewers: request.renewers.iter().map(|it| it.principal_name.to_string()).collect(),
        issued: context.now.wall,
        expiry: max.min(delegation::end_of(context, 0, delegation::PERIOD)),
        max,
    };
    let change = TokenChange::Create {
        token: token.clone(),
        needs_user: context.connection.has_password.load(Relaxed),
        forget_before: delegation::forget_before(context),
    };
    delegation::alter(context, &token, change).await?;
    let hmac = key.hmac(&token.id);
    Ok((token, hmac))
}

/// A response with the owner and the requester filled in.
fn with_names(
    version: i16,
    request: CreateDelegationTokenRequest,
    asks: &Principal,
) -> CreateDelegationTokenResponse {
    let asks =
        (StrBytes::from_static_str(Principal::KIND), StrBytes::from_string(asks.name().to_owned()));
    let named = request.owner_principal_name.filter(|name| !name.is_empty());
    let owner = match named {
        Some(name) => (request.owner_principal_type.unwrap_or_default(), name),
        None => asks.clone(),
    };
    let response = CreateDelegationTokenResponse::default()
        .with_principal_type(owner.0)
        .with_principal_name(owner.1);
    if version < REQUESTER_SINCE {
        return response;
    }
    response.with_token_requester_principal_type(asks.0).with_token_requester_principal_name(asks.1)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::common::group_wire::assert_encodes;

    #[test]
    fn the_answer_names_the_owner_and_encodes_in_every_version() {
        let text = |text| Some(StrBytes::from_static_str(text));
        let asks = Principal::anonymous();
        let for_other = CreateDelegationTokenRequest::default()
            .with_owner_principal_type(text("User"))
            .with_owner_principal_name(text("ann"));
        assert_eq!(with_names(3, for_other.clone(), asks).principal_name.as_str(), "ann");
        let for_itself = CreateDelegationTokenRequest::default();
        assert_eq!(with_names(3, for_itself, asks).principal_name.as_str(), "ANONYMOUS");
        assert_encodes(&API, |version| with_names(version, for_other.clone(), asks));
    }
}
