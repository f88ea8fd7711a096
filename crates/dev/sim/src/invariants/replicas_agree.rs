//! The logs of all replicas are the same, byte by byte, up to what each takes for committed.

use std::collections::BTreeMap;

use gofka_core::ids::{NodeId, Offset};

use super::{CheckResult, Invariant, holds};
use crate::fact::Fact;
use crate::history::History;
use crate::messages::PartitionId;

#[derive(Default)]
pub(super) struct ReplicasAgree {
    /// Up to where a log was compared since it was opened or cut.
    compared: BTreeMap<(NodeId, PartitionId), Offset>,
}

impl Invariant for ReplicasAgree {
    fn name(&self) -> &'static str {
        "replicas agree on what is committed"
    }

    fn hear(&mut self, fact: &Fact, history: &History) -> CheckResult {
        match fact {
            Fact::Opened { node, partition, .. } | Fact::Cut { node, partition, .. } => {
                self.compared.remove(&(*node, *partition));
                Ok(())
            }
            // Each replica is compacted at its own time.
            Fact::Committed { partition, .. } if history.compacted.contains(partition) => Ok(()),
            Fact::Committed { node, partition, to, .. } => {
                let compared = self.compared.insert((*node, *partition), *to);
                let mut compared = compared.unwrap_or(Offset::ZERO);
                let committed = history.committed(*partition);
                let log = history.log(*node, *partition).map_or(&[][..], |log| &log.batches);
                if let Some(first) = log.first().filter(|_| history.is_tiered(*partition)) {
                    // The earlier records are in the object store.
                    compared = compared.max(first.first);
                }
                let from = committed.partition_point(|batch| batch.last < compared);
                let own = log.partition_point(|batch| batch.last < compared);
                let both = committed[from..].iter().zip(&log[own..]);
                for (committed, own) in both.take_while(|(_, own)| own.last < *to) {
                    holds(committed == own, || {
                        let first = own.first;
                        format!("node {node} has something else at {first} of {partition}")
                    })?;
                }
                Ok(())
            }
            _ => Ok(()),
        }
    }
}
