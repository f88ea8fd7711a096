//! Fits groups to a cluster that was restored from a backup: it removes their members, and lowers
//! the offsets that lie after the restored records.
//!
//! A member that is still running joins again and so reads the committed offsets again. A member
//! that is gone holds no partition until its session ends.

use std::collections::BTreeMap;
use std::ops::Range;

use gofka_core::ids::{LeaderEpoch, Offset, PartitionIndex, TopicName};
use gofka_core::time::TimestampMs;

use super::durable::consumer::ConsumerGroup;
use super::durable::share::ShareGroup;
use super::durable::streams::StreamsGroup;
use super::durable::{Durable, DurableGroup};
use super::types::ids::{GroupId, TopicIdPartition};
use super::types::record::{
    CommittedOffset, ConsumerRecord, GroupEpoch, GroupMetadata, GroupRecord, ShareGroupRecord,
    StreamsEpoch, StreamsRecord, TargetEpoch,
};
use crate::share::{ShareKey, StateEpoch};

/// What a restore has brought back beside the groups.
pub struct Restored<'a> {
    /// The offsets of the abort markers that the restore has added to a partition. They begin where
    /// the backup ends, and end where the log ends.
    pub markers_of: &'a dyn Fn(&TopicName, PartitionIndex) -> Option<Range<Offset>>,
    /// The share partitions that have state. It was backed up at another moment than the groups.
    pub share_states: &'a BTreeMap<ShareKey, StateEpoch>,
    /// The time.
    pub now: TimestampMs,
}

impl Restored<'_> {
    /// The records to append to the partition of `__consumer_offsets` that has `durable`.
    #[must_use]
    pub fn records_for(&self, durable: &Durable) -> Vec<GroupRecord> {
        let mut records = Vec::new();
        let highest = self.share_states.values().max().map_or(0, |epoch| epoch.0);
        if highest > durable.state_epoch_base {
            // A group may lack the epoch in which it has initialized its state.
            records.push(GroupRecord::StateEpochBase { group: GroupId::new(""), base: highest });
        }
        for (id, stored) in durable.groups() {
            let group = || id.clone();
            let classic = stored.metadata.as_ref().and_then(|it| self.empty_classic(it));
            records
                .extend(classic.map(|it| GroupRecord::Group { group: group(), value: Some(it) }));
            let parts = stored.consumer.iter().flat_map(|it| self.empty_consumer(it));
            records.extend(parts.map(|part| GroupRecord::Consumer { group: group(), part }));
            let parts = stored.streams.iter().flat_map(|it| self.empty_streams(it));
            records.extend(parts.map(|part| GroupRecord::Streams { group: group(), part }));
            let parts = stored.share.iter().flat_map(|it| self.empty_share(id, it));
            records.extend(parts.map(|part| GroupRecord::Share { group: group(), part }));
            self.cut_offsets(id, stored, &mut records);
        }
        records
    }

    fn cut_offsets(&self, id: &GroupId, group: &DurableGroup, records: &mut Vec<GroupRecord>) {
        for (topic, partitions) in &group.offsets {
            for (&partition, stored) in partitions {
                let markers = (self.markers_of)(topic, partition);
                let Some(markers) = markers.filter(|it| stored.committed.offset > it.start) else {
                    continue;
                };
                // The old epoch belongs to a record that is lost. A consumer would report that.
                let (offset, leader_epoch) = (markers.end, LeaderEpoch::NONE);
                let value =
                    Some(CommittedOffset { offset, leader_epoch, ..stored.committed.clone() });
                let (group, topic) = (id.clone(), topic.clone());
                records.push(GroupRecord::Offset { group, topic, partition, value });
            }
        }
    }

    fn empty_classic(&self, group: &GroupMetadata) -> Option<GroupMetadata> {
        (!group.members.is_empty()).then(|| GroupMetadata {
            protocol_type: group.protocol_type.clone(),
            generation: group.generation.next(),
            protocol: None,
            leader: None,
            state_since: self.now,
            members: Vec::new(),
        })
    }

    fn empty_consumer(&self, group: &ConsumerGroup) -> Vec<ConsumerRecord> {
        use ConsumerRecord::{Current, Epoch, Member, Pattern, Target};
        if group.members.is_empty() {
            return Vec::new();
        }
        let epoch = group.epoch.epoch.next();
        let mut parts = vec![Epoch(Some(GroupEpoch { epoch, ..group.epoch }))];
        for id in group.members.keys() {
            let id = || id.clone();
            parts.extend([Current(id(), None), Target(id(), None), Member(id(), None)]);
        }
        parts.extend(group.patterns.keys().map(|pattern| Pattern(pattern.clone(), None)));
        parts.push(ConsumerRecord::TargetEpoch(Some(TargetEpoch { epoch, at: self.now })));
        parts
    }

    fn empty_streams(&self, group: &StreamsGroup) -> Vec<StreamsRecord> {
        use StreamsRecord::{Current, Epoch, Member, Target};
        if group.members.is_empty() {
            return Vec::new();
        }
        let epoch = group.epoch.epoch.next();
        let mut parts = vec![Epoch(Some(StreamsEpoch { epoch, ..group.epoch.clone() }))];
        for id in group.members.keys() {
            let id = || id.clone();
            parts.extend([Current(id(), None), Target(id(), None), Member(id(), None)]);
        }
        parts.push(StreamsRecord::TargetEpoch(Some(TargetEpoch { epoch, at: self.now })));
        parts
    }

    /// Also forgets the share partitions whose state the backup lacks, so that the group
    /// initializes them again.
    fn empty_share(&self, id: &GroupId, group: &ShareGroup) -> Vec<ShareGroupRecord> {
        use ShareGroupRecord::{Current, Member, Target, Topics};
        let mut parts = Vec::new();
        for id in group.members.keys() {
            let id = || id.clone();
            parts.extend([Current(id(), None), Target(id(), None), Member(id(), None)]);
        }
        let mut topics = group.topics.clone();
        topics.initialized.retain(|&topic, (_, indexes)| {
            indexes.retain(|&index| {
                let partition = TopicIdPartition { topic, index };
                self.share_states.contains_key(&ShareKey { group: id.clone(), partition })
            });
            !indexes.is_empty()
        });
        if topics != group.topics {
            parts.push(Topics(Some(topics)));
        }
        if !parts.is_empty() {
            parts.push(group.next_epoch());
        }
        parts
    }
}
