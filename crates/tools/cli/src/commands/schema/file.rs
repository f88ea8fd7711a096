//! Reads a schema from a file, with the format and the references that the flags give.

use std::path::Path;

use clap::Args;
use gofka_admin::registry::sample::check_not_sample;
use gofka_admin::registry::schema_file::{
    format_named, format_of, saved_response, split_version, text_of,
};
use gofka_admin::registry::{Definition, Reference, Registry, about};
use gofka_schema::Format;

use crate::say;

/// How a file is turned into a schema.
#[derive(Args, Debug)]
pub(super) struct FileFlags {
    /// The format of the file: avro, protobuf or json [default: by its extension, .avsc, .proto or
    /// .json]
    #[arg(long, value_name = "FORMAT", value_parser = format_named)]
    format: Option<Format>,
    /// A registered schema that the file imports; can be repeated
    ///
    /// NAME is the name in the file: an Avro type, a Protobuf file, or the target of a $ref.
    /// Without @VERSION, the reference is to the subject's latest version.
    #[arg(long = "reference", value_name = "NAME=SUBJECT[@VERSION]", value_parser = reference)]
    references: Vec<ReferenceFlag>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct ReferenceFlag {
    name: String,
    subject: String,
    version: Option<i32>,
}

fn reference(text: &str) -> Result<ReferenceFlag, &'static str> {
    let parts = text.split_once('=').filter(|(name, rest)| !name.is_empty() && !rest.is_empty());
    let (name, rest) = parts.ok_or("a reference must have the form NAME=SUBJECT[@VERSION]")?;
    let (subject, version) = split_version(rest);
    Ok(ReferenceFlag { name: name.to_owned(), subject: subject.to_owned(), version })
}

impl FileFlags {
    /// The schema in `path` as a version of `subject`. The path `-` means standard input.
    pub(super) fn read(
        &self,
        path: &Path,
        registry: &Registry,
        subject: &str,
    ) -> Result<Definition, String> {
        let failed = |why: String| format!("{}: {why}", path.display());
        let schema = text_of(path).map_err(|error| failed(error.message))?;
        if let Some(saved) = saved_response(&schema) {
            say(&format!("gofka: {}", failed("using the schema in this saved response".into())));
            if self.references.is_empty() && self.format.is_none() {
                return Ok(saved);
            }
            let format = self.format.or(Format::from_name(saved.format_name()));
            return self.define(saved.schema, format.unwrap_or(Format::Avro), (registry, subject));
        }
        let format = self.format.or_else(|| format_of(path, &schema)).ok_or_else(|| {
            failed("the name does not end with .avsc, .proto or .json; pass --format".to_owned())
        })?;
        check_not_sample(format, &schema).map_err(|why| failed(why.to_owned()))?;
        self.define(schema, format, (registry, subject))
    }

    fn define(
        &self,
        schema: String,
        format: Format,
        (registry, subject): (&Registry, &str),
    ) -> Result<Definition, String> {
        let mut references = Vec::new();
        for ReferenceFlag { name, subject: imported, version } in self.references.clone() {
            let mut reference = Reference { name, subject: imported, version: 0 };
            let imported = reference.qualified(subject).subject;
            let found = registry.stored(&imported, version, false);
            reference.version = found.map_err(about(&imported))?.number;
            references.push(reference);
        }
        // Old registries know only Avro, and no `schemaType`.
        let schema_type = (format != Format::Avro).then(|| format.name().to_owned());
        Ok(Definition { schema, schema_type, references, metadata: None, rule_set: None })
    }
}
