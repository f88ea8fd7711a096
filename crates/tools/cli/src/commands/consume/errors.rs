//! Decides which of a consumer's errors are worth waiting out.

use std::time::{Duration, Instant};

use gofka_admin::clock;
use rdkafka::error::{KafkaError, RDKafkaErrorCode};

use crate::say;

/// How long the reader waits for records while a broker reports `UNKNOWN_SERVER_ERROR`.
const SERVER_ERROR_TIMEOUT: Duration = Duration::from_secs(60);

/// A time in which fetches fail with `UNKNOWN_SERVER_ERROR`, which is Kafka's code for every
/// failure of tiered storage.
#[derive(Default)]
pub(super) struct Outage {
    /// The first such error since the last record.
    pub(super) since: Option<Instant>,
    is_reported: bool,
}

impl Outage {
    /// Whether `error` belongs to an outage that is still worth waiting for.
    pub(super) fn may_end(&mut self, error: &KafkaError) -> bool {
        if error.rdkafka_error_code() != Some(RDKafkaErrorCode::Unknown) {
            return false;
        }
        if !std::mem::replace(&mut self.is_reported, true) {
            say("gofka: a broker cannot read the next records (UNKNOWN_SERVER_ERROR), possibly \
                 because the object store fails; still trying. Run gofka doctor to find the cause");
        }
        self.since.get_or_insert_with(clock::timer_now).elapsed() < SERVER_ERROR_TIMEOUT
    }
}

/// Whether librdkafka retries after this error by itself.
pub(super) fn passes(error: &KafkaError) -> bool {
    matches!(
        error.rdkafka_error_code(),
        Some(
            RDKafkaErrorCode::AllBrokersDown
                | RDKafkaErrorCode::BrokerTransportFailure
                | RDKafkaErrorCode::Resolve
                | RDKafkaErrorCode::OperationTimedOut
                // The reader of the output was slow; this member rejoins the group.
                | RDKafkaErrorCode::PollExceeded
        )
    )
}

pub(super) fn is_topic_missing(error: &KafkaError) -> bool {
    use RDKafkaErrorCode::{LeaderNotAvailable, UnknownPartition, UnknownTopicOrPartition};
    matches!(
        error.rdkafka_error_code(),
        Some(LeaderNotAvailable | UnknownPartition | UnknownTopicOrPartition)
    )
}

pub(super) fn is_group_denied(error: &KafkaError) -> bool {
    error.rdkafka_error_code() == Some(RDKafkaErrorCode::GroupAuthorizationFailed)
}
