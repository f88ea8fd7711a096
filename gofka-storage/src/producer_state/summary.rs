//! The producers in a log's summary. Unlike a snapshot, it has all their recent batches.

use gofka_core::ids::ProducerId;
use gofka_core::time::TimestampMs;
use serde::{Deserialize, Serialize};

use super::{BatchMetadata, ProducerEntry, ProducerState};

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ProducerSummary {
    snapshot: Vec<u8>,
    /// Of the producers that have more than one.
    batches: Vec<(ProducerId, Vec<BatchMetadata>)>,
}

impl ProducerSummary {
    pub(crate) fn new(state: &ProducerState) -> Self {
        let several = state.producers.iter().filter(|(_, entry)| entry.batches().len() > 1);
        Self {
            snapshot: state.to_snapshot(),
            batches: several.map(|(id, entry)| (*id, entry.batches().to_vec())).collect(),
        }
    }

    /// Every producer counts as last seen at `now`.
    pub(crate) fn to_state(&self, now: TimestampMs) -> Option<ProducerState> {
        let mut state = ProducerState::from_snapshot(&self.snapshot, now).ok()?;
        for (id, batches) in &self.batches {
            let entry = state.producers.get_mut(id)?;
            let mut earlier = ProducerEntry::new(entry.epoch);
            for batch in batches {
                earlier.push(*batch);
            }
            entry.restore_batches(&earlier);
        }
        Some(state)
    }
}
