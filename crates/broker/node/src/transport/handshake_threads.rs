//! Computes the TLS handshakes of clients on blocking threads, oldest first, with at most one
//! thread per two cores.
//!
//! Called by `tls.rs`. A key exchange and a signature take as long as ten requests, and any client
//! can trigger them. On the threads that serve connections, they would delay every request.

use std::collections::BTreeMap;
use std::num::NonZero;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use gofka_core::containment::contain;
use parking_lot::Mutex;
use tokio::sync::oneshot;

/// The queued handshake steps and their threads. A connection has one step at a time, so
/// `security/handshake_budget.rs` limits the number of steps.
pub struct HandshakeThreads {
    threads_max: usize,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    /// In arrival order.
    waiting: BTreeMap<u64, Box<dyn FnOnce() + Send>>,
    steps: u64,
    threads: usize,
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
        Self { threads_max: cores.div_ceil(2), state: Arc::default() }
    }

    /// Returns the result of `step`, or `None` if it panicked.
    pub fn run<T: Send + 'static>(
        &self,
        step: impl FnOnce() -> T + Send + 'static,
    ) -> impl Future<Output = Option<T>> {
        let (done, result) = oneshot::channel();
        let mut state = self.state.lock();
        state.steps += 1;
        let number = state.steps;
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

    use super::*;

    fn one_thread() -> HandshakeThreads {
        HandshakeThreads { threads_max: 1, state: Arc::default() }
    }

    #[tokio::test]
    async fn steps_wait_their_turn_and_one_that_is_given_up_is_not_done() {
        let threads = one_thread();
        let (go_on, held) = mpsc::channel::<()>();
        let done = Arc::new(Mutex::new(Vec::new()));
        let first = threads.run(move || held.recv().is_err());
        let [second, third, fourth] = [2, 3, 4].map(|number| {
            let done = done.clone();
            threads.run(move || done.lock().push(number))
        });
        assert_eq!(threads.state.lock().threads, 1);
        drop((third, go_on));
        assert_eq!((fourth.await, second.await, first.await), (Some(()), Some(()), Some(true)));
        assert_eq!(*done.lock(), [2, 4]);
    }

    #[tokio::test]
    async fn a_step_that_panics_leaves_the_thread_to_the_next() {
        let threads = one_thread();
        assert_eq!(threads.run(|| panic!("on purpose")).await, None::<()>);
        assert_eq!(threads.run(|| 7).await, Some(7));
    }
}
