//! Every member of the ISR holds everything below the high watermark.

use super::{CheckResult, Invariant, holds};
use crate::fact::Fact;
use crate::history::History;

pub(super) struct InSyncReplicasHold;

impl Invariant for InSyncReplicasHold {
    fn name(&self) -> &'static str {
        "in-sync replicas hold what is committed"
    }

    fn hear(&mut self, fact: &Fact, history: &History) -> CheckResult {
        let Fact::Committed { node, partition, epoch, to, isr, .. } = fact else { return Ok(()) };
        // A former leader that does not know of its successor reports old members, which may have
        // left and started over since.
        if history.leader_epoch(*partition) > *epoch {
            return Ok(());
        }
        for member in isr {
            // A replica that has lost its power is a member until the controller notices.
            if history.has_lost(*member) {
                continue;
            }
            // Not every node knows yet which replicas were removed.
            let Some(log) = history.log(*member, *partition) else { continue };
            holds(log.end >= *to, || {
                format!("node {node} commits {partition} to {to}, {member} has {}", log.end)
            })?;
        }
        Ok(())
    }
}
