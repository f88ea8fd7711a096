//! A limit on the connections of a listener that silent connections cannot exhaust.
//!
//! When the pool is full, a new connection closes the one that has been silent for the longest
//! time. Used by the HTTP listener and by the listener for other nodes.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use gofka_core::time::MonotonicMs;
use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;

use crate::clock::Clock;

/// The time that a new connection has to send its first bytes before it counts as silent.
pub const FIRST_BYTES_GRACE: Duration = Duration::from_millis(100);
/// How often a full pool of active connections is checked again.
const FULL_PAUSE: Duration = Duration::from_millis(10);

/// Clones share the connections.
#[derive(Clone)]
pub struct ConnectionPool {
    capacity: usize,
    clock: Clock,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    next_id: u64,
    open: HashMap<u64, Arc<Entry>>,
}

struct Entry {
    /// The connection may be closed from this [`MonotonicMs`] on.
    silent_from: AtomicU64,
    evicted: CancellationToken,
}

/// The slot of one connection in the pool, released on drop.
pub struct Slot {
    pool: ConnectionPool,
    id: u64,
    entry: Arc<Entry>,
}

impl ConnectionPool {
    pub fn new(capacity: usize, clock: Clock) -> Self {
        Self { capacity, clock, state: Arc::default() }
    }

    /// A slot for a new connection. This waits only while all connections are active.
    pub async fn enter(&self) -> Slot {
        loop {
            if let Some(slot) = self.try_enter(self.clock.monotonic()) {
                return slot;
            }
            tokio::time::sleep(FULL_PAUSE).await;
        }
    }

    fn try_enter(&self, now: MonotonicMs) -> Option<Slot> {
        let mut state = self.state.lock();
        if state.open.len() >= self.capacity {
            let times = state.open.iter().map(|(id, it)| (it.silent_from.load(Relaxed), *id));
            let (_, oldest) = times.min().filter(|(silent_from, _)| *silent_from <= now.0)?;
            state.open.remove(&oldest)?.evicted.cancel();
        }
        let silent_from = AtomicU64::new(now.after(FIRST_BYTES_GRACE).0);
        let entry = Arc::new(Entry { silent_from, evicted: CancellationToken::new() });
        state.next_id += 1;
        let id = state.next_id;
        state.open.insert(id, entry.clone());
        Some(Slot { pool: self.clone(), id, entry })
    }
}

impl Slot {
    /// The connection is active, and counts as silent only after `time`.
    pub fn keep_for(&self, time: Duration) {
        self.entry.silent_from.store(self.pool.clock.monotonic().after(time).0, Relaxed);
    }

    /// The time since the connection began to count as silent.
    pub fn silent_for(&self) -> Duration {
        self.pool.clock.monotonic().since(MonotonicMs(self.entry.silent_from.load(Relaxed)))
    }

    /// Frees the slot while another limit counts the connection.
    pub fn leave_pool(&self) {
        self.pool.state.lock().open.remove(&self.id);
    }

    /// Ends [`Slot::leave_pool`], even if the pool is full.
    pub fn return_to_pool(&self) {
        self.keep_for(FIRST_BYTES_GRACE);
        self.pool.state.lock().open.insert(self.id, self.entry.clone());
    }

    /// Cancelled when the connection has to close to free its slot for another one.
    pub fn evicted(&self) -> &CancellationToken {
        &self.entry.evicted
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        self.pool.state.lock().open.remove(&self.id);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_silent_connection_makes_room_and_active_ones_stay() {
        let pool = ConnectionPool::new(3, Clock::start());
        let at = |ms| pool.try_enter(MonotonicMs(ms));
        let mut slots: Vec<Slot> = (0..3).map(|ms| at(ms).unwrap()).collect();
        slots[0].keep_for(Duration::from_secs(3600));
        assert!(at(50).is_none(), "each connection has time for its first bytes");
        slots.extend(at(200));
        let evicted: Vec<bool> = slots.iter().map(|it| it.evicted().is_cancelled()).collect();
        assert_eq!(evicted, [false, true, false, false]);
        slots.clear();
        assert!(pool.state.lock().open.is_empty());
    }
}
