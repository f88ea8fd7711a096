//! The state of the registry, and the questions that requests ask about it.
//!
//! Only `replay.rs` changes it. A request works on a snapshot, so a change copies the maps while a
//! request holds one. The schemas themselves are shared.

mod replay;
mod spellings;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::Arc;

use gofka_core::ids::Offset;
use gofka_schema::framing::SchemaId;

use crate::config::{Config, LEVEL, Level, Mode, name_of};
use crate::names;
use crate::stored_schema::{Hash, StoredSchema};
pub(crate) use spellings::Spellings;

/// One version of a subject.
#[derive(Clone, Debug)]
pub(crate) struct Version {
    pub(crate) number: i32,
    pub(crate) deleted: bool,
    pub(crate) schema: Arc<StoredSchema>,
    /// The record that first stored this schema under this version.
    pub(crate) stored_at: Offset,
}

/// A qualified subject and a version number.
type VersionName = (Arc<str>, i32);

/// All subjects, schemas and settings.
#[derive(Clone, Debug, Default)]
pub struct Store {
    /// The versions of each qualified subject, in ascending order.
    subjects: BTreeMap<Arc<str>, Arc<Vec<Version>>>,
    contexts: BTreeMap<String, Context>,
    /// The versions that import each version.
    referrers: BTreeMap<(String, i32), BTreeSet<VersionName>>,
    /// By subject, by `:.context:`, and under the empty name for the whole registry.
    configs: BTreeMap<String, Arc<Config>>,
    modes: BTreeMap<String, Mode>,
    size: StoreSize,
    last_record: Option<Offset>,
}

/// The ids of one context.
#[derive(Clone, Debug, Default)]
struct Context {
    /// The highest id that the context has ever had.
    highest_id: i32,
    /// The id, subject and number of each version.
    uses: BTreeSet<(i32, Arc<str>, i32)>,
    /// The ids by GUID, and by the hash of their content if that differs.
    ids: BTreeSet<(Hash, i32)>,
}

/// How much a registry holds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StoreSize {
    /// The subjects, including the soft-deleted ones.
    pub subjects: usize,
    /// The versions, including the soft-deleted ones.
    pub versions: usize,
    /// The size of their schemas.
    pub bytes: usize,
}

impl Store {
    /// The offset of the last record that was replayed.
    pub const fn last_record(&self) -> Option<Offset> {
        self.last_record
    }

    /// How much the registry holds.
    pub fn size(&self) -> StoreSize {
        StoreSize { subjects: self.subjects.len(), ..self.size }
    }

    /// The offset of the record that has registered `id` for the keys or the values of `topic`, if
    /// one has. The schema may be in any context, and must not be deleted.
    pub fn registration(&self, topic: &str, is_key: bool, id: SchemaId) -> Option<Offset> {
        let mut uses = self.contexts().flat_map(|context| self.uses_of(context, id));
        let other_part = if is_key { "-value" } else { "-key" };
        let is_match = |(subject, version): &(&str, &Version)| {
            !version.deleted
                && names::topic_of(subject) == Some(topic)
                && !subject.ends_with(other_part)
        };
        uses.find(is_match).map(|(_, version)| version.stored_at)
    }

    /// All versions of `subject`, including the soft-deleted ones.
    pub(crate) fn versions(&self, subject: &str) -> &[Version] {
        self.subjects.get(subject).map_or(&[], |versions| versions)
    }

    /// The versions of `subject`, with the soft-deleted ones only if `deleted` is set.
    pub(crate) fn visible(
        &self,
        subject: &str,
        deleted: bool,
    ) -> impl DoubleEndedIterator<Item = &Version> + use<'_> {
        self.versions(subject).iter().filter(move |version| deleted || !version.deleted)
    }

    pub(crate) fn version(&self, subject: &str, number: i32) -> Option<&Version> {
        let versions = self.versions(subject);
        versions.binary_search_by_key(&number, |it| it.number).ok().map(|at| &versions[at])
    }

    /// The subjects that start with `prefix`, in the prefix's context. `:*:` is any context.
    pub(crate) fn subjects<'a>(&'a self, prefix: &'a str) -> impl Iterator<Item = &'a str> {
        let anywhere = prefix.strip_prefix(":*:");
        let start = if anywhere.is_some() { "" } else { prefix };
        let from = self.subjects.range::<str, _>((Bound::Included(start), Bound::Unbounded));
        let subjects = from.map(|(name, _)| &**name).take_while(move |it| it.starts_with(start));
        subjects.filter(move |subject| match anywhere {
            Some(prefix) => names::split(subject).1.starts_with(prefix),
            None => names::context_of(subject) == names::context_of(prefix),
        })
    }

    /// The contexts that have ever had a schema, with the default context first.
    pub(crate) fn contexts(&self) -> impl ExactSizeIterator<Item = &str> {
        self.contexts.keys().map(String::as_str)
    }

    /// `None` if the context has never had a schema.
    pub(crate) fn highest_id(&self, context: &str) -> Option<i32> {
        self.contexts.get(context).map(|context| context.highest_id)
    }

    /// The subjects and versions that have the schema `id`.
    pub(crate) fn uses(
        &self,
        context: &str,
        id: i32,
    ) -> impl Iterator<Item = (&str, &Version)> + use<'_> {
        let uses = self.contexts.get(context).into_iter();
        let uses = uses.flat_map(move |it| it.uses.range((id, Arc::default(), i32::MIN)..));
        let uses = uses.take_while(move |(other, ..)| *other == id);
        uses.filter_map(|(_, subject, number)| Some((&**subject, self.version(subject, *number)?)))
    }

    /// The same for an id or a GUID.
    pub(crate) fn uses_of<'a>(
        &'a self,
        context: &'a str,
        id: SchemaId,
    ) -> impl Iterator<Item = (&'a str, &'a Version)> {
        let (id, guid) = match id {
            SchemaId::Id(id) => (Some(id), None),
            SchemaId::Guid(guid) => (None, Some(guid)),
        };
        let by_guid = guid.into_iter().flat_map(|guid| self.ids_with_hash(context, guid));
        let uses = id.into_iter().chain(by_guid).flat_map(|id| self.uses(context, id));
        uses.filter(move |(_, version)| guid.is_none_or(|guid| guid == version.schema.guid))
    }

    /// The ids whose GUID or content has this hash.
    pub(crate) fn ids_with_hash(
        &self,
        context: &str,
        hash: Hash,
    ) -> impl Iterator<Item = i32> + use<'_> {
        let ids = self.contexts.get(context).into_iter();
        ids.flat_map(move |it| it.ids.range((hash, i32::MIN)..=(hash, i32::MAX))).map(|it| it.1)
    }

    /// The subjects and numbers of the versions that import this version directly.
    pub(crate) fn referrers(
        &self,
        subject: &str,
        number: i32,
    ) -> impl Iterator<Item = (&str, i32)> + use<'_> {
        let referrers = self.referrers.get(&(subject.to_owned(), number)).into_iter().flatten();
        referrers.map(|(subject, number)| (&**subject, *number))
    }

    /// The configuration that is set on a subject, a context or the registry itself.
    pub(crate) fn own_config(&self, scope: &str) -> Option<&Config> {
        self.configs.get(scope).map(|config| &**config)
    }

    /// The configuration that applies to `scope`. Each field comes from the nearest scope with it.
    pub(crate) fn config(&self, scope: &str) -> Config {
        let mut config = Config::default();
        config.0.insert(LEVEL.to_owned(), name_of(Level::default()).into());
        for scope in ["", &context_scope(scope), scope] {
            config.0.extend(self.own_config(scope).into_iter().flat_map(|own| own.0.clone()));
        }
        config
    }

    pub(crate) fn own_mode(&self, scope: &str) -> Option<Mode> {
        self.modes.get(scope).copied()
    }

    /// The mode that applies to `scope`.
    pub(crate) fn mode(&self, scope: &str) -> Mode {
        let modes = [scope, &context_scope(scope), ""].map(|scope| self.own_mode(scope));
        if modes.contains(&Some(Mode::ReadOnlyOverride)) {
            return Mode::ReadOnlyOverride;
        }
        modes.into_iter().flatten().next().unwrap_or_default()
    }

    /// The configurations and modes that are set.
    pub(crate) fn settings_count(&self) -> usize {
        self.configs.len() + self.modes.len()
    }
}

/// The name under which the settings of the context of `scope` are stored.
fn context_scope(scope: &str) -> String {
    names::qualify(names::context_of(scope), "")
}
