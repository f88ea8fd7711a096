//! The list of requests that wait for a partition to advance, which Kafka calls a purgatory.
//! `wait_conditions` has the conditions.
//!
//! An operation registers with each partition that it watches, and the partition reports its
//! progress. While nothing waits, an append costs one atomic load here. Later registrations remove
//! the operations that timed out or lost their connection, so a list is at most about twice as long
//! as the number of waiting operations.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicUsize, Ordering};
use std::task::Waker;

use gofka_core::ids::Offset;
use parking_lot::Mutex;
use tokio::sync::Notify;

/// Below this a list is never searched for ended operations.
const PURGE_FROM: usize = 16;

/// One request that waits, shared by the partitions that may end its waiting.
#[derive(Debug)]
pub struct Delayed {
    bytes_missing: AtomicI64,
    done: AtomicBool,
    wake: Notify,
    /// Of who waits in another way.
    waker: Option<Waker>,
}

impl Delayed {
    /// Waits for `bytes` more to become readable, on all its partitions together.
    pub fn new(bytes: usize) -> Arc<Self> {
        Self::with(bytes, None)
    }

    /// One that wakes `waker` when it is complete.
    pub(super) fn waking(waker: Waker) -> Arc<Self> {
        Self::with(0, Some(waker))
    }

    fn with(bytes: usize, waker: Option<Waker>) -> Arc<Self> {
        Arc::new(Self {
            bytes_missing: AtomicI64::new(i64::try_from(bytes).unwrap_or(i64::MAX)),
            done: AtomicBool::new(false),
            wake: Notify::new(),
            waker,
        })
    }

    /// Ends the wait. The first call counts.
    pub fn complete(&self) {
        let was_done = self.done.swap(true, Ordering::AcqRel);
        match &self.waker {
            Some(_) if was_done => {}
            Some(waker) => waker.wake_by_ref(),
            None => self.wake.notify_one(),
        }
    }

    /// Returns once the operation is complete; at once where it is already.
    pub async fn completed(&self) {
        while !self.is_done() {
            self.wake.notified().await;
        }
    }

    /// Whether nobody waits any more.
    pub fn is_done(&self) -> bool {
        self.done.load(Ordering::Acquire)
    }

    fn add_bytes(&self, bytes: i64) {
        if self.bytes_missing.fetch_sub(bytes, Ordering::AcqRel) <= bytes {
            self.complete();
        }
    }
}

/// Drops an operation's registrations when its request ends, however it ends.
#[derive(Debug)]
pub struct DelayedGuard(pub Arc<Delayed>);

impl Drop for DelayedGuard {
    fn drop(&mut self) {
        self.0.done.store(true, Ordering::Release);
    }
}

/// What an operation waits for.
#[derive(Clone, Copy, Debug)]
enum Until {
    /// The high watermark reaches this.
    Committed(Offset),
    /// The log is on the disk itself up to this.
    Synced(Offset),
    /// All replicas begin there or later.
    Removed(Offset),
    /// Enough bytes can be read.
    Bytes,
    /// Anything is appended or committed: a follower wants to know.
    Anything,
}

#[derive(Debug)]
struct Waiter {
    until: Until,
    operation: Arc<Delayed>,
}

/// The purgatory of one partition: the operations that watch it.
#[derive(Debug, Default)]
pub(super) struct Waiters {
    waiting: AtomicUsize,
    list: Mutex<List>,
}

#[derive(Debug, Default)]
struct List {
    waiters: Vec<Waiter>,
    purge_at: usize,
}

impl Waiters {
    /// Tells `operation` when the high watermark has reached `up_to`. Here and below, the caller
    /// looks again afterwards, since it may have come to pass just before.
    pub(super) fn watch_offset(&self, up_to: Offset, operation: &Arc<Delayed>) {
        self.add(Until::Committed(up_to), operation);
    }

    /// Tells `operation` when everything below `up_to` is synced.
    pub(super) fn watch_sync(&self, up_to: Offset, operation: &Arc<Delayed>) {
        self.add(Until::Synced(up_to), operation);
    }

    /// Tells `operation` when no replica has anything below `up_to`.
    pub(super) fn watch_removal(&self, up_to: Offset, operation: &Arc<Delayed>) {
        self.add(Until::Removed(up_to), operation);
    }

    /// Tells `operation` of all bytes that become readable.
    pub(super) fn watch_bytes(&self, operation: &Arc<Delayed>) {
        self.add(Until::Bytes, operation);
    }

    /// Tells `operation` of the next append or commit.
    pub(super) fn watch_all(&self, operation: &Arc<Delayed>) {
        self.add(Until::Anything, operation);
    }

    fn add(&self, until: Until, operation: &Arc<Delayed>) {
        let mut list = self.list.lock();
        if list.waiters.len() >= list.purge_at.max(PURGE_FROM) {
            list.waiters.retain(|waiter| !waiter.operation.is_done());
            list.purge_at = list.waiters.len() * 2;
        }
        list.waiters.push(Waiter { until, operation: operation.clone() });
        self.waiting.store(list.waiters.len(), Ordering::SeqCst);
    }

    /// The high watermark is `high_watermark` now, and `bytes` more can be read.
    pub(super) fn raised(&self, high_watermark: Offset, bytes: u64) {
        let bytes = i64::try_from(bytes).unwrap_or(i64::MAX);
        self.tell(|waiter| match waiter.until {
            Until::Committed(up_to) if high_watermark >= up_to => waiter.operation.complete(),
            Until::Bytes => waiter.operation.add_bytes(bytes),
            Until::Anything => waiter.operation.complete(),
            Until::Committed(_) | Until::Synced(_) | Until::Removed(_) => {}
        });
    }

    /// Something was appended.
    pub(super) fn appended(&self) {
        self.tell(|waiter| {
            if matches!(waiter.until, Until::Anything) {
                waiter.operation.complete();
            }
        });
    }

    /// Everything below `end` is synced.
    pub(super) fn synced(&self, end: Offset) {
        self.tell(|waiter| {
            if matches!(waiter.until, Until::Synced(up_to) if end >= up_to) {
                waiter.operation.complete();
            }
        });
    }

    /// All replicas begin at `low_watermark` or later.
    pub(super) fn removed(&self, low_watermark: Offset) {
        self.tell(|waiter| {
            if matches!(waiter.until, Until::Removed(up_to) if low_watermark >= up_to) {
                waiter.operation.complete();
            }
        });
    }

    /// Whether anybody waits for anything.
    pub(super) fn are_awaited(&self) -> bool {
        self.waiting.load(Ordering::SeqCst) > 0
    }

    fn tell(&self, tell: impl Fn(&Waiter)) {
        if !self.are_awaited() {
            return;
        }
        let mut list = self.list.lock();
        list.waiters.retain(|waiter| {
            tell(waiter);
            !waiter.operation.is_done()
        });
        self.waiting.store(list.waiters.len(), Ordering::SeqCst);
    }

    /// Ends all waiting: the partition failed or went away.
    pub(super) fn release_all(&self) {
        let mut list = self.list.lock();
        for waiter in list.waiters.drain(..) {
            waiter.operation.complete();
        }
        self.waiting.store(0, Ordering::SeqCst);
    }

    #[cfg(test)]
    fn len(&self) -> usize {
        self.list.lock().waiters.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_offset_is_waited_for_exactly() {
        let waiters = Waiters::default();
        let operation = Delayed::new(0);
        waiters.watch_offset(Offset(10), &operation);
        waiters.raised(Offset(9), 1_000);
        assert!(!operation.is_done());
        waiters.raised(Offset(10), 1);
        assert!(operation.is_done());
        assert_eq!(waiters.len(), 0);
    }

    #[test]
    fn bytes_add_up_over_partitions() {
        let (one, two) = (Waiters::default(), Waiters::default());
        let operation = Delayed::new(100);
        one.watch_bytes(&operation);
        two.watch_bytes(&operation);
        one.raised(Offset(1), 60);
        assert!(!operation.is_done());
        two.raised(Offset(1), 40);
        assert!(operation.is_done());
    }

    #[test]
    fn ended_operations_leave_the_list() {
        let waiters = Waiters::default();
        for _ in 0..10_000 {
            let operation = DelayedGuard(Delayed::new(1));
            waiters.watch_bytes(&operation.0);
        }
        assert!(waiters.len() <= PURGE_FROM);
        let live: Vec<_> = (0..100).map(|_| Delayed::new(1)).collect();
        for operation in &live {
            waiters.watch_bytes(operation);
        }
        assert!((100..=200).contains(&waiters.len()));
        waiters.release_all();
        assert!(live.iter().all(|operation| operation.is_done()));
    }

    #[tokio::test]
    async fn completion_before_the_wait_is_not_lost() {
        let operation = Delayed::new(1);
        operation.complete();
        operation.completed().await;
    }
}
