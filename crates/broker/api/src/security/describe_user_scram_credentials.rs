//! DescribeUserScramCredentials (50), version 0: describes SCRAM users (KIP-554).
//!
//! Behaviour: returns the mechanisms for which a user has a password, but nothing about the
//! password itself. A request without names describes all users. An unknown user is
//! RESOURCE_NOT_FOUND, and a user listed twice is DUPLICATE_RESOURCE. This API also carries
//! the query of `password_check.rs`.
//!
//! ACLs: Describe on the cluster.

use std::collections::BTreeMap;

use gofka_auth::authorizer::Operation;
use gofka_auth::sasl::{NOBODY, ScramUsers};
use gofka_core::error::ErrorCode;
use gofka_core::tagged_fields::PASSWORD_CHECK;
use gofka_requests::{Api, Outcome, RequestContext};
use kafka_protocol::messages::describe_user_scram_credentials_response::{
    CredentialInfo, DescribeUserScramCredentialsResult,
};
use kafka_protocol::messages::{
    DescribeUserScramCredentialsRequest, DescribeUserScramCredentialsResponse,
};
use kafka_protocol::protocol::StrBytes;

use super::password_check;

/// This API's entry in the API table.
pub const API: Api = Api::new::<DescribeUserScramCredentialsRequest>(0, 0);

/// Responds immediately.
pub async fn handle(
    context: &RequestContext,
    request: DescribeUserScramCredentialsRequest,
) -> Outcome {
    if let Some(field) = request.unknown_tagged_fields.get(&PASSWORD_CHECK) {
        return password_check::respond(context, field);
    }
    let users = request.users.unwrap_or_default();
    if !context.may_on_cluster(Operation::Describe) {
        let error = ErrorCode::ClusterAuthorizationFailed;
        return Outcome::Now(context.reply(&refused(users.len(), error)).with_error(error));
    }
    let image = context.broker.controller.image();
    let names = users.into_iter().map(|user| user.name.to_string());
    let results = describe(&image.users, names);
    let codes: Vec<_> = results.iter().map(|result| ErrorCode::from(result.error_code)).collect();
    let response = DescribeUserScramCredentialsResponse::default().with_results(results);
    Outcome::Now(context.reply(&response).with_errors(codes))
}

/// A top-level error. As in Kafka, it is repeated for each user, with an empty user name.
fn refused(users: usize, error: ErrorCode) -> DescribeUserScramCredentialsResponse {
    let result = DescribeUserScramCredentialsResult::default()
        .with_error_code(error.code())
        .with_error_message(None);
    DescribeUserScramCredentialsResponse::default()
        .with_error_code(error.code())
        .with_error_message(None)
        .with_results(vec![result; users])
}

fn describe(
    users: &ScramUsers,
    names: impl Iterator<Item = String>,
) -> Vec<DescribeUserScramCredentialsResult> {
    let mut named: BTreeMap<String, usize> = BTreeMap::new();
    for name in names {
        *named.entry(name).or_default() += 1;
    }
    if named.is_empty() {
        let all = users.keys().filter(|name| *name != NOBODY);
        named = all.map(|name| (name.clone(), 1)).collect();
    }
    named.into_iter().map(|(name, times)| result(users, name, times)).collect()
}

fn result(users: &ScramUsers, name: String, times: usize) -> DescribeUserScramCredentialsResult {
    let known = users.get(&name).filter(|_| name != NOBODY);
    let refused = |code: ErrorCode, text: &str| {
        DescribeUserScramCredentialsResult::default()
            .with_error_code(code.code())
            .with_error_message(Some(StrBytes::from_string(format!("{text}: {name}"))))
    };
    let result = if times > 1 {
        let text = "Cannot describe SCRAM credentials for the same user twice in a single request";
        refused(ErrorCode::DuplicateResource, text)
    } else if let Some(known) = known {
        let infos = known.iter().map(|(mechanism, credential)| {
            CredentialInfo::default()
                .with_mechanism(*mechanism as i8)
                .with_iterations(credential.iterations)
        });
        DescribeUserScramCredentialsResult::default().with_credential_infos(infos.collect())
    } else {
        let text = "Attempt to describe a user credential that does not exist";
        refused(ErrorCode::ResourceNotFound, text)
    };
    result.with_user(StrBytes::from_string(name))
}

#[cfg(test)]
mod tests {
    use gofka_auth::sasl::{ScramCredential, ScramMechanism};

    use super::*;

    #[test]
    fn users_are_told_without_their_secrets() {
        let credential = ScramCredential::new(ScramMechanism::Sha512, b"p", Vec::new(), 4096);
        let own = BTreeMap::from([(ScramMechanism::Sha512, credential)]);
        let users = ["", "ann", "bob"].map(|name| (name.to_owned(), own.clone()));
        let users = ScramUsers::from(users);
        let ask = |names: &[&str]| -> Vec<String> {
            let results = describe(&users, names.iter().map(|name| (*name).to_owned()));
            let shown = results.iter().map(|result| {
                let infos = result.credential_infos.iter();
                let infos: Vec<_> = infos.map(|it| (it.mechanism, it.iterations)).collect();
                format!("{} {} {infos:?}", result.user.as_str(), result.error_code)
            });
            shown.collect()
        };
        assert_eq!(ask(&[]), ["ann 0 [(2, 4096)]", "bob 0 [(2, 4096)]"]);
        assert_eq!(ask(&["", "ann", "bob", "bob"]), [" 91 []", "ann 0 [(2, 4096)]", "bob 92 []"]);
    }
}
