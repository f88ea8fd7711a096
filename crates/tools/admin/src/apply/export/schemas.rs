//! Exports the versions of all subjects, each after its predecessors and after what it imports.

use std::collections::{BTreeMap, VecDeque};

use serde_json::{Map, json};

use super::Item;
use crate::Result;
use crate::apply::schemas::conflict_in_registry;
use crate::registry::sample::is_sample;
use crate::registry::{Registry, Version, about};

/// The level of a new registry.
const DEFAULT_LEVEL: &str = "BACKWARD";

pub(super) fn items(registry: &Registry) -> Result<Vec<Item>> {
    let mut waiting: BTreeMap<String, VecDeque<Version>> = BTreeMap::new();
    for subject in registry.subjects(false)? {
        for number in registry.live_versions(&subject).map_err(about(&subject))? {
            let version =
                registry.stored(&subject, Some(number), false).map_err(about(&subject))?;
            waiting.entry(subject.clone()).or_default().push_back(version);
        }
    }
    let mut written = BTreeMap::new();
    let mut items = Vec::new();
    while let Some((subject, version)) = take_next(&mut waiting) {
        let mut item = item(&subject, &version, &written);
        let level = registry.compatibility(Some(&subject)).map_err(about(&subject))?;
        let is_first = !written.contains_key(&subject);
        let is_forced = !is_first && violates(registry, &subject, &version, &level)?;
        if is_forced {
            item.insert(1, ("force", true.into()));
        }
        if is_forced || (is_first && level != DEFAULT_LEVEL) {
            item.insert(1, ("compatibility", level.into()));
        }
        written.insert(subject, version.number);
        items.push(item);
    }
    Ok(items)
}

/// Whether `version` was registered under a weaker level than today's `level`.
fn violates(registry: &Registry, subject: &str, version: &Version, level: &str) -> Result<bool> {
    let mut earlier = registry.live_versions(subject)?;
    earlier.retain(|number| *number < version.number);
    let count = if level.ends_with("_TRANSITIVE") { earlier.len() } else { 1 };
    for number in earlier.into_iter().rev().take(count) {
        if conflict_in_registry(registry, subject, &version.definition, number)?.is_some() {
            return Ok(true);
        }
    }
    Ok(false)
}

/// The oldest version whose imports have been taken.
fn take_next(waiting: &mut BTreeMap<String, VecDeque<Version>>) -> Option<(String, Version)> {
    let firsts =
        waiting.iter().filter_map(|(subject, versions)| Some((subject, versions.front()?)));
    let (subject, _) = firsts.min_by_key(|(subject, version)| {
        let must_wait = version.definition.references.iter().any(|import| {
            let next = waiting.get(&import.qualified(subject).subject).and_then(VecDeque::front);
            next.is_some_and(|next| next.number <= import.version)
        });
        (must_wait, version.id)
    })?;
    let subject = subject.clone();
    let version = waiting.get_mut(&subject)?.pop_front()?;
    Some((subject, version))
}

/// `written` has the last version of each subject above this entry.
fn item(subject: &str, version: &Version, written: &BTreeMap<String, i32>) -> Item {
    let definition = &version.definition;
    let mut references = Map::new();
    for import in &definition.references {
        // Another registry may number the versions differently.
        let is_nearest = written.get(&import.qualified(subject).subject) == Some(&import.version);
        let target = if is_nearest && !import.subject.contains('@') {
            import.subject.clone()
        } else {
            format!("{}@{}", import.subject, import.version)
        };
        references.insert(import.name.clone(), target.into());
    }
    // The registry's own JSON holds what the fields of an entry cannot.
    let is_plain = definition.metadata.is_none()
        && definition.rule_set.is_none()
        && definition.references.is_sorted_by_key(|import| &import.name)
        && !is_sample(&definition.schema);
    let text = if is_plain { definition.schema.clone() } else { json!(definition).to_string() };
    let format = definition.format_name().to_ascii_lowercase();
    let mut item =
        vec![("subject", subject.into()), ("format", format.into()), ("text", text.into())];
    if !references.is_empty() {
        item.push(("references", references.into()));
    }
    item
}
