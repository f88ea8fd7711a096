//! The console's Schemas pages: the list of subjects, one version, and the differences between two.
//!
//! The registry authorizes each call as the browser's user, and lists only what that user may
//! fetch.

use std::collections::HashSet;

use gofka_admin::registry::{
    LineKind, Reference, Registry, RegistryError, Version, context_of, diff,
};
use serde::Deserialize;
use serde_json::{Value, json};

/// Why a node without a registry shows no schemas.
pub(crate) const DISABLED: &str = "the schema registry is disabled on this node, because it has \
    registry.enable=false. Remove that setting, or open the console of another node";
/// Why a node decodes no record before the first registration.
pub(crate) const EMPTY: &str = "this cluster's schema registry has no schemas yet. To copy those \
    of another registry, use gofka schema import";
/// The maximum number of subjects in a list. Each one takes three calls to the registry.
const SUBJECTS_MAX: usize = 100;
/// The number of unchanged lines that a diff shows before and after a change.
const CONTEXT_LINES: usize = 8;
/// The maximum number of lines in the diff of one part of a version.
const DIFF_LINES_MAX: usize = 5_000;

/// Whether a subject is `TOPIC-X` in any context, where X has no hyphen or slash.
pub(super) fn is_of_topic(subject: &str, topic: &str) -> bool {
    let name = &subject[context_of(subject).len()..];
    name.rsplit_once('-')
        .is_some_and(|(it, rest)| it == topic && !rest.is_empty() && !rest.contains('/'))
}

/// Turns the registry's "not found" into `None`.
fn if_found<T>(result: Result<T, RegistryError>) -> Result<Option<T>, RegistryError> {
    match result {
        Err(error) if error.is_not_found() => Ok(None),
        result => result.map(Some),
    }
}

/// The subjects that a list asks for.
#[derive(Deserialize)]
pub(crate) struct ListQuery {
    /// Only the subjects of this topic.
    topic: Option<String>,
    /// A part of the name in any letter case, or a schema id.
    #[serde(default)]
    filter: String,
}

/// The first subjects that match, the number of all `matching` ones, and the `total` without the
/// filter.
pub(crate) fn list(registry: &Registry, query: &ListQuery) -> Result<Value, RegistryError> {
    let mut subjects = registry.subjects(false)?;
    if let Some(topic) = &query.topic {
        subjects.retain(|subject| is_of_topic(subject, topic));
    }
    let total = subjects.len();
    let filter = query.filter.trim().to_lowercase();
    let with_id = subjects_with_id(registry, &filter)?;
    subjects.retain(|it| with_id.contains(it) || it.to_lowercase().contains(&filter));
    // Many other names may contain the filter, too.
    subjects.sort_by_cached_key(|it| !with_id.contains(it) && it != query.filter.trim());
    let mut rows = Vec::new();
    for subject in subjects.iter().take(SUBJECTS_MAX) {
        // A subject may have been deleted since it was listed.
        rows.extend(if_found(row(registry, subject))?);
    }
    Ok(json!({"subjects": rows, "matching": subjects.len(), "total": total}))
}

/// The subjects that have the schema whose id is `text`, if that is a number.
fn subjects_with_id(registry: &Registry, text: &str) -> Result<HashSet<String>, RegistryError> {
    let Ok(id @ 1..) = text.parse::<i32>() else { return Ok(HashSet::new()) };
    match registry.get(&format!("/schemas/ids/{id}/subjects")) {
        Err(error) if matches!(error.status(), Some(403 | 404)) => Ok(HashSet::new()),
        found => found,
    }
}

fn row(registry: &Registry, subject: &str) -> Result<Value, RegistryError> {
    let latest = registry.stored(subject, None, false)?;
    Ok(json!({
        "subject": subject,
        "format": latest.definition.format_name(),
        "versions": registry.versions(subject, false)?.len(),
        "latest_version": latest.number,
        "id": latest.id,
        "compatibility": compatibility(registry, subject)?,
    }))
}

/// `None` if the user may fetch the subject's schemas, but not its settings.
fn compatibility(registry: &Registry, subject: &str) -> Result<Option<String>, RegistryError> {
    match registry.compatibility(Some(subject)) {
        Err(error) if error.status() == Some(403) => Ok(None),
        level => level.map(Some),
    }
}

/// The version that a page asks for.
#[derive(Deserialize)]
pub(crate) struct VersionQuery {
    subject: String,
    /// By default the latest one.
    version: Option<i32>,
    /// The version that `diff` starts from.
    compare: Option<i32>,
}

/// One version of a subject, the numbers of all its versions, and a `diff` if that is requested.
pub(crate) fn describe(registry: &Registry, query: &VersionQuery) -> Result<Value, RegistryError> {
    let subject = query.subject.as_str();
    let (versions, deleted) = match version_numbers(registry, subject) {
        // A user may fetch the versions that its own schemas reference, but not list their
        // subjects.
        Err(error) if error.status() == Some(403) && query.version.is_some() => (None, Vec::new()),
        numbers => numbers.map(|(versions, deleted)| (Some(versions), deleted))?,
    };
    let latest = versions.iter().flatten().next_back().or(deleted.last());
    let number = query.version.or(latest.copied());
    let shown = Readable::fetch(registry, subject, number)?;
    let old = query.compare.map(|old| Readable::fetch(registry, subject, Some(old))).transpose()?;
    Ok(json!({
        "subject": subject,
        "versions": versions,
        "deleted_versions": deleted,
        "compatibility": compatibility(registry, subject)?,
        "version": shown.version.number,
        "id": shown.version.id,
        "guid": shown.version.guid,
        "format": shown.version.definition.format_name(),
        "text": shown.text,
        "references": shown.references,
        "metadata": shown.metadata,
        "rules": shown.rules,
        "compare": old.as_ref().map(|old| old.version.number),
        "diff": old.as_ref().map(|old| shown.changes_since(old)),
    }))
}

/// The numbers of a subject's current versions, and of its soft-deleted ones.
fn version_numbers(
    registry: &Registry,
    subject: &str,
) -> Result<(Vec<i32>, Vec<i32>), RegistryError> {
    let mut deleted = registry.versions(subject, true)?;
    let versions = if_found(registry.versions(subject, false))?.unwrap_or_default();
    deleted.retain(|number| versions.binary_search(number).is_err());
    Ok((versions, deleted))
}

/// A version with its parts as indented texts.
struct Readable {
    version: Version,
    text: String,
    /// With the context in each subject.
    references: Vec<Reference>,
    metadata: Option<String>,
    rules: Option<String>,
}

impl Readable {
    fn fetch(
        registry: &Registry,
        subject: &str,
        number: Option<i32>,
    ) -> Result<Self, RegistryError> {
        let version = registry.stored(subject, number, true)?;
        let definition = &version.definition;
        // Another registry may have stored a schema that cannot be parsed here.
        let text = match registry.parse(definition, &version.subject) {
            Ok(parsed) => parsed.schema.readable(),
            Err(_) => definition.schema.clone(),
        };
        let references =
            definition.references.iter().map(|it| it.qualified(&version.subject)).collect();
        let [metadata, rules] = [&definition.metadata, &definition.rule_set]
            .map(|part| part.as_ref().map(|json| format!("{json:#}")));
        Ok(Self { version, text, references, metadata, rules })
    }

    /// The title and the text of each part that can differ between versions.
    fn parts(&self) -> [(&'static str, String); 4] {
        let line = |it: &Reference| format!("{}: {}, version {}", it.name, it.subject, it.version);
        [
            ("Schema", self.text.clone()),
            ("References", self.references.iter().map(line).collect::<Vec<_>>().join("\n")),
            ("Metadata", self.metadata.clone().unwrap_or_default()),
            ("Rules", self.rules.clone().unwrap_or_default()),
        ]
    }

    /// The diff of each part that has changed.
    fn changes_since(&self, old: &Self) -> Vec<Value> {
        let pairs = old.parts().into_iter().zip(self.parts());
        pairs.filter_map(|((part, old), (_, new))| part_diff(part, &diff(&old, &new))).collect()
    }
}

/// The changed lines with their context; `None` if there are none. An entry with `skipped` stands
/// for that many unchanged lines.
fn part_diff(part: &str, all: &[(LineKind, &str)]) -> Option<Value> {
    let count = |kind| all.iter().filter(|line| line.0 == kind).count();
    let (added, removed) = (count(LineKind::Added), count(LineKind::Removed));
    if added + removed == 0 {
        return None;
    }
    let is_near_change = |index: &usize| {
        let near = index.saturating_sub(CONTEXT_LINES)..all.len().min(index + CONTEXT_LINES + 1);
        all[near].iter().any(|line| line.0 != LineKind::Same)
    };
    let mut shown = (0..all.len()).filter(is_near_change);
    let (mut lines, mut next) = (Vec::new(), 0);
    for index in shown.by_ref().take(DIFF_LINES_MAX) {
        if index > next {
            lines.push(json!({"skipped": index - next}));
        }
        let (kind, text) = all[index];
        lines.push(json!({"kind": kind.name(), "text": text}));
        next = index + 1;
    }
    let is_cut = shown.next().is_some();
    if !is_cut && next < all.len() {
        lines.push(json!({"skipped": all.len() - next}));
    }
    Some(json!({"part": part, "added": added, "removed": removed, "lines": lines, "cut": is_cut}))
}
