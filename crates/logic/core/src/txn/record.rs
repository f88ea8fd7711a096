//! The records of `__transaction_state` in Kafka's format: `TransactionLogKey` and
//! `TransactionLogValue`.
//!
//! Version 1 of the value is written (flexible), without tagged fields that have their defaults.
//! Gofka adds one field, which Kafka skips: the previous epoch, so that a producer that missed the
//! last epoch bump can continue after the coordinator has moved. Kafka's tag 3 is something else:
//! the epoch of the next producer id, which Kafka never writes.

use std::collections::BTreeSet;

use bytes::Bytes;

use super::transaction::{State, Transaction};
use crate::coordinator::{Decoded, LogRecord, Reader, RecordError, Writer, exactly};
use crate::ids::{
    PartitionIndex, ProducerEpoch, ProducerId, ProducerIdAndEpoch, TopicName, TopicPartition,
    TransactionalId,
};
use crate::time::TimestampMs;

const TYPE_TRANSACTION: i16 = 0;
const VERSION: i16 = 1;

const TAG_PREVIOUS_ID: u32 = 0;
const TAG_NEXT_ID: u32 = 1;
const TAG_CLIENT_VERSION: u32 = 2;
const TAG_LAST_EPOCH: u32 = 7_001;

/// The version of transactions whose end raises the epoch (KIP-890).
const RAISES_EPOCH: i16 = 2;

/// One change of a transactional id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionRecord {
    /// Which one.
    pub id: TransactionalId,
    /// Its new state; `None` is a tombstone.
    pub value: Option<Transaction>,
}

impl LogRecord for TransactionRecord {
    fn encode(&self) -> (Bytes, Option<Bytes>) {
        let mut key = Writer::default();
        key.i16(TYPE_TRANSACTION);
        key.string(self.id.as_str());
        (key.finish(), self.value.as_ref().map(encode))
    }

    fn decode(key: Option<&[u8]>, value: Option<&[u8]>) -> Result<Decoded<Self>, RecordError> {
        let mut key = Reader::new(key.ok_or(RecordError::NoKey)?);
        match key.i16()? {
            TYPE_TRANSACTION => {
                let id = TransactionalId::new(key.string()?);
                Ok(Decoded::Known(Self { id, value: value.map(decode).transpose()? }))
            }
            other => Ok(Decoded::Other(other)),
        }
    }
}

fn encode(transaction: &Transaction) -> Bytes {
    let mut value = Writer::default();
    value.i16(VERSION);
    value.i64(transaction.producer.id.0);
    value.i16(transaction.producer.epoch.0);
    value.i32(transaction.timeout_ms);
    value.i8(transaction.state as i8);
    let partitions: Vec<&TopicPartition> = transaction.partitions.iter().collect();
    if transaction.state == State::Empty {
        value.unsigned_varint(0);
    } else {
        let topics: Vec<_> = partitions.chunk_by(|one, other| one.topic == other.topic).collect();
        value.unsigned_varint(topics.len() as u32 + 1);
        for partitions in topics {
            value.compact_string(partitions[0].topic.as_str());
            value.unsigned_varint(partitions.len() as u32 + 1);
            for partition in partitions {
                value.i32(partition.partition.0);
            }
            value.unsigned_varint(0);
        }
    }
    value.i64(transaction.updated_at.0);
    value.i64(transaction.started_at.0);
    tagged_fields(&mut value, transaction);
    value.finish()
}

fn tagged_fields(value: &mut Writer, transaction: &Transaction) {
    let Transaction { previous_id, next_id, raised_epoch, last_epoch, .. } = transaction;
    let fields: [(u32, &[u8], bool); 4] = [
        (TAG_PREVIOUS_ID, &previous_id.0.to_be_bytes(), *previous_id != ProducerId::NONE),
        (TAG_NEXT_ID, &next_id.0.to_be_bytes(), *next_id != ProducerId::NONE),
        (TAG_CLIENT_VERSION, &RAISES_EPOCH.to_be_bytes(), *raised_epoch),
        (TAG_LAST_EPOCH, &last_epoch.0.to_be_bytes(), *last_epoch != ProducerEpoch::NONE),
    ];
    let is_set = |(_, _, is_set): &&(u32, &[u8], bool)| *is_set;
    value.unsigned_varint(fields.iter().filter(is_set).count() as u32);
    for (tag, bytes, _) in fields.iter().filter(is_set) {
        value.tagged(*tag, bytes);
    }
}

fn decode(bytes: &[u8]) -> Result<Transaction, RecordError> {
    let mut value = Reader::new(bytes);
    let version = value.i16()?;
    if !(0..=VERSION).contains(&version) {
        return Err(RecordError::UnknownVersion { record_type: TYPE_TRANSACTION, version });
    }
    value.set_flexible(version >= 1);
    let id = ProducerId(value.i64()?);
    let producer = ProducerIdAndEpoch { id, epoch: ProducerEpoch(value.i16()?) };
    let timeout_ms = value.i32()?;
    let number = value.i8()?;
    let state = State::ALL.into_iter().find(|state| *state as i8 == number);
    let state = state.ok_or(RecordError::Meaningless)?;
    let partitions = partitions(&mut value)?;
    let updated_at = TimestampMs(value.i64()?);
    let started_at = TimestampMs(value.i64()?);
    let mut transaction = Transaction {
        producer,
        last_epoch: ProducerEpoch::NONE,
        previous_id: ProducerId::NONE,
        next_id: ProducerId::NONE,
        raised_epoch: false,
        timeout_ms,
        state,
        partitions,
        updated_at,
        started_at,
    };
    value.tagged_fields(|tag, bytes| {
        match tag {
            TAG_PREVIOUS_ID => {
                transaction.previous_id = ProducerId(i64::from_be_bytes(exactly(bytes)?));
            }
            TAG_NEXT_ID => {
                transaction.next_id = ProducerId(i64::from_be_bytes(exactly(bytes)?));
            }
            TAG_CLIENT_VERSION => {
                transaction.raised_epoch = i16::from_be_bytes(exactly(bytes)?) >= RAISES_EPOCH;
            }
            TAG_LAST_EPOCH => {
                transaction.last_epoch = ProducerEpoch(i16::from_be_bytes(exactly(bytes)?));
            }
            _ => {}
        }
        Ok(())
    })?;
    Ok(transaction)
}

fn partitions(value: &mut Reader<'_>) -> Result<BTreeSet<TopicPartition>, RecordError> {
    let mut partitions = BTreeSet::new();
    for _ in 0..value.nullable_length()?.unwrap_or(0) {
        let topic = TopicName::new(value.string()?);
        for _ in 0..value.length()? {
            let partition = PartitionIndex(value.i32()?);
            partitions.insert(TopicPartition { topic: topic.clone(), partition });
        }
        value.tagged_fields(|_, _| Ok(()))?;
    }
    Ok(partitions)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn transaction() -> Transaction {
        Transaction {
            producer: ProducerIdAndEpoch { id: ProducerId(7), epoch: ProducerEpoch(3) },
            last_epoch: ProducerEpoch(2),
            previous_id: ProducerId(7),
            next_id: ProducerId::NONE,
            raised_epoch: true,
            timeout_ms: 60_000,
            state: State::Ongoing,
            partitions: [("a", 0), ("a", 2), ("b", 1)]
                .map(|(topic, index)| TopicPartition::new(topic, index))
                .into(),
            updated_at: TimestampMs(9),
            started_at: TimestampMs(8),
        }
    }

    fn record(value: Option<Transaction>) -> TransactionRecord {
        TransactionRecord { id: TransactionalId::new("t"), value }
    }

    #[test]
    fn a_record_has_kafkas_bytes_and_comes_back() {
        let (key, value) = record(Some(transaction())).encode();
        assert_eq!(&key[..], b"\0\0\0\x01t");
        let value = value.unwrap();
        let head =
            b"\0\x01\0\0\0\0\0\0\0\x07\0\x03\0\0\xea\x60\x01\x03\x02a\x03\0\0\0\0\0\0\0\x02\0";
        assert_eq!(&value[..head.len()], head);
        let read = TransactionRecord::decode(Some(&key), Some(&value));
        assert_eq!(read, Ok(Decoded::Known(record(Some(transaction())))));
        let (key, none) = record(None).encode();
        assert_eq!(none, None);
        assert_eq!(TransactionRecord::decode(Some(&key), None), Ok(Decoded::Known(record(None))));
    }

    #[test]
    fn a_transaction_without_a_past_has_no_field_that_kafka_lacks() {
        let first = Transaction::new(ProducerId(7), 60_000, TimestampMs(9));
        let bytes = encode(&first);
        assert_eq!(bytes.last(), Some(&0), "no tagged fields");
        assert_eq!(decode(&bytes), Ok(first));
    }

    /// As commit 9071e25 wrote them, with every tagged field.
    #[test]
    fn fields_that_have_their_defaults_are_read() {
        let mut bytes = encode(&Transaction::new(ProducerId(7), 60_000, TimestampMs(9))).to_vec();
        bytes.pop();
        let none = [0xff; 8];
        bytes.extend([&[4, 0, 8][..], &none, &[1, 8], &none, &[2, 2, 0, 0]].concat());
        bytes.extend([0xd9, 0x36, 2, 0xff, 0xff]);
        assert_eq!(decode(&bytes), Ok(Transaction::new(ProducerId(7), 60_000, TimestampMs(9))));
    }

    #[test]
    fn version_0_is_read() {
        let bytes =
            b"\0\0\0\0\0\0\0\0\0\x07\0\x03\0\0\xea\x60\x01\0\0\0\x01\0\x01a\0\0\0\x01\0\0\0\0\
                      \0\0\0\0\0\0\0\x09\0\0\0\0\0\0\0\x08";
        let read = decode(bytes).unwrap();
        assert_eq!(read.partitions, BTreeSet::from([TopicPartition::new("a", 0)]));
        assert_eq!((read.updated_at, read.started_at), (TimestampMs(9), TimestampMs(8)));
        assert!(!read.raised_epoch);
    }

    #[test]
    fn every_cut_and_every_other_state_is_an_error() {
        let bytes = encode(&transaction());
        for end in 0..bytes.len() {
            assert!(decode(&bytes[..end]).is_err(), "cut at {end}");
        }
        let mut odd = bytes.to_vec();
        odd[16] = 9;
        assert_eq!(decode(&odd), Err(RecordError::Meaningless));
        let later = b"\0\x02";
        let unknown = RecordError::UnknownVersion { record_type: 0, version: 2 };
        assert_eq!(decode(later), Err(unknown));
    }
}
