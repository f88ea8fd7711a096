//! Values as Kafka's Java code reads and prints them.

use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use gofka_admin::Result;
use gofka_core::java_pattern::JavaPattern;

/// The package of the exceptions, whose names scripts look for.
pub(super) const ERRORS: &str = "org.apache.kafka.common.errors";

/// A regular expression for whole topic names, in which a comma means "or".
pub(super) struct TopicPattern(JavaPattern);

impl TopicPattern {
    pub(super) fn new(text: &str) -> Result<Self> {
        let pattern = text.trim().replace(',', "|").replace(' ', "");
        let pattern = JavaPattern::new(pattern.trim_matches(['"', '\'']));
        Ok(Self(pattern.map_err(|why| format!("{text} is an invalid regex: {why}"))?))
    }

    pub(super) fn matches(&self, name: &str) -> Result<bool> {
        self.0
            .matches(name)
            .map_err(|_| "the topic pattern takes too long to match; simplify it".into())
    }
}

pub(super) fn uuid(bytes: &[u8; 16]) -> String {
    BASE64_URL_SAFE_NO_PAD.encode(bytes)
}

pub(super) fn joined(numbers: &[i32]) -> String {
    numbers.iter().map(i32::to_string).collect::<Vec<_>>().join(",")
}

/// `Double.toString`.
pub(super) fn double(value: f64) -> String {
    if value == 0.0 || !value.is_finite() || (1e-3..1e7).contains(&value.abs()) {
        return format!("{value:?}").replace("inf", "Infinity");
    }
    let text = format!("{value:E}");
    if text.contains('.') { text } else { text.replace('E', ".0E") }
}

/// The position of `key` in a `HashMap` with this many entries, which decides where it is printed.
pub(super) fn bucket(key: &str, entries: usize) -> usize {
    let hash = key
        .encode_utf16()
        .fold(0_u32, |hash, unit| hash.wrapping_mul(31).wrapping_add(unit.into()));
    (hash ^ (hash >> 16)) as usize % (entries * 4).div_ceil(3).next_power_of_two().max(16)
}

/// The milliseconds of a `Duration` such as `P1DT2H30M`.
pub(super) fn duration_ms(text: &str) -> Option<i64> {
    let text = text.to_ascii_lowercase();
    let text = text.strip_prefix('p')?;
    let (days, time) = text.split_once('t').unwrap_or((text, ""));
    if !days.is_empty() {
        // An M before the T would mean months.
        days.strip_suffix('d')?.parse::<u32>().ok()?;
    }
    gofka_core::time::parse_duration(&format!("{days}{time}")).ok()?.as_millis().try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_duration_has_no_months() {
        assert_eq!(duration_ms("P1DT2H3M4S"), Some(93_784_000));
        assert_eq!(duration_ms("PT1M"), Some(60_000));
        for text in ["P1M", "PT", "1h"] {
            assert_eq!(duration_ms(text), None, "{text}");
        }
    }
}
