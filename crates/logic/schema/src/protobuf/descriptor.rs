//! Reads a `FileDescriptorProto`, which is how most serializers send a schema.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD_NO_PAD;
use prost::Message as _;
use prost_reflect::prost_types::FileDescriptorProto;
use prost_reflect::{Kind, MessageDescriptor, ReflectMessage as _};

use super::limits::{DEPTH_MAX, ELEMENTS_MAX, at_most};
use super::source;
use super::wire::{self, Raw};
use crate::types::InvalidSchema;

/// The number of `uninterpreted_option` in each message of options.
pub(super) const UNINTERPRETED_OPTION: u32 = 999;

/// The bytes of `text`, or `None` if it has characters that only .proto text can have.
pub(super) fn from_base64(text: &str) -> Result<Option<Vec<u8>>, InvalidSchema> {
    let text = text.trim_start_matches('\u{feff}').trim();
    let is_base64 = |byte: u8| byte.is_ascii_alphanumeric() || b"+/=\r\n".contains(&byte);
    if text.is_empty() || text.starts_with('/') || !text.bytes().all(is_base64) {
        return Ok(None);
    }
    let digits = text.replace(['\r', '\n'], "");
    BASE64_STANDARD_NO_PAD.decode(digits.trim_end_matches('=')).map(Some).map_err(invalid)
}

/// The file without its custom options, which cannot be read before its imports are known.
pub(super) fn parse(bytes: &[u8]) -> Result<FileDescriptorProto, InvalidSchema> {
    convert(bytes, &mut |_, mut options| {
        let mut standard = Vec::new();
        while !options.is_empty() {
            let (number, raw) = wire::read(&mut options).map_err(invalid)?;
            if number == UNINTERPRETED_OPTION {
                return Err(invalid("it has options that the compiler did not interpret"));
            }
            wire::write(number, raw, &mut standard);
        }
        Ok(standard)
    })
}

/// Receives the type and the bytes of one part's options, and returns other bytes for them.
type Replace<'a> = dyn FnMut(&MessageDescriptor, &[u8]) -> Result<Vec<u8>, InvalidSchema> + 'a;

/// Decodes a file, with the options that `replace` returns and without comments.
pub(super) fn convert(
    bytes: &[u8],
    replace: &mut Replace<'_>,
) -> Result<FileDescriptorProto, InvalidSchema> {
    let root = FileDescriptorProto::default().descriptor();
    let bytes = Converter { replace, elements: 0 }.part(&root, bytes, 0)?;
    let mut file = FileDescriptorProto::decode(bytes.as_slice()).map_err(invalid)?;
    match file.syntax() {
        "" | "proto2" => file.syntax = None,
        "proto3" => {}
        "editions" => return Err(source::editions_error()),
        _ => return Err(invalid("its syntax is neither proto2 nor proto3")),
    }
    Ok(file)
}

struct Converter<'a, 'b> {
    replace: &'a mut Replace<'b>,
    elements: usize,
}

impl Converter<'_, '_> {
    fn part(
        &mut self,
        part: &MessageDescriptor,
        mut bytes: &[u8],
        depth: usize,
    ) -> Result<Vec<u8>, InvalidSchema> {
        // An enum and its values are two more levels.
        at_most(depth.saturating_sub(2), DEPTH_MAX, "levels of nested messages")?;
        let mut out = Vec::new();
        while !bytes.is_empty() {
            let (number, raw) = wire::read(&mut bytes).map_err(invalid)?;
            let Some(field) = part.get_field(number) else { continue };
            self.elements += usize::from(field.is_list());
            at_most(self.elements, ELEMENTS_MAX, "definitions")?;
            let (Kind::Message(child), Raw::Bytes(content)) = (field.kind(), raw) else {
                wire::write(number, raw, &mut out);
                continue;
            };
            let content = match field.name() {
                "source_code_info" => continue,
                "options" => (self.replace)(&child, content)?,
                _ => self.part(&child, content, depth + 1)?,
            };
            wire::write(number, Raw::Bytes(&content), &mut out);
        }
        Ok(out)
    }
}

/// The error for bytes that are not a descriptor.
pub(super) fn invalid(why: impl std::fmt::Display) -> InvalidSchema {
    InvalidSchema::Malformed(format!(
        "the schema is neither .proto text nor a valid FileDescriptorProto in base64: {why}"
    ))
}
