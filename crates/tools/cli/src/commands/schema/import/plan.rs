//! Compares two registries, and decides what an import must write and whether it can.

use std::collections::{BTreeSet, HashMap};

use gofka_admin::registry::{Reference, Version, context_of};
use serde_json::{Value, json};

use super::contents::{Config, Contents, Key, key_of, parse};

/// A change to one version.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Step {
    Register,
    SoftDelete,
}

/// The changes that make the destination hold everything of the source.
pub(super) struct Plan<'a> {
    /// In an order that the references allow.
    pub(super) steps: Vec<(Step, &'a Version)>,
    /// The settings to write, by subject or context. `None` stands for the whole registry.
    pub(super) settings: Vec<(Option<&'a str>, &'a Config)>,
    /// The scopes among these whose current settings the destination's own users may rely on.
    pub(super) replaced: Vec<Option<&'a str>>,
    /// A temporary subject and an ID for each context whose highest ID is that of a skipped
    /// subject. A registry never assigns an ID below one that it has had.
    pub(super) reserved: Vec<(String, i32)>,
    /// The versions that cannot be copied, each with the reason.
    pub(super) conflicts: Vec<(&'a Version, String)>,
}

impl<'a> Plan<'a> {
    pub(super) fn new(source: &'a Contents, destination: &Contents) -> Self {
        let existing = destination.versions.values();
        let ids = existing.map(|it| ((context_of(&it.subject), it.id), it)).collect();
        let comparison = Comparison { source, destination, ids };
        let live = source.versions.iter().filter(|(key, _)| !source.deleted.contains(*key));
        let in_use: BTreeSet<Key> =
            live.flat_map(|(_, version)| referenced(version, source)).map(key_of).collect();
        let (mut steps, mut last_steps, mut conflicts) = (Vec::new(), Vec::new(), Vec::new());
        for version in in_reference_order(source) {
            let key = key_of(version);
            conflicts.extend(comparison.conflict(version).map(|why| (version, why)));
            let is_hidden = destination.deleted.contains(&key) && !source.deleted.contains(&key);
            if is_hidden || !destination.versions.contains_key(&key) {
                steps.push((Step::Register, version));
            }
            if source.deleted.contains(&key) && !destination.deleted.contains(&key) {
                // A version cannot be deleted while a live version references it.
                let list = if in_use.contains(&key) { &mut steps } else { &mut last_steps };
                list.push((Step::SoftDelete, version));
            }
        }
        steps.extend(last_steps.into_iter().rev());
        let has_own = destination.versions.keys().any(|key| !source.versions.contains_key(key));
        let (mut settings, mut replaced) = (Vec::new(), Vec::new());
        for (scope, config) in &source.settings {
            let current = destination.settings.get(scope);
            // A registry may leave out a switch that is off.
            let differs = |current: &Config| {
                config.iter().any(|(name, value)| {
                    current.get(name).map_or(*value != false, |current| current != value)
                })
            };
            if current.is_none_or(differs) {
                settings.push((scope.as_deref(), config));
                if current.is_some() && (scope.is_some() || has_own) {
                    replaced.push(scope.as_deref());
                }
            }
        }
        let is_highest = |(context, id): &(&String, &i32)| {
            let mut all = source.versions.values().chain(destination.versions.values());
            all.all(|it| context_of(&it.subject) != *context || it.id < **id)
        };
        let reserved = source.skipped_ids.iter().filter(is_highest);
        let reserved = reserved.map(|(context, id)| (format!("{context}__skipped_ids"), *id));
        Self { steps, settings, replaced, reserved: reserved.collect(), conflicts }
    }

    pub(super) fn count(&self, step: Step) -> usize {
        self.steps.iter().filter(|(it, _)| *it == step).count()
    }
}

struct Comparison<'a> {
    source: &'a Contents,
    destination: &'a Contents,
    /// A version of the destination for each context and id.
    ids: HashMap<(&'a str, i32), &'a Version>,
}

impl Comparison<'_> {
    /// Why a version of the source cannot be copied.
    fn conflict(&self, version: &Version) -> Option<String> {
        let present = self.destination.versions.get(&key_of(version));
        if let Some(other) = present.filter(|other| other.id != version.id) {
            return Some(format!("this version already exists here, with id {}", other.id));
        }
        let with_id = self.ids.get(&(context_of(&version.subject), version.id)).copied();
        if let Some(other) = present.or(with_id) {
            let place = format!("version {} of {}", other.number, other.subject);
            if !self.is_same_schema(version, other) {
                return Some(format!("this id belongs to another schema here ({place})"));
            }
            if version.guid.as_ref().zip(other.guid.as_ref()).is_some_and(|(a, b)| a != b) {
                return Some(format!("this id has another GUID here ({place})"));
            }
        }
        if present.is_some() {
            return None;
        }
        parse(version, &[self.source, self.destination]).err().map(String::from)
    }

    /// Registries store one schema in different notations, so unequal texts are parsed.
    fn is_same_schema(&self, copied: &Version, existing: &Version) -> bool {
        let (a, b) = (&copied.definition, &existing.definition);
        let identity = |version: &Version, registries: &[&Contents]| {
            parse(version, registries).ok().map(|schema| schema.identity())
        };
        let has_same_text = || {
            let of_copied = identity(copied, &[self.source, self.destination]);
            of_copied.is_some() && of_copied == identity(existing, &[self.destination])
        };
        a.format_name() == b.format_name()
            && references(copied, self.source) == references(existing, self.destination)
            && [&a.metadata, &a.rule_set].map(|it| it.as_ref().and_then(without_blanks))
                == [&b.metadata, &b.rule_set].map(|it| it.as_ref().and_then(without_blanks))
            && (a.schema == b.schema || has_same_text())
    }
}

/// The references of a version, with qualified subjects, and with a number in place of -1.
fn references(version: &Version, contents: &Contents) -> Vec<Reference> {
    let qualified = version.definition.references.iter().map(|it| it.qualified(&version.subject));
    let numbered = qualified.map(|it| {
        let found = contents.find(&it.subject, it.version);
        Reference { version: found.map_or(it.version, |found| found.number), ..it }
    });
    numbered.collect()
}

fn referenced<'a>(version: &Version, contents: &'a Contents) -> impl Iterator<Item = &'a Version> {
    let references = references(version, contents).into_iter();
    references.filter_map(|it| contents.find(&it.subject, it.version))
}

/// JSON without its nulls, empty lists and empty objects, which a registry may drop.
fn without_blanks(json: &Value) -> Option<Value> {
    let kept: Value = match json {
        Value::Array(items) => items.iter().filter_map(without_blanks).collect(),
        Value::Object(fields) => fields
            .iter()
            .filter_map(|(name, it)| Some((name.clone(), without_blanks(it)?)))
            .collect(),
        other => other.clone(),
    };
    (!kept.is_null() && kept != json!([]) && kept != json!({})).then_some(kept)
}

/// All versions, each after those that it references, and otherwise by subject and number.
fn in_reference_order(contents: &Contents) -> Vec<&Version> {
    let (mut ordered, mut seen) = (Vec::new(), BTreeSet::new());
    // The flag says that the version's references have been handled.
    let mut stack: Vec<_> = contents.versions.values().rev().map(|it| (it, false)).collect();
    while let Some((version, is_ready)) = stack.pop() {
        if is_ready {
            ordered.push(version);
        } else if seen.insert((&version.subject, version.number)) {
            stack.push((version, true));
            stack.extend(referenced(version, contents).map(|it| (it, false)));
        }
    }
    ordered
}
