//! A group of any type, for operations that do not depend on its protocol: listing, offsets,
//! expiry.
//!
//! Called by `Shard`. An id belongs to one type at a time.

use std::sync::Arc;

use gofka_core::ids::TopicName;

use crate::group::classic::{CONSUMER_PROTOCOL_TYPE, ClassicGroup, ClassicState};
use crate::group::durable::OffsetsByTopic;
use crate::group::durable::consumer::ConsumerGroup;
use crate::group::durable::share::ShareGroup;
use crate::group::durable::streams::StreamsGroup;
use crate::group::types::ids::{Generation, GroupId};
use crate::group::types::reply::ListedGroup;

#[derive(Clone, Copy)]
pub(in crate::group) enum AnyGroup<'a> {
    Classic(&'a ClassicGroup),
    Streams(&'a StreamsGroup),
    Consumer(&'a ConsumerGroup),
    Share(&'a ShareGroup),
}

/// A summary of a group, for metrics.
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

impl AnyGroup<'_> {
    /// Whether it has no members.
    pub(in crate::group) fn is_empty(self) -> bool {
        match self {
            Self::Classic(group) => group.state() == ClassicState::Empty,
            Self::Streams(group) => group.is_empty(),
            Self::Consumer(group) => group.is_empty(),
            Self::Share(group) => group.is_empty(),
        }
    }

    /// Whether the group has no members and no pending members.
    pub(in crate::group) fn is_idle(self) -> bool {
        match self {
            Self::Classic(group) => group.is_idle(),
            Self::Streams(group) => group.is_empty(),
            Self::Consumer(group) => group.is_empty(),
            // The share coordinators have its state, so the group stays until it is deleted.
            Self::Share(_) => false,
        }
    }

    /// Whether its members are consumers with known subscriptions.
    pub(in crate::group) fn has_consumers(self) -> bool {
        match self {
            Self::Classic(group) => group.is_consumer(),
            Self::Consumer(_) | Self::Streams(_) => true,
            Self::Share(_) => false,
        }
    }

    /// Whether a member subscribes, or might subscribe, to `topic`.
    pub(in crate::group) fn is_subscribed(self, topic: &TopicName) -> bool {
        match self {
            Self::Classic(group) => group.is_subscribed(topic),
            Self::Streams(group) => group.is_subscribed(topic),
            Self::Consumer(group) => group.is_subscribed(topic),
            Self::Share(_) => false,
        }
    }

    pub(in crate::group) fn list(self, id: &GroupId) -> ListedGroup {
        match self {
            Self::Classic(group) => group.list(),
            Self::Streams(group) => ListedGroup {
                group: id.clone(),
                protocol_type: "streams".into(),
                state: group.state(),
                group_type: "streams",
            },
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

    pub(in crate::group) fn summary<'a>(
        self,
        group: &'a GroupId,
        offsets: Option<&'a OffsetsByTopic>,
    ) -> GroupSummary<'a> {
        let (state, generation, clients): (_, _, Vec<_>) = match self {
            Self::Classic(it) => (it.state().name(), it.generation(), it.clients().collect()),
            Self::Streams(it) => (it.state(), it.epoch(), it.clients().collect()),
            Self::Consumer(it) => (it.state(), it.epoch(), it.clients().collect()),
            Self::Share(it) => (it.state(), it.epoch(), it.clients().collect()),
        };
        GroupSummary { group, state, generation, members: clients.len(), clients, offsets }
    }
}
