//! How each type of field is written and read, in the classic and the compact form (KIP-482).

use anyhow::{bail, ensure};
use bytes::{BufMut, Bytes, BytesMut};
use kafka_protocol::messages::{BrokerId, GroupId, ProducerId, TopicName, TransactionalId};
use kafka_protocol::protocol::{Message, StrBytes, VersionRange};
use uuid::Uuid;

pub(super) use super::reader::Reader;
pub(super) use super::writer::Writer;
use crate::Part;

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
    ensure!(
        (versions.min..=versions.max).contains(&version),
        "version {version} of the message is not supported"
    );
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
    let Some(bytes) = joined(&out.into_parts()) else {
        bail!("the records of the message are in a file, not in memory")
    };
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
    ensure!(!input.failed, "the message is truncated, or has an invalid null or string");
    Ok(all - input.rest.len())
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
