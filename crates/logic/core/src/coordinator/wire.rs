//! Kafka's primitive types for the records of coordinators, checked against the bytes that remain.
//!
//! Called by the record layouts of `group`, `txn` and `share`.

use bytes::{BufMut, Bytes, BytesMut};

use crate::ids::{TopicId, Uuid};

/// Why a stored record cannot be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RecordError {
    /// The bytes end before the fields do, or a length is wrong.
    #[error("the record is truncated")]
    Truncated,
    /// A text is not UTF-8.
    #[error("the record contains a string that is not valid UTF-8")]
    NotUtf8,
    /// A version that no Kafka has written yet.
    #[error("the record is of type {record_type} and has the unknown version {version}")]
    UnknownVersion {
        /// The key's type.
        record_type: i16,
        /// The value's version.
        version: i16,
    },
    /// A value that has no meaning.
    #[error("the record contains a number that is not valid for its field")]
    Meaningless,
    /// A record of the schema registry is not the JSON that its type requires.
    #[error("the record is not JSON, or lacks a field")]
    Malformed,
    /// The record has no key.
    #[error("the record has no key")]
    NoKey,
}

/// Writes both encodings; a layout picks the fitting text form.
#[derive(Default)]
pub struct Writer(BytesMut);

impl Writer {
    pub fn i8(&mut self, value: i8) {
        self.0.put_i8(value);
    }

    pub fn i16(&mut self, value: i16) {
        self.0.put_i16(value);
    }

    pub fn i32(&mut self, value: i32) {
        self.0.put_i32(value);
    }

    pub fn i64(&mut self, value: i64) {
        self.0.put_i64(value);
    }

    /// A string with its length. Request parsing keeps strings below the limit of the length field.
    pub fn string(&mut self, value: &str) {
        let length = i16::try_from(value.len()).expect("a text within a request is below 32 KiB");
        self.0.put_i16(length);
        self.0.put_slice(value.as_bytes());
    }

    pub fn unsigned_varint(&mut self, mut value: u32) {
        while value >= 0x80 {
            self.0.put_u8((value & 0x7f) as u8 | 0x80);
            value >>= 7;
        }
        self.0.put_u8(value as u8);
    }

    pub fn compact_string(&mut self, value: &str) {
        let length = u32::try_from(value.len()).expect("a text within a request is short");
        self.unsigned_varint(length + 1);
        self.0.put_slice(value.as_bytes());
    }

    pub fn compact_nullable_string(&mut self, value: Option<&str>) {
        match value {
            Some(value) => self.compact_string(value),
            None => self.unsigned_varint(0),
        }
    }

    /// The length of a compact array, or of compact bytes.
    pub fn compact_length(&mut self, length: usize) {
        self.unsigned_varint(u32::try_from(length).expect("a record is below 2 GiB") + 1);
    }

    pub fn compact_bytes(&mut self, value: &[u8]) {
        self.compact_length(value.len());
        self.0.put_slice(value);
    }

    pub fn topic_id(&mut self, id: TopicId) {
        self.0.put_slice(id.0.as_bytes());
    }

    /// A tagged field: its number, its size, then itself.
    pub fn tagged(&mut self, tag: u32, value: &[u8]) {
        self.unsigned_varint(tag);
        self.unsigned_varint(value.len() as u32);
        self.0.put_slice(value);
    }

    pub fn nullable_string(&mut self, value: Option<&str>) {
        match value {
            Some(value) => self.string(value),
            None => self.0.put_i16(-1),
        }
    }

    pub fn bytes(&mut self, value: &[u8]) {
        let length = i32::try_from(value.len()).expect("bytes within a request are below 2 GiB");
        self.0.put_i32(length);
        self.0.put_slice(value);
    }

    pub fn finish(self) -> Bytes {
        self.0.freeze()
    }
}

/// Reads both encodings; `flexible` selects compact lengths and tagged fields.
pub struct Reader<'a> {
    rest: &'a [u8],
    flexible: bool,
}

impl<'a> Reader<'a> {
    pub fn new(bytes: &'a [u8]) -> Self {
        Self { rest: bytes, flexible: false }
    }

    pub fn set_flexible(&mut self, flexible: bool) {
        self.flexible = flexible;
    }

    fn take(&mut self, count: usize) -> Result<&'a [u8], RecordError> {
        let (head, rest) = self.rest.split_at_checked(count).ok_or(RecordError::Truncated)?;
        self.rest = rest;
        Ok(head)
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], RecordError> {
        let (head, rest) = self.rest.split_first_chunk().ok_or(RecordError::Truncated)?;
        self.rest = rest;
        Ok(*head)
    }

    pub fn i8(&mut self) -> Result<i8, RecordError> {
        self.array().map(i8::from_be_bytes)
    }

    pub fn i16(&mut self) -> Result<i16, RecordError> {
        self.array().map(i16::from_be_bytes)
    }

    pub fn i32(&mut self) -> Result<i32, RecordError> {
        self.array().map(i32::from_be_bytes)
    }

    pub fn i64(&mut self) -> Result<i64, RecordError> {
        self.array().map(i64::from_be_bytes)
    }

    pub fn topic_id(&mut self) -> Result<TopicId, RecordError> {
        self.array().map(|bytes| TopicId(Uuid::from_bytes(bytes)))
    }

    pub fn unsigned_varint(&mut self) -> Result<u32, RecordError> {
        let mut value = 0_u32;
        for shift in [0, 7, 14, 21, 28] {
            let [byte] = self.array()?;
            value |= u32::from(byte & 0x7f).wrapping_shl(shift);
            if byte & 0x80 == 0 {
                return Ok(value);
            }
        }
        Err(RecordError::Truncated)
    }

    /// A compact length is one more than the length; zero stands for null.
    fn compact_length(&mut self) -> Result<Option<usize>, RecordError> {
        Ok(self.unsigned_varint()?.checked_sub(1).map(|length| length as usize))
    }

    pub fn nullable_string(&mut self) -> Result<Option<&'a str>, RecordError> {
        let length =
            if self.flexible { self.compact_length()? } else { usize::try_from(self.i16()?).ok() };
        let Some(length) = length else { return Ok(None) };
        let text = std::str::from_utf8(self.take(length)?).map_err(|_| RecordError::NotUtf8)?;
        Ok(Some(text))
    }

    pub fn string(&mut self) -> Result<&'a str, RecordError> {
        self.nullable_string()?.ok_or(RecordError::Truncated)
    }

    /// Bytes in memory of their own, so that a small field does not pin what it was read from.
    pub fn bytes(&mut self) -> Result<Bytes, RecordError> {
        let length = self.length()?;
        Ok(Bytes::copy_from_slice(self.take(length)?))
    }

    /// Bytes that may be null, which is as good as none.
    pub fn nullable_bytes(&mut self) -> Result<&'a [u8], RecordError> {
        let length = self.nullable_length()?;
        self.take(length.unwrap_or(0))
    }

    /// An array, grown by what is really there and never by what its count claims.
    pub fn list<T, All: FromIterator<T>>(
        &mut self,
        mut element: impl FnMut(&mut Self) -> Result<T, RecordError>,
    ) -> Result<All, RecordError> {
        (0..self.length()?).map(|_| element(self)).collect()
    }

    /// The length of an array or of bytes.
    pub fn length(&mut self) -> Result<usize, RecordError> {
        self.nullable_length()?.ok_or(RecordError::Truncated)
    }

    /// The length of an array that may be null.
    pub fn nullable_length(&mut self) -> Result<Option<usize>, RecordError> {
        if self.flexible { self.compact_length() } else { Ok(usize::try_from(self.i32()?).ok()) }
    }

    /// Walks the tagged fields that end a flexible structure, giving each to `field`.
    pub fn tagged_fields(
        &mut self,
        mut field: impl FnMut(u32, &'a [u8]) -> Result<(), RecordError>,
    ) -> Result<(), RecordError> {
        if !self.flexible {
            return Ok(());
        }
        for _ in 0..self.unsigned_varint()? {
            let tag = self.unsigned_varint()?;
            let size = self.unsigned_varint()? as usize;
            field(tag, self.take(size)?)?;
        }
        Ok(())
    }
}

/// The fixed number of bytes that a tagged field consists of.
pub fn exactly<const N: usize>(bytes: &[u8]) -> Result<[u8; N], RecordError> {
    bytes.try_into().map_err(|_| RecordError::Truncated)
}
