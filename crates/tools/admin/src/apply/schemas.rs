//! Plans, checks and registers schemas. Nothing here deletes a version.
//!
//! A schema may import one that is not registered yet. Until then, that one has a provisional
//! version number, and whatever depends on it is checked here instead of by the registry.

use std::collections::{BTreeMap, HashSet};

use gofka_schema::Direction;
use serde_json::{Value, json};

use super::at_line;
use super::difference::{Action, Difference, Entry};
use super::file::{ClusterFile, Schema};
use crate::registry::schema_file::split_version;
use crate::registry::{Definition, Reference, Registry, Version, escape, one_line};
use crate::{Error, Result, fail};

pub(super) struct SchemaChanges<'a> {
    registry: Registry,
    /// The subjects that get another compatibility level, each with the entry that says so.
    levels: BTreeMap<&'a str, &'a Schema>,
    /// All entries, in the order of the file.
    versions: Vec<Planned<'a>>,
}

struct Planned<'a> {
    schema: &'a Schema,
    definition: Definition,
    number: i32,
    is_new: bool,
}

impl<'a> SchemaChanges<'a> {
    pub(super) fn plan(
        registry: Registry,
        file: &'a ClusterFile,
        differences: &mut Vec<Difference>,
    ) -> Result<Self> {
        let mut changes = Self { registry, levels: BTreeMap::new(), versions: Vec::new() };
        changes.plan_levels(file, differences)?;

        changes.plan_versions(file, file.schemas.iter().collect())?;
        let overtaken = changes.find_overtaken();
        for schema in &overtaken {
            let advice = "a later entry is registered already, and this one would become the \
                          latest version; remove this entry";
            differences
                .push(entry(schema).differs(Action::Create, "an old version").manually(advice));
        }
        if !overtaken.is_empty() {
            changes.plan_again_without(file, &overtaken)?;
        }

        for (index, planned) in changes.versions.iter().enumerate() {
            if planned.is_new {
                let detail = format!("a new version in {}", planned.definition.format_name());
                differences.push(entry(planned.schema).differs(Action::Create, detail));
            } else {
                differences.extend(check_order(planned, &changes.versions[..index]));
            }
        }
        Ok(changes)
    }

    fn plan_levels(
        &mut self,
        file: &'a ClusterFile,
        differences: &mut Vec<Difference>,
    ) -> Result<()> {
        let mut levels = BTreeMap::new();
        for schema in &file.schemas {
            let Some(new) = &schema.compatibility else { continue };
            let subject = schema.subject.as_str();
            if levels.insert(subject, new).is_some_and(|other| other != new) {
                return Err(about(schema, "an earlier entry has another compatibility"));
            }

            let old = self.registry.compatibility(Some(subject));
            let old = old.map_err(|error| about(schema, error))?;
            if old != *new && self.levels.insert(subject, schema).is_none() {
                let detail = format!("compatibility: {old} -> {new}");
                differences.push(entry(schema).differs(Action::Change, detail));
            }
        }
        Ok(())
    }

    fn plan_versions(&mut self, file: &ClusterFile, schemas: Vec<&'a Schema>) -> Result<()> {
        self.versions.clear();
        for schema in schemas {
            let planned = self.plan_version(schema, file).map_err(|error| about(schema, error))?;
            self.versions.push(planned);
        }
        Ok(())
    }

    /// The new entries that come before a registered version of their subject.
    fn find_overtaken(&self) -> Vec<&'a Schema> {
        let mut registered = HashSet::new();
        let mut overtaken = Vec::new();

        for Planned { schema, definition, is_new, .. } in self.versions.iter().rev() {
            let subject = schema.subject.as_str();
            if !is_new {
                registered.insert(subject);
            } else if registered.contains(subject) {
                // Another run may have registered both since the first look-up.
                if !matches!(self.look_up(subject, definition), Ok(Some(_))) {
                    overtaken.push(*schema);
                }
            }
        }
        overtaken
    }

    /// Fails if another entry imports one of the `skipped`.
    fn plan_again_without(&mut self, file: &ClusterFile, skipped: &[&'a Schema]) -> Result<()> {
        let is_skipped = |schema: &Schema| skipped.iter().any(|other| std::ptr::eq(*other, schema));

        let mut kept = Vec::new();
        for planned in self.versions.iter().filter(|planned| !is_skipped(planned.schema)) {
            for import in &planned.definition.references {
                let import = import.qualified(&planned.schema.subject);
                if let Some(imported) = self.new_version(&import.subject, import.version)
                    && is_skipped(imported.schema)
                {
                    let why = format!(
                        "it imports the version in {}, which cannot be registered, because a later \
                         one is registered already",
                        imported.schema.line
                    );
                    return Err(about(planned.schema, why));
                }
            }
            kept.push(planned.schema);
        }
        self.plan_versions(file, kept)
    }

    fn plan_version(&self, schema: &'a Schema, file: &ClusterFile) -> Result<Planned<'a>> {
        let subject = &schema.subject;
        let definition = self.with_references(schema, schema.read(file)?)?;
        // Read before the look-up, so that it does not count what another run registers meanwhile.
        let registered = self.registry.live_versions(subject)?;
        if !self.imports_new(subject, &definition)
            && let Some(number) = self.look_up(subject, &definition)?
        {
            return Ok(Planned { schema, definition, number, is_new: false });
        }
        self.parse(subject, &definition)?;
        let planned = self.of_subject(subject).map(|planned| planned.number);
        let number = planned.chain(registered).max().unwrap_or(0).saturating_add(1);
        Ok(Planned { schema, definition, number, is_new: true })
    }

    fn of_subject(&self, subject: &str) -> impl Iterator<Item = &Planned<'a>> {
        self.versions.iter().filter(move |planned| planned.schema.subject == subject)
    }

    /// A reference without a version means the nearest entry above, or else the latest version. One
    /// with a version means the entry with that `version`, or else the registry's.
    fn with_references(&self, schema: &Schema, mut definition: Definition) -> Result<Definition> {
        let mut references = Vec::new();
        for (name, target) in &schema.references {
            let (subject, version) = split_version(target);
            let reference =
                Reference { name: name.clone(), subject: subject.to_owned(), version: 0 };
            let imported = reference.qualified(&schema.subject).subject;
            let above = self.of_subject(&imported).last().map(|planned| planned.number);
            let labelled = self.of_subject(&imported).find(|it| it.schema.version == version);
            let version = version.map(|number| labelled.map_or(number, |planned| planned.number));
            let version = match version.or(above) {
                Some(version) => version,
                None => self.registry.live_versions(&imported)?.pop().ok_or_else(|| {
                    format!("the subject {imported} does not exist; list it before this entry")
                })?,
            };
            references.push(Reference { version, ..reference });
        }
        if !references.is_empty() {
            // A saved response has an order of its own, which is part of the schema's identity.
            let saved = &definition.references;
            references.sort_by_key(|new| saved.iter().position(|old| old.name == new.name));
            definition.references = references;
        }
        Ok(definition)
    }

    fn new_version(&self, subject: &str, number: i32) -> Option<&Planned<'a>> {
        self.of_subject(subject).find(|planned| planned.is_new && planned.number == number)
    }

    fn imports_new(&self, subject: &str, definition: &Definition) -> bool {
        let mut imports = definition.references.iter().map(|import| import.qualified(subject));
        imports.any(|import| self.new_version(&import.subject, import.version).is_some())
    }

    fn look_up(&self, subject: &str, definition: &Definition) -> Result<Option<i32>> {
        let target = format!("/subjects/{}", escape(subject));
        match self.registry.call::<Version>("POST", &target, Some(&json!(definition))) {
            Err(error) if error.is_not_found() => Ok(None),
            found => Ok(Some(found?.number)),
        }
    }

    fn parse(&self, subject: &str, definition: &Definition) -> Result<gofka_schema::Schema> {
        let parsed = definition.parse(subject, &|Reference { subject, version, .. }| match self
            .new_version(subject, *version)
        {
            Some(planned) => Ok(planned.definition.clone()),
            None => Ok(self.registry.stored(subject, Some(*version), true)?.definition),
        });
        Ok(parsed?.schema)
    }

    fn check_mode(&self, schema: &Schema) -> Result<()> {
        let target = format!("/mode/{}?defaultToGlobal=true", escape(&schema.subject));
        // Not every registry has modes, or shows them to a user who may only write.
        let response: Value = self.registry.get(&target).unwrap_or_default();
        match response["mode"].as_str() {
            None | Some("READWRITE") => Ok(()),
            Some(mode) => Err(about(schema, format!("its mode is {mode}; see gofka schema mode"))),
        }
    }

    pub(super) fn validate(&self) -> Result<()> {
        self.levels.values().try_for_each(|schema| self.check_mode(schema))?;
        for planned in self.versions.iter().filter(|planned| planned.is_new) {
            let schema = planned.schema;
            self.check_mode(schema)?;
            if schema.is_forced {
                continue;
            }
            let conflict = self.conflict(planned).map_err(|error| about(schema, error))?;
            // Another run may have registered this version and a later one.
            if let Some(why) = conflict
                && !matches!(self.look_up(&schema.subject, &planned.definition), Ok(Some(_)))
            {
                let why = format!("it is not compatible with an earlier version: {why}");
                return Err(about(schema, one_line(&why)));
            }
        }
        Ok(())
    }

    /// Why the registry would refuse a new version.
    fn conflict(&self, planned: &Planned<'_>) -> Result<Option<String>> {
        let subject = planned.schema.subject.as_str();
        let mut earlier = self.registry.live_versions(subject)?;
        earlier.extend(self.of_subject(subject).map(|other| other.number));
        earlier.retain(|number| *number < planned.number);
        earlier.sort_unstable();
        earlier.dedup();
        let Some(previous) = earlier.last() else { return Ok(None) };
        let new_level = self.levels.get(subject).and_then(|schema| schema.compatibility.clone());
        let registry_can_tell = new_level.is_none()
            && self.new_version(subject, *previous).is_none()
            && !self.imports_new(subject, &planned.definition);
        let level = new_level.map_or_else(|| self.registry.compatibility(Some(subject)), Ok)?;
        let directions: &[Direction] = match level.trim_end_matches("_TRANSITIVE") {
            "BACKWARD" => &[Direction::Backward],
            "FORWARD" => &[Direction::Forward],
            "FULL" => &[Direction::Backward, Direction::Forward],
            _ => return Ok(None),
        };
        for number in compared_versions(&earlier, &level) {
            let conflict = if registry_can_tell {
                conflict_in_registry(&self.registry, subject, &planned.definition, number)?
            } else {
                self.conflict_here(planned, number, directions)?
            };
            if conflict.is_some() {
                return Ok(conflict);
            }
        }
        Ok(None)
    }

    fn conflict_here(
        &self,
        planned: &Planned<'_>,
        number: i32,
        directions: &[Direction],
    ) -> Result<Option<String>> {
        let subject = &planned.schema.subject;
        let old = match self.new_version(subject, number) {
            Some(other) => other.definition.clone(),
            None => self.registry.stored(subject, Some(number), false)?.definition,
        };
        let old = self.parse(subject, &old)?;
        let new = self.parse(subject, &planned.definition)?;
        let mut found =
            directions.iter().flat_map(|direction| new.incompatibilities(&old, *direction));
        Ok(found.next().map(|found| format!("{}: {}", found.path, found.reason)))
    }

    pub(super) fn register(mut self) -> Result<()> {
        for schema in self.levels.values() {
            let set = self.set_level(&schema.subject, schema.compatibility.as_deref());
            set.map_err(|error| about(schema, error))?;
        }
        // Each entry sees the real numbers of those above it.
        for mut planned in std::mem::take(&mut self.versions) {
            if planned.is_new {
                planned.number = self
                    .register_version(&planned)
                    .map_err(|error| about(planned.schema, error))?;
            }
            self.versions.push(planned);
        }
        Ok(())
    }

    fn set_level(&self, subject: &str, level: Option<&str>) -> Result<()> {
        let body = json!({"compatibility": level});
        self.registry.call::<Value>("PUT", &format!("/config/{}", escape(subject)), Some(&body))?;
        Ok(())
    }

    fn register_version(&self, planned: &Planned<'_>) -> Result<i32> {
        let subject = &planned.schema.subject;
        let definition = self.with_references(planned.schema, planned.definition.clone())?;
        let target = format!("/subjects/{}/versions", escape(subject));
        if planned.schema.is_forced {
            self.set_level(subject, Some("NONE"))?;
        }
        let registered = self.registry.call::<Value>("POST", &target, Some(&json!(definition)));
        if planned.schema.is_forced {
            self.set_level(subject, planned.schema.compatibility.as_deref())?;
        }
        registered?;
        match self.look_up(subject, &definition)? {
            Some(number) => Ok(number),
            None => fail!("the registry has accepted the schema, but does not find it"),
        }
    }
}

fn entry(schema: &Schema) -> Entry<'_> {
    Entry { kind: "schema", name: &schema.subject, line: schema.line }
}

/// A difference if the registry has `planned` before one of the entries `above` it.
fn check_order(planned: &Planned<'_>, above: &[Planned<'_>]) -> Option<Difference> {
    let subject = &planned.schema.subject;
    let mut above = above.iter().filter(|other| other.schema.subject == *subject && !other.is_new);
    if above.clone().any(|other| other.number == planned.number) {
        return None;
    }

    let later = above.find(|other| other.number > planned.number)?;
    let detail = format!(
        "it is version {}, but the earlier entry in {} is version {}",
        planned.number, later.schema.line, later.number
    );
    let advice = "reorder the entries, or delete the wrong version with gofka schema delete";
    Some(entry(planned.schema).differs(Action::Change, detail).manually(advice))
}

/// Those of the `earlier` versions that `level` compares a new one with, the newest first.
pub(super) fn compared_versions(earlier: &[i32], level: &str) -> impl Iterator<Item = i32> {
    let count = if level.ends_with("_TRANSITIVE") { earlier.len() } else { 1 };
    earlier.iter().rev().take(count).copied()
}

/// Why the subject's level does not allow `definition` after its version `number`.
pub(super) fn conflict_in_registry(
    registry: &Registry,
    subject: &str,
    definition: &Definition,
    number: i32,
) -> Result<Option<String>> {
    let subject = escape(subject);
    let target = format!("/compatibility/subjects/{subject}/versions/{number}?verbose=true");
    let verdict: Value = registry.call("POST", &target, Some(&json!(definition)))?;
    let why = verdict["messages"][0].as_str().unwrap_or("the registry gives no details");
    Ok((verdict["is_compatible"] != true).then(|| why.to_owned()))
}

fn about(schema: &Schema, error: impl Into<Error>) -> Error {
    at_line(schema.line, error.into().after(format_args!("schema {}: ", schema.subject)))
}
