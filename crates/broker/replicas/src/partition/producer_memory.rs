//! Keeps the state of idempotent producers within `client.state.max.bytes` (ADR 46).
//!
//! Near the limit, idle producers expire early. At the limit, a leader refuses new producers, and
//! somewhat later also those that are only new to the partition. A producer that is active, or has
//! an open transaction, always stays.
//!
//! A transaction is refused by its coordinator instead. Once it has a partition, its marker adds
//! the producer there, whether it could write or not.

use std::sync::atomic::Ordering;

use gofka_core::config::broker_setting;
use gofka_core::error::ErrorCode;
use gofka_core::ids::{ProducerId, Sequence};
use gofka_core::record::{BatchHeader, BatchRejection};
use gofka_core::time::TimestampMs;
use gofka_node::log;
use gofka_node::state_budget::{GROWTH_PERCENT_MAX, StateBudget};
use gofka_storage::PRODUCER_RETRY_TIME_MS;

use super::partitions::Partitions;
use super::producer_budget::ProducerBudget;
use super::replica::Partition;

/// From this percentage of the limit on, idle producers expire early.
const EARLY_EXPIRY_PERCENT: usize = 75;
/// For this long, the batches that were in flight behind a refused one cannot overtake it.
const IN_FLIGHT_MS: i64 = 10_000;

const NO_MEMORY: &str = "the broker has no memory left for the state of new idempotent producers. \
                         Reuse producers, add memory, or raise client.state.max.bytes";

impl Partition {
    /// Refuses a client's batch if it would add a producer for which there is no memory.
    pub(super) fn check_producer_memory(
        &self,
        header: &BatchHeader,
        is_established: bool,
        now: TimestampMs,
    ) -> Result<(), BatchRejection> {
        if header.producer_id == ProducerId::NONE || header.attributes.is_transactional() {
            return Ok(());
        }

        let ProducerBudget { bytes, refused_at_ms } = &*self.shared.producer_budget;
        let is_full = bytes.has_reached(if is_established { GROWTH_PERCENT_MAX } else { 100 });
        let may_overtake = header.base_sequence > Sequence(0)
            && (now.0 - refused_at_ms.load(Ordering::Relaxed)).abs() < IN_FLIGHT_MS;
        if !(is_full || may_overtake) || self.log.knows_producer(header.producer_id) {
            return Ok(());
        }

        if is_full {
            refused_at_ms.store(now.0, Ordering::Relaxed);
        }
        Err(BatchRejection::new(ErrorCode::ThrottlingQuotaExceeded, NO_MEMORY))
    }

    /// The budget of the producers in all partitions of this broker.
    pub fn producer_state_budget(&self) -> &StateBudget {
        &self.shared.producer_budget.bytes
    }

    /// To be called after the number of producers may have changed.
    pub(super) fn count_producers(&self) {
        self.producer_share.set(self.log.producer_bytes());
    }
}

impl Partitions {
    /// Applies `producer.id.expiration.ms`.
    pub(super) fn expire_producers(&self) {
        let expiration_ms = self.number_now(broker_setting::PRODUCER_ID_EXPIRATION_MS);
        self.expire_producers_after(expiration_ms.unwrap_or(i64::MAX), self.now().wall);
    }

    pub(super) fn has_many_producers(&self) -> bool {
        self.producer_budget().bytes.has_reached(EARLY_EXPIRY_PERCENT)
    }

    pub(super) fn expire_producers_early(&self) {
        let count = self.expire_producers_after(PRODUCER_RETRY_TIME_MS, self.now().wall);
        if count > 0 {
            log::info!(
                count,
                "expired the state of producers that were idle for five minutes, because it is \
                 close to client.state.max.bytes"
            );
        }
    }

    fn expire_producers_after(&self, expiration_ms: i64, now: TimestampMs) -> usize {
        let mut count = 0;
        for partition in self.snapshot().here() {
            count += partition.log.expire_producers(now, expiration_ms);
            partition.count_producers();
        }
        count
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::partition::AppendOptions;
    use crate::partition::testing::{Fixture, NOW, idempotent};

    #[tokio::test]
    async fn no_batch_overtakes_one_that_was_refused() {
        let fixture = Fixture::with_topic(1).await;
        let partition = fixture.partition(0);
        let append = |producer, sequence| {
            let options = AppendOptions::client(NOW, true);
            let appended = partition.append(idempotent(producer, sequence, 1), options);
            appended.map(drop).map_err(|refused| refused.error)
        };
        append(1, 0).unwrap();

        let others = fixture.partitions.producer_budget().bytes.share();
        others.set(usize::MAX - partition.log().producer_bytes());
        assert_eq!(append(2, 0), Err(ErrorCode::ThrottlingQuotaExceeded));
        append(1, 1).unwrap();

        drop(others);
        assert_eq!(append(2, 1), Err(ErrorCode::ThrottlingQuotaExceeded));
        append(2, 0).unwrap();
        append(2, 1).unwrap();

        let later = TimestampMs(NOW.0 + PRODUCER_RETRY_TIME_MS);
        assert_eq!(fixture.partitions.expire_producers_after(PRODUCER_RETRY_TIME_MS, later), 2);
        assert_eq!(partition.log().producer_bytes(), 0);
    }
}
