//! Converts keys and values that name a schema to JSON, with a bounded cache of schemas.

use std::collections::HashMap;

use gofka_schema::Schema;
use gofka_schema::framing::{self, SchemaId};

use super::client::Registry;
use super::references::guid_text;
use super::types::{RegistryError, one_line};

/// The cache is emptied when it has this many ids, or schemas with this much text.
const IDS_MAX: usize = 10_000;
const TEXT_BYTES_MAX: usize = 16 << 20;

/// The result for one key or value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Decoded {
    /// The data as one line of JSON, and the schema that it was written with.
    Json { id: SchemaId, text: String },
    /// The data has no schema id.
    NoSchema,
    /// The registry has no such schema, or does not show it to this user. Other binary data, such
    /// as a number, can look as if it had a schema id.
    UnknownId(String),
    /// The data does not match its schema, or the schema cannot be parsed.
    Failed(String),
}

/// Decodes records. It requests each schema once, and also remembers the ids that have none.
pub struct Decoder {
    registry: Registry,
    /// By id, topic, and whether the data is a key.
    schemas: HashMap<(SchemaId, String, bool), Result<Schema, Decoded>>,
    text_bytes: usize,
}

impl Decoder {
    pub fn new(registry: Registry) -> Self {
        Self { registry, schemas: HashMap::new(), text_bytes: 0 }
    }

    /// Decodes the key or the value of a record that has these headers. An error means that the
    /// registry is unavailable or has rejected the user, and says nothing about the record.
    pub fn decode<'a>(
        &mut self,
        topic: &str,
        is_key: bool,
        data: &[u8],
        headers: impl Iterator<Item = (&'a [u8], Option<&'a [u8]>)>,
    ) -> Result<Decoded, RegistryError> {
        let joined;
        let (id, data) = match framing::find_header(is_key, headers).map(framing::split) {
            Some(Some((id, indexes))) => {
                joined = [indexes, data].concat();
                (id, joined.as_slice())
            }
            Some(None) => {
                let name = framing::header_name(is_key);
                return Ok(Decoded::Failed(format!("the header {name} holds no schema id")));
            }
            None => match framing::split(data) {
                // Ids start at 1, and small numbers start with zero bytes.
                None | Some((SchemaId::Id(..=0), _)) => return Ok(Decoded::NoSchema),
                Some(found) => found,
            },
        };
        let key = (id, topic.to_owned(), is_key);
        if !self.schemas.contains_key(&key) {
            let schema = self.fetch(id, topic, is_key)?;
            self.schemas.insert(key.clone(), schema);
        }
        Ok(match self.schemas[&key].as_ref().map(|schema| schema.decode(data)) {
            Ok(Ok(text)) => Decoded::Json { id, text },
            Ok(Err(why)) => {
                Decoded::Failed(format!("it does not match {}: {}", name(id), one_line(&why.0)))
            }
            Err(remembered) => remembered.clone(),
        })
    }

    fn fetch(
        &mut self,
        id: SchemaId,
        topic: &str,
        is_key: bool,
    ) -> Result<Result<Schema, Decoded>, RegistryError> {
        if self.schemas.len() >= IDS_MAX || self.text_bytes >= TEXT_BYTES_MAX {
            self.schemas.clear();
            self.text_bytes = 0;
        }
        let unusable = |error: &RegistryError| format!("{} is not available: {error}", name(id));
        match self.registry.schema(id, topic, is_key) {
            Ok(found) => {
                self.text_bytes += found.text_bytes;
                Ok(Ok(found.schema))
            }
            Err(error @ RegistryError::Invalid(_)) => Ok(Err(Decoded::Failed(unusable(&error)))),
            // Older registries have no route for GUIDs.
            Err(error)
                if error.is_not_found()
                    || error.status() == Some(403)
                    || (error.status() == Some(404) && matches!(id, SchemaId::Guid(_))) =>
            {
                Ok(Err(Decoded::UnknownId(unusable(&error))))
            }
            Err(error) => Err(error),
        }
    }
}

/// The id that a [`Decoder`] would look up. A malformed header gives the id 0.
pub fn schema_id<'a>(
    is_key: bool,
    data: &[u8],
    headers: impl Iterator<Item = (&'a [u8], Option<&'a [u8]>)>,
) -> Option<SchemaId> {
    match framing::find_header(is_key, headers) {
        Some(header) => Some(framing::split(header).map_or(SchemaId::Id(0), |(id, _)| id)),
        None => Some(framing::split(data)?.0).filter(|id| !matches!(id, SchemaId::Id(..=0))),
    }
}

fn name(id: SchemaId) -> String {
    match id {
        SchemaId::Id(id) => format!("schema {id}"),
        SchemaId::Guid(guid) => format!("schema {}", guid_text(guid)),
    }
}
