//! The schema in a request's body, and the search for a stored schema that equals it.

use gofka_schema::{Format, Schema};
use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Map, Value};

use super::handler::Handler;
use super::inherit::{self, VERSION_PROPERTY};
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
    schema_tags_to_add: Option<Vec<Value>>,
    schema_tags_to_remove: Option<Vec<Value>>,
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
        let given = checked_metadata_and_rules(body)?;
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

    /// Makes the metadata name version `number`, if it names a version.
    pub(super) fn set_version(&mut self, number: i32) {
        let mut metadata = value_of(self.extras.metadata.as_deref());
        let properties = metadata.get_mut("properties");
        if let Some(version) = properties.and_then(|it| it.get_mut(VERSION_PROPERTY)) {
            *version = number.to_string().into();
            self.extras.metadata = stored_json(metadata);
        }
    }

    /// The latest of `versions` that has this schema. Serializers send no metadata and no rules,
    /// and must still find a version that has them.
    ///
    /// Without an exact match, the order of Avro's properties is ignored, because Karapace sorts
    /// them.
    pub(super) fn find<'v>(
        &self,
        versions: impl Iterator<Item = &'v Version>,
    ) -> Option<&'v Version> {
        let merged = self.extras.json();
        let given = self.given.clone().map(|given| given.map(comparable));
        let has_extras = |version: &&Version| {
            let stored = version.schema.extras();
            let matches = |at: usize, json: Option<&RawValue>| {
                given[at].as_ref().is_none_or(|given| {
                    stored.json()[at] == merged[at] || *given == comparable(value_of(json))
                })
            };
            matches(0, stored.metadata.as_deref()) && matches(1, stored.rule_set.as_deref())
        };
        let versions: Vec<&Version> = versions.collect();
        let latest_with = |normalize: bool, fingerprint: Hash| {
            versions.iter().copied().rfind(|it| {
                self.has_text(self.subject, &it.schema, (normalize, fingerprint)) && has_extras(it)
            })
        };
        latest_with(self.normalize, self.fingerprint).or_else(|| {
            let may_differ = !self.normalize && self.schema.format() == Format::Avro;
            may_differ.then(|| latest_with(true, fingerprint(&self.schema, true)))?
        })
    }

    /// Whether `stored`, a schema of `subject`, equals the version that this would become.
    pub(super) fn equals(&self, subject: &str, stored: &StoredSchema) -> bool {
        stored.extras().json() == self.extras.json()
            && self.has_text(subject, stored, (self.normalize, self.fingerprint))
    }

    /// Whether `stored` has the same references, and a text with this plain or normalized hash.
    fn has_text(
        &self,
        subject: &str,
        stored: &StoredSchema,
        (normalize, hash): (bool, Hash),
    ) -> bool {
        stored.format == self.schema.format()
            && self.has_references(&stored.extras().references)
            && stored_fingerprint(self.store, subject, stored, normalize) == Some(hash)
    }

    /// A reference within the subject's context is the same with and without that context's name.
    fn has_references(&self, stored: &[Reference]) -> bool {
        let context = names::context_of(self.subject);
        let [stored, own] = [stored, &self.extras.references].map(|references| {
            let parts = references.iter();
            let parts =
                parts.map(|it| (&it.name, names::split_in(context, &it.subject), it.version));
            let mut parts: Vec<_> = parts.collect();
            if self.normalize {
                parts.sort_unstable();
            }
            parts
        });
        stored == own
    }
}

/// The metadata and the rule set of the body.
fn checked_metadata_and_rules(body: &SchemaBody) -> Result<[Option<Value>; 2]> {
    // Tags select the fields that rules encrypt, so they must not be dropped.
    let tag_changes = [&body.schema_tags_to_add, &body.schema_tags_to_remove];
    if tag_changes.into_iter().flatten().any(|tags| !tags.is_empty()) {
        return Err(Code::InvalidSchema.with(
            "Invalid schema: this registry does not edit the tags of a schema. Write the tags into \
             the schema, or into metadata.tags",
        ));
    }
    let given = [&body.metadata, &body.rule_set].map(|it| it.clone().map(Value::Object));
    let checked = given.iter().flatten().try_for_each(inherit::check);
    checked.map_err(|why| Code::InvalidSchema.with(format!("Invalid metadata or rules: {why}")))?;
    Ok(given)
}

/// Metadata or rules as text, without the version number that Confluent's registry adds.
fn comparable(mut json: Value) -> String {
    if let Some(properties) = json.get_mut("properties").and_then(Value::as_object_mut) {
        properties.remove(VERSION_PROPERTY);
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
