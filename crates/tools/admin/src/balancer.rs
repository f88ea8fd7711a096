//! Sends requests to Gofka's balancer, in a tagged field of AlterPartitionReassignments.

use gofka_auth::authorizer::Operation;
use gofka_balance::{Request, Response};
use gofka_client::blocking::Client;
use gofka_client::{CHANGE_MS, Connection, text};
use gofka_core::error::ErrorCode;
use gofka_core::tagged_fields::BALANCING;
use kafka_protocol::messages::AlterPartitionReassignmentsRequest;

use crate::{Result, check_operation, fail};

/// The broker's response; `None` if the broker has no balancer, like Apache Kafka.
pub fn try_request(connection: &mut Connection, request: Request) -> Result<Option<Response>> {
    if !connection.supports::<AlterPartitionReassignmentsRequest>(0) {
        return Ok(None);
    }
    let json = serde_json::to_vec(&request).expect("names and numbers");
    let carrier = AlterPartitionReassignmentsRequest::default().with_timeout_ms(CHANGE_MS);
    let response =
        connection.call(0, &carrier.with_unknown_tagged_field(BALANCING, json.into()))?;
    let Some(json) = response.unknown_tagged_fields.get(&BALANCING) else { return Ok(None) };
    let result: Result<Response, (i16, Option<String>)> = serde_json::from_slice(json)
        .map_err(|_| format!("cannot parse the response from {}", connection.address()))?;
    let (code, message) = match result {
        Ok(response) => return Ok(Some(response)),
        Err(error) => error,
    };
    let what = match request {
        Request::Decommission { node, .. } => format!("cannot decommission node {node}"),
        Request::KeepNode(node) => format!("cannot keep node {node}"),
        _ => "balancing".to_owned(),
    };
    let explained = [ErrorCode::InvalidRequest, ErrorCode::PolicyViolation];
    if let Some(why) = message.as_ref().filter(|_| explained.iter().any(|it| it.code() == code)) {
        return fail!("{what}: {why}");
    }
    let operation = if request.is_change() { Operation::Alter } else { Operation::Describe };
    check_operation(operation, &what, code, message.as_deref().map(text).as_ref()).map(|()| None)
}

/// Like `try_request`, for a request that only Gofka can serve.
pub fn query(client: &mut Client, request: Request) -> Result<Response> {
    let connection = client.any();
    Ok(try_request(connection, request)?.ok_or_else(|| {
        format!(
            "the broker at {} has no balancer of its own, which needs Gofka 0.3.0 or later; use \
             gofka partition list --moving and gofka partition cancel instead",
            connection.address()
        )
    })?)
}
