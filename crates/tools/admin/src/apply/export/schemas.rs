//! Exports the versions of all subjects, each after its predecessors and after what it imports.

use std::collections::{BTreeMap, HashSet, VecDeque};

use serde_json::{Map, json};

use super::yaml::Item;
use crate::Result;
use crate::apply::schemas::{compared_versions, conflict_in_registry};
use crate::registry::sample::is_sample;
use crate::registry::{Registry, Version, about};

/// The level of a new registry.
pub(super) const DEFAULT_LEVEL: &str = "BACKWARD";

pub(super) fn items(registry: &Registry) -> Result<Vec<Item>> {
    let mut waiting: BTreeMap<String, VecDeque<Version>> = BTreeMap::new();
    let mut levels = BTreeMap::new();
    for subject in registry.subjects(false)? {
        let level = registry.compatibility(Some(&subject)).map_err(about(&subject))?;
        levels.insert(subject.clone(), level);
        for number in registry.live_versions(&subject).map_err(about(&subject))? {
            let version =
                registry.stored(&subject, Some(number), false).map_err(about(&subject))?;
            waiting.entry(subject.clone()).or_default().push_back(version);
        }
    }
    // After a deletion, another registry gives the versions other numbers.
    let is_numbered = |versions: &VecDeque<Version>| {
        versions.iter().map(|it| it.number).eq((1..).take(versions.len()))
    };
    let with_gaps = waiting.iter().filter(|(_, versions)| !is_numbered(versions));
    let with_gaps: HashSet<_> = with_gaps.map(|(subject, _)| subject.clone()).collect();

    let mut written = BTreeMap::new();
    let mut items = Vec::new();
    while let Some((subject, version)) = take_next(&mut waiting) {
        let mut item = item(&subject, &version, &written);
        let level = levels[&subject].as_str();
        let earlier = written.entry(subject.clone()).or_default();
        let is_forced = violates(registry, &subject, &version, compared_versions(earlier, level))?;
        if is_forced {
            item.insert(1, ("force", true.into()));
        }
        if is_forced || (earlier.is_empty() && level != DEFAULT_LEVEL) {
            item.insert(1, ("compatibility", level.into()));
        }
        if with_gaps.contains(&subject) {
            item.insert(1, ("version", version.number.into()));
        }
        earlier.push(version.number);
        items.push(item);
    }
    Ok(items)
}

/// Whether `version` was registered under a weaker level than today's, which checks `numbers`.
fn violates(
    registry: &Registry,
    subject: &str,
    version: &Version,
    numbers: impl Iterator<Item = i32>,
) -> Result<bool> {
    for number in numbers {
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

/// `written` has the versions of each subject above this entry.
fn item(subject: &str, version: &Version, written: &BTreeMap<String, Vec<i32>>) -> Item {
    let definition = &version.definition;
    let mut references = Map::new();
    for import in &definition.references {
        // Another registry may number the versions differently.
        let numbers = written.get(&import.qualified(subject).subject);
        let is_nearest = numbers.and_then(|numbers| numbers.last()) == Some(&import.version);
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
