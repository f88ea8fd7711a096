//! Encodes JSON keys and values with a registered schema.

use gofka_schema::{Format, Schema, framing};

use super::{Registry, Version, about, one_line};
use crate::record_json::Data;
use crate::{Result, fail};

/// Encodes with one version of a subject.
pub struct Encoder {
    /// The subject and the version, for messages.
    pub name: String,
    id: i32,
    schema: Schema,
    message: Option<String>,
}

impl Encoder {
    pub fn load(
        registry: &Registry,
        subject: &str,
        version: Option<i32>,
        message: Option<String>,
    ) -> Result<Self> {
        let stored = registry.stored(subject, version, false).map_err(about(subject))?;
        Self::from_version(registry, subject, &stored, message)
    }

    /// The encoder for another record like `framed`, a key, value or header with a schema id. The
    /// version may be soft-deleted.
    pub fn load_like(
        registry: &Registry,
        subject: &str,
        version: i32,
        framed: &[u8],
    ) -> Result<Self> {
        let stored = registry.stored(subject, Some(version), true).map_err(about(subject))?;
        let mut encoder = Self::from_version(registry, subject, &stored, None)?;

        encoder.message =
            framing::split(framed).and_then(|(_, data)| encoder.schema.message_of(data));
        Ok(encoder)
    }

    fn from_version(
        registry: &Registry,
        subject: &str,
        stored: &Version,
        message: Option<String>,
    ) -> Result<Self> {
        let schema = registry.parse(&stored.definition, subject).map_err(about(subject))?.schema;
        let name = format!("version {} of {subject}", stored.number);
        if message.is_some() && schema.format() != Format::Protobuf {
            return fail!("{name} is not a Protobuf schema, so it has no messages to choose");
        }
        Ok(Self { name, id: stored.id, schema, message })
    }

    pub fn encode(&self, part: &str, json: &[u8]) -> Result<Data<'static>> {
        let json = std::str::from_utf8(json).map_err(|_| format!("the {part} is not UTF-8"))?;
        let data = self.schema.encode(json.trim_start_matches('\u{feff}'), self.message.as_deref());
        let data = data.map_err(|why| {
            format!("the {part} does not match {}: {}", self.name, one_line(&why.0))
        })?;
        Ok(Data(framing::join(self.id, &data).into()))
    }
}
