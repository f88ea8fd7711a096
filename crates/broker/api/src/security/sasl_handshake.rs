//! SaslHandshake (17), versions 0-1: a client starts SASL authentication.
//!
//! Behaviour: on SASL listeners, `net/sasl_exchange.rs` handles the request. On other
//! listeners, or in a session that never expires, it fails with ILLEGAL_SASL_STATE, as in Kafka.
//! Clients treat that error as fatal and report it, whereas they retry forever after a closed
//! connection. The broker logs the setting to change.

use gofka_auth::sasl::Mechanism;
use gofka_core::error::ErrorCode;
use gofka_requests::{Api, Outcome, RequestContext};
use kafka_protocol::messages::{SaslHandshakeRequest, SaslHandshakeResponse};

/// This API's entry in the API table.
pub const API: Api = Api::new::<SaslHandshakeRequest>(0, 1);

/// Always rejects the request.
pub async fn handle(context: &RequestContext, request: SaslHandshakeRequest) -> Outcome {
    let problem = format_args!(
        "client {:?} tried to authenticate with SASL ({}), but this listener does not use SASL: \
         set the client's security.protocol to PLAINTEXT, or to SSL if the listener uses TLS",
        context.client_shown(),
        mechanism(request.mechanism.as_str()),
    );
    context.broker.hints.warn(context.now.monotonic, context.peer(), problem);
    let code = ErrorCode::IllegalSaslState;
    let response = SaslHandshakeResponse::default().with_error_code(code.code());
    Outcome::Now(context.reply(&response).with_error(code))
}

/// The mechanism name to log. Unknown names come from the client and are never logged.
fn mechanism(name: &str) -> &str {
    Mechanism::of(name).map_or("SASL", Mechanism::name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_known_mechanisms_are_shown() {
        assert_eq!(["PLAIN", "x\ny", ""].map(mechanism), ["PLAIN", "SASL", "SASL"]);
    }
}
