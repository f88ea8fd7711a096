//! Converts a message to Protobuf's JSON mapping, with the field names of the .proto file.
//!
//! The library's conversion is not used, because it has no limit on the depth of `Any` or on the
//! size of the result, writes maps in a random order, and does not name the field in an error.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use prost::Message as _;
use prost_reflect::{Cardinality, DynamicMessage, Kind, MapKey, MessageDescriptor, Value};
use serde::Serialize;

use super::failure::Failure;
use super::member::{self, JsonForm, Member};
use super::wire::{self, Fields, Raw};
use crate::limits::{DECODED_BYTES_MAX, NESTING_MAX};
use crate::types::DataError;

pub(super) fn to_json(message: &MessageDescriptor, data: &[u8]) -> Result<String, DataError> {
    let mut decoder = Decoder::default();
    decoder.message(message, &[Raw::Bytes(data)]).map_err(|failure| failure.in_record(message))?;
    String::from_utf8(decoder.json).map_err(|error| DataError(error.to_string()))
}

#[derive(Default)]
struct Decoder {
    json: Vec<u8>,
    depth: usize,
    /// The fields that were left out. They cost time too, so each counts as one byte.
    absent: usize,
}

impl Decoder {
    fn message(&mut self, message: &MessageDescriptor, parts: &[Raw<'_>]) -> Result<(), Failure> {
        let fields = wire::fields(message, parts)?;
        match JsonForm::of(message) {
            JsonForm::Object => self.nested(*b"{}", |this| this.members(message, &fields)),
            JsonForm::Any => self.nested(*b"{}", |this| this.any(message, &fields)),
            JsonForm::Wrapper => self.only(message, 1, &fields),
            JsonForm::Value => match fields.range(1..=6).next_back() {
                Some((&number, _)) => self.only(message, number, &fields),
                None => self.write(&()),
            },
            JsonForm::Text => {
                let mut value = DynamicMessage::new(message.clone());
                for part in parts {
                    if let Raw::Bytes(bytes) | Raw::Group(bytes) = *part {
                        value.merge(bytes)?;
                    }
                }
                self.write(&value)
            }
        }
    }

    /// Writes one field in place of its message.
    fn only(
        &mut self,
        of: &MessageDescriptor,
        number: u32,
        fields: &Fields,
    ) -> Result<(), Failure> {
        let field = of.get_field(number).ok_or("the message lacks a standard field")?;
        self.member(&Member::Field(field), wire::values(fields, number))
    }

    fn members(&mut self, message: &MessageDescriptor, fields: &Fields) -> Result<(), Failure> {
        let declared = message.descriptor_proto().field.iter();
        let declared = declared.filter_map(|field| message.get_field(field.number() as u32));
        for member in declared.map(Member::Field).chain(message.extensions().map(Member::Extension))
        {
            let raws = wire::values(fields, member.number());
            if raws.is_empty() && member.cardinality() == Cardinality::Required {
                return Err(Failure::from("the required field is missing").in_field(member.name()));
            }
            let is_extension = matches!(member, Member::Extension(_));
            if raws.is_empty() && (member.supports_presence() || is_extension) {
                self.absent += 1;
                continue;
            }
            self.key(member.name())?;
            self.member(&member, raws).map_err(|failure| failure.in_field(member.name()))?;
        }
        Ok(())
    }

    fn member(&mut self, member: &Member, raws: &[Raw<'_>]) -> Result<(), Failure> {
        let kind = member.kind();
        if let Some(entry) = member.map_entry() {
            let kind = entry.map_entry_value_field().kind();
            return self.nested(*b"{}", |this| {
                for (key, raws) in wire::entries(&entry, raws)? {
                    let key = match key {
                        MapKey::String(text) => text,
                        other => Value::from(other).to_string(),
                    };
                    this.key(&key)?;
                    this.value(&kind, &raws).map_err(|failure| failure.in_item(&key))?;
                }
                Ok(())
            });
        }
        if member.cardinality() != Cardinality::Repeated {
            return self.value(&kind, raws);
        }
        self.nested(*b"[]", |this| {
            for (index, item) in wire::items(&kind, raws).enumerate() {
                this.separate();
                this.value(&kind, &[item?]).map_err(|failure| failure.in_item(index))?;
            }
            Ok(())
        })
    }

    fn value(&mut self, kind: &Kind, raws: &[Raw<'_>]) -> Result<(), Failure> {
        if let Kind::Message(message) = kind {
            return self.message(message, raws);
        }
        match wire::scalar(kind, raws)? {
            _ if member::is_null_value(kind) => self.write(&()),
            Value::Bool(value) => self.write(&value),
            Value::I32(number) => self.write(&number),
            Value::U32(number) => self.write(&number),
            Value::F32(number) if number.is_finite() => self.write(&number),
            Value::F64(number) if number.is_finite() => self.write(&number),
            Value::F32(number) => self.write(&non_finite(number.into())),
            Value::F64(number) => self.write(&non_finite(number)),
            Value::String(text) => self.write(&text),
            Value::Bytes(bytes) => self.write(&BASE64_STANDARD.encode(bytes)),
            Value::EnumNumber(number) => match kind.as_enum().and_then(|e| e.get_value(number)) {
                Some(value) => self.write(&value.name()),
                None => self.write(&number),
            },
            // A 64-bit integer is a string, because many JSON parsers would round it.
            other => self.write(&other.to_string()),
        }
    }

    /// An `Any` whose type the schema does not know has its bytes in `value`.
    fn any(&mut self, any: &MessageDescriptor, fields: &Fields) -> Result<(), Failure> {
        let url = wire::scalar(&Kind::String, wire::values(fields, 1))?;
        let url = url.as_str().unwrap_or_default();
        let content = wire::values(fields, 2).last().copied().unwrap_or(Raw::Bytes(&[]));
        if url.is_empty() && matches!(content, Raw::Bytes([])) {
            return Ok(());
        }
        self.key("@type")?;
        self.write(&url)?;
        match member::type_of_any(any, url) {
            Some(message) if JsonForm::of(&message) == JsonForm::Object => {
                self.members(&message, &wire::fields(&message, &[content])?)
            }
            other => {
                self.key("value")?;
                self.value(&other.map_or(Kind::Bytes, Kind::Message), &[content])
            }
        }
    }

    fn nested(
        &mut self,
        [open, close]: [u8; 2],
        content: impl FnOnce(&mut Self) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        self.depth += 1;
        if self.depth > NESTING_MAX {
            return Err(format!("the data exceeds the limit of {NESTING_MAX} levels").into());
        }
        self.json.push(open);
        content(self)?;
        self.json.push(close);
        self.depth -= 1;
        self.check_size()
    }

    fn key(&mut self, name: &str) -> Result<(), Failure> {
        self.separate();
        self.write(&name)?;
        self.json.push(b':');
        Ok(())
    }

    fn separate(&mut self) {
        if !matches!(self.json.last(), Some(b'{' | b'[')) {
            self.json.push(b',');
        }
    }

    fn write(&mut self, value: &impl Serialize) -> Result<(), Failure> {
        serde_json::to_writer(&mut self.json, value)?;
        self.check_size()
    }

    fn check_size(&self) -> Result<(), Failure> {
        if self.json.len() + self.absent > DECODED_BYTES_MAX {
            return Err(format!("the JSON exceeds the limit of {DECODED_BYTES_MAX} bytes").into());
        }
        Ok(())
    }
}

fn non_finite(number: f64) -> &'static str {
    match number {
        f64::INFINITY => "Infinity",
        f64::NEG_INFINITY => "-Infinity",
        _ => "NaN",
    }
}
