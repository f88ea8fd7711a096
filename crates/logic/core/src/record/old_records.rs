//! The records in a message of format 0 or 1: itself, or the messages that it holds compressed.
//!
//! Offsets of the inner messages are the log's in format 0, and counted from the first one's in
//! format 1, where the outer message has the offset of the last. Called by the export of old logs.
//! Source: Kafka's protocol guide, "Old Message Format", and KIP-31, KIP-32.

use super::batch::BatchError;
use super::compression::decompress;
use super::header::{Attributes, Compression, TimestampType};
use super::iterate::{Record, codec_of};
use super::old::OldMessage;
use crate::ids::Offset;
use crate::time::TimestampMs;
use bytes::Bytes;

/// The position of an lz4 frame's descriptor, after its magic number.
const LZ4_FLAGS_AT: usize = 4;

/// The records of a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OldRecords {
    /// Their compression.
    pub codec: Compression,
    /// What their timestamps mean; in format 0 there are none (-1).
    pub timestamps: TimestampType,
    /// In the order of their offsets.
    pub records: Vec<Record>,
}

/// One message, taken apart.
pub(super) struct Parts {
    offset: i64,
    pub(super) magic: i8,
    pub(super) attributes: Attributes,
    pub(super) timestamp: TimestampMs,
    pub(super) key: Option<Bytes>,
    pub(super) value: Option<Bytes>,
}

impl OldRecords {
    /// Takes a whole message apart, decompressing at most `max_decompressed` bytes.
    pub fn read(message: &Bytes, max_decompressed: usize) -> Result<Self, BatchError> {
        let outer = Parts::read(message).map_err(|problem| wrong(0, problem))?;
        let codec = codec_of(outer.attributes)?;
        let timestamps = outer.attributes.timestamp_type();
        if codec == Compression::None {
            return Ok(Self { codec, timestamps, records: vec![outer.into_record()] });
        }
        let mut rest = outer.decompress(codec, max_decompressed)?;
        let mut records: Vec<Record> = Vec::new();
        while !rest.is_empty() {
            let index = records.len() as i32;
            let inner = OldMessage::parse(&rest).filter(|inner| inner.size <= rest.len());
            let inner = inner.ok_or(wrong(index, "the message ends inside a record"))?;
            let parts = Parts::read(&rest.split_to(inner.size));
            records.push(parts.map_err(|problem| wrong(index, problem))?.into_record());
        }
        let last =
            records.last().ok_or(wrong(0, "the compressed message contains no records"))?.offset.0;
        let base = if outer.magic == 0 { 0 } else { outer.offset.wrapping_sub(last) };
        for record in &mut records {
            record.offset = Offset(record.offset.0.wrapping_add(base));
            if timestamps == TimestampType::LogAppendTime {
                record.timestamp = outer.timestamp;
            }
        }
        Ok(Self { codec, timestamps, records })
    }
}

impl Parts {
    pub(super) fn read(message: &Bytes) -> Result<Self, &'static str> {
        const SHORT: &str = "the message ends inside a field";
        let old = OldMessage::parse(message).ok_or(SHORT)?;
        let byte = |at: usize| message.get(at).copied().ok_or(SHORT);
        let attributes = Attributes(i16::from(byte(OldMessage::HEAD_SIZE)?));
        let mut at = OldMessage::HEAD_SIZE + 1;
        let timestamp = if old.magic == 0 {
            TimestampMs::NONE
        } else {
            at += 8;
            let rest = message.get(at - 8..).ok_or(SHORT)?;
            TimestampMs(i64::from_be_bytes(*rest.first_chunk().ok_or(SHORT)?))
        };
        let mut field = || {
            let rest = message.get(at..).ok_or(SHORT)?;
            let length = i32::from_be_bytes(*rest.first_chunk().ok_or(SHORT)?);
            at += 4;
            let Ok(length) = usize::try_from(length) else { return Ok(None) };
            if length > rest.len() - 4 {
                return Err(SHORT);
            }
            at += length;
            Ok(Some(message.slice(at - length..at)))
        };
        let (key, value) = (field()?, field()?);
        let offset = i64::from_be_bytes(*message.first_chunk().ok_or(SHORT)?);
        Ok(Self { offset, magic: old.magic, attributes, timestamp, key, value })
    }

    /// The messages inside a compressed one.
    pub(super) fn decompress(&self, codec: Compression, limit: usize) -> Result<Bytes, BatchError> {
        let packed =
            self.value.as_deref().ok_or(wrong(0, "the compressed message contains no records"))?;

        let unpacked = if codec == Compression::Lz4 && self.magic == 0 {
            decompress(codec, &with_right_checksum(packed), limit)?
        } else {
            decompress(codec, packed, limit)?
        };
        Ok(unpacked.into())
    }

    fn into_record(self) -> Record {
        let Self { offset, timestamp, key, value, .. } = self;
        Record { offset: Offset(offset), timestamp, key, value, headers: Vec::new() }
    }
}

pub(super) fn wrong(index: i32, problem: &'static str) -> BatchError {
    BatchError::Record { index, problem }
}

/// Brokers and clients that wrote format 0 took the checksum of an lz4 frame's descriptor from its
/// magic number on (KAFKA-3160); readers of today refuse that.
fn with_right_checksum(frame: &[u8]) -> Vec<u8> {
    let mut frame = frame.to_vec();
    set_lz4_checksum(&mut frame, LZ4_FLAGS_AT);
    frame
}

/// Sets the checksum of an lz4 frame's descriptor to that of the bytes from `start` on.
pub(super) fn set_lz4_checksum(frame: &mut [u8], start: usize) {
    const HAS_SIZE: u8 = 1 << 3;
    let has_size = frame.get(LZ4_FLAGS_AT).is_some_and(|flags| flags & HAS_SIZE != 0);
    let end = LZ4_FLAGS_AT + if has_size { 10 } else { 2 };

    if frame.len() > end {
        frame[end] = (xxh32_of_few(&frame[start..end]) >> 8) as u8;
    }
}

/// XXH32 with seed 0 of fewer than 16 bytes.
fn xxh32_of_few(bytes: &[u8]) -> u32 {
    const PRIMES: [u32; 5] = [0x9e37_79b1, 0x85eb_ca77, 0xc2b2_ae3d, 0x27d4_eb2f, 0x1656_67b1];
    let mut hash = PRIMES[4].wrapping_add(bytes.len() as u32);
    let mut words = bytes.chunks_exact(4);
    for word in &mut words {
        let word = word.iter().rev().fold(0, |word, byte| word << 8 | u32::from(*byte));
        hash = hash.wrapping_add(word.wrapping_mul(PRIMES[2]));
        hash = hash.rotate_left(17).wrapping_mul(PRIMES[3]);
    }
    for byte in words.remainder() {
        hash = hash.wrapping_add(u32::from(*byte).wrapping_mul(PRIMES[4]));
        hash = hash.rotate_left(11).wrapping_mul(PRIMES[0]);
    }
    hash = (hash ^ hash >> 15).wrapping_mul(PRIMES[1]);
    hash = (hash ^ hash >> 13).wrapping_mul(PRIMES[2]);
    hash ^ hash >> 16
}

#[cfg(test)]
mod tests {
    use super::super::compression::{CompressionLevel, compress};
    use super::*;

    /// A message with an offset, and no key.
    fn message(offset: i64, magic: i8, attributes: u8, timestamp: i64, value: &[u8]) -> Vec<u8> {
        let mut rest = vec![magic as u8, attributes];
        if magic == 1 {
            rest.extend(timestamp.to_be_bytes());
        }
        rest.extend((-1i32).to_be_bytes());
        rest.extend((value.len() as i32).to_be_bytes());
        rest.extend(value);
        let mut checksum = flate2::Crc::new();
        checksum.update(&rest);
        let size = rest.len() as i32 + 4;
        let head = [&offset.to_be_bytes()[..], &size.to_be_bytes(), &checksum.sum().to_be_bytes()];
        [head.concat(), rest].concat()
    }

    fn read(message: Vec<u8>) -> (OldRecords, Vec<(i64, i64, String)>) {
        let old = OldMessage::parse(&message).unwrap();
        assert!(old.is_whole(&message));
        let found = OldRecords::read(&message.into(), 1 << 20).unwrap();
        let value = |record: &Record| {
            String::from_utf8(record.value.clone().unwrap_or_default().to_vec()).unwrap()
        };
        let records = found.records.iter();
        let records = records.map(|it| (it.offset.0, it.timestamp.0, value(it))).collect();
        (found, records)
    }

    #[test]
    fn a_message_is_its_own_record() {
        let (found, records) = read(message(7, 0, 0, 0, b"zero"));
        assert_eq!(records, [(7, -1, "zero".to_owned())]);
        assert_eq!((found.codec, found.records[0].key.as_deref()), (Compression::None, None));
        let (found, records) = read(message(8, 1, 8, 55, b"one"));
        assert_eq!(records, [(8, 55, "one".to_owned())]);
        assert_eq!(found.timestamps, TimestampType::LogAppendTime);
    }

    #[test]
    fn compressed_messages_have_the_offsets_and_times_of_their_format() {
        for codec in [Compression::Gzip, Compression::Snappy, Compression::Lz4] {
            for (magic, inner, attributes, times) in
                [(0, [40, 42], 0, [-1, -1]), (1, [0, 2], 0, [5, 6]), (1, [0, 2], 8, [9, 9])]
            {
                let set = [
                    message(inner[0], magic, 0, 5, b"first"),
                    message(inner[1], magic, 0, 6, b"second"),
                ];
                let mut packed = compress(codec, CompressionLevel::Default, &set.concat());
                if codec == Compression::Lz4 {
                    assert_eq!(with_right_checksum(&packed), packed);
                    // As those of format 0 have it.
                    packed[6] ^= if magic == 0 { 0x5a } else { 0 };
                }
                let outer = message(42, magic, attributes | codec as u8, 9, &packed);
                let (found, records) = read(outer);
                assert_eq!(found.codec, codec);
                let [first, second] = times;
                let expected = [(40, first, "first".into()), (42, second, "second".into())];
                assert_eq!(records, expected, "{codec:?} {magic}");
            }
        }
    }

    #[test]
    fn an_inconsistent_message_is_an_error() {
        let whole = message(7, 1, 0, 5, b"value");
        for size in OldMessage::HEAD_SIZE..whole.len() {
            assert!(OldRecords::read(&whole[..size].to_vec().into(), 100).is_err(), "{size}");
        }
        let packed = message(7, 1, 1, 5, b"no gzip");
        assert!(OldRecords::read(&packed.into(), 100).is_err());
    }
}
