//! The accumulated state for the invariants: the contents of each log, and the committed records.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use gofka_core::ids::{LeaderEpoch, NodeId, Offset};
use gofka_raft::MetadataImage;

use crate::fact::{End, Fact, Value, Written};
use crate::messages::PartitionId;
use crate::store_fact::{Objects, StoreFact};
use crate::time::Moment;

#[derive(Default)]
pub(crate) struct History {
    /// When the newest fact came.
    pub(crate) now: Moment,
    logs: BTreeMap<(NodeId, PartitionId), ReplicaLog>,
    committed: BTreeMap<PartitionId, Vec<Written>>,
    /// Partitions of which a replica was compacted: their logs differ by what is not needed.
    pub(crate) compacted: BTreeSet<PartitionId>,
    /// Where each acknowledged record is.
    pub(crate) acknowledged: BTreeMap<Value, (PartitionId, Offset)>,
    /// The newest metadata that any node has, and the number of its log entries.
    pub(crate) metadata: (usize, Rc<MetadataImage>),
    /// When the share group was last done with a record.
    pub(crate) queue_moved_at: Moment,
    /// The objects of each partition after its last commit.
    stored: BTreeMap<PartitionId, Rc<Objects>>,
    /// How often leaders have downloaded records for consumers.
    pub(crate) downloads: u64,
    /// Nodes whose machine has lost its power, and that do not have everything again; with the
    /// registration that was in force then.
    lost_by: BTreeMap<NodeId, i64>,
}

/// A log as its node has written it.
#[derive(Clone, Debug, Default)]
pub(crate) struct ReplicaLog {
    pub(crate) batches: Vec<Written>,
    pub(crate) end: Offset,
    /// Everything below is on the disk.
    pub(crate) safe: Offset,
    /// It was synced since it was opened.
    pub(crate) was_synced: bool,
    /// The machine has lost its power since: what was not synced may be gone.
    pub(crate) is_in_doubt: bool,
    /// Records were taken out of its middle.
    pub(crate) is_compacted: bool,
}

impl ReplicaLog {
    fn cut(&mut self, end: Offset) {
        self.batches.retain(|batch| batch.last < end);
        self.end = end;
        self.safe = self.safe.min(end);
    }
}

impl History {
    pub(crate) fn log(&self, node: NodeId, partition: PartitionId) -> Option<&ReplicaLog> {
        self.logs.get(&(node, partition))
    }

    /// Whether the machine of `node` has lost records that it does not have again.
    pub(crate) fn has_lost(&self, node: NodeId) -> bool {
        self.lost_by.contains_key(&node)
    }

    /// Whether a machine other than that of `node` has lost records that it does not have again.
    pub(crate) fn others_have_lost(&self, node: NodeId) -> bool {
        self.lost_by.keys().any(|other| *other != node)
    }

    /// The newest epoch in which a partition has had a leader.
    pub(crate) fn leader_epoch(&self, partition: PartitionId) -> LeaderEpoch {
        let topic = self.metadata.1.topic_by_id(partition.topic);
        let known = topic.and_then(|topic| topic.partitions.get(partition.index.0 as usize));
        known.map_or(LeaderEpoch::NONE, |known| known.leader_epoch)
    }

    /// How many partitions a topic has in the newest metadata; none where there is no such topic.
    pub(crate) fn partitions(&self, topic: &str) -> usize {
        self.metadata.1.topic(topic).map_or(0, |topic| topic.partitions.len())
    }

    /// Every batch of a partition that a leader has committed.
    pub(crate) fn committed(&self, partition: PartitionId) -> &[Written] {
        self.committed.get(&partition).map_or(&[], Vec::as_slice)
    }

    /// Where the committed records of a partition end.
    pub(crate) fn committed_end(&self, partition: PartitionId) -> Offset {
        self.committed(partition).last().map_or(Offset::ZERO, |last| last.last.plus(1))
    }

    /// Whether the topic of `partition` uses tiered storage.
    pub(crate) fn is_tiered(&self, partition: PartitionId) -> bool {
        self.metadata.1.is_tiered(partition.topic)
    }

    /// Where the records of `partition` end in the object store.
    pub(crate) fn uploaded_end(&self, partition: PartitionId) -> Offset {
        self.stored.get(&partition).map_or(Offset::ZERO, |objects| objects.offsets.end)
    }

    /// The keys of all objects that the newest metadata uses.
    pub(crate) fn used_keys(&self) -> impl Iterator<Item = &String> {
        self.stored.values().flat_map(|objects| &objects.keys)
    }

    /// What a high watermark at `to` on `node` commits that was not committed before.
    pub(crate) fn newly_committed(
        &self,
        node: NodeId,
        partition: PartitionId,
        to: Offset,
    ) -> &[Written] {
        let Some(log) = self.log(node, partition) else { return &[] };
        let before = self.committed_end(partition);
        let from = log.batches.partition_point(|batch| batch.first < before);
        let up_to = log.batches.partition_point(|batch| batch.last < to);
        &log.batches[from.min(up_to)..up_to]
    }

    pub(crate) fn take(&mut self, fact: Fact) {
        match fact {
            Fact::Opened { node, partition, batches, start } => {
                let end = batches.last().map_or(start, |last| last.last.plus(1));
                let log = ReplicaLog { batches, end, safe: start, ..ReplicaLog::default() };
                self.logs.insert((node, partition), log);
            }
            Fact::Appended { node, partition, batches, .. } => {
                let log = self.logs.entry((node, partition)).or_default();
                log.end = batches.last().map_or(log.end, |last| last.last.plus(1));
                log.batches.extend(batches);
            }
            Fact::Cut { node, partition, end } => {
                self.logs.entry((node, partition)).or_default().cut(end);
            }
            Fact::Compacted { node, partition, batches, .. } => {
                let log = self.logs.entry((node, partition)).or_default();
                (log.batches, log.is_compacted) = (batches, true);
                self.compacted.insert(partition);
            }
            Fact::Synced { node, partition, safe } => {
                let log = self.logs.entry((node, partition)).or_default();
                (log.safe, log.was_synced) = (safe, true);
            }
            Fact::Removed { node, partition } => {
                self.logs.remove(&(node, partition));
            }
            Fact::Committed { node, partition, to, .. } => {
                let new = self.newly_committed(node, partition, to).to_vec();
                self.committed.entry(partition).or_default().extend(new);
            }
            Fact::Acknowledged { partition, value, offset, .. } => {
                self.acknowledged.insert(value, (partition, offset));
            }
            Fact::DoneWith { offsets, .. } if !offsets.is_empty() => self.queue_moved_at = self.now,
            Fact::Applied { index, metadata, .. } if index > self.metadata.0 => {
                self.metadata = (index, metadata.image);
                self.find_recovered();
            }
            Fact::Ended { node, how: how @ (End::PowerLost | End::Damaged) } => {
                let broker = self.metadata.1.brokers.get(&node);
                self.lost_by.insert(node, broker.map_or(-1, |broker| broker.epoch));
                self.logs.retain(|(of, _), _| *of != node || how != End::Damaged);
                let its = self.logs.iter_mut().filter(|((of, _), _)| *of == node);
                its.for_each(|(_, log)| log.is_in_doubt = true);
            }
            Fact::Store(StoreFact::Committed { partition, objects }) => {
                self.stored.insert(partition, objects);
            }
            Fact::Store(StoreFact::Downloaded { .. }) => self.downloads += 1,
            _ => {}
        }
    }

    /// Machines have everything again when they are in sync with all of their partitions, under a
    /// later registration.
    fn find_recovered(&mut self) {
        let image = &self.metadata.1;
        self.lost_by.retain(|node, epoch| {
            let is_new = image.brokers.get(node).is_some_and(|broker| broker.epoch > *epoch);
            let partitions = image.topics.values().flat_map(|topic| &topic.partitions);
            let mut its = partitions.filter(|partition| partition.replicas.contains(node));
            !is_new || its.any(|partition| !partition.isr.contains(node))
        });
    }
}
