//! A record that is sent after another one was acknowledged has the higher offset.

use std::collections::BTreeMap;

use gofka_core::ids::Offset;

use super::{CheckResult, Invariant, holds};
use crate::fact::{Fact, Value};
use crate::history::History;
use crate::messages::PartitionId;

#[derive(Default)]
pub(super) struct OffsetsRiseInTime {
    highest: BTreeMap<PartitionId, Offset>,
    /// The highest offset that was acknowledged when a record was sent.
    before: BTreeMap<Value, Offset>,
}

impl Invariant for OffsetsRiseInTime {
    fn name(&self) -> &'static str {
        "offsets rise in real time"
    }

    fn hear(&mut self, fact: &Fact, _history: &History) -> CheckResult {
        match fact {
            Fact::Sent { partition, value } => {
                if let Some(highest) = self.highest.get(partition) {
                    self.before.insert(*value, *highest);
                }
                Ok(())
            }
            Fact::Acknowledged { partition, value, offset, .. } => {
                let highest = self.highest.entry(*partition).or_insert(*offset);
                *highest = (*highest).max(*offset);
                let before = self.before.remove(value);
                holds(before.is_none_or(|before| before < *offset), || {
                    format!("{value} is at {offset} of {partition}, sent after {before:?}")
                })
            }
            Fact::GivenUp { value, .. } => {
                self.before.remove(value);
                Ok(())
            }
            _ => Ok(()),
        }
    }
}
