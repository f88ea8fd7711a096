//! Rows under named columns, which the commands print and the console sends as JSON.

use std::fmt::Write as _;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use serde_json::{Map, Value};

/// Formats a time in ms since 1970 for display; empty if there is no time.
pub fn time(ms: i64) -> Value {
    time_as(ms, humantime::format_rfc3339_seconds)
}

/// Like `time`, with milliseconds.
pub fn time_with_ms(ms: i64) -> Value {
    time_as(ms, humantime::format_rfc3339_millis)
}

fn time_as(ms: i64, format: fn(SystemTime) -> humantime::Rfc3339Timestamp) -> Value {
    let Ok(since) = u64::try_from(ms).map(Duration::from_millis) else { return Value::Null };
    let mut text = String::new();
    match write!(text, "{}", format(UNIX_EPOCH + since)) {
        Ok(()) => text.into(),
        // Clients set timestamps, which may be outside the calendar's range.
        Err(_) => ms.into(),
    }
}

/// Formats a duration for a sentence, as in `7 days 3h`.
pub fn duration(duration: Duration) -> String {
    let mut text = humantime::format_duration(duration).to_string();
    for unit in ["year", "month", "day"] {
        text = text.replace(unit, &format!(" {unit}"));
    }
    text
}

/// The first `count` of `names`, and how many others there are.
pub fn first_of(names: &[impl AsRef<str>], count: usize) -> String {
    let shown: Vec<&str> = names.iter().take(count).map(AsRef::as_ref).collect();
    match names.len().saturating_sub(count) {
        0 => shown.join(", "),
        more => format!("{} and {more} more", shown.join(", ")),
    }
}

/// Rows under named columns.
pub struct List {
    /// The column names as JSON keys, such as `log_end_offset`.
    pub columns: Vec<&'static str>,
    pub rows: Vec<Vec<Value>>,
    /// Columns that JSON repeats in Kafka's terms, each with its second name.
    pub aliases: &'static [(&'static str, &'static str)],
}

impl List {
    pub fn new(columns: &[&'static str]) -> Self {
        Self { columns: columns.to_vec(), rows: Vec::new(), aliases: &[] }
    }

    /// Adds a row with a value for each column.
    pub fn push<const N: usize>(&mut self, row: [Value; N]) {
        self.push_all(row.into());
    }

    /// Like `push`, for a row that is built dynamically.
    pub fn push_all(&mut self, row: Vec<Value>) {
        assert_eq!(row.len(), self.columns.len(), "{:?}", self.columns);
        self.rows.push(row);
    }

    /// Appends a column with a value for each row.
    pub fn add_column(&mut self, name: &'static str, values: Vec<Value>) {
        assert_eq!(values.len(), self.rows.len(), "{name}");
        self.columns.push(name);
        for (row, value) in self.rows.iter_mut().zip(values) {
            row.push(value);
        }
    }

    /// Removes columns and their values.
    pub fn leave_out(&mut self, names: &[&str]) {
        for row in &mut self.rows {
            let mut columns = self.columns.iter();
            row.retain(|_| columns.next().is_some_and(|name| !names.contains(name)));
        }
        self.columns.retain(|name| !names.contains(name));
    }

    /// An array of objects.
    pub fn to_json(&self) -> Value {
        self.rows.iter().map(|row| self.object(row)).collect()
    }

    pub fn object(&self, row: &[Value]) -> Value {
        let names = self.columns.iter().map(|name| (*name).to_owned());
        let mut object: Map<_, _> = names.zip(row.iter().cloned()).collect();
        for &(column, alias) in self.aliases {
            let value =
                kafka_term(column, &object[column]).map_or(object[column].clone(), Value::from);
            object.insert(alias.to_owned(), value);
        }
        object.into()
    }

    pub fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }
}

/// Kafka's terms for enumerated values that use other words: the column, the value, and the
/// term. The values cannot change, because programs read them in TSV and JSON.
const VALUES: &[(&str, &str, &str)] = &[
    ("authority", "another", "external"),
    ("by", "no ACL is about it", "the resource has no ACLs"),
    ("certificate", "authority", "CA"),
    ("certificate", "files", "from files"),
    ("metadata", "follows", "observer"),
    ("metadata", "leads, votes", "leader"),
    ("metadata", "votes", "follower"),
    ("state", "gone", "offline"),
    ("state", "in service", "online"),
];

/// Kafka's term for `value` in `column`, if the value is another word.
pub fn kafka_term(column: &str, value: &Value) -> Option<&'static str> {
    let found = VALUES.iter().find(|(name, text, _)| *name == column && value == text);
    found.map(|(_, _, term)| *term)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_unit_that_is_a_word_is_set_apart() {
        assert_eq!(duration(Duration::from_secs(7 * 86_400 + 60)), "7 days 1m");
    }
}
