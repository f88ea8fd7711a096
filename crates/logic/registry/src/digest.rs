//! Hashes by which two registries can tell whether an ID means the same schema in both.
//!
//! A digest covers the normalized text and the schemas that it references. It does not cover
//! subjects, versions, metadata or rules.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::limits::REFERENCE_DEPTH_MAX;
use crate::names;
use crate::resolve::stored_fingerprint;
use crate::store::Store;
use crate::stored_schema::{StoredSchema, hash};

/// A schema ID with its context.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct QualifiedId {
    /// `.` is the default context.
    pub context: String,
    /// The ID that records contain.
    pub id: i32,
}

/// Equal for all spellings of one schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Digest([u8; 16]);

impl Store {
    /// The IDs of all schemas, including the soft-deleted ones, in ascending order.
    pub fn ids(&self) -> Vec<QualifiedId> {
        let mut ids = Vec::new();
        for subject in self.subjects(":*:") {
            for version in self.versions(subject) {
                let context = names::context_of(subject).to_owned();
                ids.push(QualifiedId { context, id: version.schema.id });
            }
        }
        ids.sort_unstable();
        ids.dedup();
        ids
    }

    /// The digest for each of `ids`, or `None` if no schema has it. This parses schemas, so it
    /// needs [`gofka_schema::on_large_stack`].
    pub fn digests(&self, ids: &[QualifiedId]) -> Vec<Option<Digest>> {
        let mut walk = Walk { store: self, known: BTreeMap::new() };
        let mut digests = Vec::new();
        for QualifiedId { context, id } in ids {
            let found = self.uses(context, *id).next();
            digests.push(found.map(|(subject, version)| walk.digest(subject, &version.schema, 0)));
        }
        digests
    }
}

struct Walk<'a> {
    store: &'a Store,
    known: BTreeMap<QualifiedId, Digest>,
}

impl Walk<'_> {
    fn digest(&mut self, subject: &str, schema: &StoredSchema, depth: usize) -> Digest {
        let context = names::context_of(subject);
        let id = QualifiedId { context: context.to_owned(), id: schema.id };
        if let Some(known) = self.known.get(&id) {
            return *known;
        }
        let text = stored_fingerprint(self.store, subject, schema, true)
            .unwrap_or_else(|| hash([schema.format.name(), &schema.text]));
        // This ends a cycle of references.
        self.known.insert(id.clone(), Digest(text));
        let mut parts = vec![Uuid::from_bytes(text).to_string()];
        for reference in &schema.extras().references {
            let subject = names::qualify(context, &reference.subject);
            if let Some(version) = self.store.version(&subject, reference.version)
                && depth < REFERENCE_DEPTH_MAX
            {
                let digest = self.digest(&subject, &version.schema, depth + 1);
                parts.push(format!("{} {}", Uuid::from_bytes(digest.0), reference.name));
            }
        }
        parts.sort_unstable();
        let digest = Digest(hash(parts.iter().map(String::as_str)));
        self.known.insert(id, digest);
        digest
    }
}
