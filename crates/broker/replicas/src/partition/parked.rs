//! The idle partitions of a follower's fetch session. They are taken out of the session, so that a
//! fetch's cost depends only on the partitions that change (ADR 18).
//!
//! Used by `fetch_sessions`. **Invariants:** a partition is either in its session or parked. A
//! parked partition reports every change that the follower must learn of, and its leader counts
//! each fetch of the session as a fetch of that partition.

use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::task::{Wake, Waker};

use gofka_core::fetch_session::{PartitionKey, TargetState};
use gofka_core::ids::NodeId;
use gofka_core::replica::SessionTime;
use gofka_core::time::MonotonicMs;
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::purgatory::{Delayed, DelayedGuard};
use super::read::Isolation;
use super::replica::Partition;

/// The parked partitions of one session.
#[derive(Debug, Default)]
pub struct ParkedPartitions {
    changed: Arc<ChangedPartitions>,
    time: SessionTime,
    parked: Mutex<HashMap<PartitionKey, Parked>>,
}

#[derive(Debug)]
struct Parked {
    state: TargetState,
    /// The session of a follower that is gone keeps no files open.
    partition: Weak<Partition>,
    _watch: DelayedGuard,
}

#[derive(Debug, Default)]
struct ChangedPartitions {
    keys: Mutex<Vec<PartitionKey>>,
    notify: Notify,
}

/// Reports a change of one partition.
struct PartitionWaker(Arc<ChangedPartitions>, PartitionKey);

impl Wake for PartitionWaker {
    fn wake(self: Arc<Self>) {
        self.0.keys.lock().push(self.1.clone());
        self.0.notify.notify_one();
    }
}

impl ParkedPartitions {
    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.parked.lock().is_empty()
    }

    /// Waits until a parked partition has changed and has not been taken out yet.
    pub async fn wait_for_change(&self) {
        while self.changed.keys.lock().is_empty() {
            self.changed.notify.notified().await;
        }
    }

    /// Adds one that was taken out of the session of `follower`.
    pub(super) fn park(&self, follower: NodeId, state: TargetState, partition: &Arc<Partition>) {
        let waker = PartitionWaker(self.changed.clone(), state.key.clone());
        let watch = DelayedGuard(Delayed::waking(Waker::from(Arc::new(waker))));
        let (epoch, offset) = (state.target.current_leader_epoch, state.target.offset);
        // The lock is held, so that a fetch that is woken meanwhile finds the partition.
        let mut all = self.parked.lock();
        let stays = partition.watch(&watch.0, Isolation::Everything, offset)
            && is_as_told(partition, &state)
            && partition.leadership.runner().park(epoch, (follower, offset), &self.time);
        if !stays {
            watch.0.complete();
        }
        let parked = Parked { state, partition: Arc::downgrade(partition), _watch: watch };
        all.insert(parked.state.key.clone(), parked);
    }

    /// Takes out the partitions that have changed, and the `named` ones.
    pub(super) fn take<'a>(
        &self,
        named: impl Iterator<Item = &'a PartitionKey>,
    ) -> Vec<TargetState> {
        let changed = std::mem::take(&mut *self.changed.keys.lock());
        let mut all = self.parked.lock();
        let mut take = |key: &PartitionKey| {
            let Parked { state, partition, .. } = all.remove(key)?;
            if let Some(partition) = partition.upgrade() {
                partition.leadership.runner().unpark(&self.time);
            }
            Some(state)
        };
        let mut taken: Vec<_> = changed.iter().filter_map(&mut take).collect();
        taken.extend(named.filter_map(take));
        taken
    }

    /// Notes a fetch that has arrived `at`, once those that it names are taken out.
    pub(super) fn fetched(&self, at: MonotonicMs) {
        self.time.fetched(at);
    }
}

/// Whether the follower knows where `partition` begins, and what is committed.
fn is_as_told(partition: &Partition, state: &TargetState) -> bool {
    partition.log().confirmed_start() == state.log_start_offset
        && partition.high_watermark() == state.high_watermark
}

#[cfg(test)]
mod tests;
