//! The values of `share.auto.offset.reset`.

use std::time::Duration;

/// The offset at which a group begins to read a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OffsetReset {
    /// At its first record.
    Earliest,
    /// After its last one.
    Latest,
    /// At the first one that is not older than this.
    ByDuration(Duration),
}

impl OffsetReset {
    /// Reads a value of `share.auto.offset.reset`.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        match text {
            "earliest" => Some(Self::Earliest),
            "latest" => Some(Self::Latest),
            _ => iso_duration(text.strip_prefix("by_duration:")?).map(Self::ByDuration),
        }
    }
}

/// Reads `PnDTnHnMn.nS` of ISO 8601, as Java does.
pub fn iso_duration(text: &str) -> Option<Duration> {
    let text = text.to_ascii_uppercase();
    let rest = text.strip_prefix('P').filter(|rest| !rest.is_empty() && !rest.ends_with('T'))?;
    let (days, time) = rest.split_once('T').unwrap_or((rest, ""));
    let mut seconds = 0.0;
    let time_units = [('H', 3_600.0), ('M', 60.0), ('S', 1.0)];
    for (mut rest, units) in [(days, &[('D', 86_400.0)][..]), (time, &time_units[..])] {
        for (unit, length) in units {
            let Some((number, after)) = rest.split_once(*unit) else { continue };
            if !number.bytes().all(|c| c.is_ascii_digit() || (c == b'.' && *unit == 'S')) {
                return None;
            }
            seconds += number.parse::<f64>().ok()? * length;
            rest = after;
        }
        if !rest.is_empty() {
            return None;
        }
    }
    Duration::try_from_secs_f64(seconds).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_those_of_iso_8601() {
        for (text, millis) in
            [("P2D", 172_800_000), ("pt1h1m", 3_660_000), ("P1DT0.5S", 86_400_500)]
        {
            assert_eq!(iso_duration(text), Some(Duration::from_millis(millis)), "{text}");
        }
        for text in ["", "P", "PT", "P1DT", "P1H", "PT1M1H", "PT1.5H", "PT-1S", "1D", "PTS"] {
            assert_eq!(iso_duration(text), None, "{text}");
        }
    }
}
