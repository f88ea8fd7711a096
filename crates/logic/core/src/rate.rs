//! A limit on bytes per second, without IO. A caller records its bytes and learns how long to wait.
//!
//! Used by the server's cleaner, and for copying partitions.

use std::time::Duration;

use crate::time::MonotonicMs;

/// The bytes that have passed, and since when.
#[derive(Clone, Debug, Default)]
pub struct Rate {
    /// From when on `bytes` counts.
    since: MonotonicMs,
    bytes: f64,
}

impl Rate {
    /// Bytes are counted for at least this long, so that a pause does not earn a burst.
    const WINDOW: Duration = Duration::from_secs(1);
    /// However much was let through.
    const LONGEST: f64 = 3600.0;

    /// Counts `bytes`; how long it takes until their time is over, at `per_second` from now on.
    pub fn pass(&mut self, bytes: u64, per_second: f64, now: MonotonicMs) -> Duration {
        let elapsed = now.since(self.since);
        let owed = self.bytes / per_second.max(1.0);
        if elapsed > Self::WINDOW && owed <= elapsed.as_secs_f64() {
            (self.since, self.bytes) = (now, 0.0);
        }
        self.bytes += bytes as f64;
        let owed = (self.bytes / per_second.max(1.0)).min(Self::LONGEST);
        Duration::from_secs_f64(owed).saturating_sub(now.since(self.since))
    }

    /// Counts `bytes` no more: they were not let through after all.
    pub fn take_back(&mut self, bytes: u64) {
        self.bytes -= bytes as f64;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_take_their_time_and_pauses_earn_nothing() {
        let mut rate = Rate::default();
        let mut wait = |bytes, now| rate.pass(bytes, 1000.0, MonotonicMs(now)).as_millis();
        assert_eq!(wait(500, 0), 500);
        assert_eq!(wait(500, 500), 500);
        assert_eq!(wait(100, 1000), 100);
        assert_eq!(wait(1000, 60_000), 1000);
        assert_eq!(wait(1000, 61_000), 1000);
    }

    #[test]
    fn what_did_not_pass_costs_nothing() {
        let mut rate = Rate::default();
        assert_eq!(rate.pass(5000, 1000.0, MonotonicMs(0)), Duration::from_secs(5));
        rate.take_back(5000);
        assert!(rate.pass(0, 1000.0, MonotonicMs(0)).is_zero());
        assert!(rate.pass(1 << 40, f64::MAX, MonotonicMs(0)).is_zero());
    }
}
