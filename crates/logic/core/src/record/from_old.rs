//! Converts the messages of an old producer, in format 0 or 1, to one batch.
//!
//! Called for Produce below version 3. The batch keeps the producer's codec, and is validated like
//! any other. The checks are those of Kafka 3.9's `LogValidator`.

use bytes::Bytes;

use super::batch::BatchError;
use super::builder::{BatchBuilder, NewRecord};
use super::header::Compression;
use super::iterate::codec_of;
use super::old::{OldMessage, check_crc};
use super::old_records::{Parts, wrong};
use crate::ids::Offset;
use crate::time::TimestampMs;

/// Converts uncompressed messages, or one compressed message with at most `limit` bytes inside.
///
/// A message without a timestamp gets `now`, because retention could not tell its age otherwise.
pub fn batch_from_messages(
    messages: &Bytes,
    now: TimestampMs,
    limit: usize,
) -> Result<Bytes, BatchError> {
    let mut after_first = messages.clone();
    let first = take_message(&mut after_first, 0)?;
    let codec = codec_of(first.attributes)?;

    let mut rest = match codec {
        Compression::None => messages.clone(),
        Compression::Zstd => return Err(wrong(0, "the old formats do not allow zstd")),
        _ if !after_first.is_empty() => {
            return Err(wrong(1, "a compressed message must be the only one of its partition"));
        }
        _ => first.decompress(codec, limit)?,
    };
    if rest.is_empty() {
        return Err(wrong(0, "the compressed message contains no records"));
    }

    let mut batch = BatchBuilder::new(Offset::ZERO, codec, first.attributes.timestamp_type());
    while !rest.is_empty() {
        let index = batch.record_count();
        let message = take_message(&mut rest, index)?;
        if message.magic != first.magic {
            return Err(wrong(index, "its format differs from that of the first message"));
        }
        if codec_of(message.attributes)? != Compression::None {
            return Err(wrong(index, "only a single outer message may be compressed"));
        }

        batch.push(&NewRecord {
            timestamp: if message.timestamp == TimestampMs::NONE { now } else { message.timestamp },
            key: message.key.as_deref(),
            value: message.value.as_deref(),
            headers: &[],
        });
    }
    Ok(batch.build())
}

/// Removes the first message from `messages`, and checks its checksum.
fn take_message(messages: &mut Bytes, index: i32) -> Result<Parts, BatchError> {
    let head = OldMessage::parse(messages).filter(|head| head.size <= messages.len());
    let head = head.ok_or(wrong(index, "it is not a whole message of format 0 or 1"))?;

    let message = messages.split_to(head.size);
    check_crc(&message)?;
    Parts::read(&message).map_err(|problem| wrong(index, problem))
}
