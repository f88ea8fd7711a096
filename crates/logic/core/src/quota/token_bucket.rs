//! Kafka's `TokenBucket`: a burst costs exactly the time that it would take at the quota.

use std::time::Duration;

use super::samples::{QuotaWindow, milliseconds};
use crate::time::MonotonicMs;

/// A bucket, full at first.
#[derive(Clone, Copy, Debug)]
pub(super) struct TokenBucket {
    tokens: f64,
    filled: MonotonicMs,
}

impl Default for TokenBucket {
    fn default() -> Self {
        Self { tokens: f64::INFINITY, filled: MonotonicMs::default() }
    }
}

impl TokenBucket {
    /// Adds what `quota` a second has earned; the bucket holds what the whole window earns.
    pub(super) fn fill(&mut self, quota: f64, window: QuotaWindow, now: MonotonicMs) {
        let earned = quota * now.since(self.filled).as_secs_f64();
        self.tokens = (self.tokens + earned).min(quota * window.length().as_secs_f64());
        self.filled = self.filled.max(now);
    }

    /// Takes `amount`, also where it is not there; a negative one is given back.
    pub(super) fn take(&mut self, amount: f64) {
        self.tokens -= amount;
    }

    /// How long `quota` takes to fill what is missing.
    pub(super) fn debt(&self, quota: f64) -> Duration {
        milliseconds(-self.tokens / quota)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_burst_costs_its_own_time() {
        let window = QuotaWindow { samples: 10, sample: Duration::from_secs(1) };
        let mut bucket = TokenBucket::default();
        let mut debt = |at, amount| {
            bucket.fill(5.0, window, MonotonicMs(at));
            bucket.take(amount);
            bucket.debt(5.0).as_millis()
        };
        // It holds 50 at most, however long nothing was taken.
        assert_eq!(debt(1_000_000, 50.0), 0);
        assert_eq!(debt(1_000_000, 10.0), 2000);
        assert_eq!(debt(1_001_000, 0.0), 1000);
        assert_eq!(debt(1_002_000, 0.0), 0);
        assert_eq!(debt(1_002_000, 5.0), 1000);
        assert_eq!(debt(1_002_000, -5.0), 0, "given back");
    }
}
