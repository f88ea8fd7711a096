//! Turns the binary options of a descriptor into the one spelling that the printer writes.

use std::collections::HashSet;

use prost::Message as _;
use prost_reflect::prost_types::uninterpreted_option::NamePart;
use prost_reflect::prost_types::{FileDescriptorProto, UninterpretedOption};
use prost_reflect::{Cardinality, DescriptorPool, Kind, MessageDescriptor, Value};

use super::descriptor::{self, UNINTERPRETED_OPTION, invalid};
use super::limits::{DEPTH_MAX, at_most, check_printed};
use super::member::Member;
use super::wire::{self, Raw};
use super::{aggregate, literal};
use crate::types::InvalidSchema;

/// Decodes a descriptor whose types are in `pool`. Its options are in the order of their numbers.
pub(super) fn spell_out(
    bytes: &[u8],
    pool: &DescriptorPool,
) -> Result<FileDescriptorProto, InvalidSchema> {
    let mut speller = Speller { inner_names: inner_names(pool), bytes: 0 };
    descriptor::convert(bytes, &mut |standard, options| {
        let extended = pool.get_message_by_name(standard.full_name());
        speller.options(extended.as_ref().unwrap_or(standard), options)
    })
}

/// The names that can hide a top-level name, as `io.confluent` hides `confluent`.
fn inner_names(pool: &DescriptorPool) -> HashSet<String> {
    let mut names = HashSet::new();
    let mut add = |full_name: &str| names.extend(full_name.split('.').skip(1).map(str::to_owned));
    pool.files().for_each(|file| add(file.package_name()));
    pool.all_messages().for_each(|message| add(message.full_name()));
    pool.all_enums().for_each(|values| add(values.full_name()));
    pool.all_extensions().for_each(|extension| add(extension.full_name()));
    pool.services().for_each(|service| add(service.full_name()));
    names
}

struct Speller {
    inner_names: HashSet<String>,
    /// The size of the text so far. A few bytes can stand for a long name.
    bytes: usize,
}

impl Speller {
    fn options(&mut self, of: &MessageDescriptor, bytes: &[u8]) -> Result<Vec<u8>, InvalidSchema> {
        let mut out = Vec::new();
        for (number, raws) in wire::fields(of, &[Raw::Bytes(bytes)]).map_err(invalid)? {
            let member = find(of, number)?;
            if of.name() == "MessageOptions" && member.name() == "map_entry" {
                for raw in raws {
                    wire::write(number, raw, &mut out);
                }
                continue;
            }
            for value in self.values(&member, &raws, 0)? {
                let mut option = UninterpretedOption::default();
                option.name.push(self.name(&member));
                if let Some(fields) = value.strip_prefix('{').and_then(|v| v.strip_suffix('}')) {
                    option.aggregate_value = Some(aggregate::format(fields)?);
                } else if value == "-inf" {
                    option.double_value = Some(f64::NEG_INFINITY);
                } else {
                    option.identifier_value = Some(value);
                }
                self.count(option.encoded_len() / 2)?;
                wire::write(UNINTERPRETED_OPTION, Raw::Bytes(&option.encode_to_vec()), &mut out);
            }
        }
        Ok(out)
    }

    fn name(&self, member: &Member) -> NamePart {
        let Member::Extension(extension) = member else {
            return NamePart { name_part: member.name().to_owned(), is_extension: false };
        };
        let name = extension.full_name();
        let hidden = name.split('.').next().is_some_and(|first| self.inner_names.contains(first));
        NamePart {
            name_part: format!("{}{name}", if hidden { "." } else { "" }),
            is_extension: true,
        }
    }

    /// One text for each item of a list or a map, or the text of a single value.
    fn values(
        &mut self,
        member: &Member,
        raws: &[Raw<'_>],
        depth: usize,
    ) -> Result<Vec<String>, InvalidSchema> {
        let kind = member.kind();
        let mut texts = Vec::new();
        if let Some(entry) = member.map_entry() {
            let value_kind = entry.map_entry_value_field().kind();
            for (key, raws) in wire::entries(&entry, raws).map_err(invalid)? {
                let key = scalar(&entry.map_entry_key_field().kind(), &key.into());
                let value = self.value(&value_kind, &raws, depth + 1)?;
                texts.push(format!("{{ key {key} value {value} }}"));
            }
        } else if member.cardinality() == Cardinality::Repeated {
            for item in wire::items(&kind, raws) {
                texts.push(self.value(&kind, &[item.map_err(invalid)?], depth)?);
            }
        } else if member.supports_presence()
            || !wire::scalar(&kind, raws).map_err(invalid)?.is_default(&kind)
        {
            texts.push(self.value(&kind, raws, depth)?);
        }
        Ok(texts)
    }

    fn value(
        &mut self,
        kind: &Kind,
        raws: &[Raw<'_>],
        depth: usize,
    ) -> Result<String, InvalidSchema> {
        let Kind::Message(message) = kind else {
            let text = scalar(kind, &wire::scalar(kind, raws).map_err(invalid)?);
            self.count(text.len() / 2 + 1)?;
            return Ok(text);
        };
        at_most(depth, DEPTH_MAX, "levels in the value of an option")?;
        let mut tokens = vec!["{".to_owned()];
        for (number, raws) in wire::fields(message, raws).map_err(invalid)? {
            let member = find(message, number)?;
            let mut values = self.values(&member, &raws, depth + 1)?;
            let kind = member.kind();
            // A repeated message repeats its name, because protobuf.js cannot parse a list of them.
            let is_list = member.cardinality() == Cardinality::Repeated;
            if is_list && kind.as_message().is_none() && !values.is_empty() {
                values = vec![format!("[ {} ]", values.join(" , "))];
            }
            let name = match (&member, &kind) {
                (Member::Field(_), Kind::Message(group)) if member.is_group() => group.name(),
                _ => member.name(),
            };
            for value in values {
                self.count(name.len() / 2)?;
                tokens.extend([name.to_owned(), value]);
            }
        }
        Ok(tokens.join(" ") + " }")
    }

    /// Callers pass half of a size, because a value counts once by itself and once in its option.
    fn count(&mut self, bytes: usize) -> Result<(), InvalidSchema> {
        self.bytes += bytes;
        check_printed(self.bytes)
    }
}

fn find(message: &MessageDescriptor, number: u32) -> Result<Member, InvalidSchema> {
    Member::by_number(message, number).ok_or_else(|| {
        InvalidSchema::Malformed(format!(
            "an option sets field {number} of {}, which no imported file defines. Add a reference \
             to the file that defines it",
            message.full_name()
        ))
    })
}

fn scalar(kind: &Kind, value: &Value) -> String {
    match value {
        Value::String(text) => literal::quote(text.as_bytes()),
        Value::Bytes(bytes) => literal::quote(bytes),
        Value::F32(number) => literal::float(number),
        Value::F64(number) => literal::float(number),
        Value::EnumNumber(number) => kind
            .as_enum()
            .and_then(|values| values.get_value(*number))
            .map_or_else(|| number.to_string(), |value| value.name().to_owned()),
        other => other.to_string(),
    }
}
