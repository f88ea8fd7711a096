//! Queues Produce requests while the threads are overloaded (ADR 46).
//!
//! A runtime polls its ready tasks in turn. With hundreds of busy producers, replication and every
//! other client would wait for all of them at each step. So the producers wait here instead, and
//! the one that has sent the fewest bytes goes first. Called by `reader.rs`.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use gofka_core::time::MonotonicMs;
use gofka_node::clock::Clock;
use parking_lot::Mutex;
use tokio::sync::oneshot;

/// After this much time in Produce requests, a thread runs its other tasks.
const SLICE: Duration = Duration::from_millis(5);
/// A request that waits longer for a thread shows an overload.
const WAIT_MAX: Duration = Duration::from_millis(20);
/// For how long requests are queued after that.
const OVERLOAD_LASTS: Duration = Duration::from_secs(1);
/// If the queue does not move for this long, a blocked thread holds it up, and requests leave it.
const STANDSTILL_MAX: Duration = Duration::from_secs(1);
/// What a request costs beyond its size.
const REQUEST_COST_BYTES: u64 = 4_096;

thread_local! {
    /// The time in Produce requests since this thread has last run its other tasks.
    static SPENT: Cell<Duration> = const { Cell::new(Duration::ZERO) };
}

/// The queue of all listeners.
pub(crate) struct Admission {
    overloaded_until_ms: AtomicU64,
    state: Mutex<State>,
}

struct State {
    /// How many more requests may be ready to run.
    free: usize,
    waiting: BTreeMap<Position, oneshot::Sender<()>>,
    arrivals: u64,
    /// The bytes that a connection would have sent if it had always got its fair share.
    fair_bytes: u64,
    admitted: u64,
}

/// The bytes of a connection including this request, and then the order of arrival.
type Position = (u64, u64);

/// The bytes of one connection, on the scale of `State::fair_bytes`.
#[derive(Debug, Default)]
pub(crate) struct Usage(u64);

/// Leaves the queue, or lets the next request run.
struct Turn<'a> {
    admission: &'a Admission,
    position: Position,
}

impl Admission {
    pub(crate) fn new(threads: usize) -> Self {
        let state = State {
            free: threads,
            waiting: BTreeMap::new(),
            arrivals: 0,
            fair_bytes: 0,
            admitted: 0,
        };
        Self { overloaded_until_ms: AtomicU64::new(0), state: Mutex::new(state) }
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
    pub(crate) async fn wait(&self, clock: &Clock, usage: &mut Usage, bytes: usize) -> Duration {
        let began = clock.stopwatch();

        let is_queued = self.is_overloaded(clock.monotonic_at(began));
        let mut turn = None;
        if is_queued {
            turn = self.take_turn(usage, bytes as u64 + REQUEST_COST_BYTES).await;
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
    async fn take_turn(&self, usage: &mut Usage, cost: u64) -> Option<Turn<'_>> {
        let (sender, mut admitted) = oneshot::channel();
        let (position, mut progress) = {
            let mut state = self.state.lock();
            (state.enter(usage, cost, sender), state.admitted)
        };
        let turn = Turn { admission: self, position };

        while tokio::time::timeout(STANDSTILL_MAX, &mut admitted).await.is_err() {
            let admitted_now = self.state.lock().admitted;
            if std::mem::replace(&mut progress, admitted_now) == admitted_now {
                return None;
            }
        }

        let mut state = self.state.lock();
        state.fair_bytes += cost / (state.waiting.len() as u64 + 1);
        Some(turn)
    }
}

impl State {
    fn enter(&mut self, usage: &mut Usage, cost: u64, sender: oneshot::Sender<()>) -> Position {
        // An idle connection saves nothing up.
        usage.0 = usage.0.max(self.fair_bytes) + cost;
        self.arrivals += 1;

        let position = (usage.0, self.arrivals);
        self.waiting.insert(position, sender);
        self.admit();
        position
    }

    fn admit(&mut self) {
        while self.free > 0
            && let Some((_, sender)) = self.waiting.pop_first()
        {
            self.free -= 1;
            self.admitted += 1;
            // If the request has been cancelled, its `Turn` is about to be dropped.
            let _ = sender.send(());
        }
    }
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        let mut state = self.admission.state.lock();
        if state.waiting.remove(&self.position).is_none() {
            state.free += 1;
            state.admit();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use futures_util::FutureExt;
    use futures_util::future::join_all;

    use super::*;

    const BUSY: usize = 50;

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
        let mut usage = Usage::default();
        let (_, now) = tokio::join!(biased; admission.wait(&clock, &mut usage, 0), other_task);

        assert!(admission.must_wait(now));
        assert!(!admission.must_wait(clock.monotonic().after(OVERLOAD_LASTS)));
    }

    #[tokio::test(start_paused = true)]
    async fn a_quiet_connection_goes_before_the_busy_ones_which_share_the_bytes() {
        let admission = Admission::new(1);
        let order = RefCell::new(Vec::new());
        let connection = async |index: usize| {
            let (cost, pause_ms) = match index {
                BUSY => (5_000, 100),
                _ => (20_000 << (index % 2), 0),
            };
            let mut usage = Usage::default();
            while order.borrow().len() < 3_000 {
                let before = order.borrow().len();
                let turn = admission.take_turn(&mut usage, cost).await.unwrap();
                assert!(index != BUSY || order.borrow().len() <= before + 1);
                tokio::time::sleep(Duration::from_millis(1)).await;
                order.borrow_mut().push(index);

                drop(turn);
                tokio::time::sleep(Duration::from_millis(pause_ms)).await;
            }
        };
        join_all((0..=BUSY).map(connection)).await;

        let count = |index| order.borrow().iter().filter(|other| **other == index).count();
        assert!(count(BUSY) >= 25);
        for small in (0..BUSY).step_by(2) {
            assert!(count(small).abs_diff(2 * count(small + 1)) <= 3, "connection {small}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn neither_a_cancelled_request_nor_a_blocked_thread_holds_the_queue_up() {
        let admission = Admission::new(1);
        let [mut first, mut second] = [Usage::default(), Usage::default()];

        let blocked = admission.take_turn(&mut first, 1).await;
        assert!(admission.take_turn(&mut second, 1).now_or_never().is_none());
        assert!(admission.take_turn(&mut second, 1).await.is_none());

        let mut cancelled = Box::pin(admission.take_turn(&mut second, 1));
        assert!((&mut cancelled).now_or_never().is_none());
        drop(blocked);
        drop(cancelled);
        assert!(admission.take_turn(&mut second, 1).await.is_some());
        assert_eq!(admission.state.lock().free, 1);
    }
}
