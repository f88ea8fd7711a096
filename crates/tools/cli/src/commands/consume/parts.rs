//! Decodes a record's key or value: with the decoder that a flag names, or else with its schema.

use gofka_admin::Result;
use gofka_admin::registry::{self, Registry, schema_id};
use gofka_filter::{Decoded, Decoder};
use gofka_schema::framing::SchemaId;

use crate::consumed::Consumed;

/// The key or the value.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Part {
    Key,
    Value,
}

impl Part {
    pub(super) fn name(self) -> &'static str {
        if self == Self::Key { "key" } else { "value" }
    }

    pub(super) fn data<'a>(self, record: &Consumed<'a>) -> Option<&'a [u8]> {
        if self == Self::Key { record.key } else { record.value }
    }

    /// The message for a failure to decode this part of `record`.
    pub(super) fn failure(self, record: &Consumed<'_>, why: &str) -> String {
        format!("cannot decode the {} at {}: {why}", self.name(), record.place())
    }
}

/// The result for one key or value.
pub(super) enum Outcome {
    /// It is null, or has no decoder and no schema id.
    Plain,
    Decoded(Decoded, Option<SchemaId>),
    /// Other binary data can look as if it had a schema id.
    UnknownId(String),
    Failed(String),
}

type Connect = Box<dyn Fn() -> Result<Registry>>;

/// The decoders of one command.
pub(super) struct Parts {
    key_as: Option<Decoder>,
    value_as: Option<Decoder>,
    connect: Connect,
    /// `None` until a record needs it.
    schemas: Option<registry::Decoder>,
}

impl Parts {
    pub(super) fn new(
        key_as: Option<Decoder>,
        value_as: Option<Decoder>,
        connect: Connect,
    ) -> Self {
        Self { key_as, value_as, connect, schemas: None }
    }

    pub(super) fn decoder(&self, part: Part) -> Option<Decoder> {
        if part == Part::Key { self.key_as } else { self.value_as }
    }

    pub(super) fn has_used_schemas(&self) -> bool {
        self.schemas.is_some()
    }

    /// Connects to the registry, unless that has happened.
    pub(super) fn schemas(&mut self) -> Result<&mut registry::Decoder> {
        match &mut self.schemas {
            Some(schemas) => Ok(schemas),
            empty => Ok(empty.insert(registry::Decoder::new((self.connect)()?))),
        }
    }

    /// An error means that the registry is unavailable, and says nothing about the record.
    pub(super) fn decode(&mut self, part: Part, record: &Consumed<'_>) -> Result<Outcome> {
        let Some(data) = part.data(record) else { return Ok(Outcome::Plain) };
        if let Some(decoder) = self.decoder(part) {
            return Ok(match decoder.decode(data) {
                Ok(decoded) => Outcome::Decoded(decoded, None),
                Err(why) => Outcome::Failed(why.to_string()),
            });
        }

        let is_key = part == Part::Key;
        if schema_id(is_key, data, record.headers.iter().copied()).is_none() {
            return Ok(Outcome::Plain);
        }

        let schemas = self.schemas().map_err(|why| {
            let flag = format!("--{}-as", part.name());
            part.failure(
                record,
                &format!("{why}. If it has no schema, name its format with {flag}"),
            )
        })?;
        let decoded = schemas.decode(record.topic, is_key, data, record.headers.iter().copied());
        Ok(match decoded.map_err(|why| part.failure(record, &why.to_string()))? {
            registry::Decoded::Json { id, text } => Outcome::Decoded(Decoded::Json(text), Some(id)),
            registry::Decoded::NoSchema => Outcome::Plain,
            registry::Decoded::UnknownId(why) => Outcome::UnknownId(why),
            registry::Decoded::Failed(why) => Outcome::Failed(why),
        })
    }
}
