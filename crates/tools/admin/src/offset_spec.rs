//! How a user specifies an offset: as a number, as the start or end of a partition, or by time.
//!
//! Parsed from the flags of `gofka consume` and `gofka group reset`, and from web console requests.
//! `offsets.rs` resolves it to an offset in each partition.

use std::ops::Range;
use std::str::FromStr;

use gofka_core::time::{TimestampMs, parse_duration};
use gofka_core::user_messages;

use crate::clock;
use crate::written_time::{Ambiguity, TimeError, WrittenTime};

/// Names an offset in each partition of a topic, like the `OffsetSpec` of Kafka's admin client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OffsetSpec {
    /// The oldest record.
    Beginning,
    /// After the newest record.
    End,
    /// This offset.
    At(i64),
    /// This many records before the end of the partition.
    Last(i64),
    /// The first record that is not older than this time, in ms since 1970.
    Since(i64),
    /// The first record that is at most this many ms old.
    Ago(i64),
}

/// Numbers from this one on (a time in 2001) are timestamps in ms, not offsets.
const TIMES_FROM: i64 = 1_000_000_000_000;

/// The seconds since 1970 that people are likely to mean as a time: the years 2001 to 2099.
const LIKELY_SECONDS: Range<i64> = 1_000_000_000..4_102_444_800;

/// What `--help` says of the ways to name an offset.
pub const OFFSET_SPECS: &str = "beginning, end, an offset, -N for the last N records of each \
    partition, a time (2026-01-31, 2026-01-31T12:00:00Z, @SECONDS or milliseconds since 1970) or \
    an age (10m)";

impl OffsetSpec {
    /// The same offsets, with an age replaced by the time that it means at `now`.
    pub fn at(self, now: TimestampMs) -> Self {
        match self {
            Self::Ago(age_ms) => Self::Since((now.0 - age_ms).max(0)),
            other => other,
        }
    }
}

/// How to write `number` as a time, if it looks like seconds since 1970 or like a date (20260131).
pub(crate) fn as_time(number: i64) -> Option<String> {
    if LIKELY_SECONDS.contains(&number) {
        return Some(format!("@{number}"));
    }
    let (year, month, day) = (number / 10_000, number / 100 % 100, number % 100);
    let date = format!("{year}-{month:02}-{day:02}");
    ((2001..2100).contains(&year) && TimestampMs::parse(&date).is_some()).then_some(date)
}

/// Reads a flag that takes a time or an age, as [`past_offset`] does.
pub fn past_time(text: &str) -> Result<TimestampMs, TimeError> {
    match past_offset(text).map(|spec| spec.at(clock::now())) {
        Ok(OffsetSpec::Since(ms)) => Ok(TimestampMs(ms)),
        Err(error @ TimeError::InFuture(_)) => Err(error),
        _ => Err(TimeError::NoTime),
    }
}

/// Like [`any_offset`], but refuses such a time if it is in the future.
pub fn past_offset(text: &str) -> Result<OffsetSpec, TimeError> {
    if let Some(ambiguity) = ambiguity(text) {
        ambiguity.check_past(clock::now())?;
    }
    any_offset(text)
}

/// Reads a flag that names an offset. Prints both meanings of a time without a zone, unless the
/// local zone is UTC.
pub fn any_offset(text: &str) -> Result<OffsetSpec, TimeError> {
    if let Some(ambiguity) = ambiguity(text) {
        user_messages::say(&format!("gofka: warning: {ambiguity}"));
    }
    text.parse().map_err(TimeError::NoOffset)
}

fn ambiguity(text: &str) -> Option<Ambiguity> {
    let written = WrittenTime::parse(text)?;
    written.ambiguity(clock::read_as_local(written.time))
}

/// Reads the number after an `@`.
fn seconds(digits: &str) -> Result<OffsetSpec, String> {
    match digits.parse::<i64>() {
        Ok(seconds @ 0..TIMES_FROM) => Ok(OffsetSpec::Since(seconds * 1000)),
        _ => Err("@ needs whole seconds since 1970; write milliseconds without the @".to_owned()),
    }
}

impl FromStr for OffsetSpec {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text.to_ascii_lowercase().as_str() {
            "beginning" | "earliest" => return Ok(Self::Beginning),
            "end" | "latest" => return Ok(Self::End),
            _ => {}
        }
        if let Some(digits) = text.strip_prefix('@') {
            return seconds(digits);
        }
        if let Ok(number) = text.parse::<i64>() {
            let mut seconds = [number / 1_000_000, number / 1_000_000_000].into_iter();
            if let Some(seconds) = seconds.find(|it| LIKELY_SECONDS.contains(it)) {
                let unit = "microseconds or nanoseconds";
                return Err(format!(
                    "the number looks like a time in {unit}; write it as @{seconds}"
                ));
            }
            return Ok(match number {
                ..0 => Self::Last(number.saturating_neg()),
                TIMES_FROM.. => Self::Since(number),
                _ => Self::At(number),
            });
        }
        let ms = |since: std::time::Duration| i64::try_from(since.as_millis()).unwrap_or(i64::MAX);
        if let Ok(age) = parse_duration(text) {
            return Ok(Self::Ago(ms(age)));
        }
        let written = WrittenTime::parse(text).ok_or_else(|| format!("expected {OFFSET_SPECS}"))?;
        Ok(Self::Since(written.time.0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seconds_and_dates_look_like_times() {
        assert_eq!(as_time(1_798_500_000).as_deref(), Some("@1798500000"));
        assert_eq!(as_time(20_261_228).as_deref(), Some("2026-12-28"));
        for offset in [0, 1000, 20_000_000, 20_261_301, 999_999_999, 9_999_999_999] {
            assert_eq!(as_time(offset), None, "{offset}");
        }
    }

    #[test]
    fn every_way_to_name_an_offset_is_read() {
        for (text, expected) in [
            ("beginning", Some(OffsetSpec::Beginning)),
            ("latest", Some(OffsetSpec::End)),
            ("17", Some(OffsetSpec::At(17))),
            ("-5", Some(OffsetSpec::Last(5))),
            ("1h 30m", Some(OffsetSpec::Ago(5_400_000))),
            ("2026-01-31T12:00:00Z", Some(OffsetSpec::Since(1_769_860_800_000))),
            ("2026-01-31 12:00:00", Some(OffsetSpec::Since(1_769_860_800_000))),
            ("1769860800000", Some(OffsetSpec::Since(1_769_860_800_000))),
            ("2026-01-31", Some(OffsetSpec::Since(1_769_817_600_000))),
            ("2026-01-31T14:00:00+02:00", Some(OffsetSpec::Since(1_769_860_800_000))),
            ("2026-01-31T08:30:00-03:30", Some(OffsetSpec::Since(1_769_860_800_000))),
            ("@1769860800", Some(OffsetSpec::Since(1_769_860_800_000))),
            ("@1769860800000", None),
            ("@-1", None),
            ("1769860800000000", None),
            ("1769860800000000000", None),
            ("END", Some(OffsetSpec::End)),
            ("yesterday", None),
            ("é:é:é:é", None),
            ("", None),
        ] {
            assert_eq!(text.parse().ok(), expected, "{text}");
        }
    }
}
