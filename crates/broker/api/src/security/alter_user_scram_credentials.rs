//! AlterUserScramCredentials (51), version 0: creates, updates and deletes SCRAM users (KIP-554).
//!
//! Behaviour: the client sends the salted password. The stored keys are derived here, so that the
//! salted password never leaves this broker. A request may change each user only once.
//!
//! TLS between nodes is enabled before the first password is stored. This API also carries Gofka's
//! own requests (`security_requests.rs`).
//!
//! ACLs: Alter on the cluster, and see `permission::on_credentials`.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use gofka_auth::sasl::{ALLOWED_ITERATIONS, ScramCredential, ScramMechanism};
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::tagged_fields::SECURITY;
use gofka_raft::UserChange;
use gofka_requests::{Api, Outcome, RequestContext, permission};
use kafka_protocol::messages::alter_user_scram_credentials_request::{
    ScramCredentialDeletion, ScramCredentialUpsertion,
};
use kafka_protocol::messages::{
    AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse,
    alter_user_scram_credentials_response as response,
};
use kafka_protocol::protocol::StrBytes;

use super::security_requests;
use crate::common::audit_events;

/// This API's entry in the API table.
pub const API: Api = Api::new::<AlterUserScramCredentialsRequest>(0, 0);

type Change = Result<UserChange, ApiError>;

/// Sends the change to the controller and waits until this broker has applied it.
pub async fn handle(
    context: &RequestContext,
    request: AlterUserScramCredentialsRequest,
) -> Outcome {
    if let Some(field) = request.unknown_tagged_fields.get(&SECURITY) {
        let (json, code) = security_requests::handle(context, field).await;
        let results =
            code.map(|code| result(String::new(), Err(code.into()))).into_iter().collect();
        let response = AlterUserScramCredentialsResponse::default().with_results(results);
        return context.now(&response.with_unknown_tagged_field(SECURITY, json.into()));
    }
    let changes = changes(&request);
    let mut ready = permission::on_credentials(context);
    if ready.is_ok() && changes.values().flatten().any(|change| change.credential.is_some()) {
        ready = context.broker.trust.encrypt_for_users().await;
    }
    if let Err(error) = ready {
        return refuse(context, changes.into_keys(), &error);
    }
    let (mut wanted, mut refused) = (Vec::new(), Vec::new());
    for (user, change) in changes {
        match change {
            Ok(change) => wanted.push(change),
            Err(error) => refused.push((user, Err(error))),
        }
    }
    let users: Vec<String> = wanted.iter().map(|change| change.user.clone()).collect();
    let altered = context.broker.controller.alter_users(wanted).await;
    let mut answers: Vec<_> = users.into_iter().zip(altered).chain(refused).collect();
    // As in Kafka, successful results come first.
    answers.sort_by_key(|(_, answer)| answer.is_err());
    for (user, _) in answers.iter().filter(|(_, answer)| answer.is_ok()) {
        audit_events::password_changed(context, user);
    }
    let codes: Vec<_> =
        answers.iter().filter_map(|(_, answer)| answer.as_ref().err()).map(|it| it.code).collect();
    let results = answers.into_iter().map(|(user, answer)| result(user, answer)).collect();
    let response = AlterUserScramCredentialsResponse::default().with_results(results);
    Outcome::Now(context.reply(&response).with_errors(codes))
}

/// Rejects the changes for all users.
fn refuse(
    context: &RequestContext,
    users: impl Iterator<Item = String>,
    error: &ApiError,
) -> Outcome {
    let results = users.map(|user| result(user, Err(error.clone()))).collect();
    let response = AlterUserScramCredentialsResponse::default().with_results(results);
    Outcome::Now(context.reply(&response).with_error(error.code))
}

fn result(user: String, answer: Result<(), ApiError>) -> response::AlterUserScramCredentialsResult {
    let (code, text) =
        answer.err().map_or((ErrorCode::None, None), |error| (error.code, error.message));
    response::AlterUserScramCredentialsResult::default()
        .with_user(StrBytes::from_string(user))
        .with_error_code(code.code())
        .with_error_message(text.map(StrBytes::from_string))
}

/// The requested change for each user.
fn changes(request: &AlterUserScramCredentialsRequest) -> BTreeMap<String, Change> {
    let deletions = request.deletions.iter().map(|it| (&it.name, deletion(it)));
    let upsertions = request.upsertions.iter().map(|it| (&it.name, upsertion(it)));
    let mut all = BTreeMap::new();
    for (user, change) in deletions.chain(upsertions) {
        match all.entry(user.to_string()) {
            Entry::Vacant(free) => {
                free.insert(change);
            }
            Entry::Occupied(mut earlier) => {
                if earlier.get().is_ok() {
                    let text = "A user credential cannot be altered twice in the same request";
                    *earlier.get_mut() = Err(ApiError::new(ErrorCode::DuplicateResource, text));
                }
            }
        }
    }
    all
}

fn deletion(deletion: &ScramCredentialDeletion) -> Change {
    let (user, mechanism) = checked(&deletion.name, deletion.mechanism)?;
    Ok(UserChange { user, mechanism, credential: None })
}

fn upsertion(upsertion: &ScramCredentialUpsertion) -> Change {
    let (user, mechanism) = checked(&upsertion.name, upsertion.mechanism)?;
    let iterations = upsertion.iterations;
    if !ALLOWED_ITERATIONS.contains(&iterations) {
        let few = iterations < *ALLOWED_ITERATIONS.start();
        let text = if few { "Too few iterations" } else { "Too many iterations" };
        return Err(ApiError::new(ErrorCode::UnacceptableCredential, text));
    }
    let salt = upsertion.salt.to_vec();
    let credential = ScramCredential::new(mechanism, &upsertion.salted_password, salt, iterations);
    Ok(UserChange { user, mechanism, credential: Some(credential) })
}

fn checked(name: &StrBytes, mechanism: i8) -> Result<(String, ScramMechanism), ApiError> {
    if name.is_empty() {
        let text = "Username must not be empty";
        return Err(ApiError::new(ErrorCode::UnacceptableCredential, text));
    }
    let mechanism = ScramMechanism::from_number(mechanism).ok_or_else(|| {
        ApiError::new(ErrorCode::UnsupportedSaslMechanism, "Unknown SCRAM mechanism")
    })?;
    Ok((name.to_string(), mechanism))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_user_is_changed_once_and_only_to_what_is_safe() {
        let name = StrBytes::from_static_str;
        let delete = |user, mechanism| {
            ScramCredentialDeletion::default().with_name(name(user)).with_mechanism(mechanism)
        };
        let upsert = |user, mechanism, iterations| {
            ScramCredentialUpsertion::default()
                .with_name(name(user))
                .with_mechanism(mechanism)
                .with_iterations(iterations)
        };
        let request = AlterUserScramCredentialsRequest::default()
            .with_deletions(vec![delete("gone", 1), delete("both", 1), delete("odd", 0)])
            .with_upsertions(vec![
                upsert("both", 2, 4096),
                upsert("both", 2, 4096),
                upsert("odd", 2, 4096),
                upsert("", 2, 4096),
                upsert("few", 1, 4095),
                upsert("many", 1, 16385),
                upsert("new", 2, 8192),
            ]);
        let code = |change: Change| change.err().map_or(ErrorCode::None, |error| error.code);
        let found = changes(&request).into_iter().map(|(user, change)| (user, code(change)));
        let expected = [
            ("", ErrorCode::UnacceptableCredential),
            ("both", ErrorCode::DuplicateResource),
            ("few", ErrorCode::UnacceptableCredential),
            ("gone", ErrorCode::None),
            ("many", ErrorCode::UnacceptableCredential),
            ("new", ErrorCode::None),
            ("odd", ErrorCode::UnsupportedSaslMechanism),
        ];
        let expected = expected.map(|(user, code)| (user.to_owned(), code));
        assert_eq!(found.collect::<Vec<_>>(), expected);
    }
}
