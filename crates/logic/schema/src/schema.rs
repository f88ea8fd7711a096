//! A parsed schema of any format.

use crate::limits::{TEXT_BYTES_MAX, TOTAL_BYTES_MAX};
use crate::types::{DataError, Direction, Format, Import, Incompatibility, InvalidSchema};
use crate::{avro, json, memory, protobuf};

/// A valid schema, with everything that it imports.
#[derive(Debug)]
pub struct Schema(Parsed);

#[derive(Debug)]
enum Parsed {
    Avro(Box<avro::AvroSchema>),
    Protobuf(Box<protobuf::ProtobufSchema>),
    Json(Box<json::JsonSchema>),
}

/// Evaluates the same expression for each format.
macro_rules! each_format {
    ($parsed:expr, $schema:ident => $result:expr) => {
        match $parsed {
            Parsed::Avro($schema) => $result,
            Parsed::Protobuf($schema) => $result,
            Parsed::Json($schema) => $result,
        }
    };
}

impl Schema {
    /// Parses `text`. `imports` holds each imported schema once, after the ones that it imports.
    /// A Protobuf text may also be a `FileDescriptorProto` in base64.
    pub fn parse(
        format: Format,
        text: &str,
        imports: &[Import<'_>],
    ) -> Result<Self, InvalidSchema> {
        let total = text.len() + imports.iter().map(|import| import.text.len()).sum::<usize>();
        for (what, size, limit) in [
            ("the schema has", text.len(), TEXT_BYTES_MAX),
            ("the schema and its references have", total, TOTAL_BYTES_MAX),
        ] {
            if size > limit {
                let why = format!("{what} {size} bytes, and the limit is {limit}");
                return Err(InvalidSchema::TooLarge(why));
            }
        }
        memory::reserve(format, imports.iter().map(|import| import.text).chain([text]))?;
        // Editors on Windows start a file with a byte order mark.
        let text = text.trim_start_matches('\u{feff}');
        Ok(Self(match format {
            Format::Avro => Parsed::Avro(avro::AvroSchema::parse(text, imports)?.into()),
            Format::Protobuf => {
                Parsed::Protobuf(protobuf::ProtobufSchema::parse(text, imports)?.into())
            }
            Format::Json => Parsed::Json(json::JsonSchema::parse(text, imports)?.into()),
        }))
    }

    /// The format.
    pub const fn format(&self) -> Format {
        match self.0 {
            Parsed::Avro(_) => Format::Avro,
            Parsed::Protobuf(_) => Format::Protobuf,
            Parsed::Json(_) => Format::Json,
        }
    }

    /// The text that the registry stores and returns. Parsing it again gives the same text.
    pub fn text(&self) -> String {
        each_format!(&self.0, schema => schema.text())
    }

    /// A text that is equal for two spellings of one schema. It ignores whitespace and other
    /// notation, and the order of keys in a JSON Schema, but not documentation, defaults or other
    /// order.
    pub fn identity(&self) -> String {
        match &self.0 {
            Parsed::Protobuf(schema) => schema.identity(),
            Parsed::Avro(schema) => schema.text(),
            // Karapace stores JSON with sorted keys, and applications must find their schemas
            // there.
            Parsed::Json(schema) => schema.normalized(),
        }
    }

    /// The text that the registry stores for `normalize=true`. It also ignores order that has no
    /// meaning. It is its own normalized text, and its own identity.
    pub fn normalized(&self) -> String {
        each_format!(&self.0, schema => schema.normalized())
    }

    /// The text with line breaks and indentation, for people and for a diff.
    pub fn readable(&self) -> String {
        each_format!(&self.0, schema => schema.readable())
    }

    /// The `FileDescriptorProto` in base64, for `format=serialized`. Only Protobuf has one.
    pub fn serialized(&self) -> Option<String> {
        match &self.0 {
            Parsed::Protobuf(schema) => Some(schema.serialized()),
            Parsed::Avro(_) | Parsed::Json(_) => None,
        }
    }

    /// Every reason why this schema cannot follow `old` in `direction`. None means compatible.
    pub fn incompatibilities(&self, old: &Self, direction: Direction) -> Vec<Incompatibility> {
        match (&self.0, &old.0) {
            (Parsed::Avro(new), Parsed::Avro(old)) => new.incompatibilities(old, direction),
            (Parsed::Protobuf(new), Parsed::Protobuf(old)) => new.incompatibilities(old, direction),
            (Parsed::Json(new), Parsed::Json(old)) => new.incompatibilities(old, direction),
            _ => {
                let (new, old) = (self.format().name(), old.format().name());
                let reason = format!(
                    "the new schema is {new}, but the old one is {old}. Use another subject, or \
                     set the compatibility level to NONE"
                );
                vec![Incompatibility { path: "schemaType".to_owned(), reason }]
            }
        }
    }

    /// Like [`Self::incompatibilities`], for Confluent's `compatibilityPolicy` LENIENT. A JSON
    /// Schema may then add a property to an open content model, and remove one from a closed
    /// model. The policy has no effect on the other formats.
    pub fn lenient_incompatibilities(
        &self,
        old: &Self,
        direction: Direction,
    ) -> Vec<Incompatibility> {
        match (&self.0, &old.0) {
            (Parsed::Json(new), Parsed::Json(old)) => new.lenient_incompatibilities(old, direction),
            _ => self.incompatibilities(old, direction),
        }
    }

    /// Converts a record's data to one line of JSON. `data` is what follows the schema id, so for
    /// Protobuf it starts with the message indexes.
    pub fn decode(&self, data: &[u8]) -> Result<String, DataError> {
        each_format!(&self.0, schema => schema.decode(data))
    }

    /// The full name of the Protobuf message that the indexes at the start of `data` select.
    pub fn message_of(&self, data: &[u8]) -> Option<String> {
        match &self.0 {
            Parsed::Protobuf(schema) => schema.message_of(data),
            Parsed::Avro(_) | Parsed::Json(_) => None,
        }
    }

    /// Like [`Self::encode`], for the JSON of Confluent's REST Proxy. For Avro, that is Avro's JSON
    /// encoding, in which a decimal in quotes is a string of its bytes.
    pub fn encode_standard(&self, json: &str) -> Result<Vec<u8>, DataError> {
        match &self.0 {
            Parsed::Avro(schema) => schema.encode_avro_json(json),
            Parsed::Protobuf(_) | Parsed::Json(_) => self.encode(json, None),
        }
    }

    /// Converts JSON to the data that follows the schema id. It accepts what [`Self::decode`]
    /// returns. `message` selects a Protobuf message other than the file's first one.
    pub fn encode(&self, json: &str, message: Option<&str>) -> Result<Vec<u8>, DataError> {
        match (&self.0, message) {
            (Parsed::Protobuf(schema), _) => schema.encode(json, message),
            (Parsed::Avro(schema), None) => schema.encode(json),
            (Parsed::Json(schema), None) => schema.encode(json),
            (_, Some(_)) => Err(DataError("only a Protobuf schema has messages".to_owned())),
        }
    }
}
