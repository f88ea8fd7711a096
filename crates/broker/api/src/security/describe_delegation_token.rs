//! DescribeDelegationToken (41), versions 1-3: lists delegation tokens (KIP-48).
//!
//! Behaviour: returns all tokens, or those whose owner, requester or renewer is one of the given
//! users. As in Kafka, each token includes its HMAC.
//!
//! ACLs: none for tokens that name the caller; otherwise Describe on the token, or DescribeTokens
//! on its owner.
//!
//! Version notes: 2 flexible; 3 the token's requester (KIP-373).

use std::collections::HashSet;

use gofka_auth::authorizer::{Operation, ResourceType};
use gofka_auth::principal::Principal;
use gofka_auth::sasl::{DelegationToken, TokenKey};
use gofka_core::error::ErrorCode;
use gofka_requests::{Api, Outcome, RequestContext};
use kafka_protocol::messages::describe_delegation_token_response::{
    DescribedDelegationToken, DescribedDelegationTokenRenewer,
};
use kafka_protocol::messages::{DescribeDelegationTokenRequest, DescribeDelegationTokenResponse};
use kafka_protocol::protocol::StrBytes;

use super::delegation;

/// This API's entry in the API table.
pub const API: Api = Api::new::<DescribeDelegationTokenRequest>(1, 3);

/// The first version whose response includes the token's requester.
const REQUESTER_SINCE: i16 = 3;
const USER: StrBytes = StrBytes::from_static_str(Principal::KIND);

/// Responds from this broker's metadata image.
pub async fn handle(context: &RequestContext, request: DescribeDelegationTokenRequest) -> Outcome {
    let (code, tokens) = match delegation::key(context) {
        Ok(key) => (ErrorCode::None, list(context, key, &request)),
        Err(code) => (code, Vec::new()),
    };
    let response =
        DescribeDelegationTokenResponse::default().with_error_code(code.code()).with_tokens(tokens);
    Outcome::Now(context.reply(&response).with_error(code))
}

fn list(
    context: &RequestContext,
    key: &TokenKey,
    request: &DescribeDelegationTokenRequest,
) -> Vec<DescribedDelegationToken> {
    let wanted: Option<HashSet<&str>> = request.owners.as_ref().map(|owners| {
        let users = owners.iter().filter(|owner| owner.principal_type == USER);
        users.map(|owner| owner.principal_name.as_str()).collect()
    });
    let oldest = delegation::forget_before(context);
    let is_wanted = |token: &DelegationToken| {
        let mut names = token.renewers.iter().chain([&token.owner, &token.requester]);
        token.expiry >= oldest
            && wanted.as_ref().is_none_or(|users| names.any(|name| users.contains(name.as_str())))
    };
    let may_see = |token: &DelegationToken| {
        let owner = || Principal::user(token.owner.clone()).to_string();
        token.names(context.principal().name())
            || context.is_allowed(Operation::Describe, ResourceType::DelegationToken, &token.id)
            || context.is_allowed(Operation::DescribeTokens, ResourceType::User, &owner())
    };
    let image = context.broker.controller.image();
    let tokens = image.tokens.values().filter(|token| is_wanted(token) && may_see(token));
    tokens.map(|token| described(context.api_version, key, token)).collect()
}

fn described(version: i16, key: &TokenKey, token: &DelegationToken) -> DescribedDelegationToken {
    let text = |text: &String| StrBytes::from_string(text.clone());
    let renewer = |name| {
        let renewer = DescribedDelegationTokenRenewer::default().with_principal_type(USER);
        renewer.with_principal_name(text(name))
    };
    let described = DescribedDelegationToken::default()
        .with_principal_type(USER)
        .with_principal_name(text(&token.owner))
        .with_issue_timestamp(token.issued.0)
        .with_expiry_timestamp(token.expiry.0)
        .with_max_timestamp(token.max.0)
        .with_token_id(text(&token.id))
        .with_hmac(key.hmac(&token.id).into())
        .with_renewers(token.renewers.iter().map(renewer).collect());
    if version < REQUESTER_SINCE {
        return described;
    }
    described
        .with_token_requester_principal_type(USER)
        .with_token_requester_principal_name(text(&token.requester))
}

#[cfg(test)]
mod tests {
    use gofka_core::time::TimestampMs;

    use super::*;
    use crate::common::group_wire::assert_encodes;

    #[test]
    fn a_token_encodes_in_every_version() {
        let [id, owner, requester, renewer] = ["a", "ann", "root", "bob"].map(str::to_owned);
        let [issued, expiry, max] = [1, 2, 3].map(TimestampMs);
        let renewers = vec![renewer];
        let token = DelegationToken { id, owner, requester, renewers, issued, expiry, max };
        assert_encodes(&API, |version| {
            let tokens = vec![described(version, &TokenKey::new("key"), &token)];
            DescribeDelegationTokenResponse::default().with_tokens(tokens)
        });
    }
}
