//! The rules of compaction for transactional records.
//!
//! A marker stays while any record of its transaction does: readers need it, and so does a log that
//! is opened without its producer snapshot. Then it expires like a tombstone, after
//! `delete.retention.ms`, together with its entry in the index of aborted transactions.

use super::rules::Rules;
use crate::error::StorageError;
use crate::log::Log;
use gofka_core::ids::{Offset, ProducerId};
use gofka_core::record::{BatchHeader, BatchView, EndTransactionMarker};
use std::collections::{HashMap, HashSet};

/// Aborted transactions: of each producer, first offset and marker, in their order.
#[derive(Default)]
pub(super) struct Aborted(HashMap<ProducerId, Vec<(Offset, Offset)>>);

impl Aborted {
    /// Whether a batch is of one.
    pub(super) fn has(&self, header: &BatchHeader) -> bool {
        header.attributes.is_transactional()
            && self.0.get(&header.producer_id).is_some_and(|txns| {
                let at = txns.partition_point(|(_, marker)| *marker < header.base_offset);
                txns.get(at).is_some_and(|(first, _)| *first <= header.base_offset)
            })
    }
}

impl Log {
    /// The aborted transactions that begin below `up_to`.
    pub(super) fn aborted(&self, up_to: Offset) -> Result<Aborted, StorageError> {
        let mut aborted = Aborted::default();
        for segment in self.all_segments() {
            for entry in self.aborted_in(&segment)? {
                if entry.first_offset < up_to {
                    let txns = aborted.0.entry(entry.producer_id).or_default();
                    txns.push((entry.first_offset, entry.last_offset));
                }
            }
        }
        Ok(aborted)
    }
}

/// What compaction does with a marker.
pub(super) enum MarkerAction {
    Stays,
    /// It goes once its time is over, which begins now.
    GoesLater,
    Goes,
}

/// Producers that have something in the log since their last marker, as far as a run has read.
#[derive(Clone, Default)]
pub(super) struct OpenProducers(HashSet<ProducerId>);

impl OpenProducers {
    /// Takes a batch of records into account.
    pub(super) fn read(&mut self, header: &BatchHeader) {
        if header.attributes.is_transactional() {
            self.0.insert(header.producer_id);
        }
    }

    /// Decides on a control batch.
    pub(super) fn end(&mut self, rules: &Rules, batch: &BatchView<'_>) -> MarkerAction {
        let header = &batch.header;
        if EndTransactionMarker::parse(batch.payload).is_none() {
            return MarkerAction::Stays;
        }
        let has_records = self.0.remove(&header.producer_id);
        // A producer's last marker preserves its epoch.
        let last_records = rules.producers.get(&header.producer_id);
        let is_last =
            last_records.is_some_and(|last| last.batch_end.max(last.marker) <= header.base_offset);
        let is_at_end = header.next_offset() == rules.sealed_end;
        if has_records || is_last || is_at_end {
            MarkerAction::Stays
        } else if !header.attributes.has_delete_horizon() {
            MarkerAction::GoesLater
        } else if rules.has_expired(header) {
            MarkerAction::Goes
        } else {
            MarkerAction::Stays
        }
    }
}
