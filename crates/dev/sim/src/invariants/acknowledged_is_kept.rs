//! Every acknowledged record is read once the faults have healed. A violation is found earlier if a
//! partition gets a leader that lacks the record.

use std::collections::{BTreeMap, BTreeSet};

use gofka_core::ids::{LeaderEpoch, Offset};

use super::{CheckResult, Invariant, holds};
use crate::fact::{Fact, Value};
use crate::history::History;
use crate::messages::PartitionId;

#[derive(Default)]
pub(super) struct AcknowledgedIsKept {
    read: BTreeSet<Value>,
    /// Up to where each epoch has committed a partition.
    committed: BTreeMap<(PartitionId, LeaderEpoch), Offset>,
}

impl Invariant for AcknowledgedIsKept {
    fn name(&self) -> &'static str {
        "what was acknowledged is kept"
    }

    fn hear(&mut self, fact: &Fact, _history: &History) -> CheckResult {
        match fact {
            Fact::Read { batches, .. } => {
                self.read.extend(batches.iter().flat_map(|batch| &batch.values));
                Ok(())
            }
            Fact::Committed { partition, epoch, to, isr, .. } if !isr.is_empty() => {
                self.committed.insert((*partition, *epoch), *to);
                Ok(())
            }
            Fact::Leads { node, partition, epoch, end } => {
                // One that was stopped may begin to lead when others do already.
                let earlier = (*partition, LeaderEpoch(0))..(*partition, *epoch);
                let committed = self.committed.range(earlier).map(|(_, end)| *end).max();
                let committed = committed.unwrap_or(Offset::ZERO);
                holds(committed <= *end, || {
                    format!("{partition} is committed to {committed}, its leader {node} has {end}")
                })
            }
            _ => Ok(()),
        }
    }

    fn finish(&mut self, history: &History) -> CheckResult {
        let topics = &history.metadata.1;
        let stays = |partition: &PartitionId| topics.topic_by_id(partition.topic).is_some();
        let mut all = history.acknowledged.iter();
        let lost =
            all.find(|(value, (partition, _))| !self.read.contains(value) && stays(partition));
        match lost {
            None => Ok(()),
            Some((value, (partition, offset))) => {
                Err(format!("nobody can read {value} of {partition}, acknowledged at {offset}"))
            }
        }
    }
}
