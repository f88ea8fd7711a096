//! The schema in a request's body, and the search for a stored schema that equals it.

use gofka_schema::{Format, Schema};
use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Map, Value};

use super::handler::Handler;
use super::inherit;
use crate::config::Config;
use crate::error::{Code, Result};
use crate::limits::{NAME_BYTES_MAX, REFERENCES_MAX};
use crate::names;
use crate::resolve::{self, fingerprint, stored_fingerprint};
use crate::store::{Store, Version};
use crate::stored_schema::{Extras, Hash, Reference, StoredSchema, stored_json, value_of};

/// The body of a registration, a lookup or a compatibility test.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct SchemaBody {
    pub(super) schema: Option<String>,
    schema_type: Option<String>,
    references: Option<Vec<Reference>>,
    metadata: Option<Map<String, Value>>,
    rule_set: Option<Map<String, Value>>,
    pub(super) id: Option<i32>,
    pub(super) version: Option<i32>,
    pub(super) guid: Option<String>,
}

/// A valid schema from a request.
pub(super) struct Candidate<'a> {
    store: &'a Store,
    pub(super) subject: &'a str,
    /// The configuration of the subject.
    pub(super) config: Config,
    pub(super) schema: Schema,
    pub(super) normalize: bool,
    fingerprint: Hash,
    /// The references, metadata and rules that a new version would have.
    pub(super) extras: Extras,
    /// The metadata and the rule set as they were sent. `None` matches any.
    given: [Option<Value>; 2],
}

impl<'a> Candidate<'a> {
    pub(super) fn new(handler: &Handler<'a>, subject: &'a str, body: &SchemaBody) -> Result<Self> {
        let store = handler.store;
        let config = store.config(subject);
        let latest = store.visible(subject, false).next_back().map(|version| &*version.schema);
        let given = [&body.metadata, &body.rule_set].map(|it| it.clone().map(Value::Object));
        let (format, text, mut references) = match (body.schema.as_deref(), latest) {
            (Some(text), _) if !text.trim().is_empty() => {
                (format_of(body)?, text, checked_references(handler, subject, body)?)
            }
            // A request with only metadata or rules keeps the latest schema.
            (_, Some(latest)) if given.iter().any(Option::is_some) => {
                (latest.format, &*latest.text, latest.extras().references.clone())
            }
            _ => return Err(Code::InvalidSchema.with("Invalid schema: the schema is empty")),
        };
        let normalize = handler.query.is_set("normalize") || config.normalizes();
        if normalize {
            references.sort();
        }
        let schema = resolve::parse(store, subject, format, text, &references)?;
        let inherited = latest.map(StoredSchema::extras);
        let metadata = inherited.and_then(|it| it.metadata.as_deref());
        let rule_set = inherited.and_then(|it| it.rule_set.as_deref());
        let extras = Extras {
            references,
            metadata: inherit::merged(&config, "Metadata", given[0].as_ref(), metadata),
            rule_set: inherit::merged(&config, "RuleSet", given[1].as_ref(), rule_set),
        };
        let fingerprint = fingerprint(&schema, normalize);
        Ok(Self { store, subject, config, schema, normalize, fingerprint, extras, given })
    }

    /// Keeps the metadata and the rules exactly as they were sent, for an import.
    pub(super) fn inherit_nothing(&mut self) {
        let [metadata, rule_set] = self.given.clone().map(|given| stored_json(given?));
        (self.extras.metadata, self.extras.rule_set) = (metadata, rule_set);
    }

    /// The latest of `versions` that has this schema. Serializers send no metadata and no rules,
    /// and must still find a version that has them.
    pub(super) fn find<'v>(
        &self,
        mut versions: impl DoubleEndedIterator<Item = &'v Version>,
    ) -> Option<&'v Version> {
        let merged = self.extras.json();
        let given = self.given.clone().map(|given| given.map(comparable));
        versions.rfind(|version| {
            let stored = version.schema.extras();
            let matches = |at: usize, json: Option<&RawValue>| {
                given[at].as_ref().is_none_or(|given| {
                    stored.json()[at] == merged[at] || *given == comparable(value_of(json))
                })
            };
            self.has_text_of(&version.schema)
                && matches(0, stored.metadata.as_deref())
                && matches(1, stored.rule_set.as_deref())
        })
    }

    /// Whether `stored`, a schema of the same context, equals the version that this would become.
    pub(super) fn equals(&self, stored: &StoredSchema) -> bool {
        stored.extras().json() == self.extras.json() && self.has_text_of(stored)
    }

    /// Whether `stored` has the same references, and a text that means the same.
    fn has_text_of(&self, stored: &StoredSchema) -> bool {
        let mut references: Vec<&Reference> = stored.extras().references.iter().collect();
        if self.normalize {
            references.sort();
        }
        stored.format == self.schema.format()
            && references.into_iter().eq(&self.extras.references)
            && stored_fingerprint(self.store, self.subject, stored, self.normalize)
                == Some(self.fingerprint)
    }
}

/// Metadata or rules as text, without the version number that Confluent's registry adds.
fn comparable(mut json: Value) -> String {
    if let Some(properties) = json.get_mut("properties").and_then(Value::as_object_mut) {
        properties.remove("confluent:version");
    }
    stored_json(json).map(|json| json.get().to_owned()).unwrap_or_default()
}

fn format_of(body: &SchemaBody) -> Result<Format> {
    let Some(name) = body.schema_type.as_deref().filter(|name| !name.is_empty()) else {
        return Ok(Format::Avro);
    };
    Format::from_name(name).ok_or_else(|| {
        let why = format!("Invalid schema type '{name}'. Use AVRO, PROTOBUF or JSON");
        Code::InvalidSchema.with(why)
    })
}

/// The references of the body, which the caller must be allowed to read. Version -1 is replaced by
/// the latest version.
fn checked_references(
    handler: &Handler<'_>,
    subject: &str,
    body: &SchemaBody,
) -> Result<Vec<Reference>> {
    let mut references = body.references.clone().unwrap_or_default();
    if references.len() > REFERENCES_MAX
        || references.iter().any(|it| it.name.len() > NAME_BYTES_MAX)
    {
        return Err(Code::TooLarge.with(format!(
            "Schema too large: a schema may have {REFERENCES_MAX} references, with names of up to \
             {NAME_BYTES_MAX} bytes"
        )));
    }
    for reference in &mut references {
        let imported = names::qualify(names::context_of(subject), &reference.subject);
        if reference.version == -1
            && let Some(latest) = handler.store.visible(&imported, false).next_back()
        {
            reference.version = latest.number;
        }
        handler.access.require_read_version(&imported, reference.version)?;
    }
    Ok(references)
}
