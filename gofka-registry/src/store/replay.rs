//! Applies the records of `_schemas` to the store.
//!
//! **Invariant:** the highest id of a context never falls, whichever records compaction has
//! removed. A deletion first writes a record with the highest id.

use std::sync::Arc;

use gofka_core::ids::Offset;

use super::{Context, Store, Version};
use crate::names;
use crate::record::{Key, Value};
use crate::stored_schema::{Hash, StoredSchema, content_hash};

impl Store {
    pub(crate) fn replay(&mut self, at: Offset, key: Key, value: Option<Value>) {
        self.last_record = self.last_record.max(Some(at));
        match (key, value) {
            (Key::Schema(subject, number), Some(Value::Schema { schema, deleted })) => {
                self.put(&subject, Version { number, deleted, schema, stored_at: at });
            }
            (Key::Schema(subject, _), Some(Value::UnsupportedSchema(id))) => {
                self.reserve_id(names::context_of(&subject), id);
            }
            (Key::Schema(subject, number), _) => self.remove(&subject, number),
            (Key::Config(scope), Some(Value::Config(config))) => {
                self.configs.insert(scope, Arc::new(config));
            }
            (Key::Config(scope), _) => drop(self.configs.remove(&scope)),
            (Key::Mode(scope), Some(Value::Mode(mode))) => drop(self.modes.insert(scope, mode)),
            (Key::Mode(scope), _) => drop(self.modes.remove(&scope)),
            (Key::DeleteSubject(subject), Some(Value::Number(last))) => {
                let versions = self.subjects.get_mut(subject.as_str()).map(Arc::make_mut);
                for version in versions.into_iter().flatten().filter(|it| it.number <= last) {
                    version.deleted = true;
                }
            }
            (Key::ClearSubject(scope), Some(_)) => self.remove_soft_deleted(&scope),
            (Key::HighestId(context), Some(Value::Number(id))) => self.reserve_id(&context, id),
            (Key::DeleteSubject(_) | Key::ClearSubject(_) | Key::HighestId(_), _) => {}
        }
    }

    /// Ensures that new schemas of `context` get ids above `id`.
    pub(crate) fn reserve_id(&mut self, context: &str, id: i32) {
        let context = self.context_mut(context);
        context.highest_id = context.highest_id.max(id);
    }

    fn context_mut(&mut self, name: &str) -> &mut Context {
        self.contexts.entry(name.to_owned()).or_default()
    }

    fn put(&mut self, subject: &str, mut version: Version) {
        let (context, number, id) = (names::context_of(subject), version.number, version.schema.id);
        if let Some(old) =
            self.version(subject, number).filter(|it| it.schema.equals(&version.schema))
            && (version.deleted || !old.deleted)
        {
            version.stored_at = old.stored_at;
        }
        self.remove(subject, number);
        let other = self.uses(context, id).next().map(|(_, other)| other.schema.clone());
        if let Some(shared) = other.filter(|other| other.equals(&version.schema)) {
            version.schema = shared;
        } else {
            let hashes = hashes(context, &version.schema).map(|hash| (hash, id));
            self.context_mut(context).ids.extend(hashes);
        }
        let name = self.subjects.get_key_value(subject).map(|(name, _)| name.clone());
        let name = name.unwrap_or_else(|| subject.into());
        for reference in &version.schema.extras().references {
            let imported = (names::qualify(context, &reference.subject), reference.version);
            self.referrers.entry(imported).or_default().insert((name.clone(), number));
        }
        self.reserve_id(context, id);
        self.context_mut(context).uses.insert((id, name.clone(), number));
        self.size.versions += 1;
        self.size.bytes += version.schema.size();
        let versions = Arc::make_mut(self.subjects.entry(name).or_default());
        if versions.is_empty() {
            // Many subjects keep their single version.
            versions.reserve_exact(1);
        }
        versions.insert(versions.partition_point(|it| it.number < number), version);
    }

    fn remove(&mut self, subject: &str, number: i32) {
        let Some(versions) = self.subjects.get_mut(subject) else { return };
        let Ok(at) = versions.binary_search_by_key(&number, |it| it.number) else { return };
        let schema = Arc::make_mut(versions).remove(at).schema;
        if versions.is_empty() {
            self.subjects.remove(subject);
        }
        let (context, name) = (names::context_of(subject), Arc::<str>::from(subject));
        for reference in &schema.extras().references {
            let imported = (names::qualify(context, &reference.subject), reference.version);
            if let Some(referrers) = self.referrers.get_mut(&imported) {
                referrers.remove(&(name.clone(), number));
                if referrers.is_empty() {
                    self.referrers.remove(&imported);
                }
            }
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

    /// Removes the soft-deleted versions of a subject, or of all subjects of a context.
    fn remove_soft_deleted(&mut self, scope: &str) {
        let is_context = names::split(scope).1.is_empty();
        let subjects: Vec<&str> =
            if is_context { self.subjects(scope).collect() } else { vec![scope] };
        let mut deleted = Vec::new();
        for subject in subjects {
            let versions = self.versions(subject).iter().filter(|version| version.deleted);
            deleted.extend(versions.map(|version| (subject.to_owned(), version.number)));
        }
        for (subject, number) in deleted {
            self.remove(&subject, number);
        }
    }
}

fn hashes(context: &str, schema: &StoredSchema) -> [Hash; 2] {
    [schema.guid, content_hash(context, schema.format, &schema.text, schema.extras())]
}
