//! The only module of the commands and the console that reads the system clocks.

#![expect(clippy::disallowed_methods, reason = "it gives the time to everything else")]

use std::time::{Instant, SystemTime, UNIX_EPOCH};

use chrono::{DateTime, Local, TimeZone};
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

/// The time at which local clocks show what a clock in UTC shows at `time`.
pub(crate) fn read_as_local(time: TimestampMs) -> TimestampMs {
    let Some(utc) = DateTime::from_timestamp_millis(time.0) else { return time };
    let shown = utc.naive_utc();
    // Local clocks skip an hour when summer time begins.
    let offset = Local.offset_from_local_datetime(&shown).earliest();
    let offset = offset.unwrap_or_else(|| Local.offset_from_utc_datetime(&shown));
    TimestampMs(time.0 - i64::from(offset.local_minus_utc()) * 1_000)
}
