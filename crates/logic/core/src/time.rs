//! Points in time, as arguments: the wall clock for timestamps, the monotonic clock for timers.
//!
//! Values only: clocks are read in the `clock.rs` of the server and of the commands.

use std::fmt;
use std::time::{Duration, UNIX_EPOCH};

use humantime::DurationError;
use serde::{Deserialize, Serialize};

/// Wall-clock time in milliseconds since 1970, as records and metadata carry it. Never a timer.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct TimestampMs(pub i64);

impl TimestampMs {
    /// "No timestamp" as Kafka writes it.
    pub const NONE: Self = Self(-1);

    /// The milliseconds from this time to `now`. Zero for a time that lies ahead.
    #[must_use]
    #[inline]
    pub fn age_ms(self, now: Self) -> u64 {
        u64::try_from(now.0.saturating_sub(self.0)).unwrap_or(0)
    }

    /// Reads a time of RFC 3339, also without its seconds, or its date alone. Without a zone it is
    /// UTC.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let (time, ahead_ms) = without_zone(text).unwrap_or((text, 0));
        // Java leaves out seconds that are 0.
        let time = match time.trim_end_matches('Z') {
            date if date.len() == "2026-01-31".len() => &format!("{date}T00:00:00"),
            minute if minute.len() == "2026-01-31T12:00".len() => &format!("{minute}:00"),
            _ => time,
        };
        let since = humantime::parse_rfc3339_weak(time).ok()?.duration_since(UNIX_EPOCH).ok()?;
        Some(Self((i64::try_from(since.as_millis()).ok()? - ahead_ms).max(0)))
    }
}

/// Splits a time such as `12:00:00+02:00` into the time without its zone, and how many ms the zone
/// is ahead of UTC.
fn without_zone(text: &str) -> Option<(&str, i64)> {
    let (time, zone) = text.split_at_checked(text.len().checked_sub("+00:00".len())?)?;
    let (hours, minutes) = zone.strip_prefix(['+', '-'])?.split_once(':')?;
    let minutes = hours.parse::<i64>().ok()? * 60 + minutes.parse::<i64>().ok()?;
    let ahead_ms = minutes * 60_000;
    Some((time, if zone.starts_with('-') { -ahead_ms } else { ahead_ms }))
}

impl fmt::Display for TimestampMs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// Milliseconds on the monotonic clock since the process started. All timers run on it, so that
/// a step of the wall clock expires nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct MonotonicMs(pub u64);

impl MonotonicMs {
    /// The point `duration` later.
    #[must_use]
    pub fn after(self, duration: Duration) -> Self {
        Self(self.0.saturating_add(u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)))
    }

    /// How long from `earlier` to here; zero when `earlier` is later.
    #[must_use]
    pub fn since(self, earlier: Self) -> Duration {
        Duration::from_millis(self.0.saturating_sub(earlier.0))
    }
}

/// Both clocks read at one moment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Now {
    /// For timers.
    pub monotonic: MonotonicMs,
    /// For timestamps that are stored or sent.
    pub wall: TimestampMs,
}

/// Reads a duration such as `1h 30m`.
///
/// `humantime` panics if the terms add up to exactly 2^64 seconds, so they are added here first.
#[expect(clippy::disallowed_methods, reason = "this is the checked form")]
pub fn parse_duration(text: &str) -> Result<Duration, DurationError> {
    let mut sum = Duration::ZERO;
    let mut rest = text;
    while let Some(unit_at) = rest.find(char::is_alphabetic) {
        let after = rest[unit_at..].trim_start_matches(char::is_alphabetic);
        match humantime::parse_duration(&rest[..rest.len() - after.len()]) {
            Ok(term) => sum = sum.checked_add(term).ok_or(DurationError::NumberOverflow)?,
            Err(error @ DurationError::NumberOverflow) => return Err(error),
            // The whole text fails at this term too, and its error has the right position.
            Err(_) => break,
        }
        rest = after;
    }
    humantime::parse_duration(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_duration_that_overflows_by_a_carry_is_refused() {
        for rest in ["s 1000ms", "s1000000µs", ".5s 0.5s", "s 1000.0000000001ms", "s 1000ms 1x"] {
            let text = format!("{}{rest}", u64::MAX);
            assert_eq!(parse_duration(&text), Err(DurationError::NumberOverflow), "{text}");
        }
        assert_eq!(parse_duration("1m 0.5s500ms"), Ok(Duration::from_secs(61)));
    }
}
