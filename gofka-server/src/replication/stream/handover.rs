//! Moves partitions between a fetcher and its stream. Each partition is with exactly one of them.

use std::collections::HashMap;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;

use super::messages::Id;
use crate::clock::timer_now;
use crate::replication::assigned::{Assigned, Follower};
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
    streamed: HashMap<Key, (Id, Follower)>,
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
            state.streamed.insert(follower.key(), (state.last_id, follower.clone()));
            state.changes.started.insert(state.last_id, follower);
        }
        self.for_stream.notify_one();
    }

    /// Takes the partitions from the stream whose leader epoch or place in the ISR has changed, or
    /// that are no longer `assigned`. Returns those that have to be fetched.
    pub(crate) fn reassign(&self, assigned: &Assigned) -> Assigned {
        let State { streamed, changes, .. } = &mut *self.state.lock();
        streamed.retain(|key, (id, follower)| {
            let found = assigned.binary_search_by_key(key, Follower::key);
            let stays = found.is_ok_and(|at| assigned[at] == *follower);
            if !stays && changes.started.remove(id).is_none() {
                changes.stopped.push(*id);
            }
            stays
        });
        if !changes.stopped.is_empty() {
            self.for_stream.notify_one();
        }
        assigned.iter().filter(|one| !streamed.contains_key(&one.key())).cloned().collect()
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
        if state.streamed.get(&key).is_some_and(|(current, _)| *current == id) {
            state.streamed.remove(&key);
            self.close(state);
        }
    }

    /// Returns all partitions, because the connection has failed.
    pub(super) fn give_back_all(&self) {
        let state = &mut *self.state.lock();
        (state.streamed, state.changes) = Default::default();
        self.close(state);
    }

    fn close(&self, state: &mut State) {
        state.closed_until = Some(timer_now() + PAUSE);
        self.for_fetcher.notify_one();
    }
}
