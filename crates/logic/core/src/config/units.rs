//! Durations, sizes and rates with units, such as `1h30m`, `1GiB` and `10MB/s`.
//!
//! Kafka's APIs accept only plain numbers, so the commands convert values before they send them,
//! and a broker converts its own settings when it reads them.

use std::time::Duration;

use super::key::Unit;
use super::lookup::{any_broker_key, client_metrics_key, group_key, topic_key};

const SIZE_UNITS: [(&str, u64); 11] = [
    ("", 1),
    ("b", 1),
    ("bytes", 1),
    ("kb", 1000),
    ("mb", 1000_u64.pow(2)),
    ("gb", 1000_u64.pow(3)),
    ("tb", 1000_u64.pow(4)),
    ("kib", 1 << 10),
    ("mib", 1 << 20),
    ("gib", 1 << 30),
    ("tib", 1 << 40),
];

/// The units of settings for which Gofka's tables have none, by the end of the name.
const SUFFIXES: [(&str, Unit); 8] = [
    (".ms", Unit::Milliseconds),
    (".seconds", Unit::Seconds),
    (".minutes", Unit::Minutes),
    (".hours", Unit::Hours),
    (".bytes", Unit::Bytes),
    (".buffer.size", Unit::Bytes),
    (".bytes.per.second", Unit::BytesPerSecond),
    (".throttled.rate", Unit::BytesPerSecond),
];

/// Parses a duration such as `90s`, `1h30m` or `7d`. Every number except 0 needs a unit.
pub fn duration(text: &str) -> Result<Duration, String> {
    if text.split(|letter: char| !letter.is_alphabetic()).any(|unit| unit == "M") {
        return Err("the unit M is ambiguous; write m for minutes, or months".to_owned());
    }
    crate::time::parse_duration(&text.trim().to_lowercase()).map_err(|error| match error {
        humantime::DurationError::NumberOverflow => "the duration is out of range".to_owned(),
        _ => "expected a duration such as 500ms, 90s, 1h30m or 7d".to_owned(),
    })
}

/// Parses a number of bytes such as `4096`, `10MB` or `1.5GiB`, rounded down to whole bytes. The
/// result fits in an `i64`.
pub fn size(text: &str) -> Result<u64, String> {
    const EXPECTED: &str = "expected a size such as 4096, 500KB, 10MB or 1.5GiB";
    let text = text.trim().to_ascii_lowercase();
    let unit_start = text.find(|it: char| !it.is_ascii_digit() && it != '.').unwrap_or(text.len());
    let (number, unit) = text.split_at(unit_start);
    let unit = unit.trim_start();
    if ["k", "m", "g", "t"].contains(&unit) {
        let prefix = unit.to_ascii_uppercase();
        return Err(format!(
            "the unit {prefix} is ambiguous; write {prefix}B for powers of 1000, or {prefix}iB \
             for powers of 1024"
        ));
    }
    let (_, factor) = SIZE_UNITS.iter().find(|(name, _)| *name == unit).ok_or(EXPECTED)?;
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let digits: u128 = format!("{whole}{fraction}").parse().map_err(|_| EXPECTED)?;
    let scale = u32::try_from(fraction.len()).ok().and_then(|places| 10_u128.checked_pow(places));
    let bytes = digits.checked_mul(u128::from(*factor)).zip(scale).map(|(all, scale)| all / scale);
    let bytes = bytes.and_then(|bytes| i64::try_from(bytes).ok());
    Ok(bytes.ok_or("the size is out of range")?.unsigned_abs())
}

/// Parses a number of bytes per second: a size, optionally followed by `/s`.
pub fn rate(text: &str) -> Result<u64, String> {
    let text = text.trim().to_ascii_lowercase();
    size(text.strip_suffix("/s").unwrap_or(&text))
}

/// Converts the value of each setting with [`plain_value`].
pub fn plain_values(mut settings: Vec<(String, String)>) -> Result<Vec<(String, String)>, String> {
    for (name, value) in &mut settings {
        *value = plain_value(name, value)?;
    }
    Ok(settings)
}

/// Converts a value with a unit to the plain number that the setting `name` takes. Returns all
/// other values unchanged, for the broker to check.
pub fn plain_value(name: &str, value: &str) -> Result<String, String> {
    let trimmed = value.trim();
    if !trimmed.starts_with(|it: char| it.is_ascii_digit()) || trimmed.parse::<f64>().is_ok() {
        return Ok(value.to_owned());
    }
    let number = match unit_of(name) {
        Unit::None | Unit::Ratio => return Ok(value.to_owned()),
        Unit::Bytes => size(value).map(u128::from),
        Unit::BytesPerSecond => rate(value).map(u128::from),
        Unit::Milliseconds => count(value, Duration::from_millis(1), "milliseconds"),
        Unit::Seconds => count(value, Duration::from_secs(1), "seconds"),
        Unit::Minutes => count(value, Duration::from_secs(60), "minutes"),
        Unit::Hours => count(value, Duration::from_secs(3600), "hours"),
    };
    number.map(|number| number.to_string()).map_err(|why| format!("{name}: {why}"))
}

/// How many times `step` fits into the duration `text`. A remainder is an error, because rounding
/// would, for example, shorten a retention time.
fn count(text: &str, step: Duration, steps: &str) -> Result<u128, String> {
    let (nanos, step) = (duration(text)?.as_nanos(), step.as_nanos());
    if !nanos.is_multiple_of(step) {
        return Err(format!("the duration must be a whole number of {steps}"));
    }
    Ok(nanos / step)
}

fn unit_of(name: &str) -> Unit {
    let lookups = [topic_key, group_key, client_metrics_key, any_broker_key];
    let in_table = lookups.iter().find_map(|lookup| lookup(name)).map(|key| key.unit);
    let by_name = SUFFIXES.iter().find(|(suffix, _)| name.ends_with(suffix)).map(|it| it.1);
    match (in_table, by_name) {
        // The tables give some rates as bytes.
        (_, Some(Unit::BytesPerSecond)) => Unit::BytesPerSecond,
        (None | Some(Unit::None), Some(unit)) | (Some(unit), _) => unit,
        (None, None) => Unit::None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn setting(text: &str) -> Result<(String, String), String> {
        let (name, value) = text.split_once('=').unwrap();
        Ok(plain_values(vec![(name.to_owned(), value.to_owned())])?.remove(0))
    }

    #[test]
    fn values_with_units_become_plain_numbers() {
        for (text, expected) in [
            ("retention.ms=1d", "86400000"),
            ("retention.ms= 1H 30m\r", "5400000"),
            ("retention.ms=1.5s", "1500"),
            ("log.retention.hours=1w", "168"),
            ("offsets.retention.minutes=2h", "120"),
            ("quota.window.size.seconds=1m", "60"),
            ("share.record.lock.duration.ms=45s", "45000"),
            ("interval.ms=30s", "30000"),
            ("setting.of.a.newer.kafka.ms=1s", "1000"),
            ("segment.bytes=1GiB", "1073741824"),
            ("retention.bytes=1.5 gb", "1500000000"),
            ("max.message.bytes=100bytes", "100"),
            ("log.cleaner.dedupe.buffer.size=0.1KiB", "102"),
            ("leader.replication.throttled.rate=10MB/s", "10000000"),
            ("log.cleaner.io.max.bytes.per.second=1MiB/s", "1048576"),
        ] {
            assert_eq!(setting(text).unwrap().1, expected, "{text}");
        }
    }

    #[test]
    fn other_values_are_not_changed() {
        for text in [
            "retention.ms=-1",
            "retention.ms=86400000",
            "retention.ms=",
            "retention.ms=${env:RETENTION}",
            "log.cleaner.io.max.bytes.per.second=1.7976931348623157E308",
            "leader.replication.throttled.replicas=0:1,1:2",
            "errors.deadletterqueue.topic.name=1d",
            "ssl.key.password=10MB",
        ] {
            let (name, value) = setting(text).unwrap();
            assert_eq!(format!("{name}={value}"), text);
        }
    }

    #[test]
    fn a_wrong_unit_is_an_error_that_names_the_cause() {
        for (text, expected) in [
            ("retention.ms=1GiB", "retention.ms: expected a duration"),
            ("retention.ms=10M", "write m for minutes"),
            ("retention.ms=1us", "whole number of milliseconds"),
            ("retention.ms=99999999999999999999d", "out of range"),
            ("log.retention.hours=90m", "whole number of hours"),
            ("retention.bytes=1d", "retention.bytes: expected a size"),
            ("retention.bytes=1,5GB", "expected a size"),
            ("retention.bytes=1.2.3GB", "expected a size"),
            ("retention.bytes=1g", "write GB for powers of 1000, or GiB"),
            ("retention.bytes=9000000TiB", "out of range"),
            ("retention.bytes=1MB/s", "expected a size"),
        ] {
            let error = setting(text).unwrap_err();
            assert!(error.contains(expected), "{text}: {error}");
        }
    }
}
