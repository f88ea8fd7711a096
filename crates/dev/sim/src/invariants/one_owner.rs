//! No partition has two owners in one generation of its group, and a member of an earlier
//! generation cannot commit.

use std::collections::{BTreeMap, BTreeSet};

use super::{CheckResult, Invariant, holds};
use crate::fact::Fact;
use crate::history::History;
use crate::messages::PartitionId;

#[derive(Default)]
pub(super) struct OneOwner {
    owners: BTreeMap<(PartitionId, i32), u32>,
    /// Clients that are about to commit in a generation that is over.
    late: BTreeSet<u32>,
}

impl OneOwner {
    fn is_over(&self, partition: PartitionId, generation: i32) -> bool {
        let later = (partition, generation + 1)..=(partition, i32::MAX);
        self.owners.range(later).next().is_some()
    }
}

impl Invariant for OneOwner {
    fn name(&self) -> &'static str {
        "one owner in each generation"
    }

    fn hear(&mut self, fact: &Fact, _history: &History) -> CheckResult {
        match fact {
            Fact::Owns { client, generation, partitions } => {
                for partition in partitions {
                    let owner = *self.owners.entry((*partition, *generation)).or_insert(*client);
                    holds(owner == *client, || {
                        format!("{owner} and {client} own {partition} in generation {generation}")
                    })?;
                }
            }
            Fact::Commits { client, generation, offsets } => {
                self.late.remove(client);
                if offsets.iter().any(|(partition, _)| self.is_over(*partition, *generation)) {
                    self.late.insert(*client);
                }
            }
            Fact::HasCommitted { client } => {
                return holds(!self.late.contains(client), || {
                    format!("client {client} commits in a generation that was over")
                });
            }
            _ => {}
        }
        Ok(())
    }
}
