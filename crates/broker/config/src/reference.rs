//! Generates `config/gofka.toml`: every broker setting with its description, default and unit, each
//! commented out. A test checks that the file is current.

use std::fmt::Write;

use gofka_core::config::{BROKER_CONFIGS, ConfigKey, Dynamic, Kind, Unit};

const WIDTH: usize = 98;

const HEADER: &str = "\
# The settings of Gofka with their defaults. To change a setting, remove the '#' before it and run:
#     gofka --config gofka.toml
# Environment variables override this file (GOFKA_NUM_PARTITIONS sets \"num.partitions\"), and flags
# override both (--num.partitions=3). Gofka can also read Kafka's server.properties.
# Kafka settings that are not listed here are accepted and ignored. The exceptions are settings that
# turn on a feature that Gofka does not have, such as policy classes: these are refused.
# A warning names settings that Kafka has removed (zookeeper.connect) or that belong to a plug-in.
";

/// The text of `config/gofka.toml`.
pub fn reference() -> String {
    let mut keys: Vec<&ConfigKey> =
        BROKER_CONFIGS.iter().copied().flatten().filter(|key| !key.hidden).collect();
    keys.sort_by_key(|key| key.name);
    let mut text = HEADER.to_owned();
    for key in keys {
        text.push('\n');
        for line in wrap(key.doc) {
            writeln!(text, "# {line}").expect("a string takes all");
        }
        writeln!(text, "# {}", describe(key)).expect("a string takes all");
        let value = key.default.map_or_else(|| "\"\"".to_owned(), |value| literal(key, value));
        writeln!(text, "#\"{}\" = {value}", key.name).expect("a string takes all");
    }
    text
}

fn literal(key: &ConfigKey, value: &str) -> String {
    match key.kind {
        Kind::Bool | Kind::Short(..) | Kind::Int(..) | Kind::Long(..) | Kind::Double(..) => {
            value.to_owned()
        }
        _ => format!("{value:?}"),
    }
}

/// The allowed values, whether there is a default, and whether the setting can change at run time.
fn describe(key: &ConfigKey) -> String {
    let default = if key.default.is_none() { "; not set by default" } else { "" };
    let dynamic = match key.dynamic {
        Dynamic::ReadOnly => "",
        Dynamic::PerBroker => "; can be changed per broker without a restart",
        Dynamic::ClusterWide => "; can be changed without a restart",
    };
    format!("({}{default}{dynamic})", allowed_values(key))
}

/// The type, range and unit of a setting.
fn allowed_values(key: &ConfigKey) -> String {
    let kind = match key.kind {
        Kind::Bool => "true or false".to_owned(),
        Kind::Short(low, high) => range("number", low, high, i16::MIN, i16::MAX),
        Kind::Int(low, high) => range("number", low, high, i32::MIN, i32::MAX),
        Kind::Long(low, high) => range("number", low, high, i64::MIN, i64::MAX),
        Kind::Double(low, high) => range("decimal number", low, high, f64::MIN, f64::MAX),
        Kind::OneOf(values) => values.join(" | "),
        Kind::ListOf(values) => format!("list of {}", values.join(" | ")),
        Kind::List => "list".to_owned(),
        Kind::IntOrAuto => "number, or auto".to_owned(),
        Kind::LevelOrDefault(low, high) => format!("{low} to {high}, or -1"),
        Kind::Text
        | Kind::NonEmptyText
        | Kind::Password
        | Kind::Class
        | Kind::ThrottledReplicas
        | Kind::AddressLimits
        | Kind::OffsetReset => "text".to_owned(),
    };
    let unit = match key.unit {
        Unit::None => "",
        Unit::Bytes => ", in bytes",
        Unit::BytesPerSecond => ", in bytes per second",
        Unit::Milliseconds => ", in milliseconds",
        Unit::Seconds => ", in seconds",
        Unit::Minutes => ", in minutes",
        Unit::Hours => ", in hours",
        Unit::Ratio => ", as a fraction",
    };
    format!("{kind}{unit}")
}

/// The range, where it is narrower than the type's.
fn range<T: Copy + PartialEq + std::fmt::Display>(
    what: &str,
    low: T,
    high: T,
    min: T,
    max: T,
) -> String {
    match (low == min, high == max) {
        (true, true) => what.to_owned(),
        (false, true) => format!("{what}, at least {low}"),
        (true, false) => format!("{what}, at most {high}"),
        (false, false) => format!("{what} from {low} to {high}"),
    }
}

fn wrap(text: &str) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for word in text.split_whitespace() {
        match lines.last_mut() {
            Some(line) if line.len() + word.len() < WIDTH => {
                line.push(' ');
                line.push_str(word);
            }
            _ => lines.push(word.to_owned()),
        }
    }
    lines
}

#[cfg(test)]
mod pages;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_generated_reference_is_current() {
        gofka_pages::assert_current("config/gofka.toml", &reference());
    }

    #[test]
    fn every_line_that_sets_something_is_valid() {
        let mut text = String::new();
        for line in reference().lines().filter(|line| line.starts_with("#\"")) {
            if !line.ends_with("= \"\"") {
                writeln!(text, "{}", &line[1..]).unwrap();
            }
        }
        let table: toml::Table = text.parse().unwrap();
        for (name, value) in table {
            let key = gofka_core::config::broker_key(&name).unwrap();
            let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
            key.parse(&text).unwrap();
        }
    }
}
