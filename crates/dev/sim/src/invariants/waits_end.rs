//! After an outage, the partitions have leaders in time although a node stays down, unless only
//! that node is known to have all records.

use std::collections::BTreeSet;

use gofka_core::ids::PartitionIndex;

use super::{CheckResult, Invariant, holds};
use crate::fact::Fact;
use crate::history::History;
use crate::messages::PartitionId;

#[derive(Default)]
pub(super) struct WaitsEnd {
    /// The partitions that have got a leader since a process last ended.
    led: BTreeSet<PartitionId>,
}

impl Invariant for WaitsEnd {
    fn name(&self) -> &'static str {
        "a partition waits only as long as it must"
    }

    fn hear(&mut self, fact: &Fact, history: &History) -> CheckResult {
        match fact {
            Fact::Ended { .. } => self.led.clear(),
            Fact::Leads { partition, .. } => self.led.extend([*partition]),
            Fact::Deadline { expects_leaders } => {
                // Other topics may have been created during the outage.
                let topic = history.metadata.1.topic("topic-0").ok_or("there is no topic-0")?;
                for (index, now) in (0..).map(PartitionIndex).zip(&topic.partitions) {
                    let id = PartitionId { topic: topic.id, index };
                    let is_led = self.led.contains(&id) && now.leader.is_some();
                    holds(is_led == *expects_leaders, || format!("{id} has {now:?}"))?;
                }
            }
            _ => {}
        }
        Ok(())
    }
}
