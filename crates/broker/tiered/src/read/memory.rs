//! Counts the memory of cached blocks, of open downloads, and of responses that have not been sent
//! yet. Memory is reserved before a download begins.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::time::Duration;

use bytes::Bytes;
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
    /// What responses hold.
    lent: AtomicUsize,
    /// The part of `lent` that does not count, because its clients do not read their responses.
    stuck: AtomicUsize,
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

/// The records of a response, and the memory that they keep alive.
struct Loan {
    records: Bytes,
    bytes: usize,
    shared: Arc<Shared>,
}

impl AsRef<[u8]> for Loan {
    fn as_ref(&self) -> &[u8] {
        &self.records
    }
}

impl Drop for Loan {
    fn drop(&mut self) {
        let left = self.shared.lent.fetch_sub(self.bytes, SeqCst) - self.bytes;
        self.shared.stuck.fetch_min(left, SeqCst);
        self.shared.freed.notify_one();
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

    /// What responses hold, as far as it counts towards the limit.
    pub(super) fn lent(&self) -> usize {
        self.shared.lent.load(SeqCst).saturating_sub(self.shared.stuck.load(SeqCst))
    }

    /// Counts `bytes` until `records` are dropped.
    pub(super) fn lend(&self, records: Bytes, bytes: usize) -> Bytes {
        self.shared.lent.fetch_add(bytes, SeqCst);
        Bytes::from_owner(Loan { records, bytes, shared: self.shared.clone() })
    }

    /// Stops counting the present responses, so that clients that do not read cannot block other
    /// clients. The broker's own limit on responses still applies to them.
    pub(super) fn ignore_loans(&self) {
        self.shared.stuck.store(self.shared.lent.load(SeqCst), SeqCst);
    }

    /// Wakes a waiting download.
    pub(super) fn wake(&self) {
        self.shared.freed.notify_one();
    }

    /// Waits until memory may be available; false if nothing has changed for a moment.
    pub(super) async fn freed(&self) -> bool {
        tokio::time::timeout(RETRY_PAUSE, self.shared.freed.notified()).await.is_ok()
    }

    pub(super) fn try_reserve(&self, bytes: usize) -> Option<Reservation> {
        let lent = self.lent();
        let fits = |used: usize| {
            (used + lent + bytes <= self.limit || used + lent == 0).then_some(used + bytes)
        };
        self.shared.used.fetch_update(SeqCst, SeqCst, fits).ok()?;
        Some(Reservation { bytes, shared: self.shared.clone() })
    }
}
