//! The requests that read subjects and their versions.

use std::collections::BTreeSet;

use super::candidate::{Candidate, SchemaBody};
use super::handler::{Handler, Outcome, subject_not_found};
use crate::error::{Code, Result};
use crate::names::DEFAULT_CONTEXT;
use crate::store::Version;

/// `GET /contexts`
pub(super) fn list_contexts(handler: &Handler<'_>) -> Result<Outcome> {
    let Handler { store, access, .. } = handler;
    let is_visible = |context: &&str| {
        *context != DEFAULT_CONTEXT
            && store.subjects(&format!(":{context}:")).any(|subject| access.may_read(subject))
    };
    let contexts = [DEFAULT_CONTEXT].into_iter().chain(store.contexts().filter(is_visible));
    Ok(Outcome::json(&handler.query.page(contexts)?))
}

/// `GET /subjects`
pub(super) fn list(handler: &Handler<'_>) -> Result<Outcome> {
    let (deleted, only_deleted) = (handler.shows_deleted(), handler.shows_only_deleted());
    let is_listed = |subject: &&str| {
        let is_live = handler.store.visible(subject, false).next_back().is_some();
        (if is_live { !only_deleted } else { deleted }) && handler.access.may_read(subject)
    };
    let prefix = handler.subject_prefix();
    Ok(Outcome::json(&handler.query.page(handler.store.subjects(&prefix).filter(is_listed))?))
}

/// `GET /subjects/{subject}/versions`
pub(super) fn list_versions(handler: &Handler<'_>) -> Result<Outcome> {
    let subject = existing_subject(handler)?;
    let only_deleted = handler.shows_only_deleted();
    let versions = handler.store.visible(&subject, handler.shows_deleted());
    let numbers = versions.filter(|it| it.deleted || !only_deleted).map(|it| it.number);
    Ok(Outcome::json(&handler.query.page(numbers)?))
}

/// `GET /subjects/{subject}/versions/{version}`
pub(super) fn get_version(handler: &Handler<'_>) -> Result<Outcome> {
    let subject = handler.subject();
    let version = readable_version(handler, &subject, handler.shows_deleted())?;
    // A deserializer asks for its references in this way.
    let is_settled =
        handler.shows_deleted() && handler.version_number()?.is_some() && !version.deleted;
    let depends_on = is_settled.then_some(version.stored_at);
    Ok(Outcome { depends_on, ..Outcome::json(&handler.version_json(&subject, version)?) })
}

/// `GET /subjects/{subject}/versions/{version}/schema`
pub(super) fn get_text(handler: &Handler<'_>) -> Result<Outcome> {
    let subject = handler.subject();
    let version = readable_version(handler, &subject, handler.shows_deleted())?;
    let text = handler.schema_json(&subject, &version.schema)?.schema;
    Ok(Outcome { body: text.into_owned().into(), ..Outcome::default() })
}

/// `GET /subjects/{subject}/versions/{version}/referencedby`
pub(super) fn referrers(handler: &Handler<'_>) -> Result<Outcome> {
    let Handler { store, access, .. } = handler;
    let subject = handler.subject();
    let version = readable_version(handler, &subject, true)?;
    let referrers = store.referrers(&subject, version.number).filter(|it| access.may_read(it.0));
    let referrers = referrers.filter_map(|(subject, number)| store.version(subject, number));
    let ids: BTreeSet<i32> = referrers.filter(|it| !it.deleted).map(|it| it.schema.id).collect();
    Ok(Outcome::json(&handler.query.page(ids.into_iter())?))
}

/// `GET /subjects/{subject}/metadata?key=K&value=V`: the latest version with these properties.
pub(super) fn latest_with_metadata(handler: &Handler<'_>) -> Result<Outcome> {
    let subject = existing_subject(handler)?;
    let has_all = |version: &&Version| {
        let mut wanted = handler.query.all("key").zip(handler.query.all("value"));
        wanted.all(|(key, value)| version.schema.extras().property(key).as_deref() == Some(value))
    };
    let found = handler.store.visible(&subject, handler.shows_deleted()).rfind(has_all);
    let found = found.ok_or_else(|| Code::SchemaNotFound.with("Schema not found"))?;
    Ok(Outcome::json(&handler.version_json(&subject, found)?))
}

/// `POST /subjects/{subject}`: the version that has the schema in the body.
pub(super) fn look_up(handler: &Handler<'_>) -> Result<Outcome> {
    let subject = existing_subject(handler)?;
    let body: SchemaBody = handler.read_body()?;
    let candidate = Candidate::new(handler, &subject, &body)?;
    let find = |deleted| candidate.find(handler.store.visible(&subject, deleted));
    let found = find(false).or_else(|| handler.shows_deleted().then(|| find(true))?);
    let found = found.ok_or_else(|| Code::SchemaNotFound.with("Schema not found"))?;
    Ok(Outcome::json(&handler.version_json(&subject, found)?))
}

/// The subject of the request, if the caller may read it and it has a visible version.
fn existing_subject(handler: &Handler<'_>) -> Result<String> {
    let subject = handler.subject();
    handler.access.require_read(&subject)?;
    if handler.store.visible(&subject, handler.shows_deleted()).next_back().is_none() {
        return Err(subject_not_found(&subject));
    }
    Ok(subject)
}

fn readable_version<'a>(
    handler: &'a Handler<'_>,
    subject: &str,
    deleted: bool,
) -> Result<&'a Version> {
    match handler.version_number()? {
        Some(number) => handler.access.require_read_version(subject, number)?,
        None => handler.access.require_read(subject)?,
    }
    handler.find_version(subject, deleted)
}
