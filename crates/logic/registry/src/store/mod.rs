//! The state of the registry, and the questions that requests ask about it.
//!
//! Only `replay.rs` changes it. A request works on a snapshot, so a change copies the store while a
//! request holds one. The copies share nearly all of their memory.

mod ids;
mod replay;
mod shared_map;
mod spellings;

use std::collections::VecDeque;
use std::sync::Arc;

use gofka_core::ids::Offset;
use gofka_schema::framing::SchemaId;

use crate::config::{Config, LEVEL, Level, Mode, name_of};
use crate::names;
use crate::record::{IdRange, Key};
use crate::stored_schema::{Hash, StoredSchema};
use shared_map::SharedMap;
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
    subjects: SharedMap<Arc<str>, Arc<VecDeque<Version>>>,
    contexts: SharedMap<String, Context>,
    /// Pairs of a version and a version that imports it.
    referrers: SharedMap<(VersionName, VersionName)>,
    /// The versions whose schemas only another registry can read.
    unsupported: SharedMap<VersionName>,
    /// By subject, by `:.context:`, and under the empty name for the whole registry.
    configs: SharedMap<String, Arc<Config>>,
    modes: SharedMap<String, Mode>,
    size: StoreSize,
    last_record: Option<Offset>,
    /// The IDs of a new context begin after this one.
    id_floor: i32,
    /// New IDs begin after this one in every context, whatever its highest ID is.
    range_start: Option<i32>,
}

/// The ids of one context.
#[derive(Clone, Debug, Default)]
struct Context {
    /// The highest id that the context has ever had.
    highest_id: i32,
    /// The id in the context's `HighestId` record.
    recorded_id: i32,
    /// The range in that record.
    range: Option<IdRange>,
    /// The id, subject and number of each version.
    uses: SharedMap<(i32, Arc<str>, i32)>,
    /// The ids by GUID, and by the hash of their content if that differs.
    ids: SharedMap<(Hash, i32)>,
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

    /// The offset from which `id` is registered for the keys or the values of `topic`, if it is.
    /// The schema may be in any context or behind an alias, and must not be deleted.
    pub fn registration(&self, topic: &str, is_key: bool, id: SchemaId) -> Option<Offset> {
        let prefix = format!("{topic}-");
        let mut uses = self.contexts().flat_map(|context| self.uses_of(context, id, &prefix));
        let other_part = if is_key { "-value" } else { "-key" };
        let is_match = |(subject, version): &(&str, &Version)| {
            !version.deleted
                && names::topic_of(subject) == Some(topic)
                && !subject.ends_with(other_part)
        };
        if let Some((_, version)) = uses.find(is_match) {
            return Some(version.stored_at);
        }
        let own = format!("{prefix}{}", if is_key { "key" } else { "value" });
        self.last_record.filter(|_| self.has_through_alias(&own, id))
    }

    /// Whether the subject `name` is, in any context, an alias of a subject that has `id`.
    fn has_through_alias(&self, name: &str, id: SchemaId) -> bool {
        [names::DEFAULT_CONTEXT].into_iter().chain(self.contexts()).any(|context| {
            let config = self.own_config(&names::qualify(context, name));
            let Some(alias) = config.and_then(Config::alias) else { return false };
            let target = names::qualify(context, alias);
            let (context, plain) = names::split(&target);
            let mut uses = self.uses_of(context, id, plain);
            uses.any(|(subject, version)| subject == target.as_str() && !version.deleted)
        })
    }

    /// All versions of `subject`, including the soft-deleted ones.
    pub(crate) fn versions(&self, subject: &str) -> &VecDeque<Version> {
        static NONE: VecDeque<Version> = VecDeque::new();
        self.subjects.get(subject).map_or(&NONE, |versions| versions)
    }

    /// The highest version number that `subject` has in the log, or 0.
    pub(crate) fn last_number(&self, subject: &str) -> i32 {
        let unsupported = self.unsupported.starting_at(&|(other, _)| &**other < subject);
        let unsupported = unsupported.map(|(name, ())| name).take_while(|it| &*it.0 == subject);
        let last = self.versions(subject).back().map(|version| version.number);
        unsupported.map(|it| it.1).chain(last).fold(0, i32::max)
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
        let from = self.subjects.starting_at(&|name| &**name < start);
        let subjects = from.map(|(name, _)| &**name).take_while(move |it| it.starts_with(start));
        subjects.filter(move |subject| match anywhere {
            Some(prefix) => names::split(subject).1.starts_with(prefix),
            None => names::context_of(subject) == names::context_of(prefix),
        })
    }

    /// The contexts that have ever had a schema, with the default context first.
    pub(crate) fn contexts(&self) -> impl Iterator<Item = &str> {
        self.contexts.iter().map(|(name, _)| name.as_str())
    }

    pub(crate) const fn context_count(&self) -> usize {
        self.contexts.len()
    }

    /// The highest id of each context in which compaction could remove that id from the log.
    pub(crate) fn unrecorded_ids(&self) -> impl Iterator<Item = (&str, i32)> {
        let contexts = self.contexts.iter().filter(|(_, it)| it.highest_id > it.recorded_id);
        let ids = contexts.map(|(name, context)| (name.as_str(), context.highest_id));
        ids.filter(|(context, id)| self.uses(context, *id).next().is_none())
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
        self.uses_from(context, id, "")
    }

    /// The same, without the subjects whose plain names are sorted before `first`.
    fn uses_from(
        &self,
        context: &str,
        id: i32,
        first: &str,
    ) -> impl Iterator<Item = (&str, &Version)> + use<'_> {
        let uses = self.contexts.get(context).map(|it| {
            it.uses.starting_at(&|(other, name, _)| (*other, names::split(name).1) < (id, first))
        });
        let uses = uses.into_iter().flatten().map(|(key, ())| key);
        let uses = uses.take_while(move |(other, ..)| *other == id);
        uses.filter_map(|(_, subject, number)| Some((&**subject, self.version(subject, *number)?)))
    }

    /// The uses of an id or a GUID by the subjects whose plain names start with `prefix`.
    pub(crate) fn uses_of<'a>(
        &'a self,
        context: &str,
        id: SchemaId,
        prefix: &str,
    ) -> impl Iterator<Item = (&'a str, &'a Version)> {
        let (id, guid) = match id {
            SchemaId::Id(id) => (Some(id), None),
            SchemaId::Guid(guid) => (None, Some(guid)),
        };
        let by_guid = guid.map(|guid| self.ids_with_hash(context, guid)).into_iter().flatten();
        let uses = id.into_iter().chain(by_guid).flat_map(move |id| {
            let uses = self.uses_from(context, id, prefix);
            uses.take_while(move |(subject, _)| names::split(subject).1.starts_with(prefix))
        });
        uses.filter(move |(_, version)| guid.is_none_or(|guid| guid == version.schema.guid))
    }

    /// The ids whose GUID or content has this hash.
    pub(crate) fn ids_with_hash(
        &self,
        context: &str,
        hash: Hash,
    ) -> impl Iterator<Item = i32> + use<'_> {
        let ids = self.contexts.get(context).map(|it| it.ids.starting_at(&|key| key.0 < hash));
        ids.into_iter()
            .flatten()
            .map_while(move |((other, id), ())| (*other == hash).then_some(*id))
    }

    /// The subjects and numbers of the versions that import this version directly.
    pub(crate) fn referrers(
        &self,
        subject: &str,
        number: i32,
    ) -> impl Iterator<Item = (&str, i32)> + use<'_> {
        let wanted = (subject, number);
        let pairs = self.referrers.starting_at(&|(it, _)| (&*it.0, it.1) < wanted);
        let mut pairs = pairs.map(|(pair, ())| pair).peekable();
        let first = pairs.peek().copied().map(|pair| &pair.0).filter(|it| (&*it.0, it.1) == wanted);
        pairs.take_while(move |pair| Some(&pair.0) == first).map(|(_, it)| (&*it.0, it.1))
    }

    /// The keys of the soft-deleted versions of a subject, or of all subjects of a context.
    pub(crate) fn soft_deleted(&self, scope: &str) -> Vec<Key> {
        let is_context = names::split(scope).1.is_empty();
        let subjects: Vec<&str> =
            if is_context { self.subjects(scope).collect() } else { vec![scope] };
        let mut keys = Vec::new();
        for subject in subjects {
            let versions = self.versions(subject).iter().filter(|version| version.deleted);
            keys.extend(versions.map(|version| Key::Schema(subject.to_owned(), version.number)));
        }
        keys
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
    pub(crate) const fn settings_count(&self) -> usize {
        self.configs.len() + self.modes.len()
    }
}

/// The name under which the settings of the context of `scope` are stored.
fn context_scope(scope: &str) -> String {
    names::qualify(names::context_of(scope), "")
}
