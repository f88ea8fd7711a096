//! Converts batches to the messages that an old consumer reads, in format 0 or 1.
//!
//! Called for Fetch below version 4. As in Kafka 3.9, a compressed batch becomes one message with
//! the same codec, headers and transaction markers are left out, and zstd is not converted.

use std::borrow::Cow;

use super::batch::{BatchError, whole_batches};
use super::compression::{CompressionLevel, compress};
use super::header::{Attributes, BatchHeader, Compression};
use super::iterate::{RecordWalk, codec_of};
use super::old::seal;
use super::old_records::set_lz4_checksum;
use crate::ids::Offset;
use crate::time::TimestampMs;

/// What an old consumer asks of one partition.
#[derive(Clone, Copy, Debug)]
pub struct OldFetch {
    /// The format: 0 or 1.
    pub magic: i8,
    /// Records before this offset are left out.
    pub from: Offset,
    /// Only the messages of the first batch may exceed this size.
    pub max_bytes: usize,
}

/// The result of [`messages_from_batches`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MessageSet {
    /// Whole messages.
    pub bytes: Vec<u8>,
    /// The offset of the first record in them.
    pub first_offset: Option<Offset>,
    /// The offset after the last converted batch, also if that batch gave no message.
    pub next_offset: Offset,
    /// Whether the conversion has ended at a batch with zstd.
    pub is_before_zstd: bool,
}

/// Converts the first batches of `records`, which may end within a batch.
///
/// `limit` bounds the result, and each batch without compression in both formats. A batch that
/// exceeds it, or cannot be read, ends the result. It is an error if no message precedes it. No
/// further batch is converted once the records so far reach `limit` without compression.
pub fn messages_from_batches(
    records: &[u8],
    fetch: OldFetch,
    limit: usize,
) -> Result<MessageSet, BatchError> {
    let mut set = MessageSet {
        bytes: Vec::new(),
        first_offset: None,
        next_offset: fetch.from,
        is_before_zstd: false,
    };
    let mut batches = whole_batches(records);
    let mut read_bytes = 0;

    while read_bytes < limit
        && let Some(batch) = batches.next()
    {
        if batch.header.record_count > 0 && !batch.header.attributes.is_control() {
            if batch.header.attributes.compression() == Some(Compression::Zstd) {
                set.is_before_zstd = true;
                break;
            }

            let room = fetch.max_bytes.min(limit).saturating_sub(set.bytes.len());
            let converted = batch.uncompressed(limit).and_then(|payload| {
                read_bytes += payload.len();
                convert(&batch.header, payload, fetch, limit)
            });
            match converted {
                converted if set.bytes.is_empty() => (set.bytes, set.first_offset) = converted?,
                Ok((messages, _)) if messages.len() <= room => {
                    set.bytes.extend_from_slice(&messages);
                }
                _ => break,
            }
        }
        set.next_offset = set.next_offset.max(batch.header.next_offset());
    }

    set.bytes.shrink_to_fit();
    Ok(set)
}

/// The messages of one batch, and their first offset. Records before the fetch offset give none.
fn convert(
    header: &BatchHeader,
    payload: Cow<'_, [u8]>,
    fetch: OldFetch,
    limit: usize,
) -> Result<(Vec<u8>, Option<Offset>), BatchError> {
    // pykafka computes the offsets in a compressed message of format 1 as if they had no gaps.
    let has_gaps = i64::from(header.record_count) <= i64::from(header.last_offset_delta);
    let codec = match codec_of(header.attributes)? {
        _ if has_gaps && fetch.magic == 1 => Compression::None,
        codec => codec,
    };
    let attributes = match fetch.magic {
        0 => Attributes::default(),
        _ => Attributes::default().with_timestamp_type(header.attributes.timestamp_type()),
    };
    // Inside a compressed message of format 1, offsets count from the first one.
    let has_relative_offsets = fetch.magic == 1 && codec != Compression::None;

    let mut messages = Vec::new();
    let mut offsets = None;
    let mut largest_timestamp = TimestampMs::NONE;
    let mut walk = RecordWalk::new(&payload, header.record_count);
    while let Some(record) = walk.next_record()? {
        let offset = header.offset_of(&record);
        if offset < fetch.from {
            continue;
        }
        let first = offsets.map_or(offset, |(first, _)| first);
        offsets = Some((first, offset));
        let timestamp = header.timestamp_of(&record);
        largest_timestamp = largest_timestamp.max(timestamp);

        let offset = if has_relative_offsets { offset.0.wrapping_sub(first.0) } else { offset.0 };
        let head = Head { offset, magic: fetch.magic, attributes, timestamp };
        head.write(&mut messages, record.key, record.value);
        if messages.len() > limit {
            return Err(BatchError::TooLarge { limit });
        }
    }
    drop(payload);

    match offsets {
        Some((first, last)) if codec != Compression::None => {
            let attributes = attributes.with_compression(codec);
            let timestamp = largest_timestamp;
            let head = Head { offset: last.0, magic: fetch.magic, attributes, timestamp };
            Ok((head.wrap(codec, messages), Some(first)))
        }
        _ => Ok((messages, offsets.map(|(first, _)| first))),
    }
}

/// The fields of a message that precede its key.
struct Head {
    offset: i64,
    magic: i8,
    attributes: Attributes,
    timestamp: TimestampMs,
}

impl Head {
    fn write(&self, out: &mut Vec<u8>, key: Option<&[u8]>, value: Option<&[u8]>) {
        let start = out.len();
        out.extend_from_slice(&self.offset.to_be_bytes());
        // The size and the checksum are set last.
        out.extend_from_slice(&[0; 8]);
        out.extend_from_slice(&[self.magic as u8, self.attributes.0 as u8]);
        if self.magic == 1 {
            out.extend_from_slice(&self.timestamp.0.to_be_bytes());
        }

        for field in [key, value] {
            out.extend_from_slice(&field.map_or(-1, |bytes| bytes.len() as i32).to_be_bytes());
            out.extend_from_slice(field.unwrap_or_default());
        }
        seal(&mut out[start..]);
    }

    /// One message whose value is the compressed `messages`.
    fn wrap(&self, codec: Compression, mut messages: Vec<u8>) -> Vec<u8> {
        let mut compressed = compress(codec, CompressionLevel::Default, &messages);
        if codec == Compression::Lz4 && self.magic == 0 {
            // Readers of format 0 expect a checksum that includes the magic number (KAFKA-3160).
            set_lz4_checksum(&mut compressed, 0);
        }

        messages.clear();
        self.write(&mut messages, None, Some(&compressed));
        messages
    }
}

#[cfg(test)]
#[path = "to_old_tests.rs"]
mod tests;
