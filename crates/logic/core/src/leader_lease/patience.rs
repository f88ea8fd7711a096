//! How much longer a node waits for a member whose heartbeats have been late (ADR 46).
//!
//! A full link or a lack of CPU delays heartbeats before it makes one miss its deadline. A member
//! that dies or is cut off gives no such warning, so it gets no extra time.

use std::time::Duration;

use super::times::BROKER_LEASE;
use crate::time::MonotonicMs;

/// An idle node can be this late too.
const LATENESS_MIN: Duration = Duration::from_millis(100);
/// A full link also drops packets, and each retransmission waits twice as long as the last.
const FACTOR: u32 = 10;
/// With [`BROKER_LEASE`], this is Kafka's default for `broker.session.timeout.ms`.
const EXTRA_MAX: Duration = Duration::from_millis(7_500);
/// The extra time falls to zero within this time.
const DECAY: Duration = Duration::from_secs(15);

/// The extra time of one member.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Patience {
    peak: Duration,
    peak_at: MonotonicMs,
}

impl Patience {
    /// Notes a heartbeat that has arrived at `now`, `lateness` after it was due.
    pub fn note(&mut self, lateness: Duration, now: MonotonicMs) {
        let current = self.extra_time(now);
        let was_outage = lateness > BROKER_LEASE + current;
        if lateness < LATENESS_MIN || was_outage {
            return;
        }

        let peak = (lateness * FACTOR).min(EXTRA_MAX);
        if peak >= current {
            *self = Self { peak, peak_at: now };
        }
    }

    /// For a member that nothing is known of at `now`, from one that was last heard at `heard`.
    #[must_use]
    pub fn carried_over(&self, heard: MonotonicMs, now: MonotonicMs) -> Self {
        Self { peak: self.extra_time(heard), peak_at: now }
    }

    /// What is added to the timeouts of a member that was last heard at `heard`.
    pub fn extra_time(&self, heard: MonotonicMs) -> Duration {
        let left = DECAY.saturating_sub(heard.since(self.peak_at));
        self.peak.mul_f64(left.div_duration_f64(DECAY))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The extra time at `now` after these heartbeats, each with its arrival and its lateness.
    fn extra_ms(heartbeats: &[(u64, u64)], now: u64) -> u128 {
        let mut patience = Patience::default();
        for (at, lateness) in heartbeats {
            patience.note(Duration::from_millis(*lateness), MonotonicMs(*at));
        }
        patience.extra_time(MonotonicMs(now)).as_millis()
    }

    #[test]
    fn neither_jitter_nor_an_outage_gives_extra_time() {
        assert_eq!(extra_ms(&[(1_000, 99), (9_000, 1_501)], 9_000), 0);
    }

    #[test]
    fn late_heartbeats_give_a_limited_extra_time_that_decays() {
        assert_eq!(extra_ms(&[(0, 400)], 0), 4_000);
        assert_eq!(extra_ms(&[(0, 400), (7_500, 100)], 7_500), 2_000);
        assert_eq!(extra_ms(&[(0, 400)], 15_000), 0);
        assert_eq!(extra_ms(&[(0, 400), (3_000, 2_700)], 3_000), 7_500);
    }
}
