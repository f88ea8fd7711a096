//! Reads lengths, tags and bytes for `field.rs`, in the classic or the compact form.
//!
//! After a failure, a reader returns zeros, so that no field has to return an error. It allocates
//! only for bytes that are present, never according to a count.

use bytes::{Buf, Bytes};

use super::field::Framing;

/// A message that is being read.
pub struct Reader {
    /// Its version.
    pub version: i16,
    pub(super) flexible: bool,
    pub(super) rest: Bytes,
    pub(super) failed: bool,
}

impl Reader {
    pub(super) fn fail(&mut self) {
        self.failed = true;
        self.rest.clear();
    }

    #[inline(never)]
    pub(super) fn array<const N: usize>(&mut self) -> [u8; N] {
        let mut bytes = [0; N];
        if self.rest.try_copy_to_slice(&mut bytes).is_err() {
            self.fail();
        }
        bytes
    }

    fn varint(&mut self) -> u32 {
        let Ok((value, size)) = crate::grammar::read_varint(&self.rest) else {
            self.fail();
            return 0;
        };
        self.rest.advance(size);
        value
    }

    /// No length and no count is larger than the number of bytes that follow.
    fn possible(&mut self, length: i64) -> usize {
        let length = usize::try_from(length).ok().filter(|length| *length <= self.rest.len());
        length.unwrap_or_else(|| {
            self.fail();
            0
        })
    }

    pub(super) fn length(&mut self, framing: Framing) -> usize {
        let length = match framing {
            _ if self.flexible => i64::from(self.varint()) - 1,
            Framing::Short => i16::from_be_bytes(self.array()).into(),
            _ => i32::from_be_bytes(self.array()).into(),
        };
        self.possible(length)
    }

    pub(super) fn run(&mut self, framing: Framing) -> Bytes {
        let length = self.length(framing);
        self.rest.split_to(length)
    }

    /// Takes a null, if that is what comes; else leaves the value to be read.
    pub(super) fn is_null(&mut self, framing: Framing) -> bool {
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
