//! Fetches schemas together with everything that they reference, and parses them.

use std::collections::HashSet;

use gofka_schema::framing::SchemaId;
use gofka_schema::limits::TOTAL_BYTES_MAX;
use gofka_schema::{Format, Import, Schema};
use serde::Deserialize;
use serde_json::Value;

use super::client::{Registry, escape};
use super::types::{Definition, Reference, RegistryError};

/// The number of schemas that one schema may import, directly or indirectly.
const IMPORTS_MAX: usize = 10_000;

/// A parsed schema.
pub struct Resolved {
    pub schema: Schema,
    /// The size of its text and of the texts that it imports.
    pub text_bytes: usize,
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
    pub fn schema(
        &self,
        id: SchemaId,
        topic: &str,
        is_key: bool,
    ) -> Result<Resolved, RegistryError> {
        let subject = escape(&format!("{topic}-{}", if is_key { "key" } else { "value" }));
        let (path, mut query) = match id {
            SchemaId::Guid(guid) => (format!("/schemas/guids/{}", guid_text(guid)), String::new()),
            SchemaId::Id(id) => (format!("/schemas/ids/{id}"), format!("?subject={subject}")),
        };
        let found: Found = match self.get(&format!("{path}{query}")) {
            // The producer may name its subjects in another way.
            Err(error) if error.is_not_found() && !query.is_empty() => {
                query.clear();
                self.get(&path)?
            }
            found => found?,
        };
        let subject = match found.subject {
            Some(subject) => subject,
            None if found.definition.references.is_empty() => String::new(),
            None => self.place_of(id, &path, &query)?,
        };
        self.parse(&found.definition, &subject)
    }

    /// A subject or a prefix that has the context of the schema at `path`, because its references
    /// are relative to that context. It is empty if the registry does not tell.
    fn place_of(&self, id: SchemaId, path: &str, query: &str) -> Result<String, RegistryError> {
        let found = match (id, query) {
            (SchemaId::Guid(_), _) => self
                .get::<Value>(&format!("{path}/ids"))
                .map(|ids| ids[0]["context"].as_str().map(|context| format!(":{context}:"))),
            (SchemaId::Id(_), "") => Ok(None),
            (SchemaId::Id(_), _) => self
                .get::<Vec<String>>(&format!("{path}/subjects{query}&deleted=true"))
                .map(|subjects| subjects.into_iter().next()),
        };
        match found {
            Err(RegistryError::Refused { status: ..500, .. }) => Ok(String::new()),
            found => found.map(Option::unwrap_or_default),
        }
    }

    /// Parses a schema of `subject`, after fetching what it references.
    pub fn parse(&self, definition: &Definition, subject: &str) -> Result<Resolved, RegistryError> {
        definition.parse(subject, &|reference| {
            let version = Some(reference.version).filter(|number| *number != -1);
            Ok(self.stored(&reference.subject, version, version.is_some())?.definition)
        })
    }
}

/// Returns the schema that a reference with a qualified subject names.
type Fetch<'a> = &'a dyn Fn(&Reference) -> Result<Definition, RegistryError>;

impl Definition {
    /// Parses this schema of `subject`.
    pub fn parse(&self, subject: &str, fetch: Fetch<'_>) -> Result<Resolved, RegistryError> {
        let name = self.format_name();
        let format = Format::from_name(name).ok_or_else(|| {
            RegistryError::Invalid(format!("the schema format {name} is not supported"))
        })?;
        let texts = self.imports(subject, fetch)?;
        let imports: Vec<_> = texts.iter().map(|(name, text)| Import { name, text }).collect();
        let schema = Schema::parse(format, &self.schema, &imports).map_err(|why| {
            RegistryError::Invalid(format!("the {name} schema is not valid: {why}"))
        })?;
        let imported: usize = imports.iter().map(|import| import.text.len()).sum();
        Ok(Resolved { schema, text_bytes: self.schema.len() + imported })
    }

    /// The name and text of each imported schema, after those that it imports itself.
    fn imports(
        &self,
        subject: &str,
        fetch: Fetch<'_>,
    ) -> Result<Vec<(String, String)>, RegistryError> {
        let fetches = |references: &[Reference], parent: &str| -> Vec<Step> {
            references.iter().rev().map(|it| Step::Fetch(it.qualified(parent))).collect()
        };
        let mut steps = fetches(&self.references, subject);
        let (mut imports, mut names, mut bytes) = (Vec::new(), HashSet::new(), 0);
        while let Some(step) = steps.pop() {
            let reference = match step {
                Step::Fetch(reference) if names.insert(reference.name.clone()) => reference,
                Step::Fetch(_) => continue,
                Step::Finish(name, text) => {
                    imports.push((name, text));
                    continue;
                }
            };
            let found = fetch(&reference)?;
            bytes += found.schema.len();
            if names.len() > IMPORTS_MAX || bytes > TOTAL_BYTES_MAX {
                return Err(RegistryError::Invalid(format!(
                    "the schema references more than {IMPORTS_MAX} schemas or {TOTAL_BYTES_MAX} \
                     bytes of text"
                )));
            }
            steps.push(Step::Finish(reference.name, found.schema));
            steps.extend(fetches(&found.references, &reference.subject));
        }
        Ok(imports)
    }
}

impl Reference {
    /// The same reference, with the context of the subject `parent` unless it names its own.
    pub fn qualified(&self, parent: &str) -> Self {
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
pub fn context_of(subject: &str) -> &str {
    match subject.strip_prefix(":.").and_then(|rest| rest.find(':')) {
        None | Some(0) => "",
        Some(length) => &subject[..length + 3],
    }
}

/// A GUID in its usual form, with hyphens.
pub fn guid_text(guid: [u8; 16]) -> String {
    let digits = format!("{:032x}", u128::from_be_bytes(guid));
    [0..8, 8..12, 12..16, 16..20, 20..32].map(|part| &digits[part]).join("-")
}
