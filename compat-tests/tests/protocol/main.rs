//! Tests of Kafka's protocol with raw requests: recorded responses, settings and hostile input.

mod hostile;
mod hostile_answers;
mod large_requests;
mod old_requests;
mod old_versions;
mod requests;
mod rights;
mod settings;
mod telemetry;
