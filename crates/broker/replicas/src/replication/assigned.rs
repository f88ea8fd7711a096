//! The partitions that one fetcher and its stream copy from their leader.

use std::collections::BTreeMap;
use std::sync::Arc;

use gofka_core::ids::{LeaderEpoch, TopicId};

use super::session::Key;
use crate::partition::{Partition, ReplicationLimit};

/// What a fetcher follows, by topic and in the order of the indexes. A topic that has not changed
/// keeps its `Arc`, so that it is compared by its pointer.
pub(super) type Assigned = BTreeMap<TopicId, Arc<[Follower]>>;

/// A partition that follows its leader of one epoch.
#[derive(Clone, Debug)]
pub(super) struct Follower {
    pub(super) partition: Arc<Partition>,
    pub(super) epoch: LeaderEpoch,
    pub(super) is_in_sync: bool,
    /// What it is held to while it is not in sync.
    pub(super) limit: Option<ReplicationLimit>,
}

impl Follower {
    pub(super) fn key(&self) -> Key {
        self.partition.id()
    }

    /// Whether it would only seem to catch up: it could not take the next records.
    pub(super) fn has_no_room(&self) -> bool {
        !self.is_in_sync && self.partition.log().check_space(0).is_err()
    }
}

/// The follower of `key` in `assigned`.
pub(super) fn find(assigned: &Assigned, key: Key) -> Option<&Follower> {
    let followers = assigned.get(&key.0)?;
    followers.binary_search_by_key(&key, Follower::key).ok().map(|at| &followers[at])
}

/// The followers of `assigned` that `other` lacks, or has in another state.
pub(super) fn difference<'a>(
    assigned: &'a Assigned,
    other: &'a Assigned,
) -> impl Iterator<Item = &'a Follower> {
    let changed = assigned.iter().filter(|(topic, followers)| {
        other.get(topic).is_none_or(|others| !Arc::ptr_eq(followers, others))
    });
    let followers = changed.flat_map(|(_, followers)| followers.iter());
    followers.filter(|follower| find(other, follower.key()) != Some(follower))
}

impl PartialEq for Follower {
    fn eq(&self, other: &Self) -> bool {
        let state = |it: &Self| (it.epoch, it.is_in_sync, it.limit);
        Arc::ptr_eq(&self.partition, &other.partition) && state(self) == state(other)
    }
}
