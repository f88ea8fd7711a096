//! Requests about Gofka's own certificates and ports, which the Kafka protocol does not cover.
//!
//! Used by `gofka user add`, `cert`, `listener`, `cluster invite` and `doctor`.

use gofka_client::Connection;
use gofka_client::blocking::Client;
use gofka_core::error::ErrorCode;
use gofka_core::security::{PlainAccess, SecurityRequest, SecurityStatus};
use gofka_core::tagged_fields::SECURITY;
use kafka_protocol::messages::AlterUserScramCredentialsRequest;

use crate::{Error, Result};

/// The broker's response; `None` if it does not support these requests, like Apache Kafka.
pub fn try_request(
    connection: &mut Connection,
    request: &SecurityRequest,
) -> Result<Option<SecurityStatus>> {
    if !connection.supports::<AlterUserScramCredentialsRequest>(0) {
        return Ok(None);
    }
    let json = serde_json::to_vec(request).expect("plain texts and numbers");
    let request = AlterUserScramCredentialsRequest::default();
    let response = connection.call(0, &request.with_unknown_tagged_field(SECURITY, json.into()))?;
    let Some(json) = response.unknown_tagged_fields.get(&SECURITY) else { return Ok(None) };
    let reported: Result<SecurityStatus, String> = serde_json::from_slice(json)
        .map_err(|_| format!("cannot parse the response from {}", connection.address()))?;
    let code = response.results.first().and_then(|result| ErrorCode::from_code(result.error_code));
    reported.map(Some).map_err(|message| Error { code, message })
}

/// The node's status, unless it has none or does not show it to this client.
pub fn visible_status(connection: &mut Connection) -> Option<SecurityStatus> {
    try_request(connection, &SecurityRequest::Describe).ok().flatten()
}

/// Whether the cluster refuses unauthenticated clients of other machines, or all of them.
pub fn is_closed(connection: &mut Connection) -> bool {
    visible_status(connection).is_some_and(|status| status.plain != PlainAccess::Open)
}

/// Like `try_request`, for a command that works only with Gofka.
pub fn query(client: &mut Client, request: &SecurityRequest) -> Result<SecurityStatus> {
    let connection = client.any();
    Ok(try_request(connection, request)?.ok_or_else(|| {
        let address = connection.address();
        format!(
            "the broker at {address} does not issue its own certificates; this command \
             needs a newer version of Gofka"
        )
    })?)
}
