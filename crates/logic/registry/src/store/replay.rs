//! Applies the records of `_schemas` to the store.
//!
//! **Invariant:** the highest id of a context never falls, whichever records compaction has
//! removed. A deletion first writes a record with the highest id, and so does a shard that loads
//! the deletions of another registry.

use std::sync::Arc;

use gofka_core::ids::Offset;

use super::{Context, Store, Version, VersionName};
use crate::names;
use crate::record::{Key, Value};
use crate::stored_schema::{Hash, StoredSchema, content_hash};

impl Store {
    pub(crate) fn replay(&mut self, at: Offset, key: Key, value: Option<Value>) {
        self.last_record = self.last_record.max(Some(at));
        if let Key::Schema(subject, number) = &key
            && self.unsupported.len() > 0
        {
            self.unsupported.remove(&(subject.as_str().into(), *number));
        }
        match (key, value) {
            (Key::Schema(subject, number), Some(Value::Schema { schema, deleted })) => {
                self.put(&subject, Version { number, deleted, schema, stored_at: at });
            }
            (Key::Schema(subject, number), Some(Value::UnsupportedSchema(id))) => {
                self.remove(&subject, number);
                self.reserve_id(names::context_of(&subject), id);
                self.unsupported.insert((subject.into(), number), ());
            }
            (Key::Schema(subject, number), _) => self.remove(&subject, number),
            (Key::Config(scope), Some(Value::Config(config))) => {
                self.configs.insert(scope, Arc::new(config));
            }
            (Key::Config(scope), _) => self.configs.remove(&scope),
            (Key::Mode(scope), Some(Value::Mode(mode))) => self.modes.insert(scope, mode),
            (Key::Mode(scope), _) => self.modes.remove(&scope),
            (Key::DeleteSubject(subject), Some(Value::Number(last))) => {
                let versions = self.subjects.get_mut(subject.as_str()).map(Arc::make_mut);
                for version in versions.into_iter().flatten().filter(|it| it.number <= last) {
                    version.deleted = true;
                }
            }
            (Key::HighestId(context), Some(Value::HighestId(id, range))) => {
                self.reserve_id(&context, id);
                let context = self.context_mut(&context);
                context.recorded_id = id;
                context.range = range;
            }
            // The shard replays a `ClearSubject` as the tombstones that it stands for.
            (Key::DeleteSubject(_) | Key::ClearSubject(_) | Key::HighestId(_), _) => {}
        }
    }

    /// Ensures that new schemas of `context` get ids above `id`.
    pub(crate) fn reserve_id(&mut self, context: &str, id: i32) {
        let context = self.context_mut(context);
        context.highest_id = context.highest_id.max(id);
    }

    fn context_mut(&mut self, name: &str) -> &mut Context {
        if self.contexts.get(name).is_none() {
            self.contexts.insert(name.to_owned(), Context::default());
        }
        self.contexts.get_mut(name).expect("it was just inserted")
    }

    fn put(&mut self, subject: &str, mut version: Version) {
        let (context, number, id) = (names::context_of(subject), version.number, version.schema.id);
        if let Some(old) = self.version_mut(subject, number) {
            if old.schema.equals(&version.schema) {
                if old.deleted && !version.deleted {
                    old.stored_at = version.stored_at;
                }
                old.deleted = version.deleted;
                return;
            }
            self.remove(subject, number);
        }
        let other = self.uses(context, id).next().map(|(_, other)| other.schema.clone());
        if let Some(shared) = other.filter(|other| other.equals(&version.schema)) {
            version.schema = shared;
        } else {
            for hash in hashes(context, &version.schema) {
                self.context_mut(context).ids.insert((hash, id), ());
            }
        }
        let name = self.subjects.entry(subject).map(|(name, _)| name.clone());
        let name = name.unwrap_or_else(|| subject.into());
        for imported in imports(context, &version.schema) {
            self.referrers.insert((imported, (name.clone(), number)), ());
        }
        self.reserve_id(context, id);
        self.context_mut(context).uses.insert((id, name.clone(), number), ());
        self.size.versions += 1;
        self.size.bytes += version.schema.size();
        match self.subjects.get_mut(subject).map(Arc::make_mut) {
            Some(all) => all.insert(all.partition_point(|it| it.number < number), version),
            None => self.subjects.insert(name, Arc::new([version].into())),
        }
    }

    fn version_mut(&mut self, subject: &str, number: i32) -> Option<&mut Version> {
        let at = self.versions(subject).binary_search_by_key(&number, |it| it.number).ok()?;
        Arc::make_mut(self.subjects.get_mut(subject)?).get_mut(at)
    }

    fn remove(&mut self, subject: &str, number: i32) {
        let Some(versions) = self.subjects.get_mut(subject) else { return };
        let Ok(at) = versions.binary_search_by_key(&number, |it| it.number) else { return };
        let Some(Version { schema, .. }) = Arc::make_mut(versions).remove(at) else { return };
        if versions.is_empty() {
            self.subjects.remove(subject);
        }
        let (context, name) = (names::context_of(subject), Arc::<str>::from(subject));
        for imported in imports(context, &schema) {
            self.referrers.remove(&(imported, (name.clone(), number)));
        }
        self.size.versions -= 1;
        self.size.bytes -= schema.size();
        self.context_mut(context).uses.remove(&(schema.id, name, number));
        if self.uses(context, schema.id).next().is_none() {
            for hash in hashes(context, &schema) {
                self.context_mut(context).ids.remove(&(hash, schema.id));
            }
        }
    }
}

/// The versions that `schema`, which is in `context`, imports directly.
fn imports(context: &str, schema: &StoredSchema) -> impl Iterator<Item = VersionName> {
    let references = schema.extras().references.iter();
    references.map(move |it| (names::qualify(context, &it.subject).into(), it.version))
}

fn hashes(context: &str, schema: &StoredSchema) -> [Hash; 2] {
    [schema.guid, content_hash(context, schema.format, &schema.text, schema.extras())]
}
