//! A schema as the registry stores it: its text, references, metadata and rules.
//!
//! The text is not parsed at load, so that a large registry loads quickly and stays small.

use std::sync::OnceLock;

use gofka_schema::Format;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use serde_json::value::RawValue;
use sha2::{Digest, Sha256};

/// A GUID, or a hash of a text.
pub(crate) type Hash = [u8; 16];

/// A version of another subject that a schema imports.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Reference {
    pub(crate) name: String,
    /// In the context of the importing schema, unless it names a context.
    pub(crate) subject: String,
    pub(crate) version: i32,
}

/// What most schemas do not have. The JSON has sorted keys and no nulls, so that equal values have
/// equal text.
#[derive(Clone, Debug, Default)]
pub(crate) struct Extras {
    pub(crate) references: Vec<Reference>,
    pub(crate) metadata: Option<Box<RawValue>>,
    pub(crate) rule_set: Option<Box<RawValue>>,
}

static NO_EXTRAS: Extras = Extras { references: Vec::new(), metadata: None, rule_set: None };

/// The schema with one id. Several versions may share it.
#[derive(Debug)]
pub(crate) struct StoredSchema {
    pub(crate) id: i32,
    pub(crate) guid: Hash,
    pub(crate) format: Format,
    pub(crate) text: Box<str>,
    extras: Option<Box<Extras>>,
    /// Hashes of the identity and of the normalized text, once a request has needed them.
    pub(crate) fingerprints: [OnceLock<Hash>; 2],
}

impl StoredSchema {
    pub(crate) fn new(id: i32, guid: Hash, format: Format, text: String, extras: Extras) -> Self {
        let extras = (!extras.equals(&NO_EXTRAS)).then(|| Box::new(extras));
        Self { id, guid, format, text: text.into(), extras, fingerprints: Default::default() }
    }

    pub(crate) fn extras(&self) -> &Extras {
        self.extras.as_deref().unwrap_or(&NO_EXTRAS)
    }

    /// Whether `other` is the same in all respects, including the spelling.
    pub(crate) fn equals(&self, other: &Self) -> bool {
        (self.id, self.guid, self.format) == (other.id, other.guid, other.format)
            && self.text == other.text
            && self.extras().equals(other.extras())
    }

    /// The bytes that count against the registry's limit.
    pub(crate) fn size(&self) -> usize {
        let Extras { references, metadata, rule_set } = self.extras();
        let names: usize = references.iter().map(|it| it.name.len() + it.subject.len()).sum();
        self.text.len()
            + names
            + text_of(metadata.as_deref()).len()
            + text_of(rule_set.as_deref()).len()
    }
}

impl Extras {
    pub(crate) fn equals(&self, other: &Self) -> bool {
        self.references == other.references && self.json() == other.json()
    }

    /// The texts of the metadata and of the rule set. A missing one is empty.
    pub(crate) fn json(&self) -> [&str; 2] {
        [text_of(self.metadata.as_deref()), text_of(self.rule_set.as_deref())]
    }

    /// The value of one of the metadata's `properties`.
    pub(crate) fn property(&self, name: &str) -> Option<String> {
        let metadata = value_of(self.metadata.as_deref());
        metadata.get("properties")?.get(name)?.as_str().map(str::to_owned)
    }
}

fn text_of(json: Option<&RawValue>) -> &str {
    json.map_or("", RawValue::get)
}

/// Stored JSON as a value, or null.
pub(crate) fn value_of(json: Option<&RawValue>) -> Value {
    serde_json::from_str(text_of(json)).unwrap_or_default()
}

/// The stored form of metadata or of a rule set, or `None` if it says nothing.
pub(crate) fn stored_json(mut value: Value) -> Option<Box<RawValue>> {
    remove_nulls(&mut value);
    let is_empty = |part: &Value| {
        part.as_array().is_some_and(Vec::is_empty)
            || part.as_object().is_some_and(serde_json::Map::is_empty)
    };
    let parts = value.as_object_mut()?;
    parts.retain(|_, part| !is_empty(part));
    (!parts.is_empty()).then(|| serde_json::value::to_raw_value(parts).ok())?
}

fn remove_nulls(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.retain(|_, field| !field.is_null());
            fields.values_mut().for_each(remove_nulls);
        }
        Value::Array(items) => items.iter_mut().for_each(remove_nulls),
        _ => {}
    }
}

/// A hash of `parts`, in which their boundaries count.
pub(crate) fn hash<'a>(parts: impl IntoIterator<Item = &'a str>) -> Hash {
    let mut hasher = Sha256::new();
    for part in parts {
        hasher.update((part.len() as u64).to_be_bytes());
        hasher.update(part);
    }
    *hasher.finalize().first_chunk().expect("SHA-256 has 32 bytes")
}

/// A hash of all that makes up a schema in `context`. It is the GUID of a schema that has no other,
/// so it must never change.
pub(crate) fn content_hash(context: &str, format: Format, text: &str, extras: &Extras) -> Hash {
    let references = serde_json::to_string(&extras.references).unwrap_or_default();
    hash([context, format.name(), text, &references].into_iter().chain(extras.json()))
}
