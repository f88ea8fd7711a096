//! The requests that read schemas by id or GUID, and the list of all schemas.

use std::iter::once;

use gofka_schema::Format;
use gofka_schema::framing::SchemaId;
use serde_json::json;

use super::handler::{Handler, Outcome};
use crate::error::{Code, Error, Result};
use crate::limits::LISTED_BYTES_MAX;
use crate::names;
use crate::store::Version;

/// `GET /schemas/types`
pub(super) fn types() -> Outcome {
    Outcome::json(&Format::ALL.map(Format::name))
}

/// `GET /schemas/ids/{id}` and `GET /schemas/guids/{guid}`
pub(super) fn get(handler: &Handler<'_>) -> Result<Outcome> {
    let (subject, version) = find(handler)?;
    let mut json = handler.schema_json(subject, &version.schema)?;
    // The client would look for a plain reference in the context that it has asked for.
    let asked = handler.qualify(handler.query.get("subject").unwrap_or(""));
    if names::context_of(&asked) != names::context_of(subject) {
        json.qualify_references(subject);
    }
    let wants_max_id = handler.query.is_set("fetchMaxId");
    json.max_id = handler.store.highest_id(names::context_of(subject)).filter(|_| wants_max_id);
    let depends_on = (!wants_max_id).then_some(version.stored_at);
    Ok(Outcome { depends_on, ..Outcome::json(&json) })
}

/// `GET /schemas/ids/{id}/schema`
pub(super) fn get_text(handler: &Handler<'_>) -> Result<Outcome> {
    let (subject, version) = find(handler)?;
    let text = handler.schema_json(subject, &version.schema)?.schema;
    Ok(Outcome { body: text.into_owned().into(), ..Outcome::default() })
}

/// `GET /schemas/ids/{id}/subjects`
pub(super) fn list_subjects(handler: &Handler<'_>) -> Result<Outcome> {
    let mut subjects: Vec<&str> = visible_uses(handler)?.map(|(subject, _)| subject).collect();
    subjects.dedup();
    Ok(Outcome::json(&handler.query.page(subjects.into_iter())?))
}

/// `GET /schemas/ids/{id}/versions`
pub(super) fn list_versions(handler: &Handler<'_>) -> Result<Outcome> {
    let uses = visible_uses(handler)?;
    let pairs = uses.map(|(subject, it)| json!({ "subject": subject, "version": it.number }));
    Ok(Outcome::json(&handler.query.page(pairs)?))
}

/// `GET /schemas/guids/{guid}/ids`
pub(super) fn list_ids(handler: &Handler<'_>) -> Result<Outcome> {
    let Handler { store, access, .. } = handler;
    let guid = SchemaId::Guid(find(handler)?.1.schema.guid);
    let uses = store.contexts().flat_map(|context| store.uses_of(context, guid, ""));
    let uses = uses.filter(|(subject, _)| access.may_read(subject));
    let ids = uses.map(|(subject, version)| (names::context_of(subject), version.schema.id));
    let mut ids: Vec<_> =
        ids.map(|(context, id)| json!({ "context": context, "id": id })).collect();
    ids.dedup();
    Ok(Outcome::json(&ids))
}

/// `GET /schemas`
pub(super) fn list(handler: &Handler<'_>) -> Result<Outcome> {
    let Handler { store, access, query, .. } = handler;
    let (prefix, deleted) = (handler.subject_prefix(), handler.shows_deleted());
    let count = if query.is_set("latestOnly") { 1 } else { usize::MAX };
    let subjects = store.subjects(&prefix).filter(|subject| access.may_read(subject));
    let versions = subjects.flat_map(|subject| {
        let skipped = store.visible(subject, deleted).count().saturating_sub(count);
        store.visible(subject, deleted).skip(skipped).map(move |version| (subject, version))
    });
    let versions = query.page(versions)?;
    if versions.iter().map(|(_, it)| it.schema.size()).sum::<usize>() > LISTED_BYTES_MAX {
        return Err(Code::TooLarge.with(format!(
            "The listed schemas have more than {LISTED_BYTES_MAX} bytes. Request them in pages, \
             with the parameters offset and limit"
        )));
    }
    let all = versions.into_iter().map(|(subject, it)| handler.version_json(subject, it));
    Ok(Outcome::json(&all.collect::<Result<Vec<_>>>()?))
}

/// A version that has the requested schema, and that the caller may read.
///
/// An id is unique only within a context. A deserializer names its subject, but not the context
/// that the producer has used. So a plain subject selects the first context in which that subject
/// has the id, and otherwise the default context.
fn find<'a>(handler: &Handler<'a>) -> Result<(&'a str, &'a Version)> {
    let Handler { store, access, target, .. } = *handler;
    let id = target.id.expect("the path has an id");
    let given = handler.query.get("subject").unwrap_or("");
    let subject = handler.qualify(given);
    let (context, name) = names::split(&subject);
    let is_guid = matches!(id, SchemaId::Guid(_));
    let is_plain = !given.starts_with(":.") && target.context.is_none();
    let all_if = |is_searched: bool| store.contexts().take_while(move |_| is_searched);
    let searched = once(context).chain(all_if(is_guid || is_plain));
    let named = searched.take_while(|_| !name.is_empty()).find_map(|context| {
        store.uses_of(context, id, name).next().filter(|it| names::split(it.0).1 == name)
    });
    let chosen = named.map_or(context, |(subject, _)| names::context_of(subject));
    let searched = once(chosen).chain(all_if(is_guid).filter(|other| *other != chosen));
    let others = searched.flat_map(|context| store.uses_of(context, id, ""));
    let denial = match access.first_readable(named.into_iter().chain(others)) {
        Ok(found) => return Ok(found),
        Err(denial) => denial,
    };
    let Some(denial) = denial else {
        return Err(Code::SchemaNotFound.with(match id {
            SchemaId::Id(id) => format!("Schema {id} not found"),
            SchemaId::Guid(_) => "Schema not found".to_owned(),
        }));
    };
    // The response must not tell which topic the schema belongs to.
    let why =
        "Access denied: this schema belongs to a topic that the client may neither read nor write";
    Err(Error { denial: Some(denial), ..Code::Forbidden.with(why) })
}

/// The versions that have the requested id, as far as the caller may see them.
fn visible_uses<'a>(
    handler: &'a Handler<'_>,
) -> Result<impl Iterator<Item = (&'a str, &'a Version)>> {
    let (subject, version) = find(handler)?;
    let uses = handler.store.uses(names::context_of(subject), version.schema.id);
    let deleted = handler.shows_deleted();
    Ok(uses
        .filter(move |(subject, it)| (deleted || !it.deleted) && handler.access.may_read(subject)))
}

/// `GET /v1/metadata/version`
pub(super) fn registry_version() -> Outcome {
    Outcome::json(&serde_json::json!({"version": env!("CARGO_PKG_VERSION"), "commitId": ""}))
}
