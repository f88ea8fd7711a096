//! Finds out whether a user has a certain password, without changing it. Setting the same password
//! again would close the user's connections and end its metrics token.

use gofka_auth::sasl::{ALLOWED_ITERATIONS, ScramCredential};
use gofka_client::blocking::{Client, wait};
use gofka_client::{Connection, Credentials, Mechanism};
use gofka_core::tagged_fields::PASSWORD_CHECK;
use kafka_protocol::messages::DescribeUserScramCredentialsRequest;

use super::scram::MECHANISMS;
use crate::{ConnectionSettings, Result, check};

/// A credential's salt and iterations, and whether the digest in the request matches it.
type Checked = (Vec<u8>, i32, bool);

/// `None` if the broker cannot compare passwords, and its listener does not offer SCRAM either.
pub(crate) fn has_password(
    client: &mut Client,
    access: &ConnectionSettings,
    user: &str,
    password: &str,
) -> Result<Option<bool>> {
    for mechanism in MECHANISMS {
        let Some((salt, iterations, _)) = query(client, user, mechanism as i8, &[])? else {
            return authenticates(client, access, user, password);
        };
        if !ALLOWED_ITERATIONS.contains(&iterations) {
            return Ok(Some(false));
        }
        let salted = mechanism.salted(password, &salt, iterations);
        let credential = ScramCredential::new(mechanism, &salted, salt, iterations);
        let digest = mechanism.salted(user, &credential.stored_key, 1);
        if !matches!(query(client, user, mechanism as i8, &digest)?, Some((.., true))) {
            return Ok(Some(false));
        }
    }
    Ok(Some(true))
}

/// `None` if the broker does not know the query.
fn query(client: &mut Client, user: &str, mechanism: i8, digest: &[u8]) -> Result<Option<Checked>> {
    let json = serde_json::json!([user, mechanism, digest]).to_string();
    let request = DescribeUserScramCredentialsRequest::default()
        .with_unknown_tagged_field(PASSWORD_CHECK, json.into());
    let response = client.any().call(0, &request)?;
    let what = format!("comparing the password of user {user}");
    check(&what, response.error_code, response.error_message.as_ref())?;
    let json = response.unknown_tagged_fields.get(&PASSWORD_CHECK);
    Ok(json.and_then(|json| serde_json::from_slice(json).ok()))
}

fn authenticates(
    client: &mut Client,
    access: &ConnectionSettings,
    user: &str,
    password: &str,
) -> Result<Option<bool>> {
    let mut verdict = None;
    for mechanism in MECHANISMS.map(Mechanism::Scram) {
        if !client.any().mechanisms.iter().any(|offered| offered == mechanism.name()) {
            continue;
        }
        let mut config = access.config();
        config.credentials =
            Some(Credentials { mechanism, user: user.to_owned(), password: password.to_owned() });
        let mut connection = wait(Connection::open(&config, client.any().address(), true))?;
        match wait(connection.authenticate()) {
            Ok(()) => verdict = Some(true),
            Err(gofka_client::Error::Authentication { .. }) => return Ok(Some(false)),
            Err(error) => return Err(error.into()),
        }
    }
    Ok(verdict)
}
