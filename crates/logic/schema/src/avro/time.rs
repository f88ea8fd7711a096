//! Converts between Avro's dates, times and timestamps and the text of RFC 3339.

use time::{Date, Month};

/// A logical type for time. The number is how many digits of a second the type counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Temporal {
    Date,
    Time(u32),
    Timestamp(u32),
    LocalTimestamp(u32),
}

const SECONDS_PER_DAY: i64 = 86_400;
/// The Julian day of 1970-01-01.
const EPOCH_DAY: i64 = 2_440_588;

impl Temporal {
    /// The text of a value, unless it is outside the years 0 to 9999 or outside a day.
    pub(super) fn format(self, value: i64) -> Option<String> {
        match self {
            Self::Date => format_date(value),
            Self::Time(digits) => {
                (0..ticks_per_day(digits)).contains(&value).then(|| format_time(value, digits))
            }
            Self::Timestamp(digits) => Some(Self::LocalTimestamp(digits).format(value)? + "Z"),
            Self::LocalTimestamp(digits) => {
                let day = ticks_per_day(digits);
                let date = format_date(value.div_euclid(day))?;
                Some(format!("{date}T{}", format_time(value.rem_euclid(day), digits)))
            }
        }
    }

    /// The value of a text, unless the text is invalid or more precise than the type.
    pub(super) fn parse(self, text: &str) -> Option<i64> {
        match self {
            Self::Date => parse_date(text),
            Self::Time(digits) => parse_time(text, digits),
            Self::LocalTimestamp(digits) => parse_timestamp(text, digits, 0),
            Self::Timestamp(digits) => {
                if let Some(local) = text.strip_suffix(['Z', 'z']) {
                    return parse_timestamp(local, digits, 0);
                }
                let (local, offset) = text.split_at(text.rfind(['+', '-'])?);
                let seconds = parse_time(&format!("{}:00", &offset[1..]), 0)?;
                let seconds = if offset.starts_with('-') { -seconds } else { seconds };
                parse_timestamp(local, digits, seconds)
            }
        }
    }
}

fn ticks_per_day(digits: u32) -> i64 {
    SECONDS_PER_DAY * 10_i64.pow(digits)
}

fn format_date(days: i64) -> Option<String> {
    let date = Date::from_julian_day(days.checked_add(EPOCH_DAY)?.try_into().ok()?).ok()?;
    (0..=9_999).contains(&date.year()).then(|| date.to_string())
}

fn format_time(ticks: i64, digits: u32) -> String {
    let (seconds, fraction) = (ticks / 10_i64.pow(digits), ticks % 10_i64.pow(digits));
    let (hour, minute, second) = (seconds / 3600, seconds / 60 % 60, seconds % 60);
    format!("{hour:02}:{minute:02}:{second:02}.{fraction:0width$}", width = digits as usize)
}

fn parse_date(text: &str) -> Option<i64> {
    let [year, month, day] = three_numbers(text, '-', 4)?;
    let date = Date::from_calendar_date(year as i32, Month::try_from(month as u8).ok()?, day as u8);
    Some(i64::from(date.ok()?.to_julian_day()) - EPOCH_DAY)
}

fn parse_time(text: &str, digits: u32) -> Option<i64> {
    let (clock, fraction) = text.split_once('.').unwrap_or((text, ""));
    let [hour, minute, second] = three_numbers(clock, ':', 2)?;
    let width = digits as usize + 1;
    let fraction = number(&format!("0{:0<1$}", fraction.trim_end_matches('0'), width - 1), width)?;
    (hour < 24 && minute < 60 && second < 60)
        .then(|| (hour * 3600 + minute * 60 + second) * 10_i64.pow(digits) + fraction)
}

fn parse_timestamp(text: &str, digits: u32, offset_seconds: i64) -> Option<i64> {
    let (date, time) = text.split_once(['T', 't', ' '])?;
    let seconds = i128::from(parse_date(date)? * SECONDS_PER_DAY - offset_seconds);
    i64::try_from(seconds * 10_i128.pow(digits) + i128::from(parse_time(time, digits)?)).ok()
}

fn three_numbers(text: &str, separator: char, first_width: usize) -> Option<[i64; 3]> {
    let (first, rest) = text.split_once(separator)?;
    let (second, third) = rest.split_once(separator)?;
    Some([number(first, first_width)?, number(second, 2)?, number(third, 2)?])
}

fn number(text: &str, width: usize) -> Option<i64> {
    let is_valid = text.len() == width && text.bytes().all(|byte| byte.is_ascii_digit());
    text.parse().ok().filter(|_| is_valid)
}
