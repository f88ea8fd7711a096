//! One producer: its epoch, its last five batches and its open transaction.

use gofka_core::ids::{Offset, ProducerEpoch, Sequence};
use gofka_core::record::{BatchHeader, EndTransactionMarker};
use gofka_core::time::TimestampMs;
use serde::{Deserialize, Serialize};

/// By default, no client retries a batch for longer. This is librdkafka's `message.timeout.ms`.
pub const PRODUCER_RETRY_TIME_MS: i64 = 300_000;

/// Batches remembered of each producer, as many as a client has in flight at most.
const BATCHES: usize = 5;

/// The metadata of one batch of a producer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct BatchMetadata {
    pub(crate) last_sequence: Sequence,
    pub(crate) last_offset: Offset,
    /// Last offset minus first offset.
    pub(crate) offset_delta: i32,
    /// The batch's largest timestamp.
    pub(crate) timestamp: TimestampMs,
}

impl BatchMetadata {
    pub(crate) fn first_offset(&self) -> Offset {
        self.last_offset.plus(-i64::from(self.offset_delta))
    }

    fn first_sequence(&self) -> Sequence {
        // Sequences live in 0..2^31, so that stepping back wraps as `plus` does.
        self.last_sequence.plus(self.offset_delta.wrapping_neg())
    }
}

/// The state of one producer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct ProducerEntry {
    pub(crate) epoch: ProducerEpoch,
    /// Of the coordinator that wrote its last marker; -1 before the first.
    pub(crate) coordinator_epoch: i32,
    /// Largest timestamp of its last batch or marker.
    pub(crate) last_timestamp: TimestampMs,
    /// The time of its last write. Not stored: after a restart, it is the time of the restart.
    pub(crate) last_seen: TimestampMs,
    /// It comes from a snapshot, and has not written since.
    pub(crate) is_restored: bool,
    pub(crate) current_txn_start: Option<Offset>,
    /// Its last marker. Not stored: it shows whether a marker came since a verification.
    pub(crate) last_marker: Offset,
    /// The number that its coordinator has given to that marker, or -1. Not stored, either.
    pub(crate) marker_number: i64,
    batches: [BatchMetadata; BATCHES],
    count: u8,
}

impl ProducerEntry {
    /// Whether it has written nothing for `time_ms`. After a restart, only its own timestamp tells.
    /// That can be wrong, so the producer first gets time to write again.
    pub(super) fn is_idle_for(&self, time_ms: i64, now: TimestampMs) -> bool {
        let unseen_ms = now.0 - self.last_seen.0;
        let looks_idle = self.is_restored
            && self.last_timestamp.0 >= 0
            && now.0 - self.last_timestamp.0 >= time_ms;

        unseen_ms >= time_ms || (looks_idle && unseen_ms >= PRODUCER_RETRY_TIME_MS)
    }

    pub(super) fn new(epoch: ProducerEpoch) -> Self {
        Self {
            epoch,
            coordinator_epoch: -1,
            last_marker: Offset::NONE,
            marker_number: -1,
            ..Self::default()
        }
    }

    /// The state after a batch, given the one before it.
    pub(crate) fn after(
        before: Option<&Self>,
        header: &BatchHeader,
        marker: Option<EndTransactionMarker>,
    ) -> Self {
        let mut next = before.copied().unwrap_or_else(|| Self::new(header.producer_epoch));
        if next.epoch != header.producer_epoch {
            next.epoch = header.producer_epoch;
            next.count = 0;
        }
        next.last_timestamp = header.max_timestamp;
        if header.attributes.is_control() {
            if let Some(marker) = marker {
                next.coordinator_epoch = marker.coordinator_epoch;
                next.current_txn_start = None;
                next.last_marker = header.base_offset;
            }
            return next;
        }
        next.push(BatchMetadata {
            last_sequence: header.last_sequence(),
            last_offset: header.last_offset(),
            offset_delta: header.last_offset_delta,
            timestamp: header.max_timestamp,
        });
        if header.attributes.is_transactional() && next.current_txn_start.is_none() {
            next.current_txn_start = Some(header.base_offset);
        }
        next
    }

    pub(super) fn push(&mut self, metadata: BatchMetadata) {
        if usize::from(self.count) == BATCHES {
            self.batches.rotate_left(1);
            self.count -= 1;
        }
        self.batches[usize::from(self.count)] = metadata;
        self.count += 1;
    }

    /// Takes over the batches of `earlier` where the last of them is the one known here.
    pub(super) fn restore_batches(&mut self, earlier: &Self) {
        let place = |metadata: &BatchMetadata| (metadata.last_offset, metadata.last_sequence);
        if self.epoch == earlier.epoch && self.last().map(place) == earlier.last().map(place) {
            (self.batches, self.count) = (earlier.batches, earlier.count);
        }
    }

    /// Its last batches, the oldest first.
    pub(super) fn batches(&self) -> &[BatchMetadata] {
        &self.batches[..usize::from(self.count)]
    }

    /// Its last batch.
    pub(crate) fn last(&self) -> Option<&BatchMetadata> {
        self.batches().last()
    }

    /// The batch with the same epoch and sequences, where it is one of the last five.
    pub(super) fn find_duplicate(&self, header: &BatchHeader) -> Option<BatchMetadata> {
        if header.producer_epoch != self.epoch || header.base_sequence == Sequence::NONE {
            return None;
        }
        let same = |metadata: &&BatchMetadata| {
            metadata.first_sequence() == header.base_sequence
                && metadata.last_sequence == header.last_sequence()
        };
        self.batches().iter().find(same).copied()
    }
}
