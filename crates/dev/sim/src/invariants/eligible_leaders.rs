//! The ISR and the ELR follow KIP-966: they contain only replicas and are disjoint, and no eligible
//! leader lacks a committed record.

use gofka_raft::TopicImage;

use super::{CheckResult, Invariant, holds};
use crate::fact::Fact;
use crate::history::History;

#[derive(Default)]
pub(super) struct EligibleLeaders {
    checked: usize,
}

impl Invariant for EligibleLeaders {
    fn name(&self) -> &'static str {
        "eligible leaders miss nothing"
    }

    fn hear(&mut self, fact: &Fact, history: &History) -> CheckResult {
        match fact {
            Fact::Applied { index, metadata, .. } if *index > self.checked => {
                self.checked = *index;
                metadata.image.topics.values().try_for_each(|topic| in_order(topic))
            }
            Fact::Committed { partition, to, isr, .. } if !isr.is_empty() => {
                let image = &history.metadata.1;
                let topic = image.topic_by_id(partition.topic);
                let state = topic.and_then(|it| it.partitions.get(partition.index.0 as usize));
                let eligible = state.map_or(&[][..], |state| &state.elr);
                for node in eligible.iter().filter(|node| !history.has_lost(**node)) {
                    let Some(log) = history.log(*node, *partition) else { continue };
                    holds(log.end >= *to, || {
                        format!("{partition} is committed to {to}, {node} has {}", log.end)
                    })?;
                }
                Ok(())
            }
            _ => Ok(()),
        }
    }
}

fn in_order(topic: &TopicImage) -> CheckResult {
    for (index, partition) in topic.partitions.iter().enumerate() {
        let mut all = partition.isr.iter().chain(&partition.elr);
        let strange = all.clone().any(|node| !partition.replicas.contains(node));
        let twice = partition.isr.iter().any(|node| partition.elr.contains(node));
        let lost = partition.leader.is_none()
            && all.next().is_none()
            && partition.last_known_elr.is_empty();
        holds(!strange && !twice && !lost, || format!("{}-{index} has {partition:?}", topic.name))?;
    }
    Ok(())
}
