//! Reads all versions and settings of a registry into memory.

use std::collections::{BTreeMap, BTreeSet};

use gofka_admin::registry::{
    Registry, RegistryError, Version, about, context_of, escape, one_line,
};
use gofka_schema::Schema;
use serde_json::{Map, Value};

use crate::commands::schema::settings::path;
use crate::progress;

/// The fields of a configuration that Gofka's registry has. It refuses any other.
const COPIED_SETTINGS: [&str; 9] = [
    "alias",
    "compatibility",
    "compatibilityGroup",
    "compatibilityPolicy",
    "defaultMetadata",
    "defaultRuleSet",
    "normalize",
    "overrideMetadata",
    "overrideRuleSet",
];

/// The size of all schema texts of one registry.
const TEXT_BYTES_MAX: usize = 2 << 30;

/// A subject and a version number.
pub(super) type Key = (String, i32);
/// The body of a `PUT /config` request.
pub(super) type Config = Map<String, Value>;

/// What a registry holds. Subjects are qualified with their context.
#[derive(Default)]
pub(super) struct Contents {
    pub(super) versions: BTreeMap<Key, Version>,
    /// The versions that are soft-deleted.
    pub(super) deleted: BTreeSet<Key>,
    /// By subject or context. `None` stands for the whole registry.
    pub(super) settings: BTreeMap<Option<String>, Config>,
    /// The highest ID of the skipped subjects in each context.
    pub(super) skipped_ids: BTreeMap<String, i32>,
    text_bytes: usize,
}

impl Contents {
    /// Reads everything except the `skipped` subjects.
    pub(super) fn read(registry: &Registry, skipped: &[String]) -> Result<Self, String> {
        let mut contents = Self::default();
        let mut subjects = list_subjects(registry, "")?;
        contents.read_settings(registry, None)?;
        let contexts: Vec<String> = match registry.get("/contexts") {
            // Karapace and old versions of Confluent's registry have no contexts.
            Err(error) if error.status() == Some(404) => Vec::new(),
            contexts => contexts?,
        };
        for context in contexts.iter().filter(|name| *name != ".") {
            let prefix = format!(":{context}:");
            let query = format!("&subjectPrefix={}", escape(&prefix));
            subjects.extend(list_subjects(registry, &query)?);
            contents.read_settings(registry, Some(&prefix))?;
        }
        for subject in skipped.iter().filter(|subject| subjects.remove(*subject)) {
            if let Err(why) = contents.read_skipped(registry, subject) {
                progress::say(&format!(
                    "gofka: warning: new schemas may get the IDs of a skipped subject: {}",
                    about(subject)(why)
                ));
            }
        }
        for subject in progress::over("subjects", &subjects) {
            contents.read_subject(registry, subject).map_err(about(subject))?;
        }
        Ok(contents)
    }

    fn read_skipped(&mut self, registry: &Registry, subject: &str) -> Result<(), RegistryError> {
        for number in registry.versions(subject, true)? {
            let id = registry.stored(subject, Some(number), true)?.id;
            let highest = self.skipped_ids.entry(context_of(subject).to_owned()).or_default();
            *highest = id.max(*highest);
        }
        Ok(())
    }

    fn read_subject(&mut self, registry: &Registry, subject: &str) -> Result<(), RegistryError> {
        self.read_settings(registry, Some(subject))?;
        let config = self.settings.get(&Some(subject.to_owned()));
        if config.is_some_and(|config| config.contains_key("alias")) {
            return self.read_alias(registry, subject);
        }
        // In this order, a version that is registered meanwhile does not look deleted.
        let all = registry.versions(subject, true)?;
        let live = registry.live_versions(subject)?;
        for number in all {
            let mut version = registry.stored(subject, Some(number), true)?;
            subject.clone_into(&mut version.subject);
            self.add(version, live.binary_search(&number).is_err())?;
        }
        Ok(())
    }

    /// Reads the versions that a subject had before it became an alias. The routes of that subject
    /// return the versions of the other one.
    fn read_alias(&mut self, registry: &Registry, subject: &str) -> Result<(), RegistryError> {
        let list = |deleted: bool| -> Result<Vec<Version>, RegistryError> {
            let target = format!("/schemas?deleted={deleted}&subjectPrefix={}", escape(subject));
            let mut versions: Vec<Version> = registry.get(&target)?;
            versions.retain(|version| version.subject == subject);
            Ok(versions)
        };
        let (all, live) = (list(true)?, list(false)?);
        for version in all {
            let is_live = live.iter().any(|it| it.number == version.number);
            self.add(version, !is_live)?;
        }
        Ok(())
    }

    fn add(&mut self, version: Version, is_deleted: bool) -> Result<(), RegistryError> {
        self.text_bytes += version.definition.schema.len();
        if self.text_bytes > TEXT_BYTES_MAX {
            let limit = TEXT_BYTES_MAX >> 30;
            let why = format!("the registry has more than {limit} GiB of schemas");
            return Err(RegistryError::Invalid(why));
        }
        if is_deleted {
            self.deleted.insert(key_of(&version));
        }
        self.versions.insert(key_of(&version), version);
        Ok(())
    }

    fn read_settings(
        &mut self,
        registry: &Registry,
        scope: Option<&str>,
    ) -> Result<(), RegistryError> {
        let mut config: Config = match registry.get(&path("config", scope)) {
            Err(error) if error.is_not_found() => return Ok(()),
            config => config?,
        };
        if let Some(level) = config.remove("compatibilityLevel") {
            config.insert("compatibility".to_owned(), level);
        }
        config.retain(|_, value| !value.is_null());
        config.retain(|name, value| {
            let is_copied = COPIED_SETTINGS.contains(&name.as_str());
            if !is_copied && *value != false {
                let (name, scope) = (one_line(name), one_line(scope.unwrap_or("the registry")));
                progress::say(&format!("gofka: the setting {name} of {scope} is not copied"));
            }
            is_copied
        });
        if !config.is_empty() {
            self.settings.insert(scope.map(str::to_owned), config);
        }
        Ok(())
    }

    /// The version that a qualified reference names. The number -1 means the latest one.
    pub(super) fn find(&self, subject: &str, number: i32) -> Option<&Version> {
        let key = |number| (subject.to_owned(), number);
        if number != -1 {
            return self.versions.get(&key(number));
        }
        let mut all = self.versions.range(key(0)..=key(i32::MAX));
        all.rfind(|(key, _)| !self.deleted.contains(*key)).map(|(_, version)| version)
    }
}

/// All subjects that `query` selects. A registry may shorten a list, or ignore `offset`.
fn list_subjects(registry: &Registry, query: &str) -> Result<BTreeSet<String>, RegistryError> {
    let mut subjects: BTreeSet<String> = BTreeSet::new();
    loop {
        let offset = subjects.len();
        let target = format!("/subjects?deleted=true&offset={offset}{query}");
        subjects.extend(registry.get::<Vec<String>>(&target)?);
        if subjects.len() == offset {
            return Ok(subjects);
        }
    }
}

pub(super) fn key_of(version: &Version) -> Key {
    (version.subject.clone(), version.number)
}

/// Parses a version. Each of its references comes from the first of `registries` that has it.
pub(super) fn parse(version: &Version, registries: &[&Contents]) -> Result<Schema, RegistryError> {
    let parsed = version.definition.parse(&version.subject, &|reference| {
        let (subject, number) = (&reference.subject, reference.version);
        let found = registries.iter().find_map(|contents| contents.find(subject, number));
        found.map(|found| found.definition.clone()).ok_or_else(|| {
            let why = format!("it references version {number} of {subject}, which is not copied");
            RegistryError::Invalid(why)
        })
    });
    Ok(parsed?.schema)
}
