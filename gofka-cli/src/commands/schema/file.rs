//! Reads a schema from a file, with the format and the references that the flags give.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use clap::Args;
use gofka_core::config::encoding;
use gofka_core::user_messages;
use gofka_schema::Format;
use gofka_schema::limits::TEXT_BYTES_MAX;
use serde_json::Value;

use crate::commands::registry::{Definition, Reference, Registry, about};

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

fn format_named(name: &str) -> Result<Format, &'static str> {
    Format::from_name(name).ok_or("the format must be avro, protobuf or json")
}

fn reference(text: &str) -> Result<ReferenceFlag, &'static str> {
    let parts = text.split_once('=').filter(|(name, rest)| !name.is_empty() && !rest.is_empty());
    let (name, rest) = parts.ok_or("a reference must have the form NAME=SUBJECT[@VERSION]")?;
    let (subject, version) = match rest.rsplit_once('@') {
        Some((subject, word)) if word.eq_ignore_ascii_case("latest") => (subject, None),
        Some((subject, number)) if number.parse::<i32>().is_ok() => (subject, number.parse().ok()),
        _ => (rest, None),
    };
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
        let schema = text_of(path).map_err(failed)?;
        let format = self.format.map_or_else(|| format_of(path, &schema), Ok).map_err(failed)?;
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

fn text_of(path: &Path) -> Result<String, String> {
    let failed = |error| user_messages::plain(&error);
    let input: Box<dyn Read> = if path.as_os_str() == "-" {
        Box::new(io::stdin())
    } else {
        Box::new(File::open(path).map_err(failed)?)
    };
    let mut bytes = Vec::new();
    if input.take(TEXT_BYTES_MAX as u64 + 1).read_to_end(&mut bytes).map_err(failed)?
        > TEXT_BYTES_MAX
    {
        return Err(format!("a schema may have at most {} MiB", TEXT_BYTES_MAX >> 20));
    }
    Ok(encoding::text(&bytes).replace("\r\n", "\n").replace('\r', "\n"))
}

fn format_of(path: &Path, text: &str) -> Result<Format, String> {
    let is_avro = || serde_json::from_str(text).is_ok_and(|json: Value| json["type"] == "record");
    match path.extension().unwrap_or_default().to_string_lossy().to_ascii_lowercase().as_str() {
        "avsc" | "avro" => Ok(Format::Avro),
        "proto" => Ok(Format::Protobuf),
        // JSON Schema has no such type.
        "json" if is_avro() => Ok(Format::Avro),
        "json" => Ok(Format::Json),
        _ => Err("the name does not end with .avsc, .proto or .json; pass --format".to_owned()),
    }
}
