//! Identifiers of groups, members, static instances and generations.
//!
//! Called by everything under `group` and by the server's handlers. Plain values.

use std::collections::BTreeSet;
use std::fmt;

use gofka_core::ids::{PartitionIndex, TopicId};
use gofka_core::text_newtype;

text_newtype!(
    /// A group's id (`group.id`).
    GroupId
);
text_newtype!(
    /// The id that the coordinator gave a member; empty while it has none.
    MemberId
);
text_newtype!(
    /// The name a static member gives itself (`group.instance.id`, KIP-345).
    InstanceId
);

/// A partition of the topic with this id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TopicIdPartition {
    /// The topic.
    pub topic: TopicId,
    /// The partition.
    pub index: PartitionIndex,
}

/// The partitions of one member.
pub type Assignment = BTreeSet<TopicIdPartition>;

/// The generation of a classic group, which counts completed joins, or the epoch of a consumer
/// group, which counts changes. The count continues when a group changes its protocol. `-1` on the
/// wire means "not a member".
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Generation(pub i32);

impl Generation {
    /// "No generation": a commit from outside the group's membership.
    pub const NONE: Self = Self(-1);

    /// The epoch of a member that joins a consumer group.
    pub const JOIN: Self = Self(0);
    /// The epoch of a new group, which is higher than that of a joining member.
    pub const FIRST: Self = Self(1);
    /// The epoch of a static member that has left, and is expected back.
    pub const AWAY: Self = Self(-2);

    /// The generation of the next completed join.
    #[must_use]
    pub const fn next(self) -> Self {
        Self(self.0.wrapping_add(1) & i32::MAX)
    }
}

impl fmt::Display for Generation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
