//! A transactional copier processes each record exactly once, whatever fails: each record has one
//! copy, without a gap.

use std::collections::{BTreeMap, BTreeSet};

use gofka_core::ids::Offset;

use super::{CheckResult, Invariant, holds};
use crate::fact::{Fact, Value};
use crate::history::History;
use crate::messages::PartitionId;

#[derive(Default)]
pub(super) struct CopiedExactlyOnce {
    of: BTreeMap<Value, (PartitionId, Offset)>,
    /// The copies that consumers were shown.
    copies: BTreeMap<(PartitionId, Offset), BTreeSet<Value>>,
}

impl Invariant for CopiedExactlyOnce {
    fn name(&self) -> &'static str {
        "each record is copied exactly once"
    }

    fn hear(&mut self, fact: &Fact, _history: &History) -> CheckResult {
        match fact {
            Fact::Copies { value, of, .. } => {
                self.of.insert(*value, *of);
            }
            Fact::ReadCommitted { values, .. } => {
                for value in values {
                    let Some(of) = self.of.get(value) else { continue };
                    let copies = self.copies.entry(*of).or_default();
                    copies.insert(*value);
                    holds(copies.len() == 1, || {
                        format!("{} of {} is copied as {copies:?}", of.1, of.0)
                    })?;
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn finish(&mut self, history: &History) -> CheckResult {
        let mut ends: BTreeMap<PartitionId, Offset> = BTreeMap::new();
        for (partition, offset) in self.copies.keys() {
            ends.insert(*partition, *offset);
        }
        for (partition, end) in ends {
            for batch in history.committed(partition).iter().filter(|batch| batch.last <= end) {
                for (_, offset) in batch.values.iter().zip(batch.first.0..) {
                    let is_there = self.copies.contains_key(&(partition, Offset(offset)));
                    holds(is_there, || format!("{offset} of {partition} is not copied"))?;
                }
            }
        }
        Ok(())
    }
}
