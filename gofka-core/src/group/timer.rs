//! What a shard of groups has deadlines for.

use super::ids::{GroupId, MemberId};
use crate::coordinator;

/// The deadlines of a shard.
pub(super) type Timers = coordinator::Timers<Timer>;

/// What a deadline is for. Scheduling the same one again moves it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Timer {
    /// The join phase of the group ends, complete or not.
    Join(GroupId),
    /// Members that have not synced by now are removed.
    Sync(GroupId),
    /// The member's session ends without a heartbeat.
    Session(GroupId, MemberId),
    /// The member of a consumer or streams group has not done what it was told: to give something
    /// up, or, as a classic one, to join and to sync.
    Rebalance(GroupId, MemberId),
}

impl Timer {
    pub(super) fn group(&self) -> &GroupId {
        let (Self::Join(id) | Self::Sync(id) | Self::Session(id, _) | Self::Rebalance(id, _)) =
            self;
        id
    }
}
