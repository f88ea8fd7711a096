//! The entries of `schemas`. Several entries of one subject are its versions, oldest first.

use std::collections::BTreeMap;
use std::path::PathBuf;

use gofka_schema::Format;

use super::ClusterFile;
use crate::apply::Line;
use crate::apply::document::Node;
use crate::registry::sample::check_not_sample;
use crate::registry::{Definition, schema_file};
use crate::{Result, fail};

pub(in crate::apply) struct Schema {
    pub(in crate::apply) line: Line,
    pub(in crate::apply) subject: String,
    /// The number by which the file's references name this entry.
    pub(in crate::apply) version: Option<i32>,
    /// `SUBJECT` or `SUBJECT@VERSION` for each name that the schema imports.
    pub(in crate::apply) references: BTreeMap<String, String>,
    pub(in crate::apply) compatibility: Option<String>,
    /// Whether the version is registered even if it violates that level.
    pub(in crate::apply) is_forced: bool,
    source: Source,
    format: Option<Format>,
}

enum Source {
    File(PathBuf),
    Text(String),
}

impl Schema {
    pub(super) fn parse(node: &Node) -> Result<Self> {
        let known = [
            "subject",
            "version",
            "file",
            "text",
            "format",
            "references",
            "compatibility",
            "force",
        ];
        let fields = node.fields("a schema", &known)?;
        let source = match (fields.text("file")?, fields.text("text")?) {
            (Some(path), None) => Source::File(path.into()),
            (None, Some(text)) => Source::Text(text.replace("\r\n", "\n")),
            _ => return Err(node.error("a schema requires either file or text")),
        };
        let mut references = BTreeMap::new();
        if let Some(table) = fields.get("references") {
            for (name, subject) in table.members("references")? {
                references.insert(name.clone(), subject.text("a reference")?);
            }
        }
        let is_forced = fields.flag("force")?;
        // An interrupted run leaves the level NONE, which the next one must be able to correct.
        if is_forced && fields.get("compatibility").is_none() {
            return Err(node.error("a schema with force requires compatibility"));
        }
        Ok(Self {
            is_forced,
            line: node.line,
            subject: fields.required("subject")?,
            version: fields.count("version")?,
            references,
            compatibility: fields.parsed("compatibility", level)?,
            source,
            format: fields.parsed("format", |name| Ok(schema_file::format_named(name)?))?,
        })
    }

    /// The schema from its source, without the entry's references.
    pub(in crate::apply) fn read(&self, file: &ClusterFile) -> Result<Definition> {
        let (text, guess) = match &self.source {
            Source::Text(text) => (text.clone(), Some(Format::Avro)),
            Source::File(path) => {
                let path = file.resolve(path);
                let text = schema_file::text_of(&path)
                    .map_err(|error| error.after(format_args!("{}: ", path.display())))?;
                let guess = schema_file::format_of(&path, &text);
                (text, guess)
            }
        };
        let saved = schema_file::saved_response(&text);
        let guess = saved.as_ref().map_or(guess, |saved| Format::from_name(saved.format_name()));
        let format = self.format.or(guess);
        let format =
            format.ok_or("the file does not end with .avsc, .proto or .json; set format")?;
        if saved.is_none() {
            check_not_sample(format, &text)?;
        }
        let definition = saved.unwrap_or(Definition { schema: text, ..Definition::default() });
        // Old registries know only Avro, and no `schemaType`.
        let schema_type = (format != Format::Avro).then(|| format.name().to_owned());
        Ok(Definition { schema_type, ..definition })
    }
}

fn level(text: &str) -> Result<String> {
    let level = text.to_ascii_uppercase().replace('-', "_");
    let direction = level.strip_suffix("_TRANSITIVE").unwrap_or(&level);
    if level != "NONE" && !["BACKWARD", "FORWARD", "FULL"].contains(&direction) {
        return fail!("expected none, or backward, forward or full with or without _transitive");
    }
    Ok(level)
}
