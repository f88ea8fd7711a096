//! Deletes versions and subjects.
//!
//! A soft delete hides versions, and their ids can still be fetched. A permanent delete removes
//! versions that are already hidden.

use gofka_auth::authorizer::Operation;

use super::handler::{Handler, Outcome, subject_not_found};
use crate::error::{Code, Result};
use crate::names;
use crate::record::{Key, Record, Value};
use crate::store::{Store, Version};

/// `DELETE /subjects/{subject}/versions/{version}`
pub(super) fn version(handler: &Handler<'_>) -> Result<Outcome> {
    let (store, subject) = (handler.store, deletable_subject(handler)?);
    let is_permanent = handler.query.is_set("permanent");
    let version = match handler.version_number()? {
        None if is_permanent => {
            store.versions(&subject).back().ok_or_else(|| subject_not_found(&subject))?
        }
        number => handler.find_version(&subject, number.is_some())?,
    };
    let number = version.number;
    if is_permanent != version.deleted {
        let name = format!("Version {number} of subject '{subject}'");
        return Err(if is_permanent {
            Code::VersionNotSoftDeleted.with(format!("{name} {NOT_SOFT_DELETED}"))
        } else {
            Code::VersionSoftDeleted.with(format!("{name} {SOFT_DELETED}"))
        });
    }
    check_unreferenced(store, &subject, &[version], is_permanent)?;
    let records = if is_permanent {
        tombstones(store, &subject, &[version])
    } else {
        let hidden = Value::Schema { schema: version.schema.clone(), deleted: true };
        vec![Record::put(Key::Schema(subject.clone(), number), hidden)]
    };
    let change = format!("{} version {number} of {subject}", verb(is_permanent));
    Ok(Outcome::json(&number).after(records, change))
}

/// `DELETE /subjects/{subject}`. It also deletes the subject's configuration and mode.
pub(super) fn subject(handler: &Handler<'_>) -> Result<Outcome> {
    let (store, subject) = (handler.store, deletable_subject(handler)?);
    let is_permanent = handler.query.is_set("permanent");
    let last = store.versions(&subject).back().ok_or_else(|| subject_not_found(&subject))?;
    let is_soft_deleted = store.visible(&subject, false).next_back().is_none();
    if is_permanent != is_soft_deleted {
        return Err(if is_permanent {
            Code::SubjectNotSoftDeleted.with(format!("Subject '{subject}' {NOT_SOFT_DELETED}"))
        } else {
            Code::SubjectSoftDeleted.with(format!("Subject '{subject}' {SOFT_DELETED}"))
        });
    }
    let versions: Vec<&Version> = store.visible(&subject, is_permanent).collect();
    check_unreferenced(store, &subject, &versions, is_permanent)?;
    let mut records = if is_permanent {
        tombstones(store, &subject, &versions)
    } else {
        // Compaction removes an earlier record with this key, so this one covers its versions too.
        vec![Record::put(Key::DeleteSubject(subject.clone()), Value::Number(last.number))]
    };
    let config = store.own_config(&subject).map(|_| Key::Config(subject.clone()));
    let mode = store.own_mode(&subject).map(|_| Key::Mode(subject.clone()));
    records.extend(config.into_iter().chain(mode).map(Record::tombstone));
    let numbers: Vec<i32> = versions.iter().map(|version| version.number).collect();
    Ok(Outcome::json(&numbers).after(records, format!("{} {subject}", verb(is_permanent))))
}

const SOFT_DELETED: &str = "is already soft-deleted. Add permanent=true to delete it permanently";
const NOT_SOFT_DELETED: &str = "must be soft-deleted before it can be deleted permanently";

const fn verb(is_permanent: bool) -> &'static str {
    if is_permanent { "permanently deleted" } else { "soft-deleted" }
}

fn deletable_subject(handler: &Handler<'_>) -> Result<String> {
    let subject = handler.subject();
    handler.access.require(Operation::Delete, &subject)?;
    handler.writable_mode(&subject)?;
    Ok(subject)
}

/// Refuses to delete `versions` while another version imports one of them. A soft-deleted version
/// can still be fetched by its id, so it prevents a permanent delete.
fn check_unreferenced(
    store: &Store,
    subject: &str,
    versions: &[&Version],
    is_permanent: bool,
) -> Result<()> {
    let remains = |(other, number): &(&str, i32)| {
        let is_included =
            *other == subject && versions.binary_search_by_key(number, |it| it.number).is_ok();
        !is_included && store.version(other, *number).is_some_and(|it| is_permanent || !it.deleted)
    };
    for Version { number, .. } in versions {
        let referrers = store.referrers(subject, *number).filter(remains);
        let ids = referrers.filter_map(|(other, number)| store.version(other, number));
        if let Some(id) = ids.map(|version| version.schema.id).min() {
            let how = if is_permanent { " permanently" } else { "" };
            return Err(Code::StillReferenced.with(format!(
                "Version {number} of subject '{subject}' is referenced by the schema with id {id}. \
                 Delete that schema{how} first"
            )));
        }
    }
    Ok(())
}

/// The records that remove `versions`. The first one keeps their ids from being assigned again
/// after compaction.
fn tombstones(store: &Store, subject: &str, versions: &[&Version]) -> Vec<Record> {
    let context = names::context_of(subject);
    let keys = versions.iter().rev().map(|it| Key::Schema(subject.to_owned(), it.number));
    let first = store.highest_id_record(context);
    [first].into_iter().chain(keys.map(Record::tombstone)).collect()
}
