//! SaslAuthenticate (36), versions 0-2: carries a client's SASL authentication bytes (KIP-152).
//!
//! Behaviour: during authentication, `net/sasl_exchange.rs` handles the request. At any
//! other time it fails with ILLEGAL_SASL_STATE, as in Kafka, and its payload is ignored.
//!
//! Version notes: 1 the session lifetime (KIP-368); 2 flexible.

use gofka_core::error::ErrorCode;
use gofka_requests::{Api, Outcome, RequestContext};
use kafka_protocol::messages::{SaslAuthenticateRequest, SaslAuthenticateResponse};
use kafka_protocol::protocol::StrBytes;

/// This API's entry in the API table.
pub const API: Api = Api::new::<SaslAuthenticateRequest>(0, 2);

/// Always rejects the request.
pub async fn handle(context: &RequestContext, _request: SaslAuthenticateRequest) -> Outcome {
    let code = ErrorCode::IllegalSaslState;
    let text = StrBytes::from_static_str(match context.connection.principal.get() {
        Some(_) => "SaslAuthenticate request received after successful authentication",
        None => "This listener does not use SASL authentication.",
    });
    let response = SaslAuthenticateResponse::default()
        .with_error_code(code.code())
        .with_error_message(Some(text));
    Outcome::Now(context.reply(&response).with_error(code))
}
