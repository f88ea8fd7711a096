//! What all handlers share: the parts of a request, the search for a version, and the JSON of one.

use std::borrow::Cow;

use gofka_core::ids::Offset;
use gofka_schema::Format;
use gofka_schema::framing::SchemaId;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use uuid::Uuid;

use super::query::Query;
use crate::config::Mode;
use crate::error::{Code, Error, Result};
use crate::names::{self, DEFAULT_CONTEXT};
use crate::permissions::Access;
use crate::record::{Record, to_json};
use crate::resolve;
use crate::store::{Store, Version};
use crate::stored_schema::{Extras, Reference, StoredSchema};

/// The values in the path of a request.
#[derive(Clone, Debug, Default)]
pub(super) struct Target {
    /// The context of a path that starts with `/contexts/NAME`.
    pub(super) context: Option<String>,
    /// The qualified subject. Without one in the path, this names the context or is empty.
    pub(super) subject: String,
    pub(super) version: Option<String>,
    pub(super) id: Option<SchemaId>,
}

impl Target {
    pub(super) fn parse_id(is_guid: bool, text: &str) -> Option<SchemaId> {
        if is_guid {
            Uuid::try_parse(text).ok().map(|guid| SchemaId::Guid(guid.into_bytes()))
        } else {
            text.parse().ok().map(SchemaId::Id)
        }
    }
}

/// The result of a handler that has succeeded.
#[derive(Debug, Default)]
pub(super) struct Outcome {
    pub(super) body: Vec<u8>,
    pub(super) records: Vec<Record>,
    /// What the records change, for the audit log.
    pub(super) change: Option<String>,
    /// The only record that the response depends on. Such a response does not wait for later
    /// records, which cannot be committed while too few replicas are in sync.
    pub(super) depends_on: Option<Offset>,
}

impl Outcome {
    pub(super) fn json(body: &impl Serialize) -> Self {
        Self { body: to_json(body), ..Self::default() }
    }

    /// The same response, once `records` are stored.
    pub(super) fn after(self, records: Vec<Record>, change: String) -> Self {
        Self { records, change: Some(change), ..self }
    }
}

/// A schema in a response. Old clients fail on fields that they do not know, so empty fields are
/// left out, and so is `schemaType` for Avro.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct SchemaJson<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    subject: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    version: Option<i32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    id: Option<i32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    guid: Option<Uuid>,
    #[serde(skip_serializing_if = "Option::is_none")]
    schema_type: Option<&'static str>,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    references: Cow<'a, [Reference]>,
    #[serde(skip_serializing_if = "Option::is_none")]
    metadata: Option<&'a RawValue>,
    #[serde(skip_serializing_if = "Option::is_none")]
    rule_set: Option<&'a RawValue>,
    pub(super) schema: Cow<'a, str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) max_id: Option<i32>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    deleted: bool,
}

impl SchemaJson<'_> {
    /// Makes each reference name its context. The schema is stored under `subject`.
    pub(super) fn qualify_references(&mut self, subject: &str) {
        for reference in self.references.to_mut() {
            let (context, name) = names::split_in(names::context_of(subject), &reference.subject);
            reference.subject = format!(":{context}:{name}");
        }
    }
}

/// One request, on one snapshot.
pub(super) struct Handler<'a> {
    pub(super) store: &'a Store,
    pub(super) access: Access<'a>,
    pub(super) target: &'a Target,
    pub(super) query: &'a Query,
    pub(super) body: &'a [u8],
    /// Whether the client fails on the fields of newer registries.
    pub(super) omits_guid: bool,
}

impl Handler<'_> {
    /// The subject of the path, or the subject that it is an alias of.
    pub(super) fn subject(&self) -> String {
        let subject = &self.target.subject;
        let alias = self.store.own_config(subject).and_then(|config| config.alias());
        alias.map_or_else(|| subject.clone(), |it| names::qualify(names::context_of(subject), it))
    }

    /// A subject or a prefix from the query, in the context of the path.
    pub(super) fn qualify(&self, name: &str) -> String {
        names::qualify(self.target.context.as_deref().unwrap_or(DEFAULT_CONTEXT), name)
    }

    /// The value of `subjectPrefix`. Without one, all contexts are listed, as in Confluent.
    pub(super) fn subject_prefix(&self) -> String {
        match (self.query.all("subjectPrefix").next(), &self.target.context) {
            (None, None) => ":*:".to_owned(),
            (prefix, Some(_)) => self.qualify(prefix.unwrap_or("").trim_start_matches(":*:")),
            (Some(prefix), None) => self.qualify(prefix),
        }
    }

    /// Whether the request asks for soft-deleted versions too.
    pub(super) fn shows_deleted(&self) -> bool {
        self.query.is_set("deleted") || self.shows_only_deleted()
    }

    /// Python's client writes `deleted_only`.
    pub(super) fn shows_only_deleted(&self) -> bool {
        self.query.is_set("deletedOnly") || self.query.is_set("deleted_only")
    }

    pub(super) fn read_body<T: for<'de> Deserialize<'de>>(&self) -> Result<T> {
        let body = self.body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(self.body);
        serde_json::from_slice(body).map_err(|error| {
            Code::BadRequest.with(format!("The request's body is not the expected JSON: {error}"))
        })
    }

    /// The version number in the path. `None` means the latest version.
    pub(super) fn version_number(&self) -> Result<Option<i32>> {
        let text = self.target.version.as_deref().unwrap_or("latest").trim();
        match text.parse() {
            Ok(number @ 1..) => Ok(Some(number)),
            Ok(-1) => Ok(None),
            Err(_) if text.eq_ignore_ascii_case("latest") => Ok(None),
            _ => Err(Code::InvalidVersion.with(format!(
                "'{text}' is not a valid version. Use a number from 1 to {}, or 'latest'",
                i32::MAX
            ))),
        }
    }

    /// The version that the path names. It may be soft-deleted only if `deleted` is set.
    pub(super) fn find_version(&self, subject: &str, deleted: bool) -> Result<&Version> {
        let number = self.version_number()?;
        let latest = self.store.visible(subject, deleted).next_back();
        let latest = latest.ok_or_else(|| subject_not_found(subject))?;
        let Some(number) = number else {
            return Ok(self.store.visible(subject, false).next_back().unwrap_or(latest));
        };
        let found = self.store.version(subject, number).filter(|it| deleted || !it.deleted);
        found.ok_or_else(|| Code::VersionNotFound.with(format!("Version {number} not found.")))
    }

    /// The mode of `scope`, unless that allows no changes.
    pub(super) fn writable_mode(&self, scope: &str) -> Result<Mode> {
        match self.store.mode(scope) {
            Mode::ReadOnly | Mode::ReadOnlyOverride => {
                Err(Code::NotPermitted
                    .with(format!("{} is in read-only mode", describe_scope(scope))))
            }
            mode => Ok(mode),
        }
    }

    /// The JSON of a schema that was requested by its id. It is stored under `subject`.
    pub(super) fn schema_json<'a>(
        &self,
        subject: &str,
        schema: &'a StoredSchema,
    ) -> Result<SchemaJson<'a>> {
        let Extras { references, metadata, rule_set } = schema.extras();
        let is_serialized =
            schema.format == Format::Protobuf && self.query.get("format") == Some("serialized");
        let parsed = is_serialized.then(|| resolve::parse_stored(self.store, subject, schema));
        let serialized = parsed.transpose()?.and_then(|parsed| parsed.serialized());
        let mut json = SchemaJson {
            subject: None,
            version: None,
            id: None,
            guid: (!self.omits_guid).then_some(Uuid::from_bytes(schema.guid)),
            schema_type: (schema.format != Format::Avro).then(|| schema.format.name()),
            references: Cow::Borrowed(references),
            metadata: metadata.as_deref(),
            rule_set: rule_set.as_deref(),
            schema: serialized.map_or(Cow::Borrowed(&schema.text), Cow::Owned),
            max_id: None,
            deleted: false,
        };
        // Python's client writes `reference_format`.
        let wanted = ["referenceFormat", "reference_format"].map(|name| self.query.get(name));
        if wanted.contains(&Some("qualified")) && names::context_of(subject) != DEFAULT_CONTEXT {
            json.qualify_references(subject);
        }
        Ok(json)
    }

    /// The JSON of a version.
    pub(super) fn version_json<'a>(
        &self,
        subject: &'a str,
        version: &'a Version,
    ) -> Result<SchemaJson<'a>> {
        Ok(SchemaJson {
            subject: Some(subject),
            version: Some(version.number),
            id: Some(version.schema.id),
            deleted: version.deleted && !self.omits_guid,
            ..self.schema_json(subject, &version.schema)?
        })
    }
}

pub(super) fn subject_not_found(subject: &str) -> Error {
    Code::SubjectNotFound.with(format!("Subject '{subject}' not found."))
}

/// "Subject orders-value", "Context .staging" or "The registry".
pub(super) fn describe_scope(scope: &str) -> String {
    match names::split(scope) {
        (DEFAULT_CONTEXT, "") => "The registry".to_owned(),
        (context, "") => format!("Context {context}"),
        _ => format!("Subject {scope}"),
    }
}
