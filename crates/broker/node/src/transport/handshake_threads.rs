//! Computes the TLS handshakes of clients on blocking threads, with at most one thread per two
//! cores. Handshakes that have begun finish in their order. Of the others, the newest begins first,
//! because its client has the most time left.
//!
//! Called by `tls.rs`. A key exchange and a signature take as long as ten requests, and any client
//! can trigger them. On the threads that serve connections, they would delay every request.

use std::collections::BTreeMap;
use std::num::NonZero;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;

use gofka_core::containment::contain;
use parking_lot::Mutex;
use tokio::sync::oneshot;

use super::{FairQueue, Turn};

/// Most clients give up after 10 s. One that is refused at once would only connect again sooner.
const FIRST_STEP_WAIT_MAX: Duration = Duration::from_secs(6);

/// How many first steps may wait for each thread, or for their connection's task afterwards.
const FIRST_STEPS_PER_THREAD: usize = 4;

/// The queued handshake steps and their threads. A connection has one step at a time, so
/// `security/handshake_budget.rs` limits the number of steps.
pub struct HandshakeThreads {
    threads_max: usize,
    /// The rest of a login runs on the runtime. If that is behind, turns end late, so fewer
    /// logins begin and the others finish.
    first_steps: FairQueue,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    /// In the order in which the handshakes began.
    waiting: BTreeMap<u64, Box<dyn FnOnce() + Send>>,
    handshakes: u64,
    threads: usize,
}

/// The position of one handshake in the queue, which all its steps have.
#[derive(Debug, Default)]
pub struct Position<'a> {
    number: Option<u64>,
    /// Held until the first step has returned.
    turn: Option<Turn<'a>>,
}

/// Removes a step that has not started from the queue when its caller stops waiting.
struct Waiting<'a>(&'a Mutex<State>, u64);

impl Default for HandshakeThreads {
    fn default() -> Self {
        Self::new()
    }
}

impl HandshakeThreads {
    pub fn new() -> Self {
        let cores = std::thread::available_parallelism().map_or(1, NonZero::get);
        Self::with_threads(cores.div_ceil(2))
    }

    fn with_threads(threads_max: usize) -> Self {
        let first_steps = FairQueue::new(threads_max * FIRST_STEPS_PER_THREAD);
        Self { threads_max, first_steps, state: Arc::default() }
    }

    /// Whether handshakes are waiting for a thread.
    pub fn has_backlog(&self) -> bool {
        self.first_steps.is_full() || !self.state.lock().waiting.is_empty()
    }

    /// Waits until a handshake may begin. Returns `None` if that takes too long.
    pub async fn admit(&self) -> Option<Position<'_>> {
        let turn = tokio::time::timeout(FIRST_STEP_WAIT_MAX, self.first_steps.take_next_turn());
        Some(Position { number: None, turn: Some(turn.await.ok()?) })
    }

    /// Returns the result of `step`, or `None` if it has panicked.
    pub async fn run<T: Send + 'static>(
        &self,
        position: &mut Position<'_>,
        step: impl FnOnce() -> T + Send + 'static,
    ) -> Option<T> {
        let _turn = position.turn.take();
        self.queue(position, step).await
    }

    fn queue<T: Send + 'static, Step: FnOnce() -> T + Send + 'static>(
        &self,
        position: &mut Position<'_>,
        step: Step,
    ) -> impl Future<Output = Option<T>> + use<'_, T, Step> {
        let (done, result) = oneshot::channel();
        let mut state = self.state.lock();
        let number = *position.number.get_or_insert_with(|| {
            state.handshakes += 1;
            state.handshakes
        });
        state.waiting.insert(number, Box::new(move || drop(done.send(step()))));
        let needs_thread = state.threads < self.threads_max;
        state.threads += usize::from(needs_thread);
        drop(state);
        let waiting = Waiting(&self.state, number);
        if needs_thread {
            let state = self.state.clone();
            tokio::task::spawn_blocking(move || work(&state));
        }
        async move {
            let _waiting = waiting;
            result.await.ok()
        }
    }
}

/// Runs steps until the queue is empty.
fn work(state: &Mutex<State>) {
    loop {
        let mut state = state.lock();
        let Some((_, step)) = state.waiting.pop_first() else {
            state.threads -= 1;
            return;
        };
        drop(state);
        // The panic is already logged, and closes only its own connection.
        let _ = catch_unwind(AssertUnwindSafe(|| contain(step)));
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        let step = self.0.lock().waiting.remove(&self.1);
        drop(step);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use futures_util::FutureExt;
    use futures_util::future::join_all;

    use super::*;

    fn one_thread() -> HandshakeThreads {
        HandshakeThreads::with_threads(1)
    }

    #[tokio::test]
    async fn steps_wait_their_turn_and_one_that_is_given_up_is_not_done() {
        let threads = one_thread();
        let (go_on, held) = mpsc::channel::<()>();
        let done = Arc::new(Mutex::new(Vec::new()));
        let first = threads.queue(&mut Position::default(), move || held.recv().is_err());
        let [second, third, fourth] = [2, 3, 4].map(|number| {
            let done = done.clone();
            threads.queue(&mut Position::default(), move || done.lock().push(number))
        });
        assert_eq!(threads.state.lock().threads, 1);
        drop((third, go_on));
        assert_eq!((fourth.await, second.await, first.await), (Some(()), Some(()), Some(true)));
        assert_eq!(*done.lock(), [2, 4]);
    }

    #[tokio::test]
    async fn a_handshake_that_has_begun_comes_before_newer_ones() {
        let threads = one_thread();
        let mut oldest = Position::default();
        threads.queue(&mut oldest, || ()).await;

        let (go_on, held) = mpsc::channel::<()>();
        let (running, is_running) = oneshot::channel();
        let blocker = threads.queue(&mut Position::default(), move || {
            running.send(()).unwrap();
            held.recv()
        });
        is_running.await.unwrap();

        let order = Arc::new(Mutex::new(Vec::new()));
        let note = |name| {
            let order = order.clone();
            move || order.lock().push(name)
        };
        let new = threads.queue(&mut Position::default(), note("new"));
        let old = threads.queue(&mut oldest, note("old"));
        assert!(threads.has_backlog());

        drop(go_on);
        tokio::join!(blocker, new, old);
        assert_eq!(*order.lock(), ["old", "new"]);
        assert!(!threads.has_backlog());
    }

    #[tokio::test]
    async fn the_newest_connection_begins_first() {
        let threads = one_thread();
        let mut begun = join_all((0..FIRST_STEPS_PER_THREAD).map(|_| threads.admit())).await;
        let mut waiting = [Box::pin(threads.admit()), Box::pin(threads.admit())];
        let mut admitted = |index: usize| waiting[index].as_mut().now_or_never().flatten();
        assert!(admitted(0).is_none() && admitted(1).is_none());

        begun.pop();
        assert!(admitted(0).is_none());
        drop(admitted(1).expect("the newer one"));
        assert!(admitted(0).is_some());
    }

    #[tokio::test]
    async fn a_step_that_panics_leaves_the_thread_to_the_next() {
        let threads = one_thread();
        assert_eq!(
            threads.queue(&mut Position::default(), || panic!("on purpose")).await,
            None::<()>
        );
        assert_eq!(threads.queue(&mut Position::default(), || 7).await, Some(7));
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_handshake_that_has_not_begun_is_given_up() {
        let threads = HandshakeThreads::with_threads(0);
        assert!(threads.has_backlog());
        assert!(threads.admit().await.is_none());

        let mut begun = Position { number: Some(1), turn: None };
        let later_step = threads.run(&mut begun, || ());
        assert!(tokio::time::timeout(2 * FIRST_STEP_WAIT_MAX, later_step).await.is_err());
    }
}
