//! The only module of the commands and the console that reads the system clocks.

#![expect(clippy::disallowed_methods, reason = "it gives the time to everything else")]

use std::time::{Instant, SystemTime, UNIX_EPOCH};

use gofka_core::time::TimestampMs;

/// The wall clock, now.
pub fn now() -> TimestampMs {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    TimestampMs(since.map_or(0, |since| i64::try_from(since.as_millis()).unwrap_or(i64::MAX)))
}

/// The current instant, for measuring durations.
pub fn timer_now() -> Instant {
    Instant::now()
}
