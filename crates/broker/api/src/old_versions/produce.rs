//! Produce, versions 0-2: converts each partition's messages to one batch.
//!
//! Messages that are not converted go to the handler as they are. It refuses them like any invalid
//! batch, after its other checks, and the response then gets the conversion's error.

use std::collections::HashMap;
use std::fmt::Display;

use bytes::Bytes;
use gofka_auth::authorizer::{Operation, ResourceType};
use gofka_core::error::ErrorCode;
use gofka_core::record::{BatchError, BatchRejection, OldMessage, batch_from_messages};
use gofka_node::audit;
use gofka_requests::{Outcome, RequestContext, UndecodableBody, decode};
use gofka_wire::messages::old::produce::{ProduceRequest, ProduceResponse};
use kafka_protocol::messages::TopicName;

use super::call::Call;
use super::workspace::{self, Workspace};

/// Old clients report this error as an unknown one.
const INVALID_RECORD_HINT: &str = "a record is invalid. A compacted topic needs keys, and one \
                                   with schema.validation needs a registered schema";

/// The errors of conversions, by topic and partition.
type Errors = HashMap<(TopicName, i32), ErrorCode>;

pub(super) async fn handle(
    call: Call,
    body: Bytes,
    mut workspace: Workspace<'_>,
) -> Result<Outcome, UndecodableBody> {
    let body_bytes = body.len();
    let mut request: ProduceRequest = decode(call.old_version, body)?;
    let (errors, converted_bytes) = convert(&call.context, &mut request, &mut workspace).await;

    let encoded_bytes = body_bytes + converted_bytes;
    workspace.reserve(encoded_bytes).await;
    let encoded = workspace::run(encoded_bytes, || call.encode(&request));
    drop(request);

    let context = call.context.clone();
    let translation = call.translation(move |response| set_errors(&context, response, &errors));
    call.exchange(encoded, translation).await
}

/// Replaces the messages in `request` by batches. Also returns the size of those.
async fn convert(
    context: &RequestContext,
    request: &mut ProduceRequest,
    workspace: &mut Workspace<'_>,
) -> (Errors, usize) {
    let now = context.now.wall;
    let mut errors = Errors::new();
    let mut converted_bytes = 0;

    for topic in &mut request.topic_data {
        if !context.is_allowed(Operation::Write, ResourceType::Topic, topic.name.as_str()) {
            continue;
        }

        for data in &mut topic.partition_data {
            // As in Kafka, an old request may also carry a current batch.
            let is_old = |records: &&mut Bytes| OldMessage::parse(records).is_some();
            let Some(records) = data.records.as_mut().filter(is_old) else { continue };

            let converted = if workspace.is_spent() {
                Err(BatchError::TooLarge { limit: workspace::REQUEST_BYTES_MAX })
            } else {
                let conversion = |limit| batch_from_messages(records, now, limit);
                workspace.convert(records.len(), conversion).await
            };

            match converted {
                Ok(batch) => {
                    workspace.keep(batch.len());
                    converted_bytes += batch.len();
                    *records = batch;
                }
                Err(error) => {
                    warn(context, &topic.name, &error);
                    let code = BatchRejection::from(error).error;
                    errors.insert((topic.name.clone(), data.index), code);
                }
            }
        }
    }
    (errors, converted_bytes)
}

/// These versions have no field for the reason.
fn warn(context: &RequestContext, topic: &TopicName, error: &dyn Display) {
    let problem = format_args!(
        "refused messages of client {:?} for topic {:?}, which are in a format from before Kafka \
         0.11: {error}",
        context.client_shown(),
        audit::shown(topic.as_str()),
    );
    context.broker.hints.warn(context.now.monotonic, context.peer(), problem);
}

fn set_errors(context: &RequestContext, response: &mut ProduceResponse, errors: &Errors) {
    for topic in &mut response.responses {
        for partition in &mut topic.partition_responses {
            if partition.error_code != ErrorCode::InvalidRecord.code() {
                continue;
            }

            match errors.get(&(topic.name.clone(), partition.index)) {
                Some(error) => partition.error_code = error.code(),
                None => warn(context, &topic.name, &INVALID_RECORD_HINT),
            }
        }
    }
}
