//! Fetches schemas together with everything that they reference, and parses them.

use std::collections::HashSet;

use gofka_schema::framing::SchemaId;
use gofka_schema::limits::TOTAL_BYTES_MAX;
use gofka_schema::{Format, Import, Schema};
use serde::Deserialize;

use super::client::{Registry, escape};
use super::types::{Definition, Reference, RegistryError, Version};

/// The number of schemas that one schema may import, directly or indirectly.
const IMPORTS_MAX: usize = 10_000;

/// A parsed schema.
pub(crate) struct Resolved {
    pub(crate) schema: Schema,
    /// The size of its text and of the texts that it imports.
    pub(crate) text_bytes: usize,
}

/// The response to a look-up by id or GUID. Only some registries name a subject.
#[derive(Deserialize)]
struct Found {
    subject: Option<String>,
    #[serde(flatten)]
    definition: Definition,
}

/// A step of the walk through the references.
enum Step {
    /// Fetch this reference, whose subject is qualified.
    Fetch(Reference),
    /// All imports of the schema with this name and text are complete.
    Finish(String, String),
}

impl Registry {
    /// The schema that a key or value of `topic` names. The topic selects the context of an id.
    pub(crate) fn schema(
        &self,
        id: SchemaId,
        topic: &str,
        is_key: bool,
    ) -> Result<Resolved, RegistryError> {
        let found: Found = match id {
            SchemaId::Guid(guid) => self.get(&format!("/schemas/guids/{}", guid_text(guid)))?,
            SchemaId::Id(id) => {
                let subject = escape(&format!("{topic}-{}", if is_key { "key" } else { "value" }));
                match self.get(&format!("/schemas/ids/{id}?subject={subject}")) {
                    // The producer may name its subjects in another way.
                    Err(error) if error.is_not_found() => {
                        self.get(&format!("/schemas/ids/{id}"))?
                    }
                    found => found?,
                }
            }
        };
        self.parse(&found.definition, found.subject.as_deref().unwrap_or_default())
    }

    /// A version of a subject, or the latest one. A numbered version may be soft-deleted.
    pub(crate) fn version(
        &self,
        subject: &str,
        version: Option<i32>,
    ) -> Result<(Version, Schema), RegistryError> {
        let stored = self.stored(subject, version, version.is_some())?;
        let parsed = self.parse(&stored.definition, &stored.subject)?;
        Ok((stored, parsed.schema))
    }

    /// Parses a schema of `subject`, after fetching what it references.
    pub(crate) fn parse(
        &self,
        definition: &Definition,
        subject: &str,
    ) -> Result<Resolved, RegistryError> {
        let name = definition.format_name();
        let format = Format::from_name(name).ok_or_else(|| {
            RegistryError::Invalid(format!("the schema format {name} is not supported"))
        })?;
        let texts = self.imports(definition, subject)?;
        let imports: Vec<_> = texts.iter().map(|(name, text)| Import { name, text }).collect();
        let schema = Schema::parse(format, &definition.schema, &imports).map_err(|why| {
            RegistryError::Invalid(format!("the {name} schema is not valid: {why}"))
        })?;
        let imported: usize = imports.iter().map(|import| import.text.len()).sum();
        Ok(Resolved { schema, text_bytes: definition.schema.len() + imported })
    }

    /// The name and text of each imported schema, after those that it imports itself.
    fn imports(
        &self,
        definition: &Definition,
        subject: &str,
    ) -> Result<Vec<(String, String)>, RegistryError> {
        let fetches = |references: &[Reference], parent: &str| -> Vec<Step> {
            references.iter().rev().map(|it| Step::Fetch(it.qualified(parent))).collect()
        };
        let mut steps = fetches(&definition.references, subject);
        let (mut imports, mut names, mut bytes) = (Vec::new(), HashSet::new(), 0);
        while let Some(step) = steps.pop() {
            let Reference { name, subject, version } = match step {
                Step::Fetch(reference) if names.insert(reference.name.clone()) => reference,
                Step::Fetch(_) => continue,
                Step::Finish(name, text) => {
                    imports.push((name, text));
                    continue;
                }
            };
            let version = Some(version).filter(|number| *number != -1);
            let found = self.stored(&subject, version, version.is_some())?.definition;
            bytes += found.schema.len();
            if names.len() > IMPORTS_MAX || bytes > TOTAL_BYTES_MAX {
                return Err(RegistryError::Invalid(format!(
                    "the schema references more than {IMPORTS_MAX} schemas or {TOTAL_BYTES_MAX} \
                     bytes of text"
                )));
            }
            steps.push(Step::Finish(name, found.schema));
            steps.extend(fetches(&found.references, &subject));
        }
        Ok(imports)
    }
}

impl Reference {
    /// The same reference, with the context of the subject `parent` unless it names its own.
    pub(crate) fn qualified(&self, parent: &str) -> Self {
        let subject = match self.subject.strip_prefix(":.:") {
            Some(in_default_context) => in_default_context.to_owned(),
            None if context_of(&self.subject).is_empty() => {
                format!("{}{}", context_of(parent), self.subject)
            }
            None => self.subject.clone(),
        };
        Self { name: self.name.clone(), subject, version: self.version }
    }
}

/// The prefix `:.name:` of a subject, which is empty in the default context.
pub(crate) fn context_of(subject: &str) -> &str {
    match subject.strip_prefix(":.").and_then(|rest| rest.find(':')) {
        None | Some(0) => "",
        Some(length) => &subject[..length + 3],
    }
}

/// A GUID in its usual form, with hyphens.
pub(crate) fn guid_text(guid: [u8; 16]) -> String {
    let digits = format!("{:032x}", u128::from_be_bytes(guid));
    [0..8, 8..12, 12..16, 16..20, 20..32].map(|part| &digits[part]).join("-")
}
