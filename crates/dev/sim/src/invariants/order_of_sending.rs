//! For each producer and partition, the order of sending is the order in the log.

use std::collections::BTreeMap;

use gofka_core::ids::{ProducerEpoch, ProducerId};

use super::{CheckResult, Invariant, holds};
use crate::fact::{Fact, Value};
use crate::history::History;
use crate::messages::PartitionId;

#[derive(Default)]
pub(super) struct OrderOfSending {
    last: BTreeMap<(PartitionId, (ProducerId, ProducerEpoch)), Value>,
}

impl Invariant for OrderOfSending {
    fn name(&self) -> &'static str {
        "the log has the order of sending"
    }

    fn hear(&mut self, fact: &Fact, history: &History) -> CheckResult {
        let Fact::Committed { node, partition, to, .. } = fact else { return Ok(()) };
        for batch in history.newly_committed(*node, *partition, *to) {
            for value in &batch.values {
                let before = self.last.insert((*partition, batch.producer), *value);
                holds(before.is_none_or(|before| before < *value), || {
                    format!("{value} comes after {before:?} in {partition}")
                })?;
            }
        }
        Ok(())
    }
}
