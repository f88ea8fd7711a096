//! A queue of requests in which the connection that has sent the fewest bytes goes first (ADR 46).

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

use parking_lot::Mutex;
use tokio::sync::oneshot;

/// What a request costs beyond its size.
const REQUEST_COST_BYTES: u64 = 4_096;

/// Gives a fixed number of requests their turn at a time.
#[derive(Debug)]
pub struct FairQueue(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    /// How many more requests may have their turn.
    free: usize,
    waiting: BTreeMap<Position, oneshot::Sender<()>>,
    arrivals: u64,
    /// The bytes that a connection would have sent if it had always got its fair share.
    fair_bytes: u64,
    admitted: u64,
}

/// The bytes of a connection including this request, and then the order of arrival.
type Position = (u64, u64);

/// The bytes that one connection has sent through the queue that it has used last.
#[derive(Debug, Default)]
pub struct Usage {
    bytes: AtomicU64,
    queue_address: AtomicUsize,
}

/// When it is dropped, the request leaves the queue, or lets the next one run.
#[derive(Debug)]
pub struct Turn<'a> {
    queue: &'a FairQueue,
    position: Position,
}

impl FairQueue {
    pub fn new(turns: usize) -> Self {
        Self(Mutex::new(State { free: turns, ..State::default() }))
    }

    /// Waits for the turn of a request of `bytes`.
    pub async fn take_turn(&self, usage: &Usage, bytes: usize) -> Turn<'_> {
        let address = std::ptr::from_ref(self).addr();
        if usage.queue_address.swap(address, Ordering::Relaxed) != address {
            usage.bytes.store(0, Ordering::Relaxed);
        }

        let cost = bytes as u64 + REQUEST_COST_BYTES;
        let (sender, admitted) = oneshot::channel();
        let position = self.0.lock().enter(usage, cost, sender);
        let turn = Turn { queue: self, position };

        // Only `turn` drops the sender without a message.
        let _ = admitted.await;

        let mut state = self.0.lock();
        state.fair_bytes += cost / (state.waiting.len() as u64 + 1);
        turn
    }

    /// Waits for a turn ahead of all requests that wait now.
    pub async fn take_next_turn(&self) -> Turn<'_> {
        let (sender, admitted) = oneshot::channel();
        let turn = Turn { queue: self, position: self.0.lock().enter_first(sender) };

        let _ = admitted.await;
        turn
    }

    /// Whether a new request would have to wait.
    pub fn is_full(&self) -> bool {
        self.0.lock().free == 0
    }

    /// How many requests have got their turn so far.
    pub fn admitted(&self) -> u64 {
        self.0.lock().admitted
    }
}

impl State {
    fn enter(&mut self, usage: &Usage, cost: u64, sender: oneshot::Sender<()>) -> Position {
        // An idle connection saves nothing up.
        let bytes = usage.bytes.load(Ordering::Relaxed).max(self.fair_bytes) + cost;
        usage.bytes.store(bytes, Ordering::Relaxed);
        self.arrivals += 1;

        self.enter_at((bytes, self.arrivals), sender)
    }

    fn enter_first(&mut self, sender: oneshot::Sender<()>) -> Position {
        self.arrivals += 1;
        self.enter_at((0, u64::MAX - self.arrivals), sender)
    }

    fn enter_at(&mut self, position: Position, sender: oneshot::Sender<()>) -> Position {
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
        let mut state = self.queue.0.lock();
        if state.waiting.remove(&self.position).is_none() {
            state.free += 1;
            state.admit();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;
    use std::time::Duration;

    use futures_util::FutureExt;
    use futures_util::future::join_all;

    use super::*;

    const BUSY: usize = 50;

    #[tokio::test(start_paused = true)]
    async fn a_quiet_connection_goes_before_the_busy_ones_which_share_the_bytes() {
        let queue = FairQueue::new(1);
        let order = RefCell::new(Vec::new());
        let connection = async |index: usize| {
            let (cost, pause_ms) = match index {
                BUSY => (5_000, 100),
                _ => (20_000 << (index % 2), 0),
            };
            let usage = Usage::default();
            while order.borrow().len() < 3_000 {
                let before = order.borrow().len();
                let turn = queue.take_turn(&usage, cost - REQUEST_COST_BYTES as usize).await;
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

    #[tokio::test]
    async fn a_cancelled_request_does_not_hold_the_queue_up() {
        let queue = FairQueue::new(1);
        let usage = Usage::default();

        let first = queue.take_turn(&usage, 1).await;
        assert!(queue.take_turn(&usage, 1).now_or_never().is_none());

        let mut cancelled = Box::pin(queue.take_turn(&usage, 1));
        assert!((&mut cancelled).now_or_never().is_none());
        drop(first);
        drop(cancelled);
        assert!(queue.take_turn(&usage, 1).now_or_never().is_some());
        assert_eq!(queue.0.lock().free, 1);
    }
}
