//! Moves partitions between a fetcher and its stream. Each partition is with exactly one of them.

use std::collections::{HashMap, HashSet};
use std::time::Duration;

use gofka_node::clock::timer_now;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;

use super::messages::Id;
use crate::replication::assigned::{Assigned, Follower, difference, find};
use crate::replication::session::Key;

/// After the stream has returned a partition, it takes none for this long. Each return interrupts
/// the fetcher, and the cause may persist.
const PAUSE: Duration = Duration::from_secs(1);

/// Shared by the two tasks.
#[derive(Debug, Default)]
pub(crate) struct Handover {
    state: Mutex<State>,
    for_stream: Notify,
    for_fetcher: Notify,
}

#[derive(Debug, Default)]
struct State {
    assigned: Assigned,
    streamed: HashMap<Key, Id>,
    fetched: HashSet<Key>,
    changes: Changes,
    last_id: Id,
    closed_until: Option<Instant>,
}

/// What the stream has not heard of yet.
#[derive(Debug, Default)]
pub(super) struct Changes {
    pub(super) started: HashMap<Id, Follower>,
    pub(super) stopped: Vec<Id>,
}

impl State {
    /// False if subscription `id` has ended already.
    fn unstream(&mut self, key: Key, id: Id) -> bool {
        if self.streamed.get(&key) != Some(&id) {
            return false;
        }

        self.streamed.remove(&key);
        self.fetched.insert(key);
        true
    }
}

impl Handover {
    /// Whether the stream takes partitions.
    pub(crate) fn is_open(&self, now: Instant) -> bool {
        self.state.lock().closed_until.is_none_or(|until| now >= until)
    }

    /// Gives `followers` to the stream.
    pub(crate) fn offer(&self, followers: impl Iterator<Item = Follower>) {
        let state = &mut *self.state.lock();
        for follower in followers {
            state.last_id.0 += 1;
            state.fetched.remove(&follower.key());
            state.streamed.insert(follower.key(), state.last_id);
            state.changes.started.insert(state.last_id, follower);
        }
        self.for_stream.notify_one();
    }

    /// Takes the partitions from the stream whose leader epoch or place in the ISR has changed, or
    /// that are no longer `assigned`. Returns those that have to be fetched.
    pub(crate) fn reassign(&self, next: Assigned) -> Vec<Follower> {
        let State { assigned, streamed, fetched, changes, .. } = &mut *self.state.lock();
        for key in difference(assigned, &next).map(Follower::key) {
            fetched.remove(&key);
            if let Some(id) = streamed.remove(&key)
                && changes.started.remove(&id).is_none()
            {
                changes.stopped.push(id);
            }
        }
        fetched.extend(difference(&next, assigned).map(Follower::key));
        *assigned = next;
        if !changes.stopped.is_empty() {
            self.for_stream.notify_one();
        }
        // An empty table of the old size would still be scanned.
        fetched.shrink_to(2 * fetched.len());
        fetched.iter().filter_map(|key| find(assigned, *key)).cloned().collect()
    }

    /// Waits until the stream has returned a partition.
    pub(crate) async fn returned(&self) {
        self.for_fetcher.notified().await;
    }

    /// Waits until there may be changes for the stream.
    pub(super) async fn changed(&self) {
        self.for_stream.notified().await;
    }

    /// Whether partitions wait for the stream.
    pub(super) fn has_offers(&self) -> bool {
        !self.state.lock().changes.started.is_empty()
    }

    pub(super) fn take_changes(&self) -> Changes {
        std::mem::take(&mut self.state.lock().changes)
    }

    /// Returns the partition of subscription `id` to the fetcher.
    pub(super) fn give_back(&self, key: Key, id: Id) {
        let state = &mut *self.state.lock();
        if state.unstream(key, id) {
            self.close(state);
        }
    }

    /// The same without the [`PAUSE`], for a cause that has ended.
    pub(super) fn give_back_for_one_fetch(&self, key: Key, id: Id) {
        if self.state.lock().unstream(key, id) {
            self.for_fetcher.notify_one();
        }
    }

    /// Returns all partitions, because the connection has failed.
    pub(super) fn give_back_all(&self) {
        let state = &mut *self.state.lock();
        state.fetched.extend(std::mem::take(&mut state.streamed).into_keys());
        state.changes = Changes::default();
        self.close(state);
    }

    fn close(&self, state: &mut State) {
        state.closed_until = Some(timer_now() + PAUSE);
        self.for_fetcher.notify_one();
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use gofka_core::ids::LeaderEpoch;

    use super::*;
    use crate::partition::testing::Fixture;

    #[tokio::test]
    async fn only_changed_and_returned_partitions_are_fetched() {
        let mut fixture = Fixture::start("page-cache").await;
        fixture.create("t", 1, 3).await;
        let assigned = |epochs: &[i32]| {
            let followers = (0..).zip(epochs).map(|(index, epoch)| Follower {
                partition: fixture.partition(index),
                epoch: LeaderEpoch(*epoch),
                is_in_sync: true,
                limit: None,
            });
            Assigned::from([(fixture.partition(0).topic_id(), followers.collect::<Arc<[_]>>())])
        };
        let handover = Handover::default();
        let fetched = |epochs: &[i32]| {
            let mut fetched = handover.reassign(assigned(epochs));
            fetched.sort_by_key(Follower::key);
            fetched.iter().map(|it| (it.key().1.0, it.epoch.0)).collect::<Vec<_>>()
        };
        handover.offer(handover.reassign(assigned(&[1, 1])).into_iter());
        let started = handover.take_changes().started;
        assert_eq!(fetched(&[1, 1, 1]), [(2, 1)]);
        assert_eq!(fetched(&[1, 2, 1]), [(1, 2), (2, 1)]);
        let stopped = handover.take_changes().stopped;
        assert_eq!(stopped.iter().map(|id| started[id].key().1.0).collect::<Vec<_>>(), [1]);
        assert_eq!(fetched(&[1]), []);
        handover.give_back_all();
        assert_eq!(fetched(&[1]), [(0, 1)]);
    }
}
