//! What became of the records that `gofka produce` has sent, and why some were not written.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use gofka_admin::mirror_copies::{self, CopyState};
use gofka_admin::{ConnectionSettings, clock, fail};
use parking_lot::Mutex;
use rdkafka::ClientContext;
use rdkafka::config::RDKafkaLogLevel;
use rdkafka::error::{KafkaError, RDKafkaErrorCode};
use rdkafka::producer::{DeliveryResult, Producer as _, ProducerContext, ThreadedProducer};

use crate::{Stop, librdkafka, quorum_loss, say};

/// The interval between checks for undelivered records.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);
/// The delay before rejected records are reported to the user.
pub(crate) const REPORT_DELAY: Duration = Duration::from_secs(1);

/// The delivery results of the records that were sent.
#[derive(Default)]
pub(crate) struct Deliveries {
    pub(crate) sent: AtomicU64,
    response: AtomicU64,
    pub(crate) refused: AtomicU64,
    pub(crate) first_reason: Mutex<Option<KafkaError>>,
    /// The latest client error, which may not have affected any record.
    failures: Mutex<Option<String>>,
    is_received: AtomicBool,
    access: Option<ConnectionSettings>,
    topic: String,
}

impl Deliveries {
    pub(crate) fn new(access: &ConnectionSettings, topic: &str) -> Self {
        Self { access: Some(access.clone()), topic: topic.to_owned(), ..Self::default() }
    }

    /// Why the topic refuses writes, if it is a copy. librdkafka drops the broker's message.
    fn read_only_reason(&self) -> Option<String> {
        let topic = &self.topic;
        let mut client = self.access.as_ref()?.connect().ok()?;
        let copy = mirror_copies::query(client.any()).remove(topic)?;
        let mirror = &copy.mirror;
        let advice = if copy.state == CopyState::Stopping {
            format!(
                "it accepts writes after its cut-over, which gofka mirror describe {mirror} shows"
            )
        } else {
            format!(
                "write to the source ({}), or cut over with gofka mirror stop {mirror} --topics \
                 {topic}",
                copy.source
            )
        };
        Some(format!("topic {topic} is a read-only copy of mirror {mirror}; {advice}"))
    }
}

impl ClientContext for Deliveries {
    fn log(&self, _: RDKafkaLogLevel, _: &str, _: &str) {}

    /// If records are pending, tells the user immediately that all brokers are down.
    fn error(&self, error: KafkaError, reason: &str) {
        let is_alone = error.rdkafka_error_code() == Some(RDKafkaErrorCode::AllBrokersDown);
        let response = self.response.load(Ordering::Relaxed);
        let waits = self.sent.load(Ordering::Relaxed) > response;
        if is_alone && waits && !self.is_received.swap(true, Ordering::Relaxed) {
            say(&format!("gofka: {reason}; still trying"));
        }
        *self.failures.lock() = Some(reason.to_owned());
    }
}

impl ProducerContext for Deliveries {
    type DeliveryOpaque = ();

    fn delivery(&self, result: &DeliveryResult<'_>, (): ()) {
        self.response.fetch_add(1, Ordering::Relaxed);
        if let Err((why, _)) = result {
            self.refused.fetch_add(1, Ordering::Relaxed);
            self.first_reason.lock().get_or_insert_with(|| why.clone());
        }
    }
}

pub(crate) type Producer = ThreadedProducer<Deliveries>;

/// Waits until every record is acknowledged or has failed. If that takes long, tells the user why,
/// and what happens meanwhile.
pub(crate) fn finish(producer: &Producer, meanwhile: &str) -> Result<(), Stop> {
    let deliveries = producer.context();
    let since = clock::timer_now();
    let mut is_received = false;
    while producer.in_flight_count() > 0 {
        // May return early, on a signal or with a slow broker.
        let _ = producer.flush(FLUSH_TIMEOUT);
        if let Some(access) =
            deliveries.access.as_ref().filter(|_| since.elapsed() > 2 * REPORT_DELAY)
        {
            quorum_loss::report(access);
        }
        // Without a known error, the topic lookup may be in progress; the final result will show.
        let is_known = deliveries.failures.lock().is_some();
        let delay = REPORT_DELAY * if is_known { 2 } else { 10 };
        if !is_received && since.elapsed() > delay {
            is_received = true;
            let failure = deliveries.failures.lock().take();
            let why = failure.or_else(|| deliveries.read_only_reason());
            let why = why.unwrap_or("no response so far".to_owned());
            let left = producer.in_flight_count();
            say(&format!("gofka: {left} records are not acknowledged yet ({why}); {meanwhile}"));
        }
    }
    match (deliveries.refused.load(Ordering::Relaxed), &*deliveries.first_reason.lock()) {
        (0, _) | (_, None) => Ok(()),
        (refused, Some(why)) => {
            let sent = deliveries.sent.load(Ordering::Relaxed);
            let why = cause(producer, why);
            fail!("{refused} of {sent} records were not written: {why}")
        }
    }
}

/// Why a record failed. After a fatal error, librdkafka reports only that it purged the record.
pub(crate) fn cause(producer: &Producer, error: &KafkaError) -> String {
    use RDKafkaErrorCode::{ClusterAuthorizationFailed, Fatal, PurgeInflight, PurgeQueue};
    let follows = matches!(error.rdkafka_error_code(), Some(Fatal | PurgeQueue | PurgeInflight));
    match producer.client().fatal_error().filter(|_| follows) {
        // A broker refuses a producer ID with this code if the user may write to no topic at all.
        Some((ClusterAuthorizationFailed, _)) => "this user has no Write permission on any topic; \
             an administrator can grant it with gofka acl add (CLUSTER_AUTHORIZATION_FAILED)"
            .to_owned(),
        Some((_, reason)) => format!("the producer has stopped: {reason}"),
        None if error.rdkafka_error_code() == Some(RDKafkaErrorCode::PolicyViolation) => {
            producer.context().read_only_reason().unwrap_or_else(|| plain(error))
        }
        None => plain(error),
    }
}

/// The error message, with advice.
fn plain(error: &KafkaError) -> String {
    use RDKafkaErrorCode::{MessageSizeTooLarge, UnknownPartition, UnknownTopicOrPartition};
    match error.rdkafka_error_code() {
        Some(RDKafkaErrorCode::MessageTimedOut) => {
            "no broker acknowledged the records in time; run gofka cluster status and gofka \
             doctor to find the cause"
                .to_owned()
        }
        Some(RDKafkaErrorCode::InvalidRecord) => {
            "the broker rejected the records as invalid; records in a compacted topic need a key \
             (set one with -k or -K), and a topic with schema.validation needs --schema or \
             --key-schema with one of its subjects"
                .to_owned()
        }
        Some(RDKafkaErrorCode::InvalidTimestamp) => {
            "the record timestamp differs from the broker's clock by more than the topic's \
             message.timestamp settings allow"
                .to_owned()
        }
        Some(RDKafkaErrorCode::InvalidTopic) => {
            "the topic name is not valid, or only the broker may write to this topic".to_owned()
        }
        Some(RDKafkaErrorCode::PolicyViolation) => {
            "the topic refuses writes, as a mirror's read-only copy does; write to the mirror's \
             source, or cut over with gofka mirror stop --topics (POLICY_VIOLATION)"
                .to_owned()
        }
        Some(MessageSizeTooLarge) => "the record is too large; raise the producer's limit with \
            -X message.max.bytes=N and the topic's limit with its max.message.bytes setting"
            .to_owned(),
        Some(RDKafkaErrorCode::QueueFull) => {
            "the record is too large for the producer's buffer; raise the limit with -X \
             queue.buffering.max.kbytes=N"
                .to_owned()
        }
        Some(UnknownTopicOrPartition | RDKafkaErrorCode::UnknownTopic) => {
            "the topic does not exist; create it with gofka topic create".to_owned()
        }
        Some(UnknownPartition) => {
            "the topic has no such partition; add partitions with gofka topic alter --partitions N"
                .to_owned()
        }
        _ => librdkafka::plain(error),
    }
}
