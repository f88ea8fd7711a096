//! Measures recent usage in samples, as Kafka's `Rate` does.

use std::collections::VecDeque;
use std::time::Duration;

use crate::time::MonotonicMs;

/// The time over which rates are taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QuotaWindow {
    /// How many samples there are, the one that runs included; at least one.
    pub samples: u32,
    /// How long each of them is.
    pub sample: Duration,
}

impl QuotaWindow {
    /// All samples together.
    pub(super) fn length(self) -> Duration {
        self.sample * self.samples
    }

    /// The samples before the one that runs: no rate is taken over less.
    pub(super) fn shortest(self) -> Duration {
        self.sample * self.samples.saturating_sub(1)
    }
}

/// The sums of the last samples.
#[derive(Clone, Debug, Default)]
pub(super) struct SampledSum(VecDeque<Sample>);

#[derive(Clone, Copy, Debug)]
struct Sample {
    start: MonotonicMs,
    last: MonotonicMs,
    sum: f64,
}

impl SampledSum {
    /// Counts `amount`. A negative amount reverts an earlier one.
    pub(super) fn record(&mut self, amount: f64, window: QuotaWindow, now: MonotonicMs) {
        while self.0.front().is_some_and(|oldest| now.since(oldest.last) >= window.length()) {
            self.0.pop_front();
        }
        match self.0.back_mut() {
            Some(current) if now.since(current.start) < window.sample => {
                current.last = now;
                current.sum += amount;
            }
            _ => self.0.push_back(Sample { start: now, last: now, sum: amount }),
        }
    }

    /// The sum of the remaining samples.
    fn total(&self) -> f64 {
        self.0.iter().map(|sample| sample.sum).sum()
    }

    /// How long nothing may be added until the rate is down to `quota`. To be asked right after
    /// [`SampledSum::record`].
    pub(super) fn excess(&self, quota: f64, window: QuotaWindow, now: MonotonicMs) -> Duration {
        let Some(oldest) = self.0.front() else { return Duration::ZERO };
        let elapsed = now.since(oldest.start);
        let whole = elapsed.as_millis() / window.sample.as_millis().max(1);
        let whole = u32::try_from(whole).unwrap_or(u32::MAX);
        let missing = window.samples.saturating_sub(1).saturating_sub(whole);
        let taken = elapsed + window.sample * missing;
        milliseconds(self.total() / quota - taken.as_secs_f64())
    }
}

/// The longest pause that a response can report (`throttle_time_ms`).
const LONGEST_MS: f64 = 2_147_483_647.0;

/// Rounds to milliseconds, as clients get it. A negative time becomes zero.
pub(super) fn milliseconds(seconds: f64) -> Duration {
    Duration::from_millis((seconds * 1000.0).round().clamp(0.0, LONGEST_MS) as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    const WINDOW: QuotaWindow = QuotaWindow { samples: 11, sample: Duration::from_secs(1) };

    /// Milliseconds of pause at 100 a second, after each of `amounts` at its time.
    fn pauses(amounts: &[(u64, f64)]) -> Vec<u128> {
        let mut sum = SampledSum::default();
        let pauses = amounts.iter().map(|(at, amount)| {
            let now = MonotonicMs(*at);
            sum.record(*amount, WINDOW, now);
            sum.excess(100.0, WINDOW, now).as_millis()
        });
        pauses.collect()
    }

    #[test]
    fn a_rate_is_taken_over_ten_seconds_at_least() {
        assert_eq!(pauses(&[(0, 1000.0), (0, 1.0)]), [0, 10]);
        assert_eq!(pauses(&[(0, 1500.0), (2500, 0.0)]), [5000, 4500]);
    }

    #[test]
    fn a_burst_counts_until_its_sample_is_forgotten() {
        let amounts = [(0, 1800.0), (8000, 100.0), (11_000, 100.0)];
        assert_eq!(pauses(&amounts), [8000, 9000, 0]);
    }

    #[test]
    fn a_reverted_amount_does_not_count() {
        assert_eq!(pauses(&[(0, 5000.0), (0, -5000.0), (5000, 1000.0)]), [40_000, 0, 0]);
    }

    #[test]
    fn no_pause_is_longer_than_a_response_can_report() {
        assert_eq!(milliseconds(f64::INFINITY).as_millis(), i32::MAX as u128);
        assert_eq!(milliseconds(f64::NAN), Duration::ZERO);
        assert_eq!(milliseconds(-1.0), Duration::ZERO);
    }
}
