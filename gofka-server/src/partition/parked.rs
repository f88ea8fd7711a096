//! The partitions of a follower's fetch session that have nothing to tell: they are taken out of
//! it, so that a fetch costs by what is written, and not by what is followed (ADR 18).
//!
//! Used by `fetch_sessions`. **Invariants:** a partition is either in its session or here. One that
//! is here rings the bell when it is appended to. A sweep finds any other change, and tells the
//! partition's leader of the fetch, as often as an idle follower fetches.

use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::task::{Wake, Waker};
use std::time::Duration;

use gofka_core::fetch_session::{PartitionKey, TargetState};
use gofka_core::ids::{BrokerEpoch, NodeId};
use gofka_core::replica::FollowerFetch;
use gofka_core::time::MonotonicMs;
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::leadership::Owner;
use super::purgatory::{Delayed, DelayedGuard};
use super::read::Isolation;
use super::replica::Partition;

/// However long a follower would wait, its fetches sweep so often: leases count on that.
const SWEEP_AFTER: Duration = Duration::from_millis(500);

/// A fetch of a follower, as it has arrived.
#[derive(Clone, Copy, Debug)]
pub struct FollowerRequest {
    /// Who fetches, and its registration.
    pub follower: (NodeId, BrokerEpoch),
    /// When.
    pub now: MonotonicMs,
    /// How long it may wait for records.
    pub max_wait: Duration,
    /// The lease of this broker is over: it leads only what followers are known to fetch.
    pub is_awaited: bool,
}

/// Those of one session.
#[derive(Debug, Default)]
pub struct ParkedPartitions {
    bell: Arc<Bell>,
    inner: Mutex<Inner>,
}

#[derive(Debug, Default)]
struct Inner {
    parked: HashMap<PartitionKey, Parked>,
    /// The leader of each has heard of a fetch that came then or later.
    swept_at: MonotonicMs,
}

#[derive(Debug)]
struct Parked {
    state: TargetState,
    /// The session of a follower that is gone keeps no files open.
    partition: Weak<Partition>,
    _watch: DelayedGuard,
}

#[derive(Debug, Default)]
struct Bell {
    rung_by: Mutex<Vec<PartitionKey>>,
    rung: Notify,
}

/// Rings for one partition.
struct Cord(Arc<Bell>, PartitionKey);

impl Wake for Cord {
    fn wake(self: Arc<Self>) {
        self.0.rung_by.lock().push(self.1.clone());
        self.0.rung.notify_one();
    }
}

impl ParkedPartitions {
    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.inner.lock().parked.is_empty()
    }

    /// Waits until one has rung that was not taken since.
    pub async fn rung(&self) {
        while self.bell.rung_by.lock().is_empty() {
            self.bell.rung.notified().await;
        }
    }

    /// Adds one that was taken out of its session.
    pub(super) fn park(&self, state: TargetState, partition: &Arc<Partition>) {
        let cord = Cord(self.bell.clone(), state.key.clone());
        let watch = DelayedGuard(Delayed::waking(Waker::from(Arc::new(cord))));
        let is_watched = partition.watch(&watch.0, Isolation::Everything, state.target.offset);
        if !(is_watched && is_as_told(partition, &state)) {
            watch.0.complete();
        }
        let parked = Parked { state, partition: Arc::downgrade(partition), _watch: watch };
        self.inner.lock().parked.insert(parked.state.key.clone(), parked);
    }

    /// Takes out those that have rung, and the `named` ones.
    pub(super) fn take<'a>(
        &self,
        named: impl Iterator<Item = &'a PartitionKey>,
    ) -> Vec<TargetState> {
        let rung = std::mem::take(&mut *self.bell.rung_by.lock());
        let parked = &mut self.inner.lock().parked;
        let mut taken: Vec<_> = rung.iter().filter_map(|key| parked.remove(key)).collect();
        taken.extend(named.filter_map(|key| parked.remove(key)));
        taken.into_iter().map(|parked| parked.state).collect()
    }

    /// Sweeps, if it is time to. Takes out those that have changed, and tells how long the fetch
    /// may wait: not beyond the next sweep, and not at all with something to tell.
    pub(super) fn sweep(&self, request: &FollowerRequest) -> (Vec<TargetState>, Duration) {
        let mut inner = self.inner.lock();
        let age = request.now.since(inner.swept_at);
        let left = request.max_wait.saturating_sub(age);
        // A fetch is not sent back for the sake of a moment.
        let is_due = age >= SWEEP_AFTER || left <= request.max_wait / 8 || request.is_awaited;
        if !is_due && !inner.parked.is_empty() {
            return (Vec::new(), left);
        }
        inner.swept_at = request.now;
        let changed = inner.parked.extract_if(|_, parked| !parked.is_fetched_again(request));
        let changed: Vec<_> = changed.map(|(_, parked)| parked.state).collect();
        let wait = if changed.is_empty() { request.max_wait } else { Duration::ZERO };
        (changed, wait)
    }
}

impl Parked {
    /// Tells the partition's leader that the follower asks for the same as before, unless the
    /// answer would be another.
    fn is_fetched_again(&self, request: &FollowerRequest) -> bool {
        let Some(partition) = self.partition.upgrade() else { return false };
        let ((replica, broker_epoch), target) = (request.follower, &self.state.target);
        let (offset, log_start) = (target.offset, target.log_start);
        let fetch = FollowerFetch { replica, broker_epoch, offset, log_start };
        // The logs were compared in this epoch, and where they begin is no news for anybody.
        let (runner, epoch) = (partition.leadership.runner(), target.current_leader_epoch);
        is_as_told(&partition, &self.state)
            && runner.fetched(&mut Owner(&partition), request.now, epoch, fetch).is_ok()
    }
}

/// Whether the follower has all of `partition`, and knows all about it.
fn is_as_told(partition: &Partition, state: &TargetState) -> bool {
    let (log, target) = (partition.log(), &state.target);
    partition.check_leader(target.current_leader_epoch).is_ok()
        && log.log_end_offset() == target.offset
        && log.log_start_offset() == state.log_start_offset
        && partition.high_watermark() == state.high_watermark
}

#[cfg(test)]
mod tests;
