//! What one connection may append without waiting while a backlog is full (ADR 46).
//!
//! In the backlog's queue, a connection gets one request for each batch of the busiest producers.
//! Those can take seconds, which is too few turns for a client that sends many small requests.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use gofka_core::time::MonotonicMs;

/// A connection's share is the rate of the backlog, divided by this.
const SHARES: f64 = 16.0;
/// A connection can save its share of this many periods.
const SAVED_PERIODS_MAX: u32 = 5;
/// It owes its share of at most this many periods.
const OWED_PERIODS_MAX: u32 = 50;

/// How many bytes a backlog commits in a period.
#[derive(Clone, Copy, Debug)]
pub(super) struct Rate {
    pub(super) bytes: i64,
    pub(super) period: Duration,
}

/// The share of one connection. Only the connection's own task uses it.
#[derive(Debug, Default)]
pub struct Allowance {
    /// The time at which its batches are paid for.
    paid_at_us: AtomicU64,
}

/// The shares of all connections at one backlog.
///
/// Each byte from the queue makes room for a byte that passes it, so neither side starves.
#[derive(Debug, Default)]
pub(super) struct Shares {
    used_bytes: i64,
    /// It does not shrink while bytes are used, because that would leave nothing.
    bytes_max: i64,
}

impl Shares {
    /// Whether `bytes` may pass a backlog that is `excess` bytes over its limit. The shares are
    /// half a window, and a quarter of the excess, because a large batch keeps it full for long.
    pub(super) fn take(
        &mut self,
        allowance: &Allowance,
        bytes: usize,
        (rate, excess): (Rate, i64),
        now: MonotonicMs,
    ) -> bool {
        self.bytes_max = self.bytes_max.max(rate.bytes / 2 + excess.max(0) / 4);
        let unused = 1.0 - self.used_bytes as f64 / self.bytes_max as f64;

        let passes = allowance.take_share(bytes, rate, unused, now);
        if passes {
            self.used_bytes += bytes as i64;
        }
        passes
    }

    /// Notes a batch that has waited in the queue.
    pub(super) fn note_turn(&mut self, bytes: usize) {
        self.used_bytes -= bytes as i64;
        if self.used_bytes <= 0 {
            *self = Self::default();
        }
    }
}

impl Allowance {
    /// Takes `bytes` from the connection's share, if that has enough. The share shrinks with the
    /// `unused` part of all shares together, so the connections that send most lose theirs first.
    fn take_share(&self, bytes: usize, rate: Rate, unused: f64, now: MonotonicMs) -> bool {
        let saved_max = (rate.period * SAVED_PERIODS_MAX).mul_f64(unused.clamp(0.0, 1.0));
        let has_enough = self.debt_after(bytes, rate, now) <= saved_max;

        if has_enough {
            self.charge(bytes, rate, now);
        }
        has_enough
    }

    /// Counts a batch in any case, so that a busy producer has no share for its small batches.
    pub(super) fn charge(&self, bytes: usize, rate: Rate, now: MonotonicMs) {
        let debt = self.debt_after(bytes, rate, now).min(rate.period * OWED_PERIODS_MAX);

        self.paid_at_us.store(now.0 * 1_000 + debt.as_micros() as u64, Ordering::Relaxed);
    }

    fn debt_after(&self, bytes: usize, rate: Rate, now: MonotonicMs) -> Duration {
        let debt_us = self.paid_at_us.load(Ordering::Relaxed).saturating_sub(now.0 * 1_000);
        let cost = rate.period.mul_f64(SHARES * bytes as f64 / rate.bytes as f64);

        Duration::from_micros(debt_us) + cost
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RATE: Rate = Rate { bytes: 160_000, period: Duration::from_millis(200) };

    /// How many batches of `bytes` pass in 10 s, if one comes each millisecond.
    fn passing(bytes: usize) -> usize {
        let allowance = Allowance::default();

        (0..10_000).filter(|ms| allowance.take_share(bytes, RATE, 1.0, MonotonicMs(*ms))).count()
    }

    #[test]
    fn a_connection_gets_a_sixteenth_of_the_rate_in_batches_of_any_small_size() {
        assert_eq!(passing(40), 10_000);
        assert_eq!(passing(1_000), 549);
        assert_eq!(passing(25_000), 21);
        assert_eq!(passing(60_000), 0);
    }

    #[test]
    fn the_end_of_all_shares_is_left_to_small_batches() {
        let passes =
            |bytes, unused| Allowance::default().take_share(bytes, RATE, unused, MonotonicMs(0));

        assert!(passes(10_000, 0.25) && !passes(10_000, 0.15));
        assert!(passes(100, 0.01) && !passes(100, 0.0));
    }

    #[test]
    fn as_many_bytes_pass_as_the_queue_has_appended() {
        let mut shares = Shares::default();
        let use_up = |shares: &mut Shares| {
            let mut take = || shares.take(&Allowance::default(), 1_000, (RATE, 0), MonotonicMs(0));
            (0..1_000).take_while(|_| take()).count()
        };
        assert_eq!(use_up(&mut shares), 79);

        shares.note_turn(10_000);
        assert_eq!(use_up(&mut shares), 10);

        shares.note_turn(1_000_000);
        assert_eq!(use_up(&mut shares), 79);
    }

    #[test]
    fn a_large_batch_uses_up_the_share_for_a_limited_time() {
        let allowance = Allowance::default();
        allowance.charge(100_000_000, RATE, MonotonicMs(0));

        assert!(!allowance.take_share(100, RATE, 1.0, MonotonicMs(8_000)));
        assert!(allowance.take_share(100, RATE, 1.0, MonotonicMs(10_000)));
    }
}
