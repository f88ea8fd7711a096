//! The state of one share group as replayed from its records, and queries on that state.
//!
//! Changed by [`ShareGroup::replay`], both live and at load. Compaction may have removed any
//! earlier record, so every value creates its group or member if needed.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gofka_core::ids::TopicName;

use crate::collect_tree::CollectTree as _;
use crate::group::types::ids::{Assignment, Generation, MemberId};
use crate::group::types::record::{
    Current, GroupEpoch, ShareGroupRecord, StateTopics, Subscription,
};
use crate::group::types::reply::{DescribedConsumer, DescribedConsumerGroup};

/// The name of the only assignor of share groups, as clients see it.
pub(in crate::group) const ASSIGNOR: &str = "simple";

/// A share group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShareGroup {
    pub(in crate::group) epoch: Generation,
    /// A hash of the partitions that could be assigned when the epoch began.
    pub(in crate::group) topics_hash: i64,
    pub(in crate::group) target_epoch: Generation,
    pub(in crate::group) members: BTreeMap<MemberId, Member>,
    pub(in crate::group) topics: StateTopics,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(in crate::group) struct Member {
    pub(in crate::group) subscription: Arc<Subscription>,
    pub(in crate::group) target: Assignment,
    pub(in crate::group) current: Current,
}

impl Default for ShareGroup {
    fn default() -> Self {
        Self {
            epoch: Generation::FIRST,
            topics_hash: 0,
            target_epoch: Generation::FIRST,
            members: BTreeMap::new(),
            topics: StateTopics::default(),
        }
    }
}

impl ShareGroup {
    pub(in crate::group) fn replay(&mut self, part: ShareGroupRecord) {
        match part {
            ShareGroupRecord::Epoch(Some(GroupEpoch { epoch, topics_hash })) => {
                (self.epoch, self.topics_hash) = (epoch, topics_hash);
            }
            ShareGroupRecord::TargetEpoch(target) => {
                self.target_epoch = target.map_or(Generation::FIRST, |it| it.epoch);
            }
            ShareGroupRecord::Topics(topics) => self.topics = topics.unwrap_or_default(),
            ShareGroupRecord::Member(id, Some(subscription)) => {
                self.members.entry(id).or_default().subscription = subscription;
            }
            ShareGroupRecord::Target(id, Some(target)) => {
                self.members.entry(id).or_default().target = target;
            }
            ShareGroupRecord::Current(id, Some(current)) => {
                self.members.entry(id).or_default().current = current;
            }
            ShareGroupRecord::Member(id, None) => drop(self.members.remove(&id)),
            // The tombstone of the member or group follows.
            ShareGroupRecord::Epoch(None)
            | ShareGroupRecord::Target(_, None)
            | ShareGroupRecord::Current(_, None) => {}
        }
    }

    pub(in crate::group) fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    pub(in crate::group) fn state(&self) -> &'static str {
        if self.is_empty() { "Empty" } else { "Stable" }
    }

    pub(in crate::group) fn epoch(&self) -> Generation {
        self.epoch
    }

    /// Client id and host of each member.
    pub(in crate::group) fn clients(&self) -> impl Iterator<Item = (Arc<str>, Arc<str>)> {
        let all = self.members.values().map(|member| &member.subscription);
        all.map(|it| (it.client_id.clone(), it.client_host.clone()))
    }

    /// The topics of all members.
    pub(in crate::group) fn subscribed(&self) -> BTreeSet<&TopicName> {
        self.members.values().flat_map(|member| &member.subscription.topics).collect_tree()
    }

    /// The record that begins its next epoch.
    pub(in crate::group) fn next_epoch(&self) -> ShareGroupRecord {
        let (epoch, topics_hash) = (self.epoch.next(), self.topics_hash);
        ShareGroupRecord::Epoch(Some(GroupEpoch { epoch, topics_hash }))
    }

    pub(in crate::group) fn describe(&self) -> DescribedConsumerGroup {
        let members = self.members.iter().map(|(id, member)| DescribedConsumer {
            member: id.clone(),
            epoch: member.current.epoch,
            subscription: member.subscription.clone(),
            assignment: member.current.assigned.clone(),
            target: member.target.clone(),
        });
        DescribedConsumerGroup {
            state: self.state(),
            epoch: self.epoch,
            target_epoch: self.target_epoch,
            assignor: ASSIGNOR,
            members: members.collect(),
        }
    }
}
