//! The world's time, and the clocks of its machines, which are wrong.

use std::fmt;
use std::time::Duration;

use gofka_core::time::{MonotonicMs, Now, TimestampMs};

/// A moment in the world: microseconds since it began.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Moment(pub u64);

impl Moment {
    /// The moment `duration` later.
    #[must_use]
    pub fn after(self, duration: Duration) -> Self {
        Self(self.0 + duration.as_micros() as u64)
    }
}

impl fmt::Display for Moment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{:06}", self.0 / 1_000_000, self.0 % 1_000_000)
    }
}

/// What all wall clocks show when the world begins, if they are right.
const WALL: i64 = 1_700_000_000_000;
/// The pace of a clock that is right.
const TRUE_PACE: u64 = 1_000_000;

/// The clocks of a machine.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Clock {
    /// Microseconds that it counts in one second.
    pub pace: u64,
    /// What the monotonic clock showed when the world began.
    pub uptime_ms: u64,
    /// How far the wall clock is ahead.
    pub wall_ahead_ms: i64,
}

impl Default for Clock {
    fn default() -> Self {
        Self { pace: TRUE_PACE, uptime_ms: 0, wall_ahead_ms: 0 }
    }
}

impl Clock {
    /// What the clocks show at `moment`.
    pub(crate) fn read(&self, moment: Moment) -> Now {
        let counted_ms = moment.0 * self.pace / TRUE_PACE / 1000;
        Now {
            monotonic: MonotonicMs(self.uptime_ms + counted_ms),
            wall: TimestampMs(WALL + counted_ms as i64 + self.wall_ahead_ms),
        }
    }

    /// How long it really takes until the clock has counted `duration`.
    pub(crate) fn real(&self, duration: Duration) -> Duration {
        Duration::from_micros(duration.as_micros() as u64 * TRUE_PACE / self.pace)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slow_clock_needs_longer_for_a_second() {
        let slow = Clock { pace: 800_000, ..Clock::default() };
        let real = slow.real(Duration::from_secs(1));
        assert_eq!(real, Duration::from_millis(1250));
        let later = Moment(5).after(real);
        assert_eq!(slow.read(later).monotonic, MonotonicMs(1000));
    }
}
