//! Converts batches to old messages and back.

use bytes::Bytes;
use proptest::prelude::*;

use super::*;
use crate::ids::{ProducerEpoch, ProducerId, ProducerIdAndEpoch};
use crate::record::{
    BATCH_HEADER_SIZE, Batch, BatchBuilder, EndTransactionMarker, NewRecord, OldMessage,
    OldRecords, TimestampType, batch_from_messages, records,
};

const OLD_CODECS: [Compression; 4] =
    [Compression::None, Compression::Gzip, Compression::Snappy, Compression::Lz4];
const LIMIT: usize = 1 << 20;
const NOW: TimestampMs = TimestampMs(777);

/// Each record has its offset as its timestamp, a value of `size` bytes, and a header.
fn batch(codec: Compression, offsets: &[i64], last: i64, size: usize) -> Vec<u8> {
    let mut batch = BatchBuilder::new(Offset(offsets[0]), codec, TimestampType::CreateTime);
    for offset in offsets {
        let record = NewRecord {
            timestamp: TimestampMs(*offset),
            key: None,
            value: Some(&vec![b'x'; size]),
            headers: &[(b"name", None)],
        };
        batch.push_at((offset - offsets[0]) as i32, &record);
    }
    batch.set_last_offset_delta((last - offsets[0]) as i32);
    batch.build().into()
}

fn marker(offset: i64) -> Vec<u8> {
    let producer = ProducerIdAndEpoch { id: ProducerId(1), epoch: ProducerEpoch(0) };
    let mut batch =
        EndTransactionMarker { commits: true, coordinator_epoch: 0 }.batch(producer, NOW);
    batch.header.base_offset = Offset(offset);
    batch.to_bytes().into()
}

fn fetch(magic: i8, from: i64) -> OldFetch {
    OldFetch { magic, from: Offset(from), max_bytes: LIMIT }
}

/// The offset and the timestamp of each record.
fn read(set: &MessageSet) -> Vec<(i64, i64)> {
    let mut rest = Bytes::from(set.bytes.clone());
    let mut found = Vec::new();
    while !rest.is_empty() {
        let head = OldMessage::parse(&rest).unwrap();
        let message = rest.split_to(head.size);
        assert!(head.is_whole(&message));

        let records = OldRecords::read(&message, LIMIT).unwrap().records;
        found.extend(records.iter().map(|record| (record.offset.0, record.timestamp.0)));
    }
    found
}

#[test]
fn records_keep_their_offsets_across_gaps_and_markers() {
    for codec in OLD_CODECS {
        let log = [batch(codec, &[10, 12, 15], 16, 3), marker(17), batch(codec, &[18], 18, 3)];
        let convert =
            |magic| messages_from_batches(&log.concat(), fetch(magic, 11), LIMIT).unwrap();

        assert_eq!(read(&convert(0)), [(12, -1), (15, -1), (18, -1)], "{codec:?}");
        assert_eq!(read(&convert(1)), [(12, 12), (15, 15), (18, 18)], "{codec:?}");
        assert_eq!([0, 1].map(|magic| convert(magic).first_offset), [Some(Offset(12)); 2]);
        assert_eq!(convert(1).next_offset, Offset(19));
    }
}

#[test]
fn format_1_compresses_only_consecutive_offsets() {
    let codec_of_first = |offsets: &[i64]| {
        let log = batch(Compression::Gzip, offsets, 12, 3);
        let set = messages_from_batches(&log, fetch(1, 0), LIMIT).unwrap();
        Attributes(set.bytes[OldMessage::HEAD_SIZE].into()).compression().unwrap()
    };

    assert_eq!(codec_of_first(&[10, 11, 12]), Compression::Gzip);
    assert_eq!(codec_of_first(&[10, 12]), Compression::None);
}

#[test]
fn batches_without_a_message_are_passed() {
    for codec in OLD_CODECS {
        let partial = batch(codec, &[18], 18, 3)[..=BATCH_HEADER_SIZE].to_vec();
        let log = [batch(codec, &[10, 12], 16, 3), marker(17), partial].concat();

        let set = messages_from_batches(&log, fetch(1, 13), LIMIT).unwrap();

        assert_eq!((set.bytes.len(), set.next_offset), (0, Offset(18)), "{codec:?}");
    }
}

#[test]
fn only_the_first_batch_exceeds_the_size() {
    let log = [0, 1, 2].map(|offset| batch(Compression::None, &[offset], offset, 100)).concat();
    let count = |max_bytes| {
        let fetch = OldFetch { max_bytes, ..fetch(1, 0) };
        read(&messages_from_batches(&log, fetch, LIMIT).unwrap()).len()
    };

    assert_eq!([1, 267, 268, 402].map(count), [1, 1, 2, 3]);
}

#[test]
fn zstd_and_a_batch_above_the_limit_end_the_result() {
    let first = batch(Compression::None, &[0], 0, 3);
    let zstd = batch(Compression::Zstd, &[1], 1, 3);
    let large = batch(Compression::Gzip, &[1], 1, LIMIT);
    let convert = |log: &[u8]| messages_from_batches(log, fetch(1, 0), LIMIT);

    let before_zstd = convert(&[&first[..], &zstd].concat()).unwrap();
    assert_eq!((read(&before_zstd).len(), before_zstd.is_before_zstd), (1, true));
    assert_eq!(convert(&[&first[..], &large].concat()).unwrap().next_offset, Offset(1));
    assert_eq!(convert(&large), Err(BatchError::TooLarge { limit: LIMIT }));
}

#[test]
fn the_limit_also_bounds_the_decompression_of_all_batches() {
    let log: Vec<_> = (0..9).map(|at| batch(Compression::Gzip, &[at], at, LIMIT / 3)).collect();

    let set = messages_from_batches(&log.concat(), fetch(1, 0), LIMIT).unwrap();

    assert_eq!(set.next_offset, Offset(3));
}

#[test]
fn messages_that_kafka_refuses_are_not_converted() {
    let messages = |codec, magic| {
        let log = batch(codec, &[0, 1], 1, 50);
        messages_from_batches(&log, fetch(magic, 0), LIMIT).unwrap().bytes
    };
    let convert = |bytes: Vec<u8>, limit| batch_from_messages(&bytes.into(), NOW, limit);
    let plain = messages(Compression::None, 1);
    let gzip = messages(Compression::Gzip, 1);

    for refused in [
        Vec::new(),
        plain[..plain.len() - 1].to_vec(),
        [plain.clone(), messages(Compression::None, 0)].concat(),
        [plain.clone(), gzip.clone()].concat(),
        [gzip.clone(), gzip.clone()].concat(),
    ] {
        assert!(matches!(convert(refused, LIMIT), Err(BatchError::Record { .. })));
    }
    assert_eq!(convert(gzip, 100), Err(BatchError::TooLarge { limit: 100 }));

    let mut flipped = plain;
    *flipped.last_mut().unwrap() ^= 1;
    assert!(matches!(convert(flipped, LIMIT), Err(BatchError::Crc { .. })));
}

type Field = Option<Vec<u8>>;

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn keys_and_values_survive_both_conversions(
        sent in prop::collection::vec(any::<(Field, Field, u32)>(), 1..5),
        codec in prop::sample::select(&OLD_CODECS[..]),
        magic in 0..2_i8,
    ) {
        let mut batch = BatchBuilder::new(Offset::ZERO, codec, TimestampType::CreateTime);
        for (key, value, time) in &sent {
            let timestamp = TimestampMs((*time).into());
            let (key, value) = (key.as_deref(), value.as_deref());
            batch.push(&NewRecord { timestamp, key, value, headers: &[] });
        }

        let set = messages_from_batches(&batch.build(), fetch(magic, 0), LIMIT).unwrap();
        let converted = batch_from_messages(&set.bytes.into(), NOW, LIMIT).unwrap();
        let converted = Batch::parse(converted).unwrap();

        prop_assert_eq!(converted.header.attributes.compression(), Some(codec));
        let received = records(&converted, LIMIT).unwrap();
        prop_assert_eq!(received.len(), sent.len());
        for (record, (key, value, time)) in received.iter().zip(&sent) {
            prop_assert_eq!(record.key.as_deref(), key.as_deref());
            prop_assert_eq!(record.value.as_deref(), value.as_deref());
            prop_assert_eq!(record.timestamp.0, if magic == 0 { NOW.0 } else { (*time).into() });
        }
    }
}
