//! Queries about a log's producers and their open transactions.
//!
//! Called by the server's `partition/` and handlers, and at each scrape of metrics.

use crate::error::AppendError;
use crate::log::Log;
use crate::producer_state::{ProducerStatus, VerificationGuard};
use gofka_core::ids::{ProducerId, ProducerIdAndEpoch, Sequence};
use gofka_core::time::TimestampMs;
use std::sync::atomic::Ordering;

impl Log {
    /// Forgets the producers that have been idle for `expiration_ms`, and returns their number.
    pub fn expire_producers(&self, now: TimestampMs, expiration_ms: i64) -> usize {
        let mut writer = self.writer.lock();
        let before = writer.producers.len();

        writer.producers.expire(now, expiration_ms);
        self.publish_producers(&writer);
        before - writer.producers.len()
    }

    /// Whether the log has the state of `producer`.
    pub fn knows_producer(&self, producer: ProducerId) -> bool {
        self.writer.lock().producers.contains(producer)
    }

    /// The memory for the state of all producers. Lock-free.
    pub fn producer_bytes(&self) -> usize {
        self.published.producer_bytes.load(Ordering::Relaxed)
    }

    /// How many producers the log knows.
    pub fn producer_count(&self) -> usize {
        self.writer.lock().producers.len()
    }

    /// The highest id that the log knows and a cluster may have given to a producer.
    pub fn highest_producer_id(&self) -> Option<ProducerId> {
        self.writer.lock().producers.highest_id()
    }

    /// The present state of the transaction of `producer` in this log.
    pub fn verification_guard(&self, producer: ProducerIdAndEpoch) -> VerificationGuard {
        self.writer.lock().producers.verification_guard(producer)
    }

    /// Notes that a batch of `producer` from `first` on waits for the verification of its
    /// transaction. No later batch is accepted before it.
    pub fn expect_in_transaction(&self, producer: ProducerIdAndEpoch, first: Sequence) {
        self.writer.lock().producers.expect(producer, first);
    }

    /// An error where that has ended since it was verified with `guard`, or its producer is fenced.
    pub fn check_transaction(&self, guard: VerificationGuard) -> Result<(), AppendError> {
        self.writer.lock().producers.check_guard(guard.producer, guard)
    }

    /// Every producer that the log knows.
    pub fn active_producers(&self) -> Vec<ProducerStatus> {
        self.writer.lock().producers.describe()
    }

    /// Whether an open transaction's producer last wrote before `limit`. Lock-free if none is open.
    pub fn has_late_transaction(&self, limit: TimestampMs) -> bool {
        self.published.first_unstable.load(Ordering::Acquire) != i64::MAX
            && self.writer.lock().producers.has_late_transaction(limit)
    }
}
