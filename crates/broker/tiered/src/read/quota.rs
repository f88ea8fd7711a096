//! A limit on the bytes per second that a node uploads or downloads (KIP-956).

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use gofka_core::rate::Rate;
use gofka_core::time::MonotonicMs;
use parking_lot::Mutex;

/// Reads the monotonic clock.
pub(super) type Clock = Arc<dyn Fn() -> MonotonicMs + Send + Sync>;

/// A waiting transfer looks at the limit this often, because the limit may have been raised.
const PAUSE_MAX: Duration = Duration::from_millis(200);

/// One limit, which all transfers in one direction share.
pub struct Quota {
    bytes_per_second: AtomicU64,
    rate: Mutex<Rate>,
    clock: Clock,
}

impl fmt::Debug for Quota {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Quota({:?})", self.bytes_per_second)
    }
}

impl Quota {
    /// A quota without a limit.
    pub fn new(clock: Clock) -> Self {
        Self { bytes_per_second: AtomicU64::new(u64::MAX), rate: Mutex::default(), clock }
    }

    /// Changes the limit.
    pub fn set(&self, bytes_per_second: u64) {
        self.bytes_per_second.store(bytes_per_second, Relaxed);
    }

    /// Waits until the earlier transfers are within the limit, and counts `bytes`.
    pub async fn pass(&self, bytes: u64) {
        while let Some(wait) = self.try_pass(bytes) {
            tokio::time::sleep(wait.min(PAUSE_MAX)).await;
        }
    }

    fn try_pass(&self, bytes: u64) -> Option<Duration> {
        let (limit, now) = (self.bytes_per_second.load(Relaxed) as f64, (self.clock)());
        let mut rate = self.rate.lock();
        let wait = rate.pass(0, limit, now);
        if wait.as_millis() > 0 {
            return Some(wait);
        }
        rate.pass(bytes, limit, now);
        None
    }
}
