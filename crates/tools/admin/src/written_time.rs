//! Reads a date and time as people write it. A time without a zone is in UTC, so the commands point
//! out when it would be another time in the local zone.

use gofka_core::time::TimestampMs;

use crate::list;

/// A time, and whether its text has named a zone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WrittenTime {
    /// The time.
    pub time: TimestampMs,
    /// False if UTC was assumed.
    pub has_zone: bool,
}

/// The two meanings of a time without a zone.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "a time without a zone is read as UTC, {}. If you mean your local time, write {}",
    shown(*.utc),
    shown(*.local)
)]
pub struct Ambiguity {
    utc: TimestampMs,
    local: TimestampMs,
}

/// Why the value of a flag is refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TimeError {
    /// It is neither a time nor an age.
    #[error("expected a time (2026-01-31T12:00:00Z, or @SECONDS since 1970) or an age (2h)")]
    NoTime,
    /// It names no offset, for this reason.
    #[error("{0}")]
    NoOffset(String),
    /// The user has probably meant the local zone.
    #[error("the time is in the future: {0}")]
    InFuture(Ambiguity),
}

impl WrittenTime {
    /// Reads what [`TimestampMs::parse`] reads, and also the zones `+0100`, `+01` and `UTC`. A
    /// space may precede the zone.
    pub fn parse(text: &str) -> Option<Self> {
        const DATE_LEN: usize = "2026-01-31".len();
        let text = text.trim().to_ascii_uppercase();
        let zone_at = text.get(DATE_LEN..)?.find(['+', '-', 'Z', 'U']);
        let (time, zone) = text.split_at(zone_at.map_or(text.len(), |at| DATE_LEN + at));
        let time = TimestampMs::parse(time.trim_end())?.0 - minutes_ahead(zone)? * 60_000;
        Some(Self { time: TimestampMs(time.max(0)), has_zone: !zone.is_empty() })
    }

    /// Both meanings, if the text has no zone and means the other time `local` in the local zone.
    pub(crate) fn ambiguity(self, local: TimestampMs) -> Option<Ambiguity> {
        (!self.has_zone && local != self.time).then_some(Ambiguity { utc: self.time, local })
    }
}

impl Ambiguity {
    /// Fails if the time in UTC is after `now`.
    pub(crate) fn check_past(self, now: TimestampMs) -> Result<(), TimeError> {
        if self.utc > now { Err(TimeError::InFuture(self)) } else { Ok(()) }
    }
}

/// How far `zone` is ahead of UTC.
fn minutes_ahead(zone: &str) -> Option<i64> {
    if matches!(zone, "" | "Z" | "UTC") {
        return Some(0);
    }
    let digits = zone.strip_prefix(['+', '-'])?;
    let (hours, rest) = digits.split_at_checked(2)?;
    let minutes = if rest.is_empty() { "00" } else { rest.strip_prefix(':').unwrap_or(rest) };
    let ahead = two_digits(hours, 24)? * 60 + two_digits(minutes, 60)?;
    Some(if zone.starts_with('-') { -ahead } else { ahead })
}

fn two_digits(text: &str, limit: i64) -> Option<i64> {
    let is_valid = text.len() == 2 && text.bytes().all(|byte| byte.is_ascii_digit());
    text.parse().ok().filter(|number| is_valid && *number < limit)
}

fn shown(time: TimestampMs) -> String {
    list::time_with_ms(time.0).as_str().unwrap_or_default().replace(".000Z", "Z")
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOON: TimestampMs = TimestampMs(1_769_860_800_000);

    #[test]
    fn every_form_of_a_zone_is_read() {
        for time in ["12:00Z", "12:00:00 UTC", "12:00utc", "13:00+01", "13:00 +0100", "08:30-03:30"]
        {
            let read = WrittenTime::parse(&format!("2026-01-31 {time}"));
            assert_eq!(read, Some(WrittenTime { time: NOON, has_zone: true }), "{time}");
        }
        for zone in ["+1", "+010", "+01:", "+2400", "+0160", "+-1", " CET", " UTC+1", "+é"] {
            assert_eq!(WrittenTime::parse(&format!("2026-01-31T12:00:00{zone}")), None, "{zone}");
        }
    }

    #[test]
    fn a_time_without_a_zone_must_be_past_where_the_local_zone_differs() {
        let written = WrittenTime::parse("2026-01-31T12:00").unwrap();
        let in_berlin = TimestampMs(NOON.0 - 3_600_000);
        assert_eq!(written.ambiguity(NOON), None);
        assert_eq!(WrittenTime { has_zone: true, ..written }.ambiguity(in_berlin), None);
        let ambiguity = written.ambiguity(in_berlin).unwrap();
        assert_eq!(ambiguity.check_past(NOON), Ok(()));
        assert_eq!(ambiguity.check_past(in_berlin), Err(TimeError::InFuture(ambiguity)));
    }
}
