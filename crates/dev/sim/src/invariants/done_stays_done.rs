//! A record is not delivered again once its acceptance or rejection was acknowledged. Only a former
//! leader that does not know of its successor may still do that.

use std::collections::BTreeMap;

use gofka_core::ids::{LeaderEpoch, Offset};

use super::{CheckResult, Invariant, holds};
use crate::fact::Fact;
use crate::history::History;
use crate::messages::PartitionId;

#[derive(Default)]
pub(super) struct DoneStaysDone {
    done: BTreeMap<(PartitionId, Offset), LeaderEpoch>,
}

impl Invariant for DoneStaysDone {
    fn name(&self) -> &'static str {
        "what a queue is done with stays so"
    }

    fn hear(&mut self, fact: &Fact, _history: &History) -> CheckResult {
        match fact {
            Fact::DoneWith { term, offsets } => {
                self.done.extend(offsets.iter().map(|it| ((term.partition, *it), term.epoch)));
            }
            Fact::Locks { term, offsets, .. } => {
                let asked = (term.partition, offsets.start)..(term.partition, offsets.end);
                for ((_, offset), epoch) in self.done.range(asked) {
                    holds(term.epoch < *epoch, || {
                        format!("{offset} of {term} was done with in epoch {epoch}")
                    })?;
                }
            }
            _ => {}
        }
        Ok(())
    }
}
