//! Tells `gofka apply` whether a user has a certain password, in a tagged field of
//! DescribeUserScramCredentials.
//!
//! The client asks for the salt, which SCRAM shows to anybody, and then sends a digest of the key
//! that it has derived. Neither message contains anything to authenticate with.
//!
//! ACLs: those for changing the password.

use gofka_auth::sasl::{NOBODY, ScramMechanism};
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::tagged_fields::PASSWORD_CHECK;
use gofka_node::wire::error_parts;
use gofka_requests::{Outcome, RequestContext, permission};
use kafka_protocol::messages::DescribeUserScramCredentialsResponse;
use serde_json::{Value, json};

pub(super) fn respond(context: &RequestContext, field: &[u8]) -> Outcome {
    let response = DescribeUserScramCredentialsResponse::default();
    match check(context, field) {
        Ok(json) => context
            .now(&response.with_unknown_tagged_field(PASSWORD_CHECK, json.to_string().into())),
        Err(error) => {
            let code = error.code;
            let (number, message) = error_parts(error);
            let response = response.with_error_code(number).with_error_message(message);
            Outcome::Now(context.reply(&response).with_error(code))
        }
    }
}

fn check(context: &RequestContext, field: &[u8]) -> Result<Value, ApiError> {
    permission::on_credentials(context)?;
    let (user, mechanism, digest): (String, i8, Vec<u8>) =
        serde_json::from_slice(field).or(Err(ErrorCode::InvalidRequest))?;
    let mechanism = ScramMechanism::from_number(mechanism).ok_or(ErrorCode::InvalidRequest)?;
    let image = context.broker.controller.image();
    let credentials = image.users.get(&user).filter(|_| user != NOBODY);
    let Some(credential) = credentials.and_then(|credentials| credentials.get(&mechanism)) else {
        return Ok(json!([[], 0, false]));
    };
    let expected = mechanism.salted(&user, &credential.stored_key, 1);
    // Both are hashed again, so that the time of the comparison reveals nothing.
    let is_same = mechanism.salted(&user, &digest, 1) == mechanism.salted(&user, &expected, 1);
    Ok(json!([credential.salt, credential.iterations, is_same]))
}
