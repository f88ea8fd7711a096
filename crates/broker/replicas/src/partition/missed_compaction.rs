//! A follower that has been away while its leader compacted the records that it lacks (ADR 44).
//!
//! The leader may have removed a tombstone or an abort marker whose records the follower still has.
//! These would then count again, so the follower first replaces its segments. While it copies them,
//! the other replicas keep their tombstones and markers.

use std::sync::atomic::Ordering;

use bytes::Bytes;
use gofka_core::error::ErrorCode;
use gofka_core::ids::Offset;
use gofka_core::record::split;
use gofka_core::replica::{Following, LeaderResponse};
use gofka_core::time::TimestampMs;
use gofka_node::log;
use gofka_storage::Recopy;

use super::partitions::Partitions;
use super::replica::Partition;

/// Longer than the pauses between the reads of one repair.
const REPAIR_PAUSE_MAX_MS: i64 = 10_000;

impl Partitions {
    /// Whether a replica of `partition` is online, but outside the ISR.
    pub(super) fn has_lagging_replica(&self, partition: &Partition) -> bool {
        let image = self.applied().borrow().clone();
        let name = partition.name();

        let known = image.partition(name.topic.as_str(), name.partition);
        known.is_some_and(|known| known.out_of_sync().any(|node| image.is_live(node)))
    }
}

impl Partition {
    /// Keeps the tombstones while another broker repairs its replica from this one.
    pub fn note_repair_read(&self, now: TimestampMs) {
        self.log.keep_tombstones_until(TimestampMs(now.0 + REPAIR_PAUSE_MAX_MS));
    }

    /// Whether the leader's `records` have to wait until a repair has replaced the segments.
    pub(super) fn check_outdated(
        &self,
        asked: &Following,
        answer: &LeaderResponse,
        records: &Bytes,
        now: TimestampMs,
    ) -> bool {
        if self.has_missed_compaction(asked, answer, records, now) {
            log::warn!(partition = %self.name(),
                "copying a compacted replica again, because it may be older than \
                 delete.retention.ms, and have records whose tombstones the leader has removed");
            self.recopy_segments(Recopy::Outdated);
        }

        self.log.is_outdated()
    }

    /// True at most once until the follower has caught up.
    fn has_missed_compaction(
        &self,
        asked: &Following,
        answer: &LeaderResponse,
        records: &Bytes,
        now: TimestampMs,
    ) -> bool {
        let end = asked.position.offset;
        if answer.error != ErrorCode::None || answer.diverging.is_some() {
            return false;
        }
        if answer.high_watermark <= end {
            self.expects_gaps.store(false, Ordering::Relaxed);
            return false;
        }

        if asked.log_start == end {
            self.expects_gaps.store(true, Ordering::Relaxed);
        }
        if self.expects_gaps.load(Ordering::Relaxed)
            || !self.log.has_gaps()
            || self.following().is_none_or(|current| current.position != asked.position)
            || !has_gap(end, records)
        {
            return false;
        }

        self.expects_gaps.store(true, Ordering::Relaxed);
        self.log.is_older_than_tombstones(now)
    }
}

/// Whether compaction has removed any record from `from` up to the end of `records`.
fn has_gap(from: Offset, records: &Bytes) -> bool {
    let mut next = from;
    for batch in split(records.clone()).unwrap_or_default() {
        let header = batch.header;
        if header.base_offset > next || header.record_count <= header.last_offset_delta {
            return true;
        }
        next = header.next_offset();
    }

    false
}

#[cfg(test)]
mod tests {
    use crate::partition::testing::NODE;
    use crate::partition::testing_pair::{BOTH, pair};

    #[tokio::test]
    async fn a_live_replica_outside_the_isr_is_lagging() {
        for (isr, is_lagging) in [(&BOTH[..], false), (&[NODE], true)] {
            let (leader, _follower) = pair("page-cache", isr).await;
            assert_eq!(leader.partitions.has_lagging_replica(&leader.partition(0)), is_lagging);
        }
    }
}
