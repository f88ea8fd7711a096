//! Counts the memory of cached blocks and open downloads. Memory is reserved before a download
//! begins.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::time::Duration;

use tokio::sync::{Mutex, Notify};

use super::Inner;

/// A waiting download looks this often for blocks that may be evicted by now.
const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// The limit, and what is used of it.
pub(super) struct Memory {
    limit: usize,
    shared: Arc<Shared>,
    /// Downloads get memory in the order in which they ask.
    turn: Mutex<()>,
}

#[derive(Default)]
struct Shared {
    used: AtomicUsize,
    freed: Notify,
}

/// Reserved memory, which is freed when this is dropped.
pub(super) struct Reservation {
    bytes: usize,
    shared: Arc<Shared>,
}

impl Reservation {
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Keeps exactly `bytes`. More than was reserved may exceed the limit until the next eviction.
    pub(super) fn resize(&mut self, bytes: usize) {
        self.shared.used.fetch_add(bytes, SeqCst);
        self.shared.used.fetch_sub(std::mem::replace(&mut self.bytes, bytes), SeqCst);
        self.shared.freed.notify_one();
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.resize(0);
    }
}

impl Memory {
    pub(super) fn new(limit: usize) -> Self {
        Self { limit, shared: Arc::default(), turn: Mutex::default() }
    }

    pub(super) fn limit(&self) -> usize {
        self.limit
    }

    pub(super) fn used(&self) -> usize {
        self.shared.used.load(SeqCst)
    }

    /// Has a waiting download look again.
    pub(super) fn wake(&self) {
        self.shared.freed.notify_one();
    }

    fn try_reserve(&self, bytes: usize) -> Option<Reservation> {
        let fits = |used: usize| (used + bytes <= self.limit || used == 0).then_some(used + bytes);
        self.shared.used.fetch_update(SeqCst, SeqCst, fits).ok()?;
        Some(Reservation { bytes, shared: self.shared.clone() })
    }
}

impl Inner {
    /// Reserves memory for something that a client waits for.
    pub(super) async fn reserve(&self, bytes: usize) -> Reservation {
        let _turn = self.memory.turn.lock().await;
        loop {
            if let Some(reserved) = self.memory.try_reserve(bytes) {
                return reserved;
            }
            if !self.cache.lock().evict_one((self.clock)()) {
                let _ =
                    tokio::time::timeout(RETRY_PAUSE, self.memory.shared.freed.notified()).await;
            }
        }
    }

    /// Reserves memory for something that no client waits for yet. That evicts only blocks that
    /// were read to their end, and leaves a quarter of the memory to the clients that wait.
    pub(super) fn reserve_spare(&self, bytes: usize) -> Option<Reservation> {
        let _turn = self.memory.turn.try_lock().ok()?;
        let mut cache = self.cache.lock();
        let needed = self.memory.used().saturating_sub(cache.finished_bytes());
        if needed + bytes > self.memory.limit / 4 * 3 {
            return None;
        }
        loop {
            let reserved = self.memory.try_reserve(bytes);
            if reserved.is_some() || !cache.evict_finished() {
                return reserved;
            }
        }
    }
}
