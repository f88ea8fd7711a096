//! Queues Produce requests while the threads are overloaded (ADR 46).
//!
//! A runtime polls its ready tasks in turn. With hundreds of busy producers, replication and every
//! other client would wait for all of them at each step. So the producers wait here instead, and
//! the one that has sent the fewest bytes goes first. Called by `reader.rs`.

use std::cell::Cell;
use std::pin::pin;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use gofka_core::time::MonotonicMs;
use gofka_node::clock::Clock;
use gofka_node::transport::{FairQueue, Turn, Usage};

/// After this much time in Produce requests, a thread runs its other tasks.
const SLICE: Duration = Duration::from_millis(5);
/// A request that waits longer for a thread shows an overload.
const WAIT_MAX: Duration = Duration::from_millis(20);
/// For how long requests are queued after that.
const OVERLOAD_LASTS: Duration = Duration::from_secs(1);
/// If the queue does not move for this long, a blocked thread holds it up, and requests leave it.
const STANDSTILL_MAX: Duration = Duration::from_secs(1);

thread_local! {
    /// The time in Produce requests since this thread has last run its other tasks.
    static SPENT: Cell<Duration> = const { Cell::new(Duration::ZERO) };
}

/// The queue of all listeners.
pub(crate) struct Admission {
    overloaded_until_ms: AtomicU64,
    queue: FairQueue,
}

impl Admission {
    pub(crate) fn new(threads: usize) -> Self {
        Self { overloaded_until_ms: AtomicU64::new(0), queue: FairQueue::new(threads) }
    }

    /// Notes the time that this thread has spent in a request.
    pub(crate) fn note_spent(time: Duration) {
        SPENT.set(SPENT.get() + time);
    }

    /// Whether the next request has to call [`Admission::wait`].
    pub(crate) fn must_wait(&self, now: MonotonicMs) -> bool {
        self.is_overloaded(now) || SPENT.get() >= SLICE
    }

    fn is_overloaded(&self, now: MonotonicMs) -> bool {
        now.0 < self.overloaded_until_ms.load(Ordering::Relaxed)
    }

    /// Waits until a request of `bytes` may run. Returns how long it was queued.
    pub(crate) async fn wait(&self, clock: &Clock, usage: &Usage, bytes: usize) -> Duration {
        let began = clock.stopwatch();

        let is_queued = self.is_overloaded(clock.monotonic_at(began));
        let mut turn = None;
        if is_queued {
            turn = self.take_turn(usage, bytes).await;
            if turn.is_none() {
                return Duration::ZERO;
            }
        }
        if SPENT.get() >= SLICE {
            SPENT.set(Duration::ZERO);
            tokio::task::yield_now().await;
        }
        // The request itself may wait, for example for a schema.
        drop(turn);

        let ended = clock.stopwatch();
        let waited = ended.since(began);
        if waited > WAIT_MAX {
            let until = clock.monotonic_at(ended).after(OVERLOAD_LASTS);
            self.overloaded_until_ms.fetch_max(until.0, Ordering::Relaxed);
        }
        if is_queued { waited } else { Duration::ZERO }
    }

    /// `None` if the queue stands still.
    async fn take_turn(&self, usage: &Usage, bytes: usize) -> Option<Turn<'_>> {
        let mut turn = pin!(self.queue.take_turn(usage, bytes));
        loop {
            let before = self.queue.admitted();
            match tokio::time::timeout(STANDSTILL_MAX, &mut turn).await {
                Ok(turn) => return Some(turn),
                Err(_) if self.queue.admitted() == before => return None,
                Err(_) => {}
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn requests_are_queued_once_a_thread_is_slow_to_return_from_its_other_tasks() {
        let (admission, clock) = (Admission::new(1), Clock::start());
        assert!(!admission.must_wait(clock.monotonic()));
        Admission::note_spent(SLICE);
        assert!(admission.must_wait(clock.monotonic()));

        let other_task = async {
            let began = clock.stopwatch();
            while began.elapsed() <= WAIT_MAX {}
            clock.monotonic()
        };
        let usage = Usage::default();
        let (_, now) = tokio::join!(biased; admission.wait(&clock, &usage, 0), other_task);

        assert!(admission.must_wait(now));
        assert!(!admission.must_wait(clock.monotonic().after(OVERLOAD_LASTS)));
    }

    #[tokio::test(start_paused = true)]
    async fn a_blocked_thread_does_not_hold_the_queue_up() {
        let admission = Admission::new(1);
        let usage = Usage::default();

        let blocked = admission.take_turn(&usage, 1).await;
        assert!(blocked.is_some());
        assert!(admission.take_turn(&usage, 1).await.is_none());

        drop(blocked);
        assert!(admission.take_turn(&usage, 1).await.is_some());
    }
}
