//! A group of whichever type, for what does not depend on its protocol: lists, offsets, expiry.
//!
//! Called by `Shard`. An id belongs to one type at a time.

use std::sync::Arc;

use super::classic::{CONSUMER_PROTOCOL_TYPE, ClassicGroup, ClassicState};
use super::consumer::ConsumerGroup;
use super::durable::OffsetsByTopic;
use super::ids::{Generation, GroupId};
use super::reply::ListedGroup;
use super::shard::Shard;
use super::share::ShareGroup;
use crate::ids::TopicName;

#[derive(Clone, Copy)]
pub(super) enum AnyGroup<'a> {
    Classic(&'a ClassicGroup),
    Consumer(&'a ConsumerGroup),
    Share(&'a ShareGroup),
}

/// A group in one line, for metrics.
#[derive(Debug)]
pub struct GroupSummary<'a> {
    /// The group.
    pub group: &'a GroupId,
    /// Its state's name.
    pub state: &'static str,
    /// Its generation, or its epoch.
    pub generation: Generation,
    /// How many members it has.
    pub members: usize,
    /// Client id and host of each member.
    pub clients: Vec<(Arc<str>, Arc<str>)>,
    /// Its committed offsets.
    pub offsets: Option<&'a OffsetsByTopic>,
}

impl Shard {
    pub(super) fn group(&self, id: &GroupId) -> Option<AnyGroup<'_>> {
        let consumer = || self.durable.consumer_group(id).map(AnyGroup::Consumer);
        let share = || self.durable.share_group(id).map(AnyGroup::Share);
        self.groups.get(id).map(AnyGroup::Classic).or_else(consumer).or_else(share)
    }

    pub(super) fn all_groups(&self) -> impl Iterator<Item = (&GroupId, AnyGroup<'_>)> {
        let classic = self.groups.iter().map(|(id, group)| (id, AnyGroup::Classic(group)));
        let consumer = self.durable.consumer_groups();
        let share = self.durable.share_groups().map(|(id, group)| (id, AnyGroup::Share(group)));
        classic.chain(consumer.map(|(id, group)| (id, AnyGroup::Consumer(group)))).chain(share)
    }
}

impl AnyGroup<'_> {
    /// Whether it has no members.
    pub(super) fn is_empty(self) -> bool {
        match self {
            Self::Classic(group) => group.state() == ClassicState::Empty,
            Self::Consumer(group) => group.is_empty(),
            Self::Share(group) => group.is_empty(),
        }
    }

    /// Whether nobody is in the group, nor on the way into it.
    pub(super) fn is_idle(self) -> bool {
        match self {
            Self::Classic(group) => group.is_idle(),
            Self::Consumer(group) => group.is_empty(),
            // Its state is elsewhere: it stays until it is deleted.
            Self::Share(_) => false,
        }
    }

    /// Whether its members are consumers, of which it is known what they read.
    pub(super) fn has_consumers(self) -> bool {
        match self {
            Self::Classic(group) => group.is_consumer(),
            Self::Consumer(_) => true,
            Self::Share(_) => false,
        }
    }

    /// Whether a member reads `topic`, or may.
    pub(super) fn is_subscribed(self, topic: &TopicName) -> bool {
        match self {
            Self::Classic(group) => group.is_subscribed(topic),
            Self::Consumer(group) => group.is_subscribed(topic),
            Self::Share(_) => false,
        }
    }

    pub(super) fn list(self, id: &GroupId) -> ListedGroup {
        match self {
            Self::Classic(group) => group.list(),
            Self::Consumer(group) => ListedGroup {
                group: id.clone(),
                protocol_type: CONSUMER_PROTOCOL_TYPE.into(),
                state: group.state(),
                group_type: "consumer",
            },
            Self::Share(group) => ListedGroup {
                group: id.clone(),
                protocol_type: "share".into(),
                state: group.state(),
                group_type: "share",
            },
        }
    }

    pub(super) fn summary<'a>(
        self,
        group: &'a GroupId,
        offsets: Option<&'a OffsetsByTopic>,
    ) -> GroupSummary<'a> {
        let (state, generation, clients): (_, _, Vec<_>) = match self {
            Self::Classic(it) => (it.state().name(), it.generation(), it.clients().collect()),
            Self::Consumer(it) => (it.state(), it.epoch(), it.clients().collect()),
            Self::Share(it) => (it.state(), it.epoch(), it.clients().collect()),
        };
        GroupSummary { group, state, generation, members: clients.len(), clients, offsets }
    }
}
