//! Registers a schema: finds the version that has it already, or adds one.

use std::sync::Arc;

use gofka_schema::Format;
use gofka_schema::framing::SchemaId;
use serde_json::json;
use uuid::Uuid;

use super::candidate::{Candidate, SchemaBody};
use super::compatibility;
use super::handler::{Handler, Outcome};
use crate::config::Mode;
use crate::error::{Code, Error, Result};
use crate::limits::{CONTEXTS_MAX, STORED_BYTES_MAX, VERSIONS_MAX};
use crate::names;
use crate::record::{Key, Record, Value};
use crate::store::{Store, Version};
use crate::stored_schema::{Hash, StoredSchema, content_hash};

/// `POST /subjects/{subject}/versions`
pub(super) fn register(handler: &Handler<'_>) -> Result<Outcome> {
    let Handler { store, access, .. } = handler;
    let subject = handler.subject();
    names::check_subject(&subject)?;
    if !access.may_read(&subject) {
        access.require_register(&subject)?;
    }
    let body: SchemaBody = handler.read_body()?;
    let mut candidate = Candidate::new(handler, &subject, &body)?;
    // Clients send -1 or 0 for an id or a version that the registry shall choose.
    let (id, number) = (body.id.filter(|id| *id > 0), body.version.filter(|number| *number > 0));
    let is_import = store.mode(&subject) == Mode::Import && id.is_some();
    if is_import {
        candidate.inherit_nothing();
    }
    let is_wanted = |version: &&Version| {
        id.is_none_or(|id| id == version.schema.id) && number.is_none_or(|it| it == version.number)
    };
    if let Some(found) = candidate.find(store.visible(&subject, false).filter(is_wanted)) {
        return respond(handler, &subject, found);
    }
    access.require_register(&subject)?;
    let mode = handler.writable_mode(&subject)?;
    let (number, schema) = match (mode, id) {
        (Mode::Import, Some(id)) => {
            // Ids are shared by all subjects of a context.
            access.require_administrator()?;
            imported(store, candidate, &body, id, number)?
        }
        (Mode::Import, None) | (_, Some(_)) => return Err(wrong_mode(&subject, mode)),
        (_, None) => added(store, candidate, number)?,
    };
    check_capacity(store, &subject, &schema)?;
    let stored_at = store.last_record().unwrap_or_default();
    let version = Version { number, deleted: false, schema: schema.clone(), stored_at };
    let change = format!("registered version {number} of {subject} with id {}", schema.id);
    let key = Key::Schema(subject.clone(), number);
    let mut records = Vec::new();
    if !is_import {
        records.extend(store.range_record(names::context_of(&subject), schema.id));
    }
    records.push(Record::put(key, Value::Schema { schema, deleted: false }));
    Ok(respond(handler, &subject, &version)?.after(records, change))
}

fn respond(handler: &Handler<'_>, subject: &str, version: &Version) -> Result<Outcome> {
    if handler.omits_guid {
        return Ok(Outcome::json(&json!({ "id": version.schema.id })));
    }
    Ok(Outcome::json(&handler.version_json(subject, version)?))
}

fn wrong_mode(subject: &str, mode: Mode) -> Error {
    Code::NotPermitted.with(if mode == Mode::Import {
        format!("Subject {subject} is in import mode, so a new schema must come with its id")
    } else {
        format!("Subject {subject} is not in import mode, so a new schema cannot choose its id")
    })
}

/// The number and the schema of the subject's next version.
fn added(
    store: &Store,
    mut candidate: Candidate<'_>,
    wanted_number: Option<i32>,
) -> Result<(i32, Arc<StoredSchema>)> {
    let (subject, context) = (candidate.subject, names::context_of(candidate.subject));
    let number = next_number(store, subject)?;
    if let Some(wanted) = wanted_number.filter(|wanted| *wanted != number) {
        return Err(Code::InvalidSchema.with(format!(
            "Invalid schema: it asks for version {wanted}, but the next version is {number}"
        )));
    }
    for reference in &candidate.extras.references {
        let imported = names::qualify(context, &reference.subject);
        if store.version(&imported, reference.version).is_some_and(|version| version.deleted) {
            return Err(Code::InvalidSchema.with(format!(
                "Invalid schema: it references version {} of subject '{imported}', which is \
                 deleted",
                reference.version
            )));
        }
    }
    candidate.set_version(number);
    compatibility::require(store, &candidate)?;
    let (text, guid) = text_and_guid(&candidate);
    let format = candidate.schema.format();
    // A schema has one id in all subjects of its context.
    let hashes = [guid, content_hash(context, format, &text, &candidate.extras)];
    let ids = hashes.into_iter().flat_map(|hash| store.ids_with_hash(context, hash));
    let elsewhere = ids.filter_map(|id| store.uses(context, id).next().map(|(_, it)| it));
    let mut known = store.versions(subject).iter().rev().chain(elsewhere);
    if let Some(known) = known.find(|version| candidate.equals(subject, &version.schema)) {
        return Ok((number, known.schema.clone()));
    }
    let id = store.next_id(context).ok_or_else(|| {
        let why =
            format!("Context {context} has used the highest possible id. Use another context");
        Code::NotPermitted.with(why)
    })?;
    Ok((number, Arc::new(StoredSchema::new(id, guid, format, text, candidate.extras))))
}

/// The number and the schema of a version that keeps the id from another registry.
fn imported(
    store: &Store,
    candidate: Candidate<'_>,
    body: &SchemaBody,
    id: i32,
    number: Option<i32>,
) -> Result<(i32, Arc<StoredSchema>)> {
    let (subject, format) = (candidate.subject, candidate.schema.format());
    let number = number.map_or_else(|| next_number(store, subject), Ok)?;
    if let Some(taken) = store.version(subject, number).filter(|it| it.schema.id != id) {
        return Err(Code::NotPermitted.with(format!(
            "Version {number} of subject '{subject}' already has the schema with id {}. Delete \
             that version permanently before you import another schema in its place",
            taken.schema.id
        )));
    }
    if let Some((_, known)) = store.uses(names::context_of(subject), id).next() {
        if candidate.equals(subject, &known.schema) {
            return Ok((number, known.schema.clone()));
        }
        let why = format!("Id {id} already belongs to another schema, which cannot be overwritten");
        return Err(Code::NotPermitted.with(why));
    }
    let (canonical, derived) = text_and_guid(&candidate);
    let guid = match body.guid.as_deref().filter(|guid| !guid.is_empty()) {
        None => derived,
        Some(guid) => Uuid::try_parse(guid).map(Uuid::into_bytes).map_err(|_| {
            Code::InvalidSchema.with(format!("Invalid schema: '{guid}' is not a GUID"))
        })?,
    };
    // Another registry gives equal schemas one GUID, even if their ids or contexts differ.
    let contexts = store.contexts();
    let mut owners = contexts.filter_map(|it| store.uses_of(it, SchemaId::Guid(guid), "").next());
    if owners.any(|(owner, version)| !candidate.equals(owner, &version.schema)) {
        let guid = Uuid::from_bytes(guid);
        let why = format!("GUID {guid} already belongs to another schema");
        return Err(Code::NotPermitted.with(why));
    }
    // The copy keeps the original's text, unless that is a Protobuf descriptor in base64.
    let is_text = |text: &&String| format != Format::Protobuf || text.contains([';', '{']);
    let text = body.schema.as_ref().filter(|it| !it.trim().is_empty()).filter(is_text).cloned();
    let schema = StoredSchema::new(id, guid, format, text.unwrap_or(canonical), candidate.extras);
    Ok((number, Arc::new(schema)))
}

/// The text to store, and a GUID that is the same for all spellings of it.
fn text_and_guid(candidate: &Candidate<'_>) -> (String, Hash) {
    let Candidate { schema, subject, extras, .. } = candidate;
    let text = if candidate.normalize { schema.normalized() } else { schema.text() };
    let identity = if candidate.normalize { text.clone() } else { schema.identity() };
    (text, content_hash(names::context_of(subject), schema.format(), &identity, extras))
}

fn next_number(store: &Store, subject: &str) -> Result<i32> {
    store.last_number(subject).checked_add(1).ok_or_else(|| {
        Code::NotPermitted.with(format!("Subject {subject} has the highest possible version"))
    })
}

fn check_capacity(store: &Store, subject: &str, schema: &StoredSchema) -> Result<()> {
    let size = store.size();
    let is_new_context = store.highest_id(names::context_of(subject)).is_none();
    let limit = if size.versions >= VERSIONS_MAX {
        format!("{VERSIONS_MAX} versions. Delete unused subjects permanently")
    } else if size.bytes + schema.size() > STORED_BYTES_MAX {
        format!("{STORED_BYTES_MAX} bytes of schemas. Delete unused subjects permanently")
    } else if is_new_context && store.context_count() >= CONTEXTS_MAX {
        format!("{CONTEXTS_MAX} contexts. Use an existing context")
    } else {
        return Ok(());
    };
    Err(Code::NotPermitted.with(format!("The registry has reached its limit of {limit}")))
}
