//! Records that a producer has abandoned may be in the log, but never after records of its next
//! epoch, which fence them.

use std::collections::BTreeMap;

use gofka_core::ids::{ProducerEpoch, ProducerId};

use super::{CheckResult, Invariant, holds};
use crate::fact::Fact;
use crate::history::History;
use crate::messages::PartitionId;

#[derive(Default)]
pub(super) struct FencedProducers {
    epochs: BTreeMap<(PartitionId, ProducerId), ProducerEpoch>,
}

impl Invariant for FencedProducers {
    fn name(&self) -> &'static str {
        "a fenced producer writes nothing"
    }

    fn hear(&mut self, fact: &Fact, history: &History) -> CheckResult {
        let Fact::Committed { node, partition, to, .. } = fact else { return Ok(()) };
        for batch in history.newly_committed(*node, *partition, *to) {
            let (id, epoch) = batch.producer;
            let before = self.epochs.insert((*partition, id), epoch);
            holds(before.is_none_or(|before| before <= epoch), || {
                format!("{id} writes {partition} in epoch {epoch}, after {before:?}")
            })?;
        }
        Ok(())
    }
}
