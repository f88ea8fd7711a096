//! Settles the transactions that a loss of records interrupts, when an operator accepts that loss.
//!
//! The lost offsets may have held their markers. Their earlier records must then neither stay open
//! nor become a part of the producer's next transaction.

use std::ops::Range;

use gofka_core::ids::{Offset, ProducerEpoch, ProducerId, ProducerIdAndEpoch};
use gofka_core::record::BatchHeader;
use gofka_core::time::TimestampMs;

use super::replay::Replay;
use super::state::Damage;
use crate::error::StorageError;
use crate::log::Log;

/// The producer of the marker that ends a range of lost offsets. No cluster assigns this ID.
pub(super) const LOSS_PRODUCER: ProducerIdAndEpoch =
    ProducerIdAndEpoch { id: ProducerId(i64::MAX - 1), epoch: ProducerEpoch(0) };

/// What happens to the records of an interrupted transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    /// It was committed, so they become ordinary records.
    Keep,
    /// It was aborted, or nothing shows that it was committed.
    Remove,
}

/// The records of one transaction before a range of lost offsets.
#[derive(Clone, Debug)]
pub(super) struct Settlement {
    producer: ProducerId,
    pub(super) offsets: Range<Offset>,
    pub(super) outcome: Outcome,
}

impl Settlement {
    pub(super) fn covers(&self, header: &BatchHeader) -> bool {
        header.producer_id == self.producer
            && header.attributes.is_transactional()
            && !header.attributes.is_control()
            && self.offsets.contains(&header.base_offset)
    }
}

impl Log {
    /// Decides about each transaction that is open where damaged offsets begin.
    pub(super) fn settlements(&self) -> Result<Vec<Settlement>, StorageError> {
        let ranges = self.damaged_offsets();
        let Some((first, last)) = ranges.first().zip(ranges.last()) else { return Ok(Vec::new()) };

        let earlier = self.segments_up_to(first.start);
        let (mut replay, index) =
            Replay::from_snapshot(&self.dir, &earlier, self.has_gaps(), TimestampMs::NONE)?;
        for segment in &self.segments_up_to(last.end.plus(-1))[index..] {
            // A rebuild of the index may find that transactions are undecided.
            self.aborted_in(segment)?;
            replay.segment(segment, self.end_of(segment))?;
            replay.producers.note_high_watermark(segment.base);
        }

        let damage = self.damage.lock().clone();
        let mut settlements = Vec::new();
        for (producer, offsets) in replay.interrupted {
            if damage.contains(offsets.end)
                && let Some(outcome) = self.outcome(producer, &offsets, &damage)?
            {
                settlements.push(Settlement { producer, offsets, outcome });
            }
        }

        Ok(settlements)
    }

    /// `None` if the transaction needs no change, because its marker is intact or still to come.
    fn outcome(
        &self,
        producer: ProducerId,
        offsets: &Range<Offset>,
        damage: &Damage,
    ) -> Result<Option<Outcome>, StorageError> {
        if damage.is_undecided(offsets) {
            return Ok(Some(Outcome::Remove));
        }

        let aborted = self.find_aborted_ranges(offsets.start, offsets.start.plus(1))?;
        if let Some(aborted) = aborted.iter().find(|aborted| aborted.producer_id == producer) {
            return Ok(damage.contains(aborted.marker_offset).then_some(Outcome::Remove));
        }

        let writer = self.writer.lock();
        let mut open = writer.producers.open_transactions();
        let is_open = open.any(|(other, first)| other == producer && first <= offsets.start);
        Ok((!is_open).then_some(Outcome::Keep))
    }
}
