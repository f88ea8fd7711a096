//! Converts between Avro's dates, times and timestamps and the text of RFC 3339.

/// A logical type for time. The number is how many digits of a second the type counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Temporal {
    Date,
    Time(u32),
    Timestamp(u32),
    LocalTimestamp(u32),
}

const SECONDS_PER_DAY: i64 = 86_400;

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

/// The days from 1970-01-01 to the first day of a month. Month 13 is January of the next year.
fn first_day(year: i64, month: i64) -> i64 {
    // In a year that starts in March, the leap day comes last.
    let (year, month) = if month < 3 { (year - 1, month + 9) } else { (year, month - 3) };
    let leap_days = year.div_euclid(4) - year.div_euclid(100) + year.div_euclid(400);
    year * 365 + leap_days + (153 * month + 2) / 5 - 719_468
}

fn format_date(days: i64) -> Option<String> {
    if !(first_day(0, 1)..first_day(10_000, 1)).contains(&days) {
        return None;
    }
    // 400 years have 146,097 days, so this estimate is wrong by at most one year.
    let estimate = 1970 + (days * 400).div_euclid(146_097);
    let year = (estimate - 1..=estimate + 1).rfind(|year| first_day(*year, 1) <= days)?;
    let month = (1..=12).rfind(|month| first_day(year, *month) <= days)?;
    Some(format!("{year:04}-{month:02}-{:02}", days - first_day(year, month) + 1))
}

fn format_time(ticks: i64, digits: u32) -> String {
    let (seconds, fraction) = (ticks / 10_i64.pow(digits), ticks % 10_i64.pow(digits));
    let (hour, minute, second) = (seconds / 3600, seconds / 60 % 60, seconds % 60);
    format!("{hour:02}:{minute:02}:{second:02}.{fraction:0width$}", width = digits as usize)
}

fn parse_date(text: &str) -> Option<i64> {
    let [year, month, day] = three_numbers(text, '-', 4)?;
    let days = first_day(year, month) + day - 1;
    ((1..=12).contains(&month) && day >= 1 && days < first_day(year, month + 1)).then_some(days)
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
