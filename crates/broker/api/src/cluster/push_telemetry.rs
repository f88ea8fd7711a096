//! PushTelemetry (72), version 0: receives client metrics for this broker's metrics page (KIP-714).
//!
//! Behaviour: accepts one push per interval, and a final push when the client terminates. A push
//! for an outdated subscription gets UNKNOWN_SUBSCRIPTION_ID, and the client then requests the new
//! subscription. `telemetry.max.bytes` limits the size both before and after decompression.
//!
//! ACLs: none.

use gofka_core::error::ErrorCode;
use gofka_node::telemetry::Push;
use gofka_requests::{Api, Outcome, RequestContext};
use kafka_protocol::messages::{PushTelemetryRequest, PushTelemetryResponse};

use super::get_telemetry_subscriptions::client;

/// This API's entry in the API table.
pub const API: Api = Api::new::<PushTelemetryRequest>(0, 0);

/// Kafka reserves these ids and never assigns them.
const RESERVED_IDS: [u128; 2] = [0, 1];

/// Responds immediately.
pub async fn handle(context: &RequestContext, request: PushTelemetryRequest) -> Outcome {
    let instance = request.client_instance_id;
    let push = Push {
        subscription: request.subscription_id,
        terminating: request.terminating,
        compression: request.compression_type,
        metrics: &request.metrics,
    };
    let taken = if RESERVED_IDS.contains(&instance.as_u128()) {
        Err(ErrorCode::InvalidRequest)
    } else {
        let (image, now) = (context.broker.controller.image(), context.now.monotonic);
        context.broker.telemetry.take(&image, &client(context, instance), push, now)
    };
    let code = taken.err().unwrap_or(ErrorCode::None);
    let response = PushTelemetryResponse::default().with_error_code(code.code());
    Outcome::Now(context.reply(&response).with_error(code))
}
