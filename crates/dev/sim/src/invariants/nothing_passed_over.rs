//! A group reads every record at least once: what it commits, one of its members has read.

use std::collections::{BTreeMap, BTreeSet};

use gofka_core::ids::Offset;

use super::{CheckResult, Invariant, holds};
use crate::fact::Fact;
use crate::history::History;
use crate::messages::PartitionId;

#[derive(Default)]
pub(super) struct NothingPassedOver {
    members: BTreeSet<u32>,
    /// Everything below was read by members of the partition's group.
    read: BTreeMap<PartitionId, Offset>,
}

impl Invariant for NothingPassedOver {
    fn name(&self) -> &'static str {
        "a group passes nothing over"
    }

    fn hear(&mut self, fact: &Fact, _history: &History) -> CheckResult {
        match fact {
            Fact::LooksUp { client } => {
                self.members.insert(*client);
            }
            Fact::Read { client, partition, from, batches, .. }
                if self.members.contains(client) =>
            {
                let read = self.read.entry(*partition).or_default();
                if let Some(last) = batches.last().filter(|_| *from <= *read) {
                    *read = (*read).max(last.last.plus(1));
                }
            }
            Fact::Commits { client, offsets, .. } => {
                for (partition, offset) in offsets {
                    let read = self.read.get(partition).copied().unwrap_or_default();
                    holds(*offset <= read, || {
                        format!("client {client} commits {partition} to {offset}, read to {read}")
                    })?;
                }
            }
            _ => {}
        }
        Ok(())
    }
}
