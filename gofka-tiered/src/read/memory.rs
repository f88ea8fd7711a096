//! Counts the memory of cached blocks and open downloads. Memory is reserved before a download
//! begins.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::time::Duration;

use tokio::sync::{Mutex, Notify};

/// A waiting download looks this often for blocks that may be evicted by now.
const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// The limit, and what is used of it.
pub(super) struct Memory {
    limit: usize,
    shared: Arc<Shared>,
    /// Downloads get memory in the order in which they ask.
    pub(super) turn: Mutex<()>,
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

    /// Waits until memory may be available.
    pub(super) async fn freed(&self) {
        let _ = tokio::time::timeout(RETRY_PAUSE, self.shared.freed.notified()).await;
    }

    pub(super) fn try_reserve(&self, bytes: usize) -> Option<Reservation> {
        let fits = |used: usize| (used + bytes <= self.limit || used == 0).then_some(used + bytes);
        self.shared.used.fetch_update(SeqCst, SeqCst, fits).ok()?;
        Some(Reservation { bytes, shared: self.shared.clone() })
    }
}
