//! A partition has one leader in each epoch, epochs only rise, and the leader is in sync.

use std::collections::BTreeMap;
use std::rc::Rc;

use gofka_core::ids::{LeaderEpoch, NodeId};
use gofka_raft::MetadataImage;

use super::{CheckResult, Invariant, holds};
use crate::fact::Fact;
use crate::history::History;
use crate::messages::PartitionId;

#[derive(Default)]
pub(super) struct OneLeader {
    leaders: BTreeMap<(PartitionId, LeaderEpoch), NodeId>,
    last: (usize, Rc<MetadataImage>),
}

impl Invariant for OneLeader {
    fn name(&self) -> &'static str {
        "one leader for each epoch"
    }

    fn hear(&mut self, fact: &Fact, _history: &History) -> CheckResult {
        match fact {
            Fact::Leads { node, partition, epoch, .. } => {
                let first = *self.leaders.entry((*partition, *epoch)).or_insert(*node);
                holds(first == *node, || {
                    format!("{first} and {node} lead {partition} in epoch {epoch}")
                })
            }
            Fact::Applied { index, metadata, .. } if *index > self.last.0 => {
                let before =
                    std::mem::replace(&mut self.last, (*index, Rc::clone(&metadata.image)));
                compare(&before.1, &metadata.image)
            }
            _ => Ok(()),
        }
    }
}

fn compare(before: &MetadataImage, now: &MetadataImage) -> CheckResult {
    for topic in now.topics.values() {
        for (index, partition) in topic.partitions.iter().enumerate() {
            let is_in_sync = partition.leader.is_none_or(|leader| partition.isr.contains(&leader));
            let earlier = before.topic_by_id(topic.id).and_then(|old| old.partitions.get(index));
            let rises = earlier.is_none_or(|earlier| {
                let new_leader = partition.leader != earlier.leader;
                partition.partition_epoch >= earlier.partition_epoch
                    && partition.leader_epoch >= earlier.leader_epoch
                    && (!new_leader || partition.leader_epoch > earlier.leader_epoch)
            });
            holds(is_in_sync && rises, || {
                format!("{}-{index} was {earlier:?} and is {partition:?}", topic.name)
            })?;
        }
    }
    Ok(())
}
