//! The records of `_schemas`, in the JSON format of Confluent's registry and of Karapace.
//!
//! One record is Gofka's own: a `NOOP` whose subject is `__highest_id` keeps the highest id of a
//! context after the schema with that id is deleted. Other registries skip `NOOP` records.

use std::borrow::Cow;
use std::sync::Arc;

use bytes::Bytes;
use gofka_core::coordinator::{Decoded, LogRecord, RecordError};
use gofka_schema::Format;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use serde_json::{Value as Json, json};
use uuid::Uuid;

use crate::config::{Config, Mode};
use crate::names::{self, DEFAULT_CONTEXT};
use crate::stored_schema::{Extras, Reference, StoredSchema, content_hash, stored_json};

const HIGHEST_ID: &str = "__highest_id";

/// What a record is about. Subjects are qualified, and an empty one means the whole registry.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Key {
    Schema(String, i32),
    Config(String),
    Mode(String),
    /// Soft-deletes the versions of a subject.
    DeleteSubject(String),
    /// Removes the soft-deleted versions of a subject. Only Confluent's registry writes it.
    ClearSubject(String),
    /// The highest id of this context.
    HighestId(String),
}

#[derive(Clone, Debug)]
pub(crate) enum Value {
    Schema {
        schema: Arc<StoredSchema>,
        deleted: bool,
    },
    /// The id of a schema in a format that only another registry supports.
    UnsupportedSchema(i32),
    Config(Config),
    Mode(Mode),
    /// The last version of a `DeleteSubject`.
    Number(i32),
    HighestId(i32, Option<IdRange>),
    Clear,
}

/// How far a registry has counted in its own range of IDs; see `store/ids.rs`.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct IdRange {
    pub(crate) start: i32,
    pub(crate) last: i32,
}

/// One record of `_schemas`.
#[derive(Clone, Debug)]
pub struct Record {
    pub(crate) key: Key,
    /// The bytes of the key, if another registry has spelled it differently.
    pub(crate) spelling: Option<Bytes>,
    /// `None` is a tombstone.
    pub(crate) value: Option<Value>,
}

#[derive(Serialize, Deserialize)]
struct KeyJson<'a> {
    #[serde(borrow)]
    keytype: Cow<'a, str>,
    subject: Option<Cow<'a, str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    version: Option<i32>,
    #[serde(skip_deserializing)]
    magic: u8,
}

/// The value of a `SCHEMA` record as it is written.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct SchemaOut<'a> {
    subject: &'a str,
    version: i32,
    id: i32,
    guid: Uuid,
    #[serde(skip_serializing_if = "Option::is_none")]
    schema_type: Option<&'static str>,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    references: &'a [Reference],
    #[serde(skip_serializing_if = "Option::is_none")]
    metadata: Option<&'a RawValue>,
    #[serde(skip_serializing_if = "Option::is_none")]
    rule_set: Option<&'a RawValue>,
    schema: &'a str,
    deleted: bool,
}

/// The same as it is read. Other registries write nulls, or leave fields out.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct SchemaIn {
    id: i32,
    guid: Option<String>,
    schema_type: Option<String>,
    references: Option<Vec<Reference>>,
    #[serde(default)]
    metadata: Json,
    #[serde(default)]
    rule_set: Json,
    schema: String,
    deleted: Option<bool>,
}

impl Record {
    pub(crate) const fn put(key: Key, value: Value) -> Self {
        Self { key, spelling: None, value: Some(value) }
    }

    /// Keeps the ids up to `id` from being assigned again in `context`.
    pub(crate) fn highest_id(context: &str, id: i32, range: Option<IdRange>) -> Self {
        Self::put(Key::HighestId(context.to_owned()), Value::HighestId(id, range))
    }

    pub(crate) const fn tombstone(key: Key) -> Self {
        Self { key, spelling: None, value: None }
    }
}

impl Key {
    fn encode(&self) -> Vec<u8> {
        let (keytype, subject, version) = match self {
            Self::Schema(subject, version) => ("SCHEMA", subject.into(), Some(*version)),
            Self::Config(subject) => ("CONFIG", subject.into(), None),
            Self::Mode(subject) => ("MODE", subject.into(), None),
            Self::DeleteSubject(subject) => ("DELETE_SUBJECT", subject.into(), None),
            Self::ClearSubject(subject) => ("CLEAR_SUBJECT", subject.into(), None),
            Self::HighestId(context) => ("NOOP", names::qualify(context, HIGHEST_ID).into(), None),
        };
        let subject = Some(subject).filter(|subject: &Cow<'_, str>| !subject.is_empty());
        let magic = u8::from(version.is_some());
        to_json(&KeyJson { keytype: keytype.into(), subject, version, magic })
    }

    /// `None` for a type of record that this registry does not use.
    fn decode(bytes: &[u8]) -> Result<Option<Self>, RecordError> {
        let KeyJson { keytype, subject, version, .. } = from_json(bytes)?;
        let subject = names::qualify(DEFAULT_CONTEXT, &subject.unwrap_or_default());
        Ok(Some(match &*keytype {
            "SCHEMA" => Self::Schema(subject, version.ok_or(RecordError::Malformed)?),
            "CONFIG" => Self::Config(subject),
            "MODE" => Self::Mode(subject),
            "DELETE_SUBJECT" => Self::DeleteSubject(subject),
            "CLEAR_SUBJECT" => Self::ClearSubject(subject),
            "NOOP" if names::split(&subject).1 == HIGHEST_ID => {
                Self::HighestId(names::context_of(&subject).to_owned())
            }
            _ => return Ok(None),
        }))
    }
}

impl LogRecord for Record {
    fn encode(&self) -> (Bytes, Option<Bytes>) {
        let key = self.spelling.clone().unwrap_or_else(|| self.key.encode().into());
        (key, self.value.as_ref().map(|value| encode_value(&self.key, value).into()))
    }

    fn decode(key: Option<&[u8]>, value: Option<&[u8]>) -> Result<Decoded<Self>, RecordError> {
        let bytes = key.ok_or(RecordError::NoKey)?;
        let Some(key) = Key::decode(bytes)? else { return Ok(Decoded::Other(0)) };
        let spelling = (key.encode() != bytes).then(|| Bytes::copy_from_slice(bytes));
        // Karapace writes an empty value where Confluent's registry writes none.
        let value = value.filter(|value| !matches!(*value, b"" | b"null"));
        let value = value.map(|value| decode_value(&key, value)).transpose()?;
        Ok(Decoded::Known(Self { key, spelling, value }))
    }
}

fn encode_value(key: &Key, value: &Value) -> Vec<u8> {
    let (Key::Schema(subject, _)
    | Key::Config(subject)
    | Key::Mode(subject)
    | Key::DeleteSubject(subject)
    | Key::ClearSubject(subject)
    | Key::HighestId(subject)) = key;
    let mut fields = match (key, value) {
        (Key::Schema(_, version), Value::Schema { schema, deleted }) => {
            let Extras { references, metadata, rule_set } = schema.extras();
            return to_json(&SchemaOut {
                subject,
                version: *version,
                id: schema.id,
                guid: Uuid::from_bytes(schema.guid),
                schema_type: (schema.format != Format::Avro).then(|| schema.format.name()),
                references,
                metadata: metadata.as_deref(),
                rule_set: rule_set.as_deref(),
                schema: &schema.text,
                deleted: *deleted,
            });
        }
        (_, Value::HighestId(id, Some(range))) => {
            return to_json(&json!({ "highestId": id, "range": range }));
        }
        (_, Value::HighestId(id, None)) => return to_json(&json!({ "highestId": id })),
        (_, Value::Number(version)) => json!({ "version": version }),
        (_, Value::Config(config)) => json!(config),
        (_, Value::Mode(mode)) => json!({ "mode": mode }),
        (_, Value::Clear | Value::Schema { .. } | Value::UnsupportedSchema(_)) => json!({}),
    };
    if !subject.is_empty() {
        fields["subject"] = subject.as_str().into();
    }
    to_json(&fields)
}

fn decode_value(key: &Key, bytes: &[u8]) -> Result<Value, RecordError> {
    fn field<T: for<'de> Deserialize<'de>>(bytes: &[u8], name: &str) -> Result<T, RecordError> {
        T::deserialize(&from_json::<Json>(bytes)?[name]).map_err(|_| RecordError::Malformed)
    }
    Ok(match key {
        Key::Schema(subject, _) => match from_json(bytes) {
            Ok(schema) => decode_schema(subject, schema),
            Err(_) => Value::UnsupportedSchema(field(bytes, "id")?),
        },
        Key::Config(_) => {
            let mut config: Config = from_json(bytes)?;
            // These fields describe the record, not the configuration.
            let is_setting = |name: &str| !["subject", "offset", "ts"].contains(&name);
            config.0.retain(|name, value| is_setting(name) && !value.is_null());
            Value::Config(config)
        }
        Key::Mode(_) => Value::Mode(field(bytes, "mode")?),
        Key::DeleteSubject(_) => Value::Number(field(bytes, "version")?),
        Key::ClearSubject(_) => Value::Clear,
        Key::HighestId(_) => Value::HighestId(field(bytes, "highestId")?, field(bytes, "range")?),
    })
}

fn decode_schema(subject: &str, json: SchemaIn) -> Value {
    let Some(format) = json.schema_type.as_deref().map_or(Some(Format::Avro), Format::from_name)
    else {
        return Value::UnsupportedSchema(json.id);
    };
    let extras = Extras {
        references: json.references.unwrap_or_default(),
        metadata: stored_json(json.metadata),
        rule_set: stored_json(json.rule_set),
    };
    let guid = json.guid.and_then(|guid| Uuid::try_parse(&guid).ok()).map(Uuid::into_bytes);
    let derived = || content_hash(names::context_of(subject), format, &json.schema, &extras);
    let guid = guid.unwrap_or_else(derived);
    let schema = StoredSchema::new(json.id, guid, format, json.schema, extras);
    Value::Schema { schema: Arc::new(schema), deleted: json.deleted.unwrap_or(false) }
}

pub(crate) fn to_json(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).expect("all keys are strings")
}

fn from_json<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Result<T, RecordError> {
    serde_json::from_slice(bytes).map_err(|_| RecordError::Malformed)
}
