//! Writes lengths, tags and bytes for `field.rs`, in the classic or the compact form.

use bytes::{BufMut, BytesMut};

use super::field::{Framing, Written};
use crate::Part;

/// Most messages fit into this.
pub(super) const FIRST_BYTES: usize = 256;

/// A message that is being written.
pub struct Writer {
    /// Its version.
    pub version: i16,
    flexible: bool,
    /// What is before `buffer`, up to the end of the last records.
    pub(super) parts: Vec<Part>,
    pub(super) buffer: BytesMut,
    pub(super) failed: bool,
}

impl Writer {
    pub(super) fn of(value: &dyn Written, version: i16, flexible: bool) -> Self {
        let buffer = BytesMut::with_capacity(FIRST_BYTES);
        let mut out = Self { version, flexible, parts: Vec::new(), buffer, failed: false };
        value.write_to(&mut out);
        out
    }

    pub(super) fn into_parts(mut self) -> Vec<Part> {
        self.parts.push(self.buffer.freeze().into());
        self.parts
    }

    #[inline(never)]
    pub(super) fn bytes(&mut self, bytes: &[u8]) {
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
    pub(super) fn length(&mut self, framing: Framing, length: Option<usize>) {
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
