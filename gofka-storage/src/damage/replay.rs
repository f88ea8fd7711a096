//! Derives the producer state and the aborted transactions from verified batches.

use std::collections::HashMap;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use gofka_core::ids::{Offset, ProducerId};
use gofka_core::record::{BatchView, EndTransactionMarker};
use gofka_core::time::TimestampMs;

use super::intact::{IntactBatches, Item};
use super::state::Damage;
use crate::disk;
use crate::error::StorageError;
use crate::index::TxnEntry;
use crate::names;
use crate::producer_state::ProducerState;
use crate::segment::Segment;

/// A replay of consecutive segments.
pub(crate) struct Replay {
    pub(crate) producers: ProducerState,
    /// The offsets that it had to skip.
    pub(crate) damage: Damage,
    /// The transactions that were open before skipped offsets, with their records up to there.
    pub(crate) interrupted: Vec<(ProducerId, Range<Offset>)>,
    /// Of each open transaction, the first offset since the last skipped ones.
    open: HashMap<ProducerId, Offset>,
    /// `producers` includes the batches before this offset from the start.
    from: Offset,
    has_gaps: bool,
    now: TimestampMs,
}

impl Replay {
    pub(crate) fn new(
        producers: ProducerState,
        from: Offset,
        has_gaps: bool,
        now: TimestampMs,
    ) -> Self {
        Self {
            open: producers.open_transactions().collect(),
            producers,
            damage: Damage::default(),
            interrupted: Vec::new(),
            from,
            has_gaps,
            now,
        }
    }

    /// Starts at the last of `segments` that has a valid snapshot in `dir`, or else at the first
    /// one. Also returns the index of that segment.
    pub(crate) fn from_snapshot(
        dir: &Path,
        segments: &[Arc<Segment>],
        has_gaps: bool,
        now: TimestampMs,
    ) -> Result<(Self, usize), StorageError> {
        for (index, segment) in segments.iter().enumerate().rev() {
            let path = dir.join(names::file(segment.base, names::SNAPSHOT));
            if let Some(bytes) = disk::read_file(&path)?
                && let Ok(producers) = ProducerState::from_snapshot(&bytes, now)
            {
                return Ok((Self::new(producers, segment.base, has_gaps, now), index));
            }
        }

        Ok((Self::new(ProducerState::default(), Offset::ZERO, has_gaps, now), 0))
    }

    /// Replays the next segment, which ends at `end`, and returns its aborted transactions.
    pub(crate) fn segment(
        &mut self,
        segment: &Segment,
        end: Offset,
    ) -> Result<Vec<TxnEntry>, StorageError> {
        let mut aborted = Vec::new();

        let mut batches = IntactBatches::new(segment, end, self.has_gaps)?;
        while let Some(item) = batches.next_item()? {
            match item {
                Item::Batch(batch) if batch.header.base_offset >= self.from => {
                    aborted.extend(self.batch(&batch));
                }
                Item::Missing(offsets) if offsets.end > self.from => self.skip(offsets),
                Item::Batch(_) | Item::Missing(_) => {}
            }
        }

        Ok(aborted)
    }

    fn batch(&mut self, batch: &BatchView<'_>) -> Option<TxnEntry> {
        let header = &batch.header;
        let marker = EndTransactionMarker::of(header, batch.payload);
        if marker.is_some() {
            self.open.remove(&header.producer_id);
        } else if header.attributes.is_transactional() {
            self.open.entry(header.producer_id).or_insert(header.base_offset);
        }

        let completed = self.producers.replay(header, marker, self.now)?;
        let stable = self.producers.last_stable_offset_after(&completed);
        completed.aborted.then(|| TxnEntry::new(&completed, stable))
    }

    fn skip(&mut self, offsets: Range<Offset>) {
        let first_open = self.open.values().min().copied();
        let open = self.open.drain().map(|(producer, first)| (producer, first..offsets.start));
        self.interrupted.extend(open);

        self.damage.add_skipped(offsets, first_open);
    }
}
