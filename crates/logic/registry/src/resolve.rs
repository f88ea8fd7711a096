//! Parses a schema together with the stored schemas that it references.

use std::collections::{BTreeMap, BTreeSet};

use gofka_schema::{Format, Import, Schema};

use crate::error::{Code, Result};
use crate::limits::{REFERENCE_DEPTH_MAX, REFERENCES_MAX};
use crate::names;
use crate::store::Store;
use crate::stored_schema::{Hash, Reference, StoredSchema, hash};

/// Parses `text`, which belongs to `subject` and has these `references`.
pub(crate) fn parse(
    store: &Store,
    subject: &str,
    format: Format,
    text: &str,
    references: &[Reference],
) -> Result<Schema> {
    let mut walk = Walk {
        store,
        format,
        imports: Vec::new(),
        names: BTreeSet::new(),
        depths: BTreeMap::new(),
    };
    walk.visit(subject, references, 0)?;
    Ok(Schema::parse(format, text, &walk.imports)?)
}

/// Parses a schema that is stored under `subject`.
pub(crate) fn parse_stored(store: &Store, subject: &str, schema: &StoredSchema) -> Result<Schema> {
    parse(store, subject, schema.format, &schema.text, &schema.extras().references)
}

/// A hash that is equal for equal schemas. With `normalize`, order is ignored too.
pub(crate) fn fingerprint(schema: &Schema, normalize: bool) -> Hash {
    let text = if normalize { schema.normalized() } else { schema.identity() };
    hash([schema.format().name(), &text])
}

/// The same for a stored schema, which is parsed only once. `None` if it cannot be parsed.
pub(crate) fn stored_fingerprint(
    store: &Store,
    subject: &str,
    schema: &StoredSchema,
    normalize: bool,
) -> Option<Hash> {
    let cached = &schema.fingerprints[usize::from(normalize)];
    if let Some(cached) = cached.get() {
        return Some(*cached);
    }
    let parsed = parse_stored(store, subject, schema).ok()?;
    Some(*cached.get_or_init(|| fingerprint(&parsed, normalize)))
}

/// Collects imports, each after its own imports.
struct Walk<'a> {
    store: &'a Store,
    format: Format,
    imports: Vec<Import<'a>>,
    /// The names in `imports`. Of two references with one name, the first one applies.
    names: BTreeSet<&'a str>,
    /// The length of the longest chain below each version that was visited.
    depths: BTreeMap<(String, i32), usize>,
}

impl<'a> Walk<'a> {
    /// Visits the `references` of a schema of `subject`, which is `depth` references away from the
    /// start. Returns the length of their longest chain.
    fn visit(&mut self, subject: &str, references: &'a [Reference], depth: usize) -> Result<usize> {
        let mut longest = 0;
        for reference in references {
            let subject = names::qualify(names::context_of(subject), &reference.subject);
            let schema = self.find(&subject, reference.version)?;
            let key = (subject, reference.version);
            let below = match self.depths.get(&key) {
                Some(below) => *below,
                None if depth >= REFERENCE_DEPTH_MAX => 0,
                None => self.visit(&key.0, &schema.extras().references, depth + 1)?,
            };
            self.depths.insert(key, below);
            longest = longest.max(below + 1);
            if self.names.insert(&reference.name) {
                self.imports.push(Import { name: &reference.name, text: &schema.text });
            }
            if depth + longest > REFERENCE_DEPTH_MAX {
                return Err(Code::TooLarge.with(format!(
                    "Schema too large: its references are nested more than {REFERENCE_DEPTH_MAX} \
                     levels deep"
                )));
            }
            if self.depths.len().max(self.imports.len()) > REFERENCES_MAX {
                return Err(Code::TooLarge.with(format!(
                    "Schema too large: it has more than {REFERENCES_MAX} references, including \
                     those of its references"
                )));
            }
        }
        Ok(longest)
    }

    fn find(&self, subject: &str, number: i32) -> Result<&'a StoredSchema> {
        let problem = match self.store.version(subject, number).map(|version| &*version.schema) {
            Some(schema) if schema.format == self.format => return Ok(schema),
            Some(schema) => format!("is {}, not {}", schema.format.name(), self.format.name()),
            None => "does not exist. Register it first".to_owned(),
        };
        Err(Code::InvalidSchema.with(format!(
            "Invalid schema: it references version {number} of subject '{subject}', which {problem}"
        )))
    }
}
