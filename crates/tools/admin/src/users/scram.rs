//! Requests that describe and alter the SCRAM credentials of users.
//!
//! A password is hashed here, and no broker sees it. Used by `gofka user`.

use gofka_auth::sasl::{ITERATIONS, ScramMechanism};
use gofka_client::blocking::Client;
use gofka_client::{Mechanism, random_text, text};
use gofka_core::error::ErrorCode;
use kafka_protocol::messages::alter_user_scram_credentials_request::{
    ScramCredentialDeletion, ScramCredentialUpsertion,
};
use kafka_protocol::messages::describe_user_scram_credentials_request::UserName;
use kafka_protocol::messages::{
    AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse,
    DescribeUserScramCredentialsRequest, describe_user_scram_credentials_response as response,
};

use crate::{List, Result, all_done, check};

/// A user gets the password for both, since clients and listeners may have only one.
pub const MECHANISMS: [ScramMechanism; 2] = [ScramMechanism::Sha512, ScramMechanism::Sha256];

/// The order in which a user's credentials are changed. Gofka closes a connection when the
/// credential that authenticated it changes. The user may be the caller, so that credential is
/// last.
pub(crate) fn in_order(client: &mut Client) -> [ScramMechanism; 2] {
    let own = client.any().mechanism();
    let mut all = MECHANISMS;
    all.sort_by_key(|mechanism| Some(Mechanism::Scram(*mechanism)) == own);
    all
}

/// All users, with a row for each mechanism that they have a password for.
pub fn list(client: &mut Client) -> Result<List> {
    let mut list = List::new(&["user", "mechanism", "iterations"]);
    for mut user in described(client, None)? {
        user.credential_infos.sort_by_key(|info| info.mechanism);
        for info in user.credential_infos {
            let mechanism = ScramMechanism::from_number(info.mechanism);
            let mechanism = mechanism.map_or("unknown", ScramMechanism::name);
            list.push([user.user.as_str().into(), mechanism.into(), info.iterations.into()]);
        }
    }
    Ok(list)
}

/// The codes of the mechanisms for which `user` has a password; empty if there is no such user.
pub fn mechanisms_of(client: &mut Client, user: &str) -> Result<Vec<i8>> {
    let found = described(client, Some(user))?.into_iter().flat_map(|user| user.credential_infos);
    Ok(found.map(|info| info.mechanism).collect())
}

/// The credentials of all users, or of one user if it exists, sorted by name.
pub(crate) fn described(
    client: &mut Client,
    name: Option<&str>,
) -> Result<Vec<response::DescribeUserScramCredentialsResult>> {
    let users = name.map(|name| vec![UserName::default().with_name(text(name))]);
    let request = DescribeUserScramCredentialsRequest::default().with_users(users);
    let response = client.any().call(0, &request)?;
    check("users", response.error_code, response.error_message.as_ref())?;
    let mut found = response.results;
    found.retain(|user| user.error_code != ErrorCode::ResourceNotFound.code());
    for user in &found {
        let what = format!("user {}", user.user.as_str());
        check(&what, user.error_code, user.error_message.as_ref())?;
    }
    found.sort_by(|a, b| a.user.cmp(&b.user));
    Ok(found)
}

/// Sets a password, and creates the user if it does not exist.
pub fn set_password(
    client: &mut Client,
    user: &str,
    mechanism: ScramMechanism,
    password: &str,
) -> Result<()> {
    set_credential(client, user, mechanism, (password, ITERATIONS))
}

/// Like [`set_password`], with another number of iterations than the default.
pub fn set_credential(
    client: &mut Client,
    user: &str,
    mechanism: ScramMechanism,
    (password, iterations): (&str, i32),
) -> Result<()> {
    let salt = random_text();
    let salted = mechanism.salted(password, salt.as_bytes(), iterations);
    let credential = ScramCredentialUpsertion::default()
        .with_name(text(user))
        .with_mechanism(mechanism as i8)
        .with_iterations(iterations)
        .with_salt(salt.into())
        .with_salted_password(salted.into());
    let request = AlterUserScramCredentialsRequest::default();
    alter(client, &request.with_upsertions(vec![credential]))
}

/// Deletes the passwords for these mechanisms. A user without any password no longer exists.
pub fn delete(client: &mut Client, user: &str, mechanisms: &[i8]) -> Result<()> {
    let [_, last] = in_order(client);
    let mut mechanisms = mechanisms.to_vec();
    mechanisms.sort_by_key(|mechanism| *mechanism == last as i8);
    // A request may name a user only once.
    for mechanism in mechanisms {
        let deletion = ScramCredentialDeletion::default().with_name(text(user));
        let deletions = vec![deletion.with_mechanism(mechanism)];
        alter(client, &AlterUserScramCredentialsRequest::default().with_deletions(deletions))?;
    }
    Ok(())
}

fn alter(client: &mut Client, request: &AlterUserScramCredentialsRequest) -> Result<()> {
    let codes = |response: &AlterUserScramCredentialsResponse| {
        response.results.iter().map(|result| result.error_code).collect()
    };
    all_done(client.send_to_controller(0, request, codes)?.results.into_iter().map(|result| {
        let what = format!("user {}", result.user.as_str());
        let mut checked = check(&what, result.error_code, result.error_message.as_ref());
        if let Err(error) = &mut checked
            && error.is_denial()
        {
            error.message += ". Without credentials, run the command on a Gofka node's own \
                              machine, or in its container with docker exec";
        }
        checked
    }))
}
