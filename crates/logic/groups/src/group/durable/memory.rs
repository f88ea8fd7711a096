//! Estimates the memory of a group's members and assignments, for `client.state.max.bytes`.
//!
//! A record changes one member, so replay estimates only that member and the group's own parts.
//! The figures assume that the nodes of a `BTreeMap` are half full.

use std::collections::BTreeSet;

use bytes::Bytes;
use gofka_core::ids::TopicName;

use super::DurableGroup;
use crate::group::types::ids::MemberId;
use crate::group::types::record::{
    ConsumerRecord, GroupRecord, ShareGroupRecord, StreamsRecord, Subscription,
};

/// The first nodes of the maps of a group that is not a classic one.
const MAPS_BYTES: usize = 2_500;
/// A member with its timers, and the first nodes of its sets.
const MEMBER_BYTES: usize = 1_500;
const NAME_BYTES: usize = 50;
/// A partition or a task in a member's target.
const TARGET_BYTES: usize = 45;
/// One that a member holds, and its entry in the group's owners.
const HELD_BYTES: usize = 120;
/// What the share coordinator keeps for one partition of a share group.
const SHARE_PARTITION_BYTES: usize = 600;
const SUBTOPOLOGY_BYTES: usize = 1_000;

/// The member that `record` changes, if any.
pub(super) const fn member_of(record: &GroupRecord) -> Option<&MemberId> {
    use {ConsumerRecord as Consumer, ShareGroupRecord as Share, StreamsRecord as Streams};

    match record {
        GroupRecord::Consumer {
            part: Consumer::Member(id, _) | Consumer::Target(id, _) | Consumer::Current(id, _),
            ..
        }
        | GroupRecord::Share {
            part: Share::Member(id, _) | Share::Target(id, _) | Share::Current(id, _),
            ..
        }
        | GroupRecord::Streams {
            part: Streams::Member(id, _) | Streams::Target(id, _) | Streams::Current(id, _),
            ..
        } => Some(id),
        _ => None,
    }
}

impl DurableGroup {
    pub(in crate::group) fn has_members(&self) -> bool {
        self.members_bytes > 0 || self.metadata.as_ref().is_some_and(|one| !one.members.is_empty())
    }

    /// Zero if it is no member of a consumer, share or streams group.
    pub(in crate::group) fn member_bytes(&self, id: &MemberId) -> usize {
        let mut bytes = 0;

        if let Some(group) = &self.consumer {
            bytes += group.targets.get(id).map_or(0, |target| target.len() * TARGET_BYTES);
            if let Some(member) = group.members.get(id) {
                let held = member.current.assigned.len() + member.current.revoking.len();
                bytes += subscription_bytes(&member.subscription) + held * HELD_BYTES;
            }
        }

        if let Some(member) = self.share.as_ref().and_then(|group| group.members.get(id)) {
            let partitions = member.target.len() + member.current.assigned.len();
            bytes += subscription_bytes(&member.subscription) + partitions * TARGET_BYTES;
        }

        if let Some(group) = &self.streams {
            bytes += group.targets.get(id).map_or(0, |target| target.len() * TARGET_BYTES);
            if let Some(member) = group.members.get(id) {
                let held = member.current.assigned.len() + member.current.revoking.len();
                bytes += MEMBER_BYTES + member.profile.client_id.len() + 2 * held * HELD_BYTES;
            }
        }
        bytes
    }

    /// Updates the estimate after a record, whose `member` had `bytes_before`.
    pub(super) fn estimate(&mut self, member: Option<&MemberId>, bytes_before: usize) {
        let has_maps = self.consumer.is_some() || self.share.is_some() || self.streams.is_some();
        if !has_maps {
            self.members_bytes = 0;
        } else if let Some(member) = member {
            self.members_bytes =
                self.members_bytes.saturating_sub(bytes_before) + self.member_bytes(member);
        }

        self.bytes = self.members_bytes + self.own_bytes() + if has_maps { MAPS_BYTES } else { 0 };
    }

    /// The parts that are not in a member's records.
    fn own_bytes(&self) -> usize {
        let mut bytes = 0;

        for member in self.metadata.iter().flat_map(|metadata| &metadata.members) {
            bytes += MEMBER_BYTES + member.client_id.len();
            bytes += member.subscription.len() + member.assignment.len();
        }
        for (text, pattern) in self.consumer.iter().flat_map(|group| &group.patterns) {
            bytes += text.len() + pattern.topics.len() * NAME_BYTES;
        }
        if let Some(group) = &self.share {
            let topics =
                group.topics.initializing.values().chain(group.topics.initialized.values());
            let partitions: usize = topics.map(|(_, partitions)| partitions.len()).sum();
            bytes += partitions * SHARE_PARTITION_BYTES;
        }
        if let Some(group) = &self.streams {
            let parts = group.topology.as_ref().map_or(0, |topology| topology.subtopologies.len());
            bytes += parts * SUBTOPOLOGY_BYTES + group.description.as_ref().map_or(0, Bytes::len);
        }
        bytes
    }
}

fn subscription_bytes(subscription: &Subscription) -> usize {
    let protocols = subscription.classic.iter().flat_map(|classic| &classic.protocols);
    let metadata: usize = protocols.map(|protocol| protocol.metadata.len()).sum();

    MEMBER_BYTES + subscription.client_id.len() + names_bytes(&subscription.topics) + metadata
}

fn names_bytes(topics: &BTreeSet<TopicName>) -> usize {
    topics.iter().map(|topic| NAME_BYTES + topic.as_str().len()).sum()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use gofka_core::ids::{Offset, PartitionIndex, TopicId};
    use gofka_core::time::TimestampMs;

    use super::*;
    use crate::group::durable::Durable;
    use crate::group::types::ids::{Generation, GroupId};
    use crate::group::types::record::{GroupMetadata, MemberMetadata, StateTopics};

    /// The estimate after each record.
    fn estimates<const N: usize>(records: [GroupRecord; N]) -> [usize; N] {
        let mut durable = Durable::default();
        records.map(|record| {
            durable.replay(Offset::ZERO, None, record);
            durable.variable_bytes()
        })
    }

    #[test]
    fn a_member_counts_once_until_it_or_its_group_is_removed() {
        let record = |part| GroupRecord::Consumer { group: GroupId::new(""), part };
        let member = |id, is_there: bool| {
            record(ConsumerRecord::Member(MemberId::new(id), is_there.then(Arc::default)))
        };
        let removal = record(ConsumerRecord::Epoch(None));

        let records =
            [member("a", true), member("a", true), member("b", true), member("a", false), removal];
        let one = MAPS_BYTES + MEMBER_BYTES;
        assert_eq!(estimates(records), [one, one, one + MEMBER_BYTES, one, 0]);
    }

    #[test]
    fn a_share_group_counts_the_state_of_its_partitions() {
        let record = |part| GroupRecord::Share { group: GroupId::new(""), part };
        let mut topics = StateTopics::default();
        let partitions = (0..50).map(PartitionIndex).collect();
        topics.initializing.insert(TopicId::NONE, (TopicName::new("t"), partitions));

        let parts = [ShareGroupRecord::Topics(Some(topics)), ShareGroupRecord::Epoch(None)];
        assert_eq!(estimates(parts.map(record)), [MAPS_BYTES + 50 * SHARE_PARTITION_BYTES, 0]);
    }

    #[test]
    fn a_classic_member_counts_its_subscription_and_its_assignment() {
        let member = MemberMetadata {
            member_id: MemberId::new("a"),
            instance_id: None,
            client_id: Arc::default(),
            client_host: Arc::default(),
            rebalance_timeout_ms: 0,
            session_timeout_ms: 0,
            subscription: vec![0; 20_000].into(),
            assignment: vec![0; 10_000].into(),
        };
        let metadata = GroupMetadata {
            protocol_type: None,
            generation: Generation::FIRST,
            protocol: None,
            leader: None,
            state_since: TimestampMs(0),
            members: vec![member],
        };

        let record = |value| GroupRecord::Group { group: GroupId::new(""), value };
        assert_eq!(estimates([Some(metadata), None].map(record)), [MEMBER_BYTES + 30_000, 0]);
    }
}
