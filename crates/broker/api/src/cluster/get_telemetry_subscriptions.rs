//! GetTelemetrySubscriptions (71), version 0: tells a client which metrics to push, and how often
//! (KIP-714).
//!
//! Behaviour: a client without an instance id is assigned one. If no subscription matches, no
//! metrics are requested and the client asks again in five minutes. Unlike Kafka, Gofka requests
//! cumulative values instead of deltas: Prometheus requires them, and a lost push loses no counts.
//!
//! ACLs: none.

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use gofka_core::ids::Uuid;
use gofka_core::record::Compression;
use gofka_node::telemetry::Client;
use gofka_requests::{Api, Outcome, RequestContext};
use kafka_protocol::messages::{
    GetTelemetrySubscriptionsRequest, GetTelemetrySubscriptionsResponse,
};

/// This API's entry in the API table.
pub const API: Api = Api::new::<GetTelemetrySubscriptionsRequest>(0, 0);

/// In order of preference: clients use the first codec that they support.
const CODECS: [Compression; 4] =
    [Compression::Zstd, Compression::Lz4, Compression::Gzip, Compression::Snappy];

/// Responds immediately.
pub async fn handle(
    context: &RequestContext,
    request: GetTelemetrySubscriptionsRequest,
) -> Outcome {
    let instance = Some(request.client_instance_id).filter(|id| !id.is_nil());
    let instance = instance.unwrap_or_else(Uuid::new_v4);
    let (telemetry, image) = (&context.broker.telemetry, context.broker.controller.image());
    let response = GetTelemetrySubscriptionsResponse::default();
    let wanted = telemetry.subscribe(&image, &client(context, instance), context.now.monotonic);
    let reply = match wanted {
        Err(code) => context.reply(&response.with_error_code(code.code())).with_error(code),
        Ok(wanted) => context.reply(
            &response
                .with_client_instance_id(instance)
                .with_subscription_id(wanted.id(instance))
                .with_accepted_compression_types(CODECS.map(|codec| codec as i8).into())
                .with_push_interval_ms(wanted.interval_ms)
                .with_telemetry_max_bytes(telemetry.bytes_max as i32)
                .with_requested_metrics(wanted.prefixes.into_iter().map(Into::into).collect()),
        ),
    };
    Outcome::Now(reply)
}

/// The client attributes that subscriptions are matched against.
pub(crate) fn client(context: &RequestContext, instance: Uuid) -> Client {
    let (name, version) = context.connection.software.get().cloned().unzip();
    let attributes = [
        context.client_id.as_deref().map(str::to_owned),
        Some(BASE64_URL_SAFE_NO_PAD.encode(instance)),
        name,
        version,
        Some(context.peer().ip().to_canonical().to_string()),
        Some(context.peer().port().to_string()),
    ];
    Client { instance, attributes }
}
