//! Protocol Buffers schemas, as .proto text or as a `FileDescriptorProto` in base64.
//!
//! `protox` parses text and `prost-reflect` resolves names and options. A descriptor is printed as
//! text first, so both forms pass the same checks and have the same identity.
//!
//! **Invariant:** no form of a schema changes the position of a message among its siblings, because
//! records name their message by these positions.

mod aggregate;
mod builtin;
mod check;
mod compatibility;
mod decode;
mod descriptor;
mod encode;
mod failure;
mod indexes;
mod layout;
mod limits;
mod link;
mod literal;
mod member;
mod normalize;
mod options;
mod print;
mod source;
mod visit;
mod wire;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use prost_reflect::FileDescriptor;
use prost_reflect::prost_types::FileDescriptorProto;

use self::link::Linker;
use crate::types::{DataError, Direction, Import, Incompatibility, InvalidSchema};

/// A valid .proto file, with the files that it imports.
#[derive(Debug)]
pub(crate) struct ProtobufSchema {
    /// The resolved types, without the options that have no effect on data.
    file: FileDescriptor,
    /// The file with fully qualified names, and with one spelling of each option.
    canonical: FileDescriptorProto,
    text: String,
    serialized: Vec<u8>,
}

impl ProtobufSchema {
    pub(crate) fn parse(text: &str, imports: &[Import<'_>]) -> Result<Self, InvalidSchema> {
        let mut linker = Linker::new(imports);
        let mut written = match descriptor::from_base64(text)? {
            None => source::parse(text)?,
            Some(bytes) => {
                let types = linker.link_types(&descriptor::parse(&bytes)?)?;
                let printed = print::file(&options::spell_out(&bytes, types.parent_pool())?);
                limits::check_printed(printed.len())?;
                source::parse(&printed)?
            }
        };
        aggregate::format_all(&mut written)?;
        let file = linker.link_types(&written)?;
        let serialized = linker.link_options(&written)?;
        limits::check_printed(serialized.len())?;
        let canonical = options::spell_out(&serialized, file.parent_pool())?;
        let text = print::file(&written);
        // The registry parses these texts again, so they have to be within the limits too.
        for printed in [&text, &print::file(&canonical)] {
            limits::check_printed(printed.len())?;
            source::without_comments(printed)?;
        }
        Ok(Self { file, canonical, text, serialized })
    }

    pub(crate) fn text(&self) -> String {
        self.text.clone()
    }

    pub(crate) fn readable(&self) -> String {
        self.text()
    }

    pub(crate) fn identity(&self) -> String {
        print::file(&self.canonical)
    }

    pub(crate) fn normalized(&self) -> String {
        print::file(&normalize::sorted(self.canonical.clone()))
    }

    pub(crate) fn serialized(&self) -> String {
        BASE64_STANDARD.encode(&self.serialized)
    }

    pub(crate) fn incompatibilities(
        &self,
        old: &Self,
        direction: Direction,
    ) -> Vec<Incompatibility> {
        compatibility::compare(&self.file, &old.file, direction)
    }

    pub(crate) fn decode(&self, data: &[u8]) -> Result<String, DataError> {
        match indexes::read(&self.file, data) {
            Ok((message, data)) => decode::to_json(&message, data),
            // The KafkaJS serializer writes no indexes. Its data starts with a field's tag, which
            // is at least 8.
            Err(error) if data.first().is_none_or(|&byte| byte >= 8) => {
                decode::to_json(&indexes::find(&self.file, None)?, data).map_err(|_| error)
            }
            Err(error) => Err(error),
        }
    }

    pub(crate) fn message_of(&self, data: &[u8]) -> Option<String> {
        let (message, _) = indexes::read(&self.file, data).ok()?;
        Some(message.full_name().to_owned())
    }

    pub(crate) fn encode(&self, json: &str, message: Option<&str>) -> Result<Vec<u8>, DataError> {
        let message = indexes::find(&self.file, message)?;
        Ok([indexes::write(&message), encode::from_json(&message, json)?].concat())
    }
}
