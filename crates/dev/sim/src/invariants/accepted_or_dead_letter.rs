//! In the end, each record of a queue was accepted by a member, or has its dead letter.

use std::collections::BTreeSet;

use gofka_core::ids::{Offset, PartitionIndex};

use super::{CheckResult, Invariant, holds};
use crate::fact::Fact;
use crate::history::History;
use crate::messages::PartitionId;

#[derive(Default)]
pub(super) struct AcceptedOrDeadLetter {
    dealt_with: BTreeSet<(PartitionId, Offset)>,
}

impl Invariant for AcceptedOrDeadLetter {
    fn name(&self) -> &'static str {
        "a queue loses nothing"
    }

    fn hear(&mut self, fact: &Fact, _history: &History) -> CheckResult {
        match fact {
            Fact::Unlocks { term, offset, accepts: true } => {
                self.dealt_with.insert((term.partition, *offset));
            }
            Fact::DeadLetters { partition, offsets } => {
                self.dealt_with.extend(offsets.iter().map(|offset| (*partition, *offset)));
            }
            _ => {}
        }
        Ok(())
    }

    fn finish(&mut self, history: &History) -> CheckResult {
        let queue = self.dealt_with.first().map(|(partition, _)| partition.topic);
        let Some(topic) = queue.and_then(|id| history.metadata.1.topic_by_id(id)) else {
            return Ok(());
        };
        for index in (0..topic.partitions.len() as i32).map(PartitionIndex) {
            let partition = PartitionId { topic: topic.id, index };
            for offset in (0..history.committed_end(partition).0).map(Offset) {
                holds(self.dealt_with.contains(&(partition, offset)), || {
                    format!("nobody has dealt with {offset} of {partition}")
                })?;
            }
        }
        Ok(())
    }
}
