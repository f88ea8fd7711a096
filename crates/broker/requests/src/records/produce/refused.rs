//! Refuses the batches that an idempotent producer has sent behind a refused one.
//!
//! The cause of a retriable error can end between two requests that are in flight. The second batch
//! would then get OUT_OF_ORDER_SEQUENCE_NUMBER, at which librdkafka takes a new epoch and writes
//! its unacknowledged batches of all partitions again. A log that does not know the producer would
//! even accept the second batch, and then never the first.

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, Ordering};

use gofka_core::error::ErrorCode;
use gofka_core::ids::{ProducerIdAndEpoch, Sequence, Uuid};
use gofka_core::record::BatchHeader;
use gofka_core::time::TimestampMs;
use gofka_core::topic_name;
use kafka_protocol::messages::produce_response::TopicProduceResponse;
use parking_lot::Mutex;

/// A connection remembers this many partitions. It forgets all of them to make room for more.
const PARTITIONS_MAX: usize = 1_024;
/// No batch is in flight for this long, so a connection then forgets its refusals.
const KEPT_MS: i64 = 120_000;

/// The refusals of one connection, between its requests.
#[derive(Debug, Default)]
pub struct RefusedBatches {
    is_any: AtomicBool,
    refusals: Mutex<Refusals>,
}

/// The last batch of each partition, if it got a retriable error.
#[derive(Debug, Default)]
pub(super) struct Refusals {
    all: Option<HashMap<Key, Refusal>>,
    newest: TimestampMs,
}

/// A request has either the name or the ID of a topic.
#[derive(Debug, PartialEq, Eq, Hash)]
struct Key {
    topic: String,
    topic_id: Uuid,
    partition: i32,
}

#[derive(Debug)]
struct Refusal {
    producer: ProducerIdAndEpoch,
    next_sequence: Sequence,
    error: ErrorCode,
}

impl RefusedBatches {
    /// The refusals, for the request that appends now.
    pub(super) fn take(&self, now: TimestampMs) -> Refusals {
        if !self.is_any.load(Ordering::Relaxed) {
            return Refusals::default();
        }

        self.is_any.store(false, Ordering::Relaxed);
        let refusals = std::mem::take(&mut *self.refusals.lock());

        if now.0 - refusals.newest.0 < KEPT_MS { refusals } else { Refusals::default() }
    }

    /// Keeps the refusals for the next request.
    pub(super) fn keep(&self, refusals: &mut Refusals) {
        if refusals.all.as_ref().is_some_and(|all| !all.is_empty()) {
            *self.refusals.lock() = std::mem::take(refusals);
            self.is_any.store(true, Ordering::Relaxed);
        }
    }
}

impl Refusals {
    /// The error of the partition's last batch, if `records` directly follow that batch.
    ///
    /// Another broker may have accepted that batch since. The producer then retries once in vain.
    #[inline]
    pub(super) fn take_error(
        &mut self,
        topic: &TopicProduceResponse,
        partition: i32,
        records: &[u8],
    ) -> Option<ErrorCode> {
        let refusal = self.all.as_mut()?.remove(&Key::new(topic, partition))?;
        let header = BatchHeader::parse(records).ok()?;

        let follows =
            header.producer() == refusal.producer && header.base_sequence == refusal.next_sequence;
        follows.then_some(refusal.error)
    }

    /// Notes that `records` were refused.
    #[cold]
    pub(super) fn add(
        &mut self,
        (topic, partition): (&TopicProduceResponse, i32),
        records: &[u8],
        error: ErrorCode,
        now: TimestampMs,
    ) {
        let Ok(header) = BatchHeader::parse(records) else { return };
        let is_idempotent = header.base_sequence != Sequence::NONE;
        if !is_idempotent || !is_transient(error) || topic.name.len() > topic_name::LENGTH_MAX {
            return;
        }

        self.newest = now;
        let all = self.all.get_or_insert_default();
        if all.len() >= PARTITIONS_MAX {
            all.clear();
        }

        let next_sequence = header.last_sequence().plus(1);
        let refusal = Refusal { producer: header.producer(), next_sequence, error };
        all.insert(Key::new(topic, partition), refusal);
    }
}

impl Key {
    fn new(topic: &TopicProduceResponse, partition: i32) -> Self {
        Self { topic: topic.name.to_string(), topic_id: topic.topic_id, partition }
    }
}

/// Whether a producer sends the same batch again after this error.
fn is_transient(error: ErrorCode) -> bool {
    matches!(
        error,
        ErrorCode::NotLeaderOrFollower
            | ErrorCode::UnknownTopicOrPartition
            | ErrorCode::UnknownTopicId
            | ErrorCode::NotEnoughReplicas
            | ErrorCode::KafkaStorageError
            | ErrorCode::ThrottlingQuotaExceeded
            | ErrorCode::ConcurrentTransactions
    )
}
