//! Reads the layers of settings, lowest precedence first: file, environment (`environment.rs`),
//! flags.
//!
//! Called once by `load.rs`. Each layer is a flat map of Kafka's dotted keys, with a name for
//! error messages.

use std::collections::BTreeMap;
use std::path::Path;

use figment::providers::Format;
use figment::value::{Dict, Map, Value};
use figment::{Figment, Metadata, Profile, Provider};
use gofka_core::config::{any_broker_key, encoding, properties, units};
use gofka_core::secrets::shown_path;
use toml::de::{DeTable, DeValue};

use super::misplaced_secrets;
use super::problems::Problems;

/// One layer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Layer {
    /// What a complaint calls it, such as `the environment`.
    pub name: String,
    /// Its settings.
    pub settings: BTreeMap<String, String>,
    /// For a file, the line on which each setting begins.
    pub lines: BTreeMap<String, usize>,
    /// Lines of a file that were left out, each with the reason.
    pub warnings: Vec<String>,
}

impl Layer {
    /// Where `setting` is given, for the beginning of a message.
    pub(super) fn place(&self, setting: &str) -> String {
        match self.lines.get(setting) {
            Some(line) => format!("{}, line {line}", self.name),
            None => self.name.clone(),
        }
    }

    /// Converts values such as `7d` and `1GiB` to plain numbers. A value with a wrong unit is
    /// removed, and is a problem.
    pub(super) fn convert_units(&mut self, problems: &mut Problems) {
        for (name, value) in std::mem::take(&mut self.settings) {
            let is_known = any_broker_key(&name).is_some();
            match if is_known { units::plain_value(&name, &value) } else { Ok(value) } {
                Ok(value) => drop(self.settings.insert(name, value)),
                Err(why) => problems.push(format!("{}: {why}", self.place(&name))),
            }
        }
    }
}

/// A layer as figment merges it: keys stay whole, dots and all.
impl Provider for Layer {
    fn metadata(&self) -> Metadata {
        Metadata::named(self.name.clone())
    }

    fn data(&self) -> Result<Map<Profile, Dict>, figment::Error> {
        let entries = self.settings.iter().map(|(key, value)| (key.clone(), value.clone().into()));
        Ok(Profile::Default.collect(entries.collect()))
    }
}

/// The layers in one map, a later one winning.
pub(super) fn merge(layers: &[Layer]) -> BTreeMap<String, String> {
    let merged = layers.iter().fold(Figment::new(), |figment, layer| figment.merge(layer));
    merged.extract().expect("a layer holds only texts")
}

/// The settings of a file: TOML, or Kafka's properties.
pub(super) fn file(path: &Path) -> Result<Layer, String> {
    let name = format!("{}", path.display());
    let bytes = std::fs::read(path)
        .map_err(|error| format!("config file {} cannot be read: {error}", shown_path(path)))?;
    let text = encoding::text(&bytes);
    let mut layer = Layer { name: name.clone(), ..Layer::default() };
    if is_properties(path, &text) {
        let pairs = properties::numbered(&text);
        add_properties(&mut layer, pairs.map_err(|why| format!("config file {name}, {why}"))?);
    } else {
        let table = DeTable::parse(&text)
            .map_err(|error| format!("config file {name}{}", in_one_line(&text, &error)))?;
        let line_ends: Vec<usize> = text.match_indices('\n').map(|(at, _)| at).collect();
        note_lines("", table.get_ref(), &line_ends, &mut layer.lines);
        layer.settings = toml(&text).map_err(|error| format!("config file {name}: {error}"))?;
    }
    Ok(layer)
}

/// As in Java, the last of several lines with the same name counts.
fn add_properties(layer: &mut Layer, mut pairs: Vec<(usize, String, String)>) {
    layer.warnings.extend(misplaced_secrets::remove_stray_lines(&layer.name, &mut pairs));
    for (line, name, value) in pairs {
        let earlier = layer.lines.insert(name.clone(), line);
        if let Some(earlier) = earlier.filter(|_| layer.settings.get(&name) != Some(&value)) {
            let place = layer.place(&name);
            layer.warnings.push(format!("{place}: {name} overrides its value on line {earlier}"));
        }
        layer.settings.insert(name, value);
    }
}

fn note_lines(
    prefix: &str,
    table: &DeTable<'_>,
    line_ends: &[usize],
    lines: &mut BTreeMap<String, usize>,
) {
    for (key, value) in table {
        let name = format!("{prefix}{}", key.get_ref());
        if let DeValue::Table(inner) = value.get_ref() {
            note_lines(&format!("{name}."), inner, line_ends, lines);
        } else {
            lines.insert(name, line_ends.partition_point(|end| *end < value.span().start) + 1);
        }
    }
}

/// By extension; a file that has neither is TOML when it reads as such.
fn is_properties(path: &Path, text: &str) -> bool {
    match path.extension().and_then(|extension| extension.to_str()) {
        Some("properties") => true,
        Some("toml") => false,
        _ => text.parse::<toml::Table>().is_err(),
    }
}

/// Where a file is no TOML, and why.
fn in_one_line(text: &str, error: &toml::de::Error) -> String {
    let why = error.message().replace('\n', "; ");
    match error.span().and_then(|span| text.get(..span.start)) {
        Some(before) => format!(", line {}: {why}", before.matches('\n').count() + 1),
        None => format!(": {why}"),
    }
}

/// TOML for figment, whose own format would compile a second, older parser.
struct Toml;

impl Format for Toml {
    type Error = toml::de::Error;

    const NAME: &'static str = "TOML";

    fn from_str<T: serde::de::DeserializeOwned>(text: &str) -> Result<T, Self::Error> {
        toml::from_str(text)
    }
}

fn toml(text: &str) -> Result<BTreeMap<String, String>, String> {
    let data = Toml::string(text).data().map_err(|error| error.to_string())?;
    let mut flat = BTreeMap::new();
    for (key, value) in data.into_values().flatten() {
        flatten(&key, value, &mut flat)?;
    }
    Ok(flat)
}

/// Tables give their name and a dot to what is inside.
fn flatten(key: &str, value: Value, flat: &mut BTreeMap<String, String>) -> Result<(), String> {
    if let Value::Dict(_, entries) = value {
        for (inner, value) in entries {
            flatten(&format!("{key}.{inner}"), value, flat)?;
        }
        return Ok(());
    }
    let text = text(&value).ok_or_else(|| format!("{key} has a value of an unsupported type"))?;
    match flat.insert(key.to_owned(), text) {
        Some(_) => Err(format!("{key} is set twice")),
        None => Ok(()),
    }
}

fn text(value: &Value) -> Option<String> {
    match value {
        Value::String(_, text) => Some(text.clone()),
        Value::Char(_, c) => Some(c.to_string()),
        Value::Bool(_, flag) => Some(flag.to_string()),
        Value::Num(_, number) => {
            let whole = number.to_i128().map(|n| n.to_string());
            let whole = whole.or_else(|| number.to_u128().map(|n| n.to_string()));
            whole.or_else(|| number.to_f64().map(|n| n.to_string()))
        }
        Value::Array(_, values) => {
            let texts: Option<Vec<String>> = values.iter().map(text).collect();
            texts.map(|texts| texts.join(","))
        }
        Value::Empty(..) | Value::Dict(..) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn write(name: &str, text: &str) -> (tempfile::TempDir, std::path::PathBuf) {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join(name);
        std::fs::write(&path, text).unwrap();
        (dir, path)
    }

    #[test]
    fn files_are_read_by_extension_or_content() {
        let toml =
            "\"log.dirs\" = [\"a\", \"b\"]\n[num]\npartitions = 3\n[log.retention]\nms = -1\n";
        let properties = "log.dirs=a,b\nnum.partitions=3\nlog.retention.ms=-1\n";
        let cases =
            [("x.toml", toml), ("x.properties", properties), ("x.conf", toml), ("x", properties)];
        let marked = cases.map(|(name, text)| (name, format!("\u{feff}{text}")));
        let cases = cases.map(|(name, text)| (name, text.to_owned()));
        for (name, text) in cases.into_iter().chain(marked) {
            let (_dir, path) = write(name, &text);
            let layer = file(&path).unwrap();
            let expected =
                [("log.dirs", "a,b"), ("log.retention.ms", "-1"), ("num.partitions", "3")];
            let found: Vec<(&str, &str)> =
                layer.settings.iter().map(|(k, v)| (k.as_str(), v.as_str())).collect();
            assert_eq!(found, expected, "{name}");
        }
    }

    #[test]
    fn a_missing_or_wrong_file_is_named() {
        let error = file(Path::new("no/such.toml")).unwrap_err();
        assert!(error.starts_with("config file no/such.toml cannot be read: "), "{error}");
        let (_dir, path) = write("x.toml", "a = \n");
        assert!(file(&path).unwrap_err().contains("x.toml, line 1: "));
        let (_dir, path) = write("x.toml", "a.b = 1\n[a]\nb = 2\n");
        let error = file(&path).unwrap_err();
        assert!(error.contains("x.toml, line 2: ") && error.lines().count() == 1, "{error}");
    }

    #[test]
    fn toml_values_become_kafkas_texts() {
        let (_dir, path) = write("x.toml", "a = true\nb = 0.5\nc = 9223372036854775807\nd = ''\n");
        let settings = file(&path).unwrap().settings;
        let values: Vec<&str> = settings.values().map(String::as_str).collect();
        assert_eq!(values, ["true", "0.5", "9223372036854775807", ""]);
    }

    #[test]
    fn a_later_layer_wins_and_dots_stay() {
        let layer = |value: &str| Layer {
            name: value.to_owned(),
            settings: [("a.b".to_owned(), value.to_owned())].into(),
            ..Layer::default()
        };
        let merged = merge(&[layer("1"), layer("2")]);
        assert_eq!(merged, [("a.b".to_owned(), "2".to_owned())].into());
    }
}
