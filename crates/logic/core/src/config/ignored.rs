//! Broker settings that Kafka has and Gofka ignores: the rows of `ignored.txt`, which says how they
//! are written.
//!
//! A `server.properties` written for Kafka starts. The loader warns of each of these settings by
//! name, and DescribeConfigs lists them for tools that expect Kafka's list.

use std::str::FromStr;
use std::sync::LazyLock;

use super::key::{ConfigKey, Dynamic, Kind, Unit};

/// In the order of their names. The table is read at its first use.
pub(super) static IGNORED: LazyLock<Vec<ConfigKey>> = LazyLock::new(|| {
    let rows = include_str!("ignored.txt").lines().filter(|line| !line.starts_with('#'));
    rows.map(|row| setting(row).unwrap_or_else(|| panic!("ignored.txt: {row}"))).collect()
});

/// The setting of a row; `None` where the row does not read.
fn setting(row: &'static str) -> Option<ConfigKey> {
    let cells: Vec<&'static str> = row.split(" | ").collect();
    let [name, kind, default, doc] = cells[..] else { return None };
    let default = match default {
        "null" => None,
        "\"\"" => Some(""),
        text => Some(text),
    };
    let mut words = kind.split(' ');
    let (type_name, mut values) = (words.next()?, "");
    let mut key = ConfigKey::new(name, Kind::Text, default, doc);
    for word in words {
        match word {
            "bytes" => key.unit = Unit::Bytes,
            "bytes/s" => key.unit = Unit::BytesPerSecond,
            "ms" => key.unit = Unit::Milliseconds,
            "s" => key.unit = Unit::Seconds,
            "per-broker" => key.dynamic = Dynamic::PerBroker,
            "cluster-wide" => key.dynamic = Dynamic::ClusterWide,
            "hidden" => key.hidden = true,
            other => values = other,
        }
    }
    key.kind = kind_of(type_name, values)?;
    Some(key)
}

/// The type of this name that allows these values; all values of the type where the text is empty.
fn kind_of(type_name: &str, values: &'static str) -> Option<Kind> {
    Some(match (type_name, values) {
        ("bool", "") => Kind::Bool,
        ("class", "") => Kind::Class,
        ("list", "") => Kind::List,
        ("non-empty-text", "") => Kind::NonEmptyText,
        ("password", "") => Kind::Password,
        ("text", "") => Kind::Text,
        ("list", _) => Kind::ListOf(entries(values)),
        ("one-of", _) => Kind::OneOf(entries(values)),
        ("short", _) => range(values, i16::MIN, i16::MAX, Kind::Short)?,
        ("int", _) => range(values, i32::MIN, i32::MAX, Kind::Int)?,
        ("long", _) => range(values, i64::MIN, i64::MAX, Kind::Long)?,
        ("double", _) => range(values, f64::MIN, f64::MAX, Kind::Double)?,
        _ => return None,
    })
}

/// Lives as long as the process, as the table does.
fn entries(values: &'static str) -> &'static [&'static str] {
    values.split(',').collect::<Vec<_>>().leak()
}

/// The type of the numbers in `1..9`. An end that is left out is that of the type.
fn range<T: FromStr>(values: &str, min: T, max: T, kind: fn(T, T) -> Kind) -> Option<Kind> {
    if values.is_empty() {
        return Some(kind(min, max));
    }
    let end = |text: &str, own: T| if text.is_empty() { Some(own) } else { text.parse().ok() };
    let (first, last) = values.split_once("..")?;
    Some(kind(end(first, min)?, end(last, max)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_row_reads_and_the_names_are_in_order() {
        assert!(IGNORED.is_sorted_by_key(|key| key.name));
    }

    #[test]
    fn a_row_becomes_a_setting() {
        let key = setting("a.b | int 1..9 ms cluster-wide hidden | 5 | A number.").unwrap();
        let expected = ConfigKey::new("a.b", Kind::Int(1, 9), Some("5"), "A number.");
        let expected = expected.unit(Unit::Milliseconds).dynamic(Dynamic::ClusterWide).hidden();
        assert_eq!(key, expected);
        let key = setting("a | list x,y | null | Some letters.").unwrap();
        assert_eq!(key, ConfigKey::new("a", Kind::ListOf(&["x", "y"]), None, "Some letters."));
    }

    #[test]
    fn a_row_with_a_slip_is_refused() {
        for row in [
            "a | int 1..9 | 5",
            "a | integer | 5 | A number.",
            "a | int 1-9 | 5 | A number.",
            "a | bool cluster-wde | true | Whether.",
        ] {
            assert_eq!(setting(row), None, "{row}");
        }
    }
}
