//! When the shards of a coordinator have to run their timers, on the monotonic clock.
//!
//! Set by shards, read by the task in `timers`.

use std::collections::BTreeSet;

use gofka_core::ids::PartitionIndex;
use gofka_core::time::MonotonicMs;
use parking_lot::Mutex;
use tokio::sync::Notify;

/// When each shard has to run its timers. A shard may be called too early: it then sets its next
/// deadline again.
#[derive(Debug, Default)]
pub(super) struct ShardTimers {
    queue: Mutex<BTreeSet<(MonotonicMs, PartitionIndex)>>,
    earlier: Notify,
}

impl ShardTimers {
    /// Has the shard `index` called at `at`.
    pub(super) fn set(&self, at: MonotonicMs, index: PartitionIndex) {
        let mut queue = self.queue.lock();
        let is_first = queue.first().is_none_or(|(first, _)| at < *first);
        queue.insert((at, index));
        if is_first {
            self.earlier.notify_one();
        }
    }

    /// Takes out the shards that are due at `now`, the earliest first.
    pub(super) fn take_due(&self, now: MonotonicMs) -> Vec<PartitionIndex> {
        let mut queue = self.queue.lock();
        let mut due = Vec::new();
        while let Some(&(at, index)) = queue.first().filter(|(at, _)| *at <= now) {
            queue.remove(&(at, index));
            due.push(index);
        }
        due
    }

    /// When the next shard is due.
    pub(super) fn next(&self) -> Option<MonotonicMs> {
        self.queue.lock().first().map(|(at, _)| *at)
    }

    /// Waits until a shard is to be called before all others.
    pub(super) async fn earlier(&self) {
        self.earlier.notified().await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shards_are_called_in_the_order_of_their_deadlines() {
        let timers = ShardTimers::default();
        timers.set(MonotonicMs(20), PartitionIndex(1));
        timers.set(MonotonicMs(10), PartitionIndex(2));
        timers.set(MonotonicMs(30), PartitionIndex(1));
        assert_eq!(timers.next(), Some(MonotonicMs(10)));
        assert_eq!(timers.take_due(MonotonicMs(20)), [PartitionIndex(2), PartitionIndex(1)]);
        assert_eq!(timers.next(), Some(MonotonicMs(30)));
    }
}
