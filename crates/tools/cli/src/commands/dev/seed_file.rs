//! Reads the file of `gofka dev --seed`. `docs/reference/gofka-dev.md` describes it.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Read as _;
use std::path::{Path, PathBuf};

use gofka_admin::Result;
use gofka_core::config::encoding;
use gofka_core::user_messages::plain;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use serde_json::{Map, Value};

/// More records belong in a `records_file`, which has no limit.
const BYTES_MAX: u64 = 16 << 20;

/// Has no `Debug`, because it contains passwords.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Seed {
    pub(super) topics: Vec<Topic>,
    pub(super) schemas: Vec<Schema>,
    pub(super) users: Vec<User>,
    /// The file, for messages and as the base of relative paths.
    #[serde(skip)]
    pub(super) path: PathBuf,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Topic {
    pub(super) name: String,
    pub(super) partitions: Option<u32>,
    pub(super) replication_factor: Option<u16>,
    #[serde(default)]
    config: Map<String, Value>,
    /// The subjects whose schemas encode the values and the keys of the records.
    pub(super) schema: Option<String>,
    pub(super) key_schema: Option<String>,
    /// As the lines of `gofka produce --input json`.
    #[serde(default)]
    pub(super) records: Vec<Value>,
    pub(super) records_file: Option<PathBuf>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Schema {
    pub(super) subject: String,
    pub(super) file: Option<PathBuf>,
    pub(super) text: Option<String>,
    pub(super) format: Option<String>,
    /// The subject of each name that the schema imports.
    #[serde(default)]
    pub(super) references: BTreeMap<String, String>,
}

/// The fields are the flags of `gofka user add`.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct User {
    pub(super) name: String,
    #[serde(deserialize_with = "password")]
    pub(super) password: Option<String>,
    pub(super) topics: Vec<String>,
    pub(super) groups: Vec<String>,
    pub(super) transactional_ids: Vec<String>,
    pub(super) read: bool,
    pub(super) write: bool,
    pub(super) admin: bool,
}

/// The library's own message about another type would show the value.
fn password<'de, D: Deserializer<'de>>(from: D) -> Result<Option<String>, D::Error> {
    serde_json::from_value(Value::deserialize(from)?)
        .map_err(|_| D::Error::custom("a password must be in quotes"))
}

impl Seed {
    pub(super) fn read(path: &Path) -> Result<Self> {
        let mut bytes = Vec::new();
        let read = File::open(path).and_then(|it| it.take(BYTES_MAX + 1).read_to_end(&mut bytes));
        let seed = match read {
            Err(error) => Err(plain(&error)),
            Ok(length) if length as u64 > BYTES_MAX => Err(format!(
                "a seed file may have at most {} MiB; put the records into a records_file",
                BYTES_MAX >> 20
            )),
            Ok(_) => Self::parse(&encoding::text(&bytes)),
        };
        let seed = seed.map_err(|why| format!("{}: {why}", path.display()))?;
        Ok(Self { path: path.to_owned(), ..seed })
    }

    fn parse(text: &str) -> Result<Self, String> {
        if text.trim_start().starts_with('{') {
            return serde_json::from_str(text).map_err(|error| error.to_string());
        }
        // The library's own message would quote the line, which may have a password.
        let mut seed: Self = toml::from_str(text).map_err(|error: toml::de::Error| {
            let before = error.span().and_then(|span| text.get(..span.start)).unwrap_or_default();
            let line = before.matches('\n').count() + 1;
            format!("line {line}: {}; the file must be TOML or JSON", error.message())
        })?;
        seed.topics.iter_mut().flat_map(|topic| &mut topic.records).for_each(times_as_text);
        Ok(seed)
    }

    /// A path in the file, which is relative to the file's directory.
    pub(super) fn resolve(&self, path: &Path) -> PathBuf {
        self.path.parent().unwrap_or(Path::new("")).join(path)
    }
}

/// Replaces the objects that stand for TOML's dates and times with their text.
fn times_as_text(value: &mut Value) {
    let is_time = |it: &Value| it.as_object().is_some_and(|it| it.len() == 1);
    let time = Some(&*value).filter(|it| is_time(it)).map(toml::value::Datetime::deserialize);
    match (time, value) {
        (Some(Ok(time)), value) => *value = time.to_string().into(),
        (_, Value::Object(members)) => members.values_mut().for_each(times_as_text),
        (_, Value::Array(elements)) => elements.iter_mut().for_each(times_as_text),
        _ => {}
    }
}

impl Topic {
    /// The settings as `KEY=VALUE`. TOML reads a name with dots and no quotes as nested tables.
    pub(super) fn settings(&self) -> Vec<String> {
        fn text(value: &Value) -> String {
            match value {
                Value::String(text) => text.clone(),
                Value::Array(list) => list.iter().map(text).collect::<Vec<_>>().join(","),
                other => other.to_string(),
            }
        }
        fn flatten(table: &Map<String, Value>, prefix: &str) -> Vec<String> {
            let all = table.iter().flat_map(|(name, value)| match value {
                Value::Object(inner) => flatten(inner, &format!("{prefix}{name}.")),
                value => vec![format!("{prefix}{name}={}", text(value))],
            });
            all.collect()
        }
        flatten(&self.config, "")
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn toml_and_json_give_the_same_settings_and_records() {
        let toml = "[[topics]]\r\nname = 't'\r\n\
            config = { cleanup.policy = ['compact', 'delete'], 'retention.ms' = 5 }\r\n\
            records = [{ value = { id = 1 }, timestamp = 2026-01-31T12:00:00Z }]\r\n";
        let record = json!({"value": {"id": 1}, "timestamp": "2026-01-31T12:00:00Z"});
        let config = json!({"cleanup.policy": "compact,delete", "retention.ms": "5"});
        let json = json!({"topics": [{"name": "t", "config": config, "records": [record]}]});
        for text in [toml, &format!("\n{json}")] {
            let topic = Seed::parse(text).unwrap().topics.remove(0);
            assert_eq!(topic.settings(), ["cleanup.policy=compact,delete", "retention.ms=5"]);
            assert_eq!(topic.records, std::slice::from_ref(&record));
        }
    }

    #[test]
    fn an_error_names_its_line_and_shows_no_password() {
        let error = Seed::parse("[[users]]\nname = 'ann'\npasword = 'secret'").err().unwrap();
        assert!(error.starts_with("line 3: unknown field `pasword`"), "{error}");
        assert!(!error.contains("secret"), "{error}");
        for text in ["[[users]]\npassword = 918273", r#"{"users": [{"password": 918273}]}"#] {
            let error = Seed::parse(text).err().unwrap();
            assert!(error.contains("must be in quotes") && !error.contains("918273"), "{error}");
        }
    }
}
