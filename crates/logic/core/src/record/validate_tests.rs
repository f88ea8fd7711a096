//! Batches that are refused, and why.

use super::super::records_checked::RECORD_ERRORS_MAX;
use super::super::{
    Attributes, BatchBuilder, BatchHeader, EndTransactionMarker, NewRecord, records, split,
};
use super::*;
use crate::ids::{ProducerEpoch, ProducerId, ProducerIdAndEpoch, Sequence};
use bytes::Bytes;

const NOW: TimestampMs = TimestampMs(1_700_000_000_000);

fn rules() -> ValidationRules {
    ValidationRules {
        max_message_bytes: 10_000,
        max_record_bytes: None,
        timestamp_type: TimestampType::CreateTime,
        timestamp_before_max_ms: i64::MAX,
        timestamp_after_max_ms: 3_600_000,
        now: NOW,
        compacted: false,
        origin: Origin::Client,
        compression: TopicCompression::Producer,
    }
}

fn batch_at(codec: Compression, timestamps: &[i64]) -> Batch {
    let mut builder = BatchBuilder::new(Offset::ZERO, codec, TimestampType::CreateTime);
    for timestamp in timestamps {
        builder.push(&NewRecord {
            timestamp: TimestampMs(*timestamp),
            key: Some(b"key"),
            value: Some(b"value"),
            headers: &[(b"h", None)],
        });
    }
    builder.build_batch()
}

fn good(codec: Compression) -> Batch {
    batch_at(codec, &[NOW.0, NOW.0 + 5, NOW.0 + 2])
}

fn with_header(batch: &Batch, change: impl FnOnce(&mut BatchHeader)) -> Batch {
    let mut changed = batch.clone();
    change(&mut changed.header);
    changed.header.crc = changed.header.compute_crc(changed.payload());
    Batch::parse(changed.to_bytes()).unwrap()
}

fn refusal(batch: Batch, rules: &ValidationRules) -> BatchRejection {
    validate(vec![batch], rules).unwrap_err()
}

#[test]
fn a_good_batch_passes_untouched_in_every_codec() {
    for codec in Compression::ALL {
        let batch = good(codec);
        let passed = validate(vec![batch.clone()], &rules()).unwrap();
        assert_eq!(passed[0], batch, "{codec:?}");
        assert_eq!(passed[0].to_bytes().as_ptr(), batch.bytes.as_ptr(), "no copy");
    }
}

#[test]
fn markers_are_never_compressed() {
    let producer = ProducerIdAndEpoch { id: ProducerId(1), epoch: ProducerEpoch(0) };
    let marker = EndTransactionMarker { commits: true, coordinator_epoch: 1 };
    let compression = TopicCompression::Fixed(Compression::Lz4, CompressionLevel::Default);
    let rules = ValidationRules { compression, origin: Origin::Internal, ..rules() };
    let passed = validate(vec![marker.batch(producer, NOW)], &rules).unwrap();
    assert_eq!(EndTransactionMarker::parse(passed[0].payload()), Some(marker));
}

#[test]
fn framing_faults_have_kafkas_codes() {
    let bytes = good(Compression::None).bytes;
    let with = |at: usize, value: &[u8]| {
        let mut changed = bytes.to_vec();
        changed[at..at + value.len()].copy_from_slice(value);
        Bytes::from(changed)
    };
    let cases = [
        ("cut", bytes.slice(..bytes.len() - 1), ErrorCode::InvalidRecord),
        ("a few bytes", bytes.slice(..10), ErrorCode::InvalidRecord),
        ("longer than it is", with(8, &i32::MAX.to_be_bytes()), ErrorCode::InvalidRecord),
        ("no room for a header", with(8, &48i32.to_be_bytes()), ErrorCode::CorruptMessage),
        ("negative length", with(8, &(-1i32).to_be_bytes()), ErrorCode::CorruptMessage),
        ("magic 0", with(16, &[0]), ErrorCode::InvalidRecord),
        ("magic 1", with(16, &[1]), ErrorCode::InvalidRecord),
        ("magic 3", with(16, &[3]), ErrorCode::CorruptMessage),
        ("magic -1", with(16, &[0xff]), ErrorCode::CorruptMessage),
    ];
    for (name, records, expected) in cases {
        let refused = BatchRejection::from(split(records).unwrap_err());
        assert_eq!(refused.error, expected, "{name}");
    }
}

#[test]
fn header_faults_have_kafkas_codes() {
    let batch = good(Compression::None);
    let idempotent_without_sequence = |h: &mut BatchHeader| {
        h.producer_id = ProducerId(4);
        h.producer_epoch = ProducerEpoch(0);
        h.base_sequence = Sequence(-1);
    };
    let cases: [(&str, Batch, ErrorCode); 8] = [
        (
            "base offset",
            with_header(&batch, |h| h.base_offset = Offset(1)),
            ErrorCode::InvalidRecord,
        ),
        ("count", with_header(&batch, |h| h.record_count = 4), ErrorCode::InvalidRecord),
        ("no records", with_header(&batch, |h| h.record_count = 0), ErrorCode::InvalidRecord),
        (
            "delta",
            with_header(&batch, |h| h.last_offset_delta = i32::MAX),
            ErrorCode::InvalidRecord,
        ),
        ("negative", with_header(&batch, |h| h.last_offset_delta = -4), ErrorCode::InvalidRecord),
        (
            "control",
            with_header(&batch, |h| h.attributes = h.attributes.with_control(true)),
            ErrorCode::InvalidRecord,
        ),
        ("sequence", with_header(&batch, idempotent_without_sequence), ErrorCode::InvalidRecord),
        (
            "codec",
            with_header(&batch, |h| h.attributes = Attributes(7)),
            ErrorCode::UnknownServerError,
        ),
    ];
    for (name, batch, expected) in cases {
        assert_eq!(refusal(batch, &rules()).error, expected, "{name}");
    }
}

#[test]
fn a_flipped_bit_anywhere_after_the_checksum_is_corrupt() {
    for codec in [Compression::None, Compression::Zstd] {
        let bytes = good(codec).bytes;
        for at in 21..bytes.len() {
            let mut flipped = bytes.to_vec();
            flipped[at] ^= 0x10;
            let batch = Batch::parse(Bytes::from(flipped)).unwrap();
            assert_eq!(refusal(batch, &rules()).error, ErrorCode::CorruptMessage, "byte {at}");
        }
    }
}

#[test]
fn a_false_count_with_matching_offsets_is_refused() {
    for (count, delta) in [(2, 1), (4, 3), (1, 0)] {
        let lie = with_header(&good(Compression::None), |h| {
            h.record_count = count;
            h.last_offset_delta = delta;
        });
        assert_eq!(refusal(lie, &rules()).error, ErrorCode::InvalidRecord, "{count} records");
    }
}

#[test]
fn offsets_within_the_batch_follow_each_other() {
    let mut builder = BatchBuilder::new(Offset::ZERO, Compression::None, TimestampType::CreateTime);
    builder.push_at(1, &NewRecord { timestamp: NOW, ..NewRecord::default() });
    let shifted = with_header(&builder.build_batch(), |h| h.last_offset_delta = 0);
    assert_eq!(refusal(shifted, &rules()).error, ErrorCode::InvalidRecord);
}

#[test]
fn too_many_too_few_and_too_large() {
    let batch = good(Compression::None);
    let none = validate(vec![], &rules()).unwrap_err();
    let two = validate(vec![batch.clone(), batch.clone()], &rules()).unwrap_err();
    assert_eq!((none.error, two.error), (ErrorCode::InvalidRecord, ErrorCode::InvalidRecord));
    let size = batch.header.size();
    let limit = |max_message_bytes| ValidationRules { max_message_bytes, ..rules() };
    assert_eq!(refusal(batch.clone(), &limit(size - 1)).error, ErrorCode::MessageTooLarge);
    assert!(validate(vec![batch], &limit(size)).is_ok());
}

#[test]
fn wild_timestamps_name_the_records() {
    let wild = [NOW.0, NOW.0 + 4_000_000, -1, NOW.0 + 5_000_000];
    for codec in [Compression::None, Compression::Gzip] {
        let refused = refusal(batch_at(codec, &wild), &rules());
        assert_eq!(refused.error, ErrorCode::InvalidTimestamp);
        let indexes: Vec<_> = refused.record_errors.iter().map(|e| e.batch_index).collect();
        assert_eq!(indexes, [1, 3], "{codec:?}");
    }
    let old = ValidationRules { timestamp_before_max_ms: 10, ..rules() };
    let refused = refusal(batch_at(Compression::Snappy, &[NOW.0 - 11, NOW.0]), &old);
    assert_eq!(refused.error, ErrorCode::InvalidTimestamp);
    assert!(validate(vec![batch_at(Compression::Snappy, &[NOW.0 - 10])], &old).is_ok());
}

#[test]
fn extreme_timestamps_do_not_overflow() {
    for extreme in [i64::MIN, i64::MAX] {
        for codec in [Compression::None, Compression::Lz4] {
            let strict = ValidationRules { timestamp_before_max_ms: 10, ..rules() };
            let refused = refusal(batch_at(codec, &[extreme]), &strict);
            assert_eq!(refused.error, ErrorCode::InvalidTimestamp, "{extreme}");
        }
    }
}

#[test]
fn log_append_time_changes_header_and_checksum_and_copies_no_record() {
    let append_time = ValidationRules { timestamp_type: TimestampType::LogAppendTime, ..rules() };
    for codec in Compression::ALL {
        let batch = batch_at(codec, &[5, 6]);
        let stored = validate(vec![batch.clone()], &append_time).unwrap().remove(0);
        assert_eq!(stored.payload().as_ptr(), batch.payload().as_ptr());
        let reread = Batch::parse(stored.to_bytes()).unwrap();
        assert_eq!(reread.check_crc(), Ok(()));
        let times: Vec<_> =
            records(&reread, 1000).unwrap().iter().map(|record| record.timestamp).collect();
        assert_eq!(times, [NOW, NOW]);
        let pretending = with_header(&batch, |h| {
            h.attributes = h.attributes.with_timestamp_type(TimestampType::LogAppendTime);
        });
        assert_eq!(refusal(pretending, &append_time).error, ErrorCode::InvalidTimestamp);
    }
}

#[test]
fn a_wrong_largest_timestamp_is_put_right() {
    let lie = with_header(&good(Compression::None), |h| h.max_timestamp = TimestampMs(1));
    let stored = validate(vec![lie], &rules()).unwrap().remove(0);
    assert_eq!(stored.header.max_timestamp, TimestampMs(NOW.0 + 5));
    assert_eq!(stored.check_crc(), Ok(()));
}

/// As old Sarama, KafkaJS and kafka-go's `Conn` send it, and a record that is dated ahead.
#[test]
fn the_largest_timestamp_of_a_compressed_batch_is_put_right() {
    const MINUTE: i64 = 60_000;
    for codec in Compression::ALL {
        for first in [NOW.0 - 40 * MINUTE, NOW.0] {
            let batch = batch_at(codec, &[first, first + 30 * MINUTE, first + MINUTE]);
            // What seems to be new, and is not of one moment, is believed.
            let last = if first < NOW.0 { first + MINUTE } else { first };
            for claimed in [-1, 0, first - 1, first, last] {
                let lie = with_header(&batch, |h| h.max_timestamp = TimestampMs(claimed));
                let stored = validate(vec![lie], &rules()).unwrap().remove(0);
                let case = format!("{codec:?}, {claimed} of {first}");
                assert_eq!(stored.header.max_timestamp.0, first + 30 * MINUTE, "{case}");
                assert_eq!(Batch::parse(stored.to_bytes()).unwrap(), batch, "{case}");
            }
        }
    }
}

/// What costs as much as all the rest is done only where it may change something.
#[test]
fn a_batch_with_a_recent_timestamp_is_not_decompressed() {
    let rubbish = |change: &dyn Fn(&mut BatchHeader)| {
        let mut batch = good(Compression::Zstd);
        batch.bytes = [&batch.bytes[..BATCH_HEADER_SIZE], &[7; 1000]].concat().into();
        batch.header.batch_length = batch.bytes.len() as i32 - 12;
        with_header(&batch, change)
    };
    let is_opened =
        |change: &dyn Fn(&mut BatchHeader)| validate(vec![rubbish(change)], &rules()).is_err();
    assert!(!is_opened(&|_| {}));
    assert!(is_opened(&|h| h.max_timestamp = TimestampMs(NOW.0 - 1)), "before the first record");
    let age = |ms: i64| {
        move |h: &mut BatchHeader| {
            h.base_timestamp = TimestampMs(NOW.0 - ms);
            h.max_timestamp = TimestampMs(NOW.0 - ms);
        }
    };
    assert!(!is_opened(&age(BELIEVED_MS)));
    assert!(is_opened(&age(BELIEVED_MS + 1)));
}

#[test]
fn a_compacted_topic_wants_keys_also_inside_compressed_batches() {
    let compacted = ValidationRules { compacted: true, ..rules() };
    for codec in Compression::ALL {
        let mut builder = BatchBuilder::new(Offset::ZERO, codec, TimestampType::CreateTime);
        for key in [Some(&b"k"[..]), None, Some(b""), None] {
            builder.push(&NewRecord { timestamp: NOW, key, ..NewRecord::default() });
        }
        let refused = refusal(builder.build_batch(), &compacted);
        assert_eq!(refused.error, ErrorCode::InvalidRecord);
        let indexes: Vec<_> = refused.record_errors.iter().map(|e| e.batch_index).collect();
        assert_eq!(indexes, [1, 3], "{codec:?}");
        assert!(validate(vec![good(codec)], &compacted).is_ok());
    }
}

#[test]
fn recompression_keeps_every_record() {
    for from in Compression::ALL {
        for to in Compression::ALL {
            let fixed = TopicCompression::Fixed(to, CompressionLevel::Default);
            let topic = ValidationRules { compression: fixed, ..rules() };
            let batch = good(from);
            let stored = validate(vec![batch.clone()], &topic).unwrap().remove(0);
            assert_eq!(stored.header.attributes.compression(), Some(to));
            let reread = Batch::parse(stored.to_bytes()).unwrap();
            assert_eq!(reread.check_crc(), Ok(()));
            assert_eq!(records(&reread, 1000), records(&batch, 1000), "{from:?} to {to:?}");
            assert_eq!(from == to, stored == batch);
        }
    }
}

#[test]
fn single_records_are_limited_where_they_are_compressed() {
    // Length, attributes, time, offset, key, value, one header.
    let size = 1 + 1 + 1 + 4 + 6 + 4;
    for codec in Compression::ALL {
        let batch = batch_at(codec, &[NOW.0]);
        for compression in [
            TopicCompression::Producer,
            TopicCompression::Fixed(Compression::Gzip, CompressionLevel::Default),
        ] {
            let rules =
                |max| ValidationRules { max_record_bytes: Some(max), compression, ..rules() };
            assert!(validate(vec![batch.clone()], &rules(size)).is_ok(), "{codec:?}");
            let refused = validate(vec![batch.clone()], &rules(size - 1));
            let error = refused.err().map(|refused| refused.error);
            let expected = (codec != Compression::None).then_some(ErrorCode::InvalidRecord);
            assert_eq!(error, expected, "{codec:?} {compression:?}");
        }
    }
}

/// A batch with one value of `len` zeros.
fn zeros(codec: Compression, len: usize) -> Batch {
    let value = vec![0; len];
    let mut builder = BatchBuilder::new(Offset::ZERO, codec, TimestampType::CreateTime);
    let record = NewRecord { timestamp: NOW, key: Some(b"k"), value: Some(&value), headers: &[] };
    builder.push(&record);
    builder.push(&NewRecord { value: None, ..record });
    builder.build_batch()
}

#[test]
fn the_size_limit_applies_to_the_stored_batch_and_not_to_its_contents() {
    let codecs = [Compression::Gzip, Compression::Lz4, Compression::Zstd];
    for codec in codecs {
        let large = zeros(codec, 40 << 20);
        let rules = ValidationRules { max_message_bytes: 1 << 20, ..rules() };
        let compacted = ValidationRules { compacted: true, ..rules };
        assert_eq!(validate(vec![large.clone()], &compacted), Ok(vec![large.clone()]), "{codec:?}");
        for target in Compression::ALL {
            let fixed = TopicCompression::Fixed(target, CompressionLevel::Default);
            let stored =
                validate(vec![large.clone()], &ValidationRules { compression: fixed, ..rules });
            let fits = codecs.contains(&target);
            match stored {
                Ok(stored) => {
                    assert!(fits, "{codec:?} to {target:?}");
                    assert_eq!(records(&stored[0], 50 << 20), records(&large, 50 << 20));
                }
                Err(refused) => {
                    assert!(!fits, "{codec:?} to {target:?}");
                    assert_eq!(refused.error, ErrorCode::MessageTooLarge);
                }
            }
        }
    }
}

#[test]
fn the_brokers_own_batches_may_be_several_and_control() {
    let mut control = BatchBuilder::new(Offset(7), Compression::None, TimestampType::CreateTime)
        .transactional()
        .control();
    control.push(&NewRecord { timestamp: NOW, key: Some(&[0; 4]), ..NewRecord::default() });
    let internal = ValidationRules { origin: Origin::Internal, compacted: true, ..rules() };
    let batches = vec![good(Compression::None), control.build_batch()];
    assert_eq!(validate(batches.clone(), &internal), Ok(batches));
}

#[test]
fn a_batch_of_many_bad_records_lists_only_the_first() {
    let refused = refusal(batch_at(Compression::None, &[i64::MAX; 300]), &rules());
    assert_eq!(refused.record_errors.len(), RECORD_ERRORS_MAX);
}
