//! The state that survives a restart: the groups and offsets replayed from a shard's records.
//!
//! Owned by `Shard`. **Invariant:** [`Durable::replay`] and [`Durable::replay_marker`] are the
//! only ways to change it, live and at load alike.

pub(super) mod consumer;
mod instances;
mod memory;
pub(super) mod share;
pub(super) mod streams;

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use gofka_core::ids::{Offset, PartitionIndex, ProducerId, TopicName};

use self::consumer::ConsumerGroup;
use self::share::ShareGroup;
use self::streams::StreamsGroup;
use super::types::ids::GroupId;
use super::types::record::{
    CommittedOffset, ConsumerRecord, GroupMetadata, GroupRecord, ShareGroupRecord, StreamsRecord,
};
use crate::collect_tree::CollectTree as _;

/// The first node of a group's map for one topic, which has room for 11 offsets.
const TOPIC_BYTES: usize = 1_000;
/// An offset without its metadata, in a node that is half full.
const OFFSET_BYTES: usize = 180;

/// Committed offsets of one group.
pub type OffsetsByTopic = BTreeMap<TopicName, BTreeMap<PartitionIndex, StoredOffset>>;

/// A committed offset and the log position of its record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredOffset {
    /// The commit.
    pub committed: CommittedOffset,
    /// Position of its record in the shard's log.
    pub recorded_at: Offset,
}

impl StoredOffset {
    fn memory_bytes(&self) -> usize {
        OFFSET_BYTES + self.committed.metadata.len()
    }
}

/// The durable part of one group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DurableGroup {
    /// Its last generation, if it is a classic group that has had one.
    pub metadata: Option<GroupMetadata>,
    /// Its members and their partitions, if it is a consumer group. Never set with `metadata`.
    pub consumer: Option<Box<ConsumerGroup>>,
    /// The same, if it is a share group.
    pub share: Option<Box<ShareGroup>>,
    /// Its offsets.
    pub offsets: OffsetsByTopic,
    /// Its topology, members and tasks, if it is a streams group.
    pub streams: Option<Box<StreamsGroup>>,
    /// Position of the last record about it.
    pub last_record: Offset,
    /// An estimate of its memory without the offsets, and the part of that in members' records.
    bytes: usize,
    members_bytes: usize,
}

type PendingOffsets = BTreeMap<(GroupId, TopicName, PartitionIndex), StoredOffset>;

/// The state replayed from all records of a shard.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Durable {
    groups: BTreeMap<GroupId, DurableGroup>,
    /// The offsets of open transactions.
    pending: BTreeMap<ProducerId, PendingOffsets>,
    last_record: Option<Offset>,
    /// The memory of the group IDs, the members and the committed offsets.
    variable_bytes: usize,
    /// See [`GroupRecord::StateEpochBase`].
    pub(in crate::group) state_epoch_base: i32,
}

impl Durable {
    /// Applies the record at `at`. `producer` is set for a record of an open transaction.
    pub fn replay(&mut self, at: Offset, producer: Option<ProducerId>, record: GroupRecord) {
        if matches!(record, GroupRecord::Offset { .. }) {
            return self.apply(at, producer, record);
        }

        let id = record.group().clone();
        let member = memory::member_of(&record).cloned();
        let mut member_bytes = 0;
        if let Some(group) = self.groups.get(&id) {
            self.variable_bytes -= group.bytes;
            member_bytes = member.as_ref().map_or(0, |member| group.member_bytes(member));
        }

        self.apply(at, producer, record);

        if let Some(group) = self.groups.get_mut(&id) {
            group.estimate(member.as_ref(), member_bytes);
            self.variable_bytes += group.bytes;
        }
    }

    fn apply(&mut self, at: Offset, producer: Option<ProducerId>, record: GroupRecord) {
        self.last_record = Some(at);
        match record {
            GroupRecord::Group { group, value: Some(metadata) } => {
                let durable = self.group_mut(group, at);
                (durable.metadata, durable.consumer) = (Some(metadata), None);
                durable.streams = None;
            }
            GroupRecord::Streams { group, part } => self.replay_streams(group, part, at),
            GroupRecord::Consumer { group, part } => self.replay_consumer(group, part, at),
            GroupRecord::Share { group, part } => self.replay_share(group, part, at),
            GroupRecord::StateEpochBase { base, .. } => self.state_epoch_base = base,
            GroupRecord::Group { group, value: None } => {
                if let Some(durable) = self.groups.get_mut(&group) {
                    durable.metadata = None;
                    durable.last_record = at;
                    self.drop_if_blank(&group);
                }
            }
            GroupRecord::Offset { group, topic, partition, value: Some(committed) } => {
                let stored = StoredOffset { committed, recorded_at: at };
                if let Some(producer) = producer {
                    let pending = self.pending.entry(producer).or_default();
                    pending.insert((group, topic, partition), stored);
                } else {
                    self.store_offset((group, topic, partition), stored, at);
                }
            }
            GroupRecord::Offset { group, topic, partition, value: None } => {
                self.forget_offset(&group, &topic, partition, at);
            }
        }
    }

    /// Compaction may have removed any earlier record, so every value creates the group if needed,
    /// and a tombstone may find nothing to delete.
    fn replay_consumer(&mut self, group: GroupId, part: ConsumerRecord, at: Offset) {
        if !part.is_tombstone() {
            let durable = self.group_mut(group, at);
            durable.metadata = None;
            return durable.consumer.get_or_insert_default().replay(part);
        }
        let Some(durable) = self.groups.get_mut(&group) else { return };
        durable.last_record = at;
        if part == ConsumerRecord::Epoch(None) {
            durable.consumer = None;
            self.drop_if_blank(&group);
        } else if let Some(consumer) = &mut durable.consumer {
            consumer.replay(part);
        }
    }

    fn replay_share(&mut self, group: GroupId, part: ShareGroupRecord, at: Offset) {
        if !part.is_tombstone() {
            return self.group_mut(group, at).share.get_or_insert_default().replay(part);
        }
        let Some(durable) = self.groups.get_mut(&group) else { return };
        durable.last_record = at;
        if part == ShareGroupRecord::Epoch(None) {
            durable.share = None;
            self.drop_if_blank(&group);
        } else if let Some(share) = &mut durable.share {
            share.replay(part);
        }
    }

    /// The offsets of a topic, including those of open transactions.
    pub fn offsets_of(
        &self,
        topic: &TopicName,
    ) -> impl Iterator<Item = (&GroupId, PartitionIndex, &StoredOffset)> {
        let committed = self.groups.iter().flat_map(move |(id, durable)| {
            let partitions = durable.offsets.get(topic).into_iter().flatten();
            partitions.map(move |(partition, stored)| (id, *partition, stored))
        });
        let pending = self.pending.values().flatten().filter(move |((_, of, _), _)| of == topic);
        committed.chain(pending.map(|((id, _, partition), stored)| (id, *partition, stored)))
    }

    fn replay_streams(&mut self, group: GroupId, part: StreamsRecord, at: Offset) {
        if !part.is_tombstone() {
            let durable = self.group_mut(group, at);
            durable.metadata = None;
            return durable.streams.get_or_insert_default().replay(part);
        }
        let Some(durable) = self.groups.get_mut(&group) else { return };
        durable.last_record = at;
        if part == StreamsRecord::Epoch(None) {
            durable.streams = None;
            self.drop_if_blank(&group);
        } else if let Some(streams) = &mut durable.streams {
            streams.replay(part);
        }
    }

    /// Applies a transaction marker: the transaction's offsets are committed to their groups or
    /// discarded. Returns the groups that received offsets.
    pub fn replay_marker(
        &mut self,
        at: Offset,
        producer: ProducerId,
        committed: bool,
    ) -> BTreeSet<GroupId> {
        self.last_record = Some(at);
        let pending = self.pending.remove(&producer).filter(|_| committed).unwrap_or_default();
        let groups = pending.keys().map(|(group, _, _)| group.clone()).collect_tree();
        for (key, stored) in pending {
            self.store_offset(key, stored, at);
        }
        groups
    }

    fn store_offset(
        &mut self,
        (group, topic, partition): (GroupId, TopicName, PartitionIndex),
        stored: StoredOffset,
        at: Offset,
    ) {
        let offsets = self.group_mut(group, at).offsets.entry(topic).or_default();
        // A later non-transactional commit wins, whatever the order of the markers.
        if offsets.get(&partition).is_some_and(|other| other.recorded_at > stored.recorded_at) {
            return;
        }

        let added = stored.memory_bytes() + if offsets.is_empty() { TOPIC_BYTES } else { 0 };
        let replaced = offsets.insert(partition, stored);
        self.variable_bytes += added;
        self.variable_bytes -= replaced.map_or(0, |replaced| replaced.memory_bytes());
    }

    fn forget_offset(
        &mut self,
        group: &GroupId,
        topic: &TopicName,
        partition: PartitionIndex,
        at: Offset,
    ) {
        if !self.pending.is_empty() {
            let key = (group.clone(), topic.clone(), partition);
            for pending in self.pending.values_mut() {
                pending.remove(&key);
            }
        }
        let Some(durable) = self.groups.get_mut(group) else { return };
        durable.last_record = at;
        if let Some(partitions) = durable.offsets.get_mut(topic) {
            let removed = partitions.remove(&partition);
            self.variable_bytes -= removed.map_or(0, |removed| removed.memory_bytes());
            if partitions.is_empty() {
                self.variable_bytes -= TOPIC_BYTES;
                durable.offsets.remove(topic);
            }
        }
        self.drop_if_blank(group);
    }

    fn group_mut(&mut self, group: GroupId, at: Offset) -> &mut DurableGroup {
        let entry = self.groups.entry(group);
        if matches!(entry, Entry::Vacant(_)) {
            self.variable_bytes += entry.key().as_str().len();
        }

        let durable = entry.or_insert_with(|| DurableGroup {
            metadata: None,
            consumer: None,
            share: None,
            offsets: OffsetsByTopic::new(),
            streams: None,
            last_record: at,
            bytes: 0,
            members_bytes: 0,
        });
        durable.last_record = at;
        durable
    }

    fn drop_if_blank(&mut self, group: &GroupId) {
        let blank = |durable: &DurableGroup| {
            durable.metadata.is_none()
                && durable.consumer.is_none()
                && durable.share.is_none()
                && durable.streams.is_none()
                && durable.offsets.is_empty()
        };
        if self.groups.get(group).is_some_and(blank) {
            self.groups.remove(group);
            self.variable_bytes -= group.as_str().len();
        }
    }

    pub(super) fn group_count(&self) -> usize {
        self.groups.len()
    }

    /// An estimate of the memory of the group IDs, the members and the committed offsets.
    pub(super) fn variable_bytes(&self) -> usize {
        self.variable_bytes
    }

    /// The durable part of `group`.
    pub fn group(&self, group: &GroupId) -> Option<&DurableGroup> {
        self.groups.get(group)
    }

    /// The consumer group of this id.
    pub fn consumer_group(&self, group: &GroupId) -> Option<&ConsumerGroup> {
        self.groups.get(group)?.consumer.as_deref()
    }

    /// All consumer groups.
    pub fn consumer_groups(&self) -> impl Iterator<Item = (&GroupId, &ConsumerGroup)> {
        self.groups.iter().filter_map(|(id, durable)| Some((id, durable.consumer.as_deref()?)))
    }

    /// The share group of this id.
    pub fn share_group(&self, group: &GroupId) -> Option<&ShareGroup> {
        self.groups.get(group)?.share.as_deref()
    }

    /// All share groups.
    pub fn share_groups(&self) -> impl Iterator<Item = (&GroupId, &ShareGroup)> {
        self.groups.iter().filter_map(|(id, durable)| Some((id, durable.share.as_deref()?)))
    }

    /// All groups with something durable.
    pub fn groups(&self) -> impl Iterator<Item = (&GroupId, &DurableGroup)> {
        self.groups.iter()
    }

    /// The streams group of this id.
    pub fn streams_group(&self, group: &GroupId) -> Option<&StreamsGroup> {
        self.groups.get(group)?.streams.as_deref()
    }

    /// All streams groups.
    pub fn streams_groups(&self) -> impl Iterator<Item = (&GroupId, &StreamsGroup)> {
        self.groups.iter().filter_map(|(id, durable)| Some((id, durable.streams.as_deref()?)))
    }

    /// One committed offset.
    pub fn offset(
        &self,
        group: &GroupId,
        topic: &TopicName,
        partition: PartitionIndex,
    ) -> Option<&StoredOffset> {
        self.groups.get(group)?.offsets.get(topic)?.get(&partition)
    }

    /// Whether an open transaction has a pending offset for the partition.
    pub fn has_pending(
        &self,
        group: &GroupId,
        topic: &TopicName,
        partition: PartitionIndex,
    ) -> bool {
        if self.pending.is_empty() {
            return false;
        }
        let key = (group.clone(), topic.clone(), partition);
        self.pending.values().any(|pending| pending.contains_key(&key))
    }

    /// The partitions for which open transactions have pending offsets of `group`.
    pub fn pending_of(
        &self,
        group: &GroupId,
    ) -> impl Iterator<Item = (&TopicName, PartitionIndex)> {
        let keys = self.pending.values().flat_map(BTreeMap::keys);
        keys.filter(move |(pending, _, _)| pending == group).map(|(_, topic, p)| (topic, *p))
    }

    /// Whether an open transaction has any pending offset of `group`.
    pub fn has_any_pending(&self, group: &GroupId) -> bool {
        self.pending_of(group).next().is_some()
    }

    /// The offset up to which the log must be committed before clients may see the state of
    /// `group`.
    pub fn visible_through(&self, group: &GroupId) -> Option<Offset> {
        // A missing group may have been deleted by a record that is not committed yet.
        self.groups.get(group).map(|durable| durable.last_record).or(self.last_record)
    }

    /// Position of the last record of the shard.
    pub fn last_record(&self) -> Option<Offset> {
        self.last_record
    }
}

#[cfg(test)]
mod tests {
    use gofka_core::ids::{LeaderEpoch, TopicId};
    use gofka_core::time::TimestampMs;

    use super::*;

    fn commit(offset: i64) -> GroupRecord {
        let value = CommittedOffset {
            offset: Offset(offset),
            leader_epoch: LeaderEpoch::NONE,
            metadata: String::new(),
            committed_at: TimestampMs(0),
            expires_at: None,
            topic_id: TopicId::NONE,
        };
        record(Some(value))
    }

    fn record(value: Option<CommittedOffset>) -> GroupRecord {
        GroupRecord::Offset {
            group: GroupId::new("g"),
            topic: TopicName::new("t"),
            partition: PartitionIndex(0),
            value,
        }
    }

    fn committed(durable: &Durable) -> Option<i64> {
        durable
            .offset(&GroupId::new("g"), &TopicName::new("t"), PartitionIndex(0))
            .map(|stored| stored.committed.offset.0)
    }

    const PRODUCER: ProducerId = ProducerId(9);

    #[test]
    fn a_tombstone_leaves_no_trace_of_the_group() {
        let mut durable = Durable::default();
        durable.replay(Offset(0), None, commit(5));
        assert_eq!(committed(&durable), Some(5));
        durable.replay(Offset(1), None, record(None));
        assert_eq!(durable.groups().count(), 0);
        assert_eq!(durable.visible_through(&GroupId::new("g")), Some(Offset(1)));
    }

    #[test]
    fn a_transactions_offset_waits_for_its_marker() {
        for (commits, expected) in [(true, Some(7)), (false, None)] {
            let mut durable = Durable::default();
            durable.replay(Offset(0), Some(PRODUCER), commit(7));
            assert_eq!(committed(&durable), None);
            assert!(durable.has_any_pending(&GroupId::new("g")));
            assert_eq!(durable.offsets_of(&TopicName::new("t")).count(), 1);
            durable.replay_marker(Offset(1), PRODUCER, commits);
            assert_eq!(committed(&durable), expected);
            assert!(!durable.has_any_pending(&GroupId::new("g")));
        }
    }

    #[test]
    fn a_later_plain_commit_outlives_the_transaction() {
        let mut durable = Durable::default();
        durable.replay(Offset(0), Some(PRODUCER), commit(7));
        durable.replay(Offset(1), None, commit(8));
        durable.replay_marker(Offset(2), PRODUCER, true);
        assert_eq!(committed(&durable), Some(8));
    }

    #[test]
    fn a_tombstone_removes_pending_offsets_too() {
        let mut durable = Durable::default();
        durable.replay(Offset(0), Some(PRODUCER), commit(7));
        durable.replay(Offset(1), None, record(None));
        durable.replay_marker(Offset(2), PRODUCER, true);
        assert_eq!(committed(&durable), None);
    }
}
