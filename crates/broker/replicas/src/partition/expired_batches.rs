//! Warns of produced records that are already older than `retention.ms`.
//!
//! Retention counts from a record's timestamp, so such records can be deleted before anybody has
//! read them. They are accepted, as in Kafka.

use std::sync::atomic::Ordering;

use gofka_core::config::TopicConfig;
use gofka_core::record::BatchHeader;
use gofka_core::time::TimestampMs;
use gofka_node::log;

use super::replica::Partition;

/// With a shorter retention, an ordinary delay of the producer would cause the warning.
const AGE_MIN_MS: u64 = 60_000;

impl Partition {
    /// Warns once for each partition, until the next start.
    #[inline]
    pub(super) fn check_age(&self, header: &BatchHeader, config: &TopicConfig, now: TimestampMs) {
        let timestamp = header.max_timestamp;
        let age_ms = timestamp.age_ms(now);

        // A negative timestamp means that the records have none.
        if age_ms > AGE_MIN_MS && timestamp.0 >= 0 {
            self.warn_if_expired(timestamp, age_ms, config);
        }
    }

    #[cold]
    fn warn_if_expired(&self, timestamp: TimestampMs, age_ms: u64, config: &TopicConfig) {
        let is_expired = config.retention().ms.is_some_and(|limit| age_ms > limit);

        if is_expired && !self.has_warned_of_age.swap(true, Ordering::Relaxed) {
            log::warn!(
                partition = %self.name(), timestamp = timestamp.0,
                "a producer has sent records whose timestamps are older than retention.ms, so \
                 retention can delete them within minutes. Check that the timestamps are in \
                 milliseconds, and that the clocks of the producer and of this node are right. To \
                 keep old records, raise retention.ms"
            );
        }
    }
}
