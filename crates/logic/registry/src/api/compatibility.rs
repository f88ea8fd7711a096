//! Compares a new schema with the versions of its subject.

use std::collections::BTreeSet;

use serde_json::json;

use super::candidate::{Candidate, SchemaBody};
use super::handler::{Handler, Outcome};
use crate::config::name_of;
use crate::error::{Code, Result};
use crate::limits::MESSAGES_MAX;
use crate::resolve;
use crate::store::{Store, Version};

/// `POST /compatibility/subjects/{subject}/versions[/{version}]`
pub(super) fn test(handler: &Handler<'_>) -> Result<Outcome> {
    let subject = handler.subject();
    handler.access.require_read(&subject)?;
    let body: SchemaBody = handler.read_body()?;
    // The latest version of a new subject is none, and any schema is compatible with that.
    let named = match (&handler.target.version, handler.find_version(&subject, false)) {
        (None, _) => None,
        (_, Ok(version)) => Some(vec![version]),
        (_, Err(error)) if error.code == Code::InvalidVersion => return Err(error),
        (_, Err(_)) => match handler.version_number()? {
            None => Some(Vec::new()),
            Some(number) => {
                return Err(Code::VersionNotFound.with(format!("Version {number} not found.")));
            }
        },
    };
    let candidate = Candidate::new(handler, &subject, &body)?;
    let messages = match named {
        Some(mut versions) => {
            versions.retain(|version| is_in_group(&candidate, version));
            compare(handler.store, &candidate, versions)
        }
        None => incompatibilities(handler.store, &candidate),
    };
    let mut response = json!({ "is_compatible": messages.is_empty() });
    if handler.query.is_set("verbose") {
        response["messages"] = messages.into();
    }
    Ok(Outcome::json(&response))
}

/// Refuses a candidate that the compatibility level of its subject does not allow.
pub(super) fn require(store: &Store, candidate: &Candidate<'_>) -> Result<()> {
    let messages = incompatibilities(store, candidate);
    if messages.is_empty() {
        return Ok(());
    }
    Err(Code::Incompatible.with(format!(
        "The schema is incompatible with an earlier schema of subject '{}', whose compatibility \
         level is {}: {}",
        candidate.subject,
        name_of(candidate.config.level()),
        messages.join("; ")
    )))
}

fn incompatibilities(store: &Store, candidate: &Candidate<'_>) -> Vec<String> {
    let count = if candidate.config.level().is_transitive() { usize::MAX } else { 1 };
    let versions = store.visible(candidate.subject, false).rev();
    let versions = versions.filter(|version| is_in_group(candidate, version));
    compare(store, candidate, versions.take(count).collect())
}

/// Whether `version` is in the compatibility group of `candidate`.
fn is_in_group(candidate: &Candidate<'_>, version: &Version) -> bool {
    let group = candidate.config.group();
    group.is_none_or(|it| version.schema.extras().property(it) == candidate.extras.property(it))
}

/// One message for each incompatibility with `versions`. An older version adds only the messages
/// that a newer one has not given.
fn compare(store: &Store, candidate: &Candidate<'_>, versions: Vec<&Version>) -> Vec<String> {
    let Candidate { schema, config, subject, .. } = candidate;
    let directions = config.level().directions();
    let (mut messages, mut seen) = (Vec::new(), BTreeSet::new());
    for Version { number, schema: old, .. } in
        versions.into_iter().filter(|_| !directions.is_empty())
    {
        let found: Vec<String> = match resolve::parse_stored(store, subject, old) {
            Ok(old) => {
                let found = directions.iter().flat_map(|direction| {
                    if config.is_lenient() {
                        schema.lenient_incompatibilities(&old, *direction)
                    } else {
                        schema.incompatibilities(&old, *direction)
                    }
                });
                found.map(|incompatibility| incompatibility.to_string()).collect()
            }
            Err(error) => vec![format!("the old schema cannot be compared. {}", error.message)],
        };
        for message in found.into_iter().filter(|message| seen.insert(message.clone())) {
            if messages.len() == MESSAGES_MAX {
                messages
                    .push(format!("only the first {MESSAGES_MAX} incompatibilities are listed"));
                return messages;
            }
            messages.push(format!("{message} (version {number})"));
        }
    }
    messages
}
