//! Any bytes as the messages of an old producer, and as the batches that an old consumer reads.
//!
//! The first message's checksum is made to fit, or nothing would get past it. A converted batch
//! must be readable, and converted messages must be whole.

use bytes::Bytes;
use gofka_core::ids::Offset;
use gofka_core::record::{
    Batch, BatchBuilder, Compression, NewRecord, OldFetch, OldMessage, TimestampType,
    batch_from_messages, messages_from_batches, records,
};
use gofka_core::time::TimestampMs;

const LIMIT: usize = 1 << 20;
const CRC: std::ops::Range<usize> = 12..16;

pub(crate) fn seeds() -> impl Iterator<Item = Vec<u8>> {
    Compression::ALL.into_iter().flat_map(|codec| {
        let mut batch = BatchBuilder::new(Offset::ZERO, codec, TimestampType::CreateTime);
        for time in 0..3 {
            let (key, value) = (Some(&b"key"[..]), Some(&b"it repeats, it repeats"[..]));
            batch.push(&NewRecord { timestamp: TimestampMs(time), key, value, headers: &[] });
        }

        let batch = batch.build().to_vec();
        [to_old(&batch, 0), to_old(&batch, 1), batch]
    })
}

/// One input.
pub(crate) fn run(data: &[u8]) {
    for magic in [0, 1] {
        let messages = to_old(data, magic);
        let mut rest = &messages[..];
        while !rest.is_empty() {
            let head = OldMessage::parse(rest).expect("a message begins here");
            assert!(head.is_whole(&rest[..head.size]));
            rest = &rest[head.size..];
        }
    }

    let mut messages = data.to_vec();
    if let Some(head) = OldMessage::parse(data).filter(|head| head.size <= data.len()) {
        messages[CRC].copy_from_slice(&crc32(&data[CRC.end..head.size]).to_be_bytes());
    }
    if let Ok(converted) = batch_from_messages(&Bytes::from(messages), TimestampMs(5), LIMIT) {
        let batch = Batch::parse(converted).expect("it is one batch");
        let records = records(&batch, 2 * LIMIT).expect("it can be read");
        assert_eq!(records.len(), batch.header.record_count as usize);
    }
}

fn to_old(batches: &[u8], magic: i8) -> Vec<u8> {
    let fetch = OldFetch { magic, from: Offset::ZERO, max_bytes: LIMIT };
    messages_from_batches(batches, fetch, LIMIT).map(|set| set.bytes).unwrap_or_default()
}

fn crc32(bytes: &[u8]) -> u32 {
    let mut crc = u32::MAX;
    for byte in bytes {
        crc ^= u32::from(*byte);
        for _ in 0..8 {
            crc = (crc >> 1) ^ ((crc & 1) * 0xedb8_8320);
        }
    }
    !crc
}
