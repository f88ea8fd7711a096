//! The offsets that a group has committed do not go back, and survive their coordinator.

use std::collections::BTreeMap;

use gofka_core::ids::Offset;

use super::{CheckResult, Invariant, holds};
use crate::fact::Fact;
use crate::history::History;
use crate::messages::PartitionId;

type Offsets = BTreeMap<PartitionId, Offset>;

/// Each topic has one group.
#[derive(Default)]
pub(super) struct CommittedOffsets {
    /// What a client is about to commit.
    under_way: BTreeMap<u32, Vec<(PartitionId, Offset)>>,
    committed: Offsets,
    /// What was committed when a client began to look it up.
    looked_up: BTreeMap<u32, Offsets>,
}

impl Invariant for CommittedOffsets {
    fn name(&self) -> &'static str {
        "committed offsets do not go back"
    }

    fn hear(&mut self, fact: &Fact, _history: &History) -> CheckResult {
        match fact {
            Fact::Commits { client, offsets, .. } => {
                self.under_way.insert(*client, offsets.clone());
            }
            Fact::HasCommitted { client } => {
                self.committed.extend(self.under_way.remove(client).into_iter().flatten());
            }
            Fact::LooksUp { client } => {
                self.looked_up.insert(*client, self.committed.clone());
            }
            Fact::Resumes { client, partition, offset } => {
                let known = self.looked_up.get(client).and_then(|known| known.get(partition));
                return holds(known.is_none_or(|known| known <= offset), || {
                    format!("client {client} resumes {partition} at {offset}, not at {known:?}")
                });
            }
            _ => {}
        }
        Ok(())
    }
}
