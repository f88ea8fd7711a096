//! Reads a schema from a file, with the format and the references that the flags give.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use clap::Args;
use gofka_admin::registry::sample::{check_not_sample, is_sample};
use gofka_admin::registry::{Definition, Reference, Registry, about};
use gofka_core::config::encoding;
use gofka_core::user_messages;
use gofka_schema::Format;
use gofka_schema::limits::TEXT_BYTES_MAX;
use serde_json::Value;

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
        if let Some(saved) = saved_response(&schema) {
            say(&format!("gofka: {}", failed("using the schema in this saved response".into())));
            if self.references.is_empty() && self.format.is_none() {
                return Ok(saved);
            }
            let format = self.format.or(Format::from_name(saved.format_name()));
            return self.define(saved.schema, format.unwrap_or(Format::Avro), (registry, subject));
        }
        let format = self.format.map_or_else(|| format_of(path, &schema), Ok).map_err(failed)?;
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
    let text = encoding::text(&bytes);
    // Windows-1252 has letters where Latin-1 has control characters, and UTF-32 has zero bytes.
    if str::from_utf8(&bytes).is_err()
        && text.contains(|it| matches!(it, '\0' | '\u{80}'..='\u{9f}' | '\u{fffd}'))
    {
        return Err("the text is not UTF-8, UTF-16 or Latin-1; save the file as UTF-8".to_owned());
    }
    Ok(text.replace("\r\n", "\n").replace('\r', "\n"))
}

/// The content of a registry's response such as `{"schema": "...", "id": 1}`.
fn saved_response(text: &str) -> Option<Definition> {
    serde_json::from_str(text).ok().filter(|_| is_sample(text))
}

fn format_of(path: &Path, text: &str) -> Result<Format, String> {
    let is_named = |json: Value| ["record", "enum", "fixed"].iter().any(|it| json["type"] == *it);
    let is_avro = || serde_json::from_str(text).is_ok_and(is_named);
    match path.extension().unwrap_or_default().to_string_lossy().to_ascii_lowercase().as_str() {
        "avsc" | "avro" => Ok(Format::Avro),
        "proto" => Ok(Format::Protobuf),
        // JSON Schema has no such types.
        "json" if is_avro() => Ok(Format::Avro),
        "json" => Ok(Format::Json),
        _ => Err("the name does not end with .avsc, .proto or .json; pass --format".to_owned()),
    }
}
