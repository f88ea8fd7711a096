//! How each type of field is written and read, in the classic and the compact form (KIP-482).
//!
//! Called by what `messages!` makes. A reader notes that it has failed and gives zeros from then
//! on, so that no field has an error to pass up; it allocates for what is there, not for what a
//! count claims.

use anyhow::{bail, ensure};
use bytes::{Buf, BufMut, Bytes, BytesMut};
use kafka_protocol::messages::{BrokerId, GroupId, ProducerId, TopicName, TransactionalId};
use kafka_protocol::protocol::{Message, StrBytes, VersionRange};
use uuid::Uuid;

use crate::Part;

/// Most messages fit into this.
const FIRST_BYTES: usize = 256;

/// What stands before a value, and so how its null is written.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Framing {
    /// Nothing; it is never null.
    Fixed,
    /// A length, of two bytes in the classic form.
    Short,
    /// A length or count, of four bytes in the classic form.
    Long,
    /// Where it may be null, a byte that says whether it is.
    Structure,
}

/// A type that fields can have.
pub trait Field: Default {
    /// What stands before it.
    const FRAMING: Framing;
    /// Appends it.
    fn write(&self, out: &mut Writer);
    /// Replaces it by what comes next.
    fn read(&mut self, input: &mut Reader);
    /// Gives everything that `version` has a value of its own.
    #[cfg(test)]
    fn fill(&mut self, version: i16, count: &mut u8);
}

/// A field whose type does not matter.
pub trait Written {
    /// Appends it.
    fn write_to(&self, out: &mut Writer);
}

impl<T: Field> Written for T {
    fn write_to(&self, out: &mut Writer) {
        self.write(out);
    }
}

/// A request or a response.
pub trait Body: Field + Message {
    /// The first version with compact lengths and tagged fields.
    const FLEXIBLE_FROM: i16;

    /// The whole message, in the buffer that it was written to.
    fn encoded(&self, version: i16) -> anyhow::Result<Bytes> {
        encode(self, version, Self::VERSIONS, Self::FLEXIBLE_FROM)
    }

    /// The message in pieces, of which its [`Records`] are some.
    fn parts(&self, version: i16) -> Vec<Part> {
        Writer::of(self, version, version >= Self::FLEXIBLE_FROM).into_parts()
    }
}

/// Record batches, in memory or in files.
#[derive(Clone, Debug, Default)]
pub struct Records(pub Vec<Part>);

/// All bytes of a tagged field as they are, if it is there; they may be none.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Raw(pub Option<Bytes>);

/// Ranges of files are like nothing.
impl PartialEq for Records {
    fn eq(&self, other: &Self) -> bool {
        joined(&self.0).is_some_and(|bytes| Some(bytes) == joined(&other.0))
    }
}

/// The parts as one, if all are in memory.
fn joined(parts: &[Part]) -> Option<Bytes> {
    if let [Part::Bytes(only)] = parts {
        return Some(only.clone());
    }
    let mut all = BytesMut::new();
    for part in parts {
        let Part::Bytes(bytes) = part else { return None };
        all.put_slice(bytes);
    }
    Some(all.freeze())
}

fn check_version(version: i16, versions: VersionRange) -> anyhow::Result<()> {
    ensure!((versions.min..=versions.max).contains(&version), "it has no version {version}");
    Ok(())
}

/// A whole message.
pub(super) fn encode(
    body: &dyn Written,
    version: i16,
    versions: VersionRange,
    flexible_from: i16,
) -> anyhow::Result<Bytes> {
    check_version(version, versions)?;
    let out = Writer::of(body, version, version >= flexible_from);
    ensure!(!out.failed, "a string is too long");
    let Some(bytes) = joined(&out.into_parts()) else { bail!("its records are in a file") };
    Ok(bytes)
}

/// Has a whole message `read` from `bytes`, and gives the number of them that it took.
pub(super) fn decode(
    read: &mut dyn FnMut(&mut Reader),
    bytes: Bytes,
    version: i16,
    versions: VersionRange,
    flexible_from: i16,
) -> anyhow::Result<usize> {
    check_version(version, versions)?;
    let all = bytes.len();
    let flexible = version >= flexible_from;
    let mut input = Reader { version, flexible, rest: bytes, failed: false };
    read(&mut input);
    ensure!(!input.failed, "it ends early, or has a null or a string that cannot be");
    Ok(all - input.rest.len())
}

/// A message that is being written.
pub struct Writer {
    /// Its version.
    pub version: i16,
    flexible: bool,
    /// What is before `buffer`, up to the end of the last records.
    parts: Vec<Part>,
    buffer: BytesMut,
    failed: bool,
}

impl Writer {
    fn of(value: &dyn Written, version: i16, flexible: bool) -> Self {
        let buffer = BytesMut::with_capacity(FIRST_BYTES);
        let mut out = Self { version, flexible, parts: Vec::new(), buffer, failed: false };
        value.write_to(&mut out);
        out
    }

    fn into_parts(mut self) -> Vec<Part> {
        self.parts.push(self.buffer.freeze().into());
        self.parts
    }

    #[inline(never)]
    fn bytes(&mut self, bytes: &[u8]) {
        self.buffer.put_slice(bytes);
    }

    fn varint(&mut self, mut value: usize) {
        while value >= 0x80 {
            self.bytes(&[value as u8 | 0x80]);
            value >>= 7;
        }
        self.bytes(&[value as u8]);
    }

    /// `None` is null.
    fn length(&mut self, framing: Framing, length: Option<usize>) {
        let signed = length.map_or(-1, |length| length as i32);
        self.failed |= framing == Framing::Short && signed > i16::MAX.into();
        match framing {
            Framing::Structure => self.bytes(&[signed as u8]),
            _ if self.flexible => self.varint(length.map_or(0, |length| length + 1)),
            Framing::Short => self.bytes(&(signed as i16).to_be_bytes()),
            _ => self.bytes(&signed.to_be_bytes()),
        }
    }

    /// The end of a structure: those of its tagged fields that differ from their defaults.
    pub fn tagged(&mut self, fields: &[(i32, &dyn Written)]) {
        if !self.flexible {
            return;
        }
        self.varint(fields.len());
        for (tag, field) in fields {
            let value = Self::of(*field, self.version, true);
            self.failed |= value.failed || !value.parts.is_empty();
            self.varint(*tag as usize);
            self.varint(value.buffer.len());
            self.bytes(&value.buffer);
        }
    }
}

/// A message that is being read.
pub struct Reader {
    /// Its version.
    pub version: i16,
    flexible: bool,
    rest: Bytes,
    failed: bool,
}

impl Reader {
    fn fail(&mut self) {
        self.failed = true;
        self.rest.clear();
    }

    #[inline(never)]
    fn array<const N: usize>(&mut self) -> [u8; N] {
        let mut bytes = [0; N];
        if self.rest.try_copy_to_slice(&mut bytes).is_err() {
            self.fail();
        }
        bytes
    }

    fn varint(&mut self) -> u32 {
        let mut value = 0;
        for index in 0..5 {
            let [byte] = self.array();
            value |= u32::from(byte & 0x7f) << (7 * index);
            if byte & 0x80 == 0 {
                return value;
            }
        }
        self.fail();
        0
    }

    /// No length and no count is larger than the number of bytes that follow.
    fn possible(&mut self, length: i64) -> usize {
        let length = usize::try_from(length).ok().filter(|length| *length <= self.rest.len());
        length.unwrap_or_else(|| {
            self.fail();
            0
        })
    }

    fn length(&mut self, framing: Framing) -> usize {
        let length = match framing {
            _ if self.flexible => i64::from(self.varint()) - 1,
            Framing::Short => i16::from_be_bytes(self.array()).into(),
            _ => i32::from_be_bytes(self.array()).into(),
        };
        self.possible(length)
    }

    fn run(&mut self, framing: Framing) -> Bytes {
        let length = self.length(framing);
        self.rest.split_to(length)
    }

    /// Takes a null, if that is what comes; else leaves the value to be read.
    fn is_null(&mut self, framing: Framing) -> bool {
        let before = self.rest.clone();
        let is_null = match framing {
            Framing::Structure => return i8::from_be_bytes(self.array()) < 0,
            _ if self.flexible => self.varint() == 0,
            Framing::Short => i16::from_be_bytes(self.array()) == -1,
            _ => i32::from_be_bytes(self.array()) == -1,
        };
        if !is_null && !self.failed {
            self.rest = before;
        }
        is_null
    }

    /// The end of a structure: `read` gets each tag, and the bytes of its field.
    pub fn tagged(&mut self, read: &mut dyn FnMut(i32, &mut Self)) {
        if !self.flexible {
            return;
        }
        let count = self.varint();
        for _ in 0..self.possible(count.into()) {
            let (tag, size) = (self.varint(), self.varint());
            let size = self.possible(size.into());
            let mut field = Self { rest: self.rest.split_to(size), ..*self };
            read(tag as i32, &mut field);
            if field.failed {
                return self.fail();
            }
        }
    }
}

macro_rules! numbers {
    ($($number:ty)*) => {$(
        impl Field for $number {
            const FRAMING: Framing = Framing::Fixed;

            fn write(&self, out: &mut Writer) {
                out.bytes(&self.to_be_bytes());
            }

            fn read(&mut self, input: &mut Reader) {
                *self = Self::from_be_bytes(input.array());
            }

            #[cfg(test)]
            fn fill(&mut self, _: i16, count: &mut u8) {
                *count = *count % 127 + 1;
                *self = Self::from_be_bytes([*count; _]);
            }
        }
    )*};
}

numbers!(i8 i16 u16 i32 i64 u128);

/// Types that are written as another one is.
macro_rules! written_as {
    ($($outer:ty: $inner:ty, $unwrap:expr, $wrap:expr;)*) => {$(
        impl Field for $outer {
            const FRAMING: Framing = <$inner>::FRAMING;

            fn write(&self, out: &mut Writer) {
                ($unwrap)(self).write(out);
            }

            fn read(&mut self, input: &mut Reader) {
                let mut inner = <$inner>::default();
                inner.read(input);
                *self = ($wrap)(inner);
            }

            #[cfg(test)]
            fn fill(&mut self, version: i16, count: &mut u8) {
                let mut inner = <$inner>::default();
                inner.fill(version, count);
                *self = ($wrap)(inner);
            }
        }
    )*};
}

written_as! {
    bool: i8, |flag: &bool| i8::from(*flag), |byte| byte != 0;
    Uuid: u128, Uuid::as_u128, Uuid::from_u128;
    BrokerId: i32, std::ops::Deref::deref, BrokerId;
    ProducerId: i64, std::ops::Deref::deref, ProducerId;
    GroupId: StrBytes, std::ops::Deref::deref, GroupId;
    TopicName: StrBytes, std::ops::Deref::deref, TopicName;
    TransactionalId: StrBytes, std::ops::Deref::deref, TransactionalId;
}

impl Field for StrBytes {
    const FRAMING: Framing = Framing::Short;

    fn write(&self, out: &mut Writer) {
        out.length(Self::FRAMING, Some(self.len()));
        out.bytes(self.as_bytes());
    }

    fn read(&mut self, input: &mut Reader) {
        match Self::from_utf8(input.run(Self::FRAMING)) {
            Ok(text) => *self = text,
            Err(_) => input.fail(),
        }
    }

    #[cfg(test)]
    fn fill(&mut self, _: i16, count: &mut u8) {
        *count = *count % 127 + 1;
        *self = format!("text {count}").into();
    }
}

impl Field for Bytes {
    const FRAMING: Framing = Framing::Long;

    fn write(&self, out: &mut Writer) {
        out.length(Self::FRAMING, Some(self.len()));
        out.bytes(self);
    }

    fn read(&mut self, input: &mut Reader) {
        *self = input.run(Self::FRAMING);
    }

    #[cfg(test)]
    fn fill(&mut self, _: i16, count: &mut u8) {
        *self = vec![*count; 200].into();
    }
}

impl Field for Raw {
    const FRAMING: Framing = Framing::Fixed;

    fn write(&self, out: &mut Writer) {
        out.bytes(self.0.as_deref().unwrap_or_default());
    }

    fn read(&mut self, input: &mut Reader) {
        self.0 = Some(std::mem::take(&mut input.rest));
    }

    #[cfg(test)]
    fn fill(&mut self, _: i16, count: &mut u8) {
        self.0 = Some(vec![*count; 3].into());
    }
}

impl Field for Records {
    const FRAMING: Framing = Framing::Long;

    fn write(&self, out: &mut Writer) {
        let length = self.0.iter().map(Part::len).sum();
        out.length(Self::FRAMING, Some(length));
        if length > 0 {
            out.parts.push(out.buffer.split().freeze().into());
            out.parts.extend(self.0.iter().filter(|part| !part.is_empty()).cloned());
        }
    }

    fn read(&mut self, input: &mut Reader) {
        self.0 = vec![input.run(Self::FRAMING).into()];
    }

    #[cfg(test)]
    fn fill(&mut self, _: i16, count: &mut u8) {
        self.0 = vec![Bytes::from(vec![*count; 100]).into(); 2];
    }
}

impl<T: Field> Field for Vec<T> {
    const FRAMING: Framing = Framing::Long;

    fn write(&self, out: &mut Writer) {
        out.length(Self::FRAMING, Some(self.len()));
        for element in self {
            element.write(out);
        }
    }

    fn read(&mut self, input: &mut Reader) {
        self.clear();
        for _ in 0..input.length(Self::FRAMING) {
            let mut element = T::default();
            element.read(input);
            if input.failed {
                return;
            }
            // Most lists have one element; a first push would take room for four.
            self.reserve_exact(usize::from(self.is_empty()));
            self.push(element);
        }
    }

    #[cfg(test)]
    fn fill(&mut self, version: i16, count: &mut u8) {
        self.resize_with(2, T::default);
        for element in self {
            element.fill(version, count);
        }
    }
}

impl<T: Field> Field for Option<T> {
    const FRAMING: Framing = {
        assert!(!matches!(T::FRAMING, Framing::Fixed), "numbers and ids have no null");
        T::FRAMING
    };

    fn write(&self, out: &mut Writer) {
        let Some(value) = self else { return out.length(Self::FRAMING, None) };
        if Self::FRAMING == Framing::Structure {
            out.length(Self::FRAMING, Some(1));
        }
        value.write(out);
    }

    fn read(&mut self, input: &mut Reader) {
        *self = None;
        if !input.is_null(Self::FRAMING) {
            self.insert(T::default()).read(input);
        }
    }

    #[cfg(test)]
    fn fill(&mut self, version: i16, count: &mut u8) {
        self.insert(T::default()).fill(version, count);
    }
}
