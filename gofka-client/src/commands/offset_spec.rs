//! How a person names an offset: as a number, as an end of the partition, or by a time.
//!
//! Read from the flags of `gofka consume` and `gofka group reset`, and from requests of the web
//! console; `offsets.rs` asks brokers for the offset in each partition.

use std::str::FromStr;

use gofka_core::time::TimestampMs;

/// Names an offset in each partition of a topic, like the `OffsetSpec` of Kafka's admin client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OffsetSpec {
    /// The oldest record.
    Beginning,
    /// Behind the newest record.
    End,
    /// This offset.
    At(i64),
    /// So many records before the end of the partition.
    Last(i64),
    /// The first record that is not older than this time, in ms since 1970.
    Since(i64),
    /// The first record that is at most so many ms old.
    Ago(i64),
}

/// From this number on, a number is a time in ms since 1970, and no offset. It is a time in 2001.
const TIMES_FROM: i64 = 1_000_000_000_000;

/// What `--help` says of the ways to name an offset.
pub(super) const OFFSET_SPECS: &str = "beginning, end, an offset, -N for the last N, a time \
     (2026-01-31, 2026-01-31T12:00:00Z, ms since 1970) or an age (10m)";

impl OffsetSpec {
    /// The same offsets, with an age replaced by the time that it means at `now`.
    pub(super) fn at(self, now: TimestampMs) -> Self {
        match self {
            Self::Ago(age_ms) => Self::Since((now.0 - age_ms).max(0)),
            other => other,
        }
    }
}

impl FromStr for OffsetSpec {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "beginning" | "earliest" => return Ok(Self::Beginning),
            "end" | "latest" => return Ok(Self::End),
            _ => {}
        }
        if let Ok(number) = text.parse::<i64>() {
            return Ok(match number {
                ..0 => Self::Last(number.saturating_neg()),
                TIMES_FROM.. => Self::Since(number),
                _ => Self::At(number),
            });
        }
        let ms = |since: std::time::Duration| i64::try_from(since.as_millis()).unwrap_or(i64::MAX);
        if let Ok(age) = humantime::parse_duration(text) {
            return Ok(Self::Ago(ms(age)));
        }
        let time = TimestampMs::parse(text).ok_or_else(|| format!("it may be {OFFSET_SPECS}"))?;
        Ok(Self::Since(time.0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
            ("yesterday", None),
            ("é:é:é:é", None),
            ("", None),
        ] {
            assert_eq!(text.parse().ok(), expected, "{text}");
        }
    }
}
