//! Walks a body along its grammar, and compares every count and length with the remaining bytes.
//!
//! Nothing here allocates, and recursion is only as deep as the grammar.

use super::limits::{Limits, SMALL};
use super::program::{Field, Program, Shape, Structure, Tagged};

/// Why a body is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    #[error("the request is truncated")]
    Truncated,
    #[error("a length or count is negative, or exceeds the remaining bytes")]
    Length,
    #[error("a non-nullable field is null")]
    Null,
    #[error("a variable-length number is longer than five bytes")]
    Varint,
    #[error("a tagged field is unknown in this version or has the wrong size")]
    Tag,
    #[error("the request has too many unknown tagged fields")]
    UnknownTags,
    #[error("the request has so many elements that it would use more memory than this API allows")]
    Memory,
    #[error("the API key or version is not supported")]
    Unknown,
}

/// What a string, blob, array, or the tags of a structure take in the decoded message.
const HANDLE_BYTES: usize = 32;
/// What a structure takes beside its fields, with those that its version lacks.
const STRUCTURE_BYTES: usize = 96;
/// A tree's first node, made for a first unknown tag; further ones share it in part.
const UNKNOWN_TAG_BYTES: usize = 512;

/// Walks `body` and estimates the memory of the decoded message and of its handler. Bytes after the
/// last field are left alone, as Kafka does.
pub(super) fn walk(program: &Program, limits: &Limits, body: &[u8]) -> Result<usize, Refusal> {
    let mut walker = Walker::new(body, program.flexible, limits);
    walker.structure(&program.body)?;
    Ok(walker.decoded)
}

/// The size of the tagged fields at the start of `bytes`, which end a flexible header.
pub(crate) fn tagged_fields_size(bytes: &[u8]) -> Result<usize, Refusal> {
    let mut walker = Walker::new(bytes, true, &SMALL);
    walker.tags(&Structure::default())?;
    Ok(bytes.len() - walker.rest.len())
}

struct Walker<'a> {
    rest: &'a [u8],
    flexible: bool,
    limits: &'a Limits,
    unknown_tags: usize,
    decoded: usize,
    /// The strings so far in the enclosing structures, such as a group ID and a topic name.
    name_bytes: usize,
}

impl<'a> Walker<'a> {
    fn new(rest: &'a [u8], flexible: bool, limits: &'a Limits) -> Self {
        Self { rest, flexible, limits, unknown_tags: 0, decoded: 0, name_bytes: 0 }
    }

    fn structure(&mut self, structure: &Structure) -> Result<(), Refusal> {
        self.hold(STRUCTURE_BYTES)?;

        let outer_name_bytes = self.name_bytes;
        for field in &structure.fields {
            self.field(field)?;
        }
        self.name_bytes = outer_name_bytes;

        if self.flexible { self.tags(structure) } else { Ok(()) }
    }

    fn field(&mut self, field: &Field) -> Result<(), Refusal> {
        match &field.shape {
            Shape::Fixed(size) => {
                self.hold(*size)?;
                self.skip(*size)
            }
            Shape::Structure(structure) => {
                if field.nullable {
                    match self.bytes::<1>()? {
                        [0xff] => return self.hold(structure_bytes(structure)),
                        [1] => {}
                        _ => return Err(Refusal::Length),
                    }
                }
                self.structure(structure)
            }
            Shape::Text => {
                let before = self.rest.len();
                self.run(&field.shape, field.nullable)?;
                self.name_bytes += before - self.rest.len();
                Ok(())
            }
            Shape::Blob => self.run(&field.shape, field.nullable),
            Shape::Array(element) => self.array(element, field.nullable),
        }
    }

    fn run(&mut self, shape: &Shape, nullable: bool) -> Result<(), Refusal> {
        let length = self.length(matches!(shape, Shape::Text))?;
        self.hold(HANDLE_BYTES)?;
        match length {
            Some(length) => self.skip(length).map_err(|_| Refusal::Length),
            None if nullable => Ok(()),
            None => Err(Refusal::Null),
        }
    }

    fn array(&mut self, element: &Shape, nullable: bool) -> Result<(), Refusal> {
        self.hold(HANDLE_BYTES)?;
        let Some(count) = self.length(false)? else {
            return if nullable { Ok(()) } else { Err(Refusal::Null) };
        };
        // Every element takes at least one byte; without this a count is only a claim.
        if count > self.rest.len() {
            return Err(Refusal::Length);
        }
        // An acknowledgement or a producer ID is only copied, and gets no result of its own.
        let element_bytes = match element {
            Shape::Fixed(1 | 8) => self.limits.result_bytes / 8,
            _ => self.limits.result_bytes + self.limits.name_copies * self.name_bytes,
        };
        self.hold(count.saturating_mul(element_bytes))?;

        match element {
            Shape::Fixed(size) => {
                self.hold(count * size)?;
                self.skip(count * size).map_err(|_| Refusal::Length)
            }
            Shape::Structure(structure) => (0..count).try_for_each(|_| self.structure(structure)),
            Shape::Text | Shape::Blob => (0..count).try_for_each(|_| self.run(element, false)),
            Shape::Array(_) => unreachable!("no API has arrays of arrays"),
        }
    }

    fn tags(&mut self, structure: &Structure) -> Result<(), Refusal> {
        for _ in 0..self.varint()? {
            let tag = self.varint()?;
            let size = self.varint()? as usize;
            if structure.refused_tags.contains(&tag) {
                return Err(Refusal::Tag);
            }
            let known = structure.tagged.iter().find(|tagged| tagged.tag == tag);
            if let Some(Tagged { field, .. }) = known {
                let before = self.rest.len();
                self.field(field)?;
                if before - self.rest.len() != size {
                    return Err(Refusal::Tag);
                }
                continue;
            }
            self.unknown_tags += 1;
            if self.unknown_tags > self.limits.unknown_tags_max {
                return Err(Refusal::UnknownTags);
            }
            self.hold(UNKNOWN_TAG_BYTES)?;
            self.skip(size).map_err(|_| Refusal::Length)?;
        }
        Ok(())
    }

    /// A length or count; `None` is null. Before the flexible versions, a string's has two bytes.
    fn length(&mut self, is_string: bool) -> Result<Option<usize>, Refusal> {
        let length = match (self.flexible, is_string) {
            (true, _) => i64::from(self.varint()?) - 1,
            (false, true) => i64::from(i16::from_be_bytes(self.bytes()?)),
            (false, false) => i64::from(i32::from_be_bytes(self.bytes()?)),
        };
        match length {
            -1 => Ok(None),
            length => usize::try_from(length).map(Some).map_err(|_| Refusal::Length),
        }
    }

    fn varint(&mut self) -> Result<u32, Refusal> {
        let (value, size) = super::varint::read(self.rest)?;
        self.rest = &self.rest[size..];
        Ok(value)
    }

    fn bytes<const N: usize>(&mut self) -> Result<[u8; N], Refusal> {
        let (bytes, rest) = self.rest.split_first_chunk::<N>().ok_or(Refusal::Truncated)?;
        self.rest = rest;
        Ok(*bytes)
    }

    fn skip(&mut self, size: usize) -> Result<(), Refusal> {
        self.rest = self.rest.get(size..).ok_or(Refusal::Truncated)?;
        Ok(())
    }

    fn hold(&mut self, bytes: usize) -> Result<(), Refusal> {
        self.decoded = self.decoded.saturating_add(bytes);
        if self.decoded > self.limits.memory_bytes_max { Err(Refusal::Memory) } else { Ok(()) }
    }
}

/// The memory that a structure takes although its bytes are absent.
fn structure_bytes(structure: &Structure) -> usize {
    STRUCTURE_BYTES + HANDLE_BYTES * structure.fields.len()
}
