//! A broker that was taken out of an ISR as slow rejoins it only after its mark is gone, or where
//! fewer than two replicas are in sync without it.

use std::collections::BTreeSet;

use gofka_core::ids::NodeId;
use gofka_raft::MetadataImage;
use gofka_raft::record::MetadataRecord;

use super::{CheckResult, Invariant, holds};
use crate::fact::Fact;
use crate::history::History;
use crate::messages::PartitionId;

#[derive(Default)]
pub(super) struct SlowBrokersStayOut {
    removed: BTreeSet<(PartitionId, NodeId)>,
}

impl Invariant for SlowBrokersStayOut {
    fn name(&self) -> &'static str {
        "a slow broker stays out of the ISR"
    }

    fn hear(&mut self, fact: &Fact, history: &History) -> CheckResult {
        let Fact::Applied { index, metadata, .. } = fact else { return Ok(()) };
        let ((known, before), after) = (&history.metadata, &metadata.image);
        if *index != known + 1 {
            return Ok(());
        }
        self.removed.retain(|(_, node)| is_slow(after, *node));
        for record in metadata.records.iter() {
            let MetadataRecord::PartitionChange { topic, index, .. } = record else { continue };
            let (id, key) = (PartitionId { topic: *topic, index: *index }, (*topic, *index));
            let both = before.partition_by_id(key).zip(after.partition_by_id(key));
            let Some((old, new)) = both else { continue };
            for node in new.isr.iter().filter(|node| self.removed.remove(&(id, **node))) {
                holds(old.isr.len() < 2 || new.isr.len() <= 2, || {
                    format!("the slow node {node} has joined {:?} in {id}", old.isr)
                })?;
            }
            let left = old.isr.iter().filter(|node| !new.isr.contains(node));
            self.removed.extend(left.filter(|it| is_slow(after, **it)).map(|node| (id, *node)));
        }
        Ok(())
    }
}

fn is_slow(image: &MetadataImage, node: NodeId) -> bool {
    image.brokers.get(&node).is_some_and(|broker| broker.is_slow())
}
