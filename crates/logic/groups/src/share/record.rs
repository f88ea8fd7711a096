//! The records of `__share_group_state` in Kafka's format: `ShareSnapshot` (type 0) and
//! `ShareUpdate` (type 1), both at version 0, with two Gofka-specific tagged fields. A snapshot
//! that is too large for one record is written in parts, which have a type of Gofka's own.
//!
//! Written and replayed by `coordinator`.

use bytes::Bytes;
use gofka_core::coordinator::{Decoded, LogRecord, Reader, RecordError, Writer, exactly};
use gofka_core::ids::{LeaderEpoch, Offset, PartitionIndex};
use gofka_core::tagged_fields::{DUE, GIVEN_UP};
use gofka_core::time::TimestampMs;

use super::packed::unpack;
use super::{DeliveryState, ShareKey, ShareState, StateBatch, StateEpoch};
use crate::group::{GroupId, TopicIdPartition};

const SNAPSHOT: i16 = 0;
const UPDATE: i16 = 1;
const SNAPSHOT_PART: i16 = 10_000;
const VERSION: i16 = 0;
const COMPLETE_TAG: u32 = 0;

/// The size of a batch in a record, and the extra size of its due time.
const BATCH_BYTES: usize = 20;
const DUE_BYTES: usize = 11;
pub(super) const BATCH_BYTES_MAX: usize = BATCH_BYTES + DUE_BYTES;

/// The size of `batches` in a record.
pub(super) fn bytes_of(batches: &[StateBatch]) -> usize {
    batches.iter().map(|it| if it.due.is_some() { BATCH_BYTES_MAX } else { BATCH_BYTES }).sum()
}

/// One record of the topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ShareRecord {
    /// The full state of a share partition; `None` is a tombstone.
    Snapshot(ShareKey, Option<Snapshot>),
    /// A change since the last snapshot.
    Update(ShareKey, Update),
    /// A part of a snapshot that does not fit into one record.
    Part(ShareKey, SnapshotPart),
}

/// One of the consecutive records of a large snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotPart {
    /// The snapshot without its batches. It is the same in every part.
    pub snapshot: Snapshot,
    /// The number of this part, starting at 0.
    pub index: i32,
    /// The number of parts.
    pub parts: i32,
    /// The batches of this part, packed.
    pub packed: Bytes,
}

/// The full state of a share partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Snapshot {
    /// The snapshot epoch, which counts the share partition's snapshots.
    pub epoch: i32,
    /// The state.
    pub state: ShareState,
    /// When the state was created.
    pub created: TimestampMs,
    /// When it was written. Later than `created` if it was only copied to the end of the log.
    pub written: TimestampMs,
}

/// What one write has changed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Update {
    /// The epoch of the snapshot that this updates.
    pub snapshot_epoch: i32,
    /// The leader epoch; -1 leaves it unchanged.
    pub leader_epoch: LeaderEpoch,
    /// The start offset; -1 leaves it unchanged.
    pub start: Offset,
    /// As [`ShareState::complete`].
    pub complete: i32,
    /// As [`ShareState::given_up`].
    pub given_up: i64,
    /// The batches to combine with the existing ones.
    pub batches: Vec<StateBatch>,
}

impl LogRecord for ShareRecord {
    fn encode(&self) -> (Bytes, Option<Bytes>) {
        let mut value = Writer::default();
        value.i16(VERSION);
        let (record_type, key) = match self {
            Self::Snapshot(key, None) => return (encode_key(SNAPSHOT, key), None),
            Self::Snapshot(key, Some(snapshot)) => {
                encode_snapshot(&mut value, snapshot);
                (SNAPSHOT, key)
            }
            Self::Update(key, update) => {
                value.i32(update.snapshot_epoch);
                value.i32(update.leader_epoch.0);
                value.i64(update.start.0);
                encode_rest(&mut value, &update.batches, (update.complete, update.given_up));
                (UPDATE, key)
            }
            Self::Part(key, part) => {
                encode_snapshot(&mut value, &part.snapshot);
                value.i32(part.index);
                value.i32(part.parts);
                value.compact_bytes(&part.packed);
                (SNAPSHOT_PART, key)
            }
        };
        (encode_key(record_type, key), Some(value.finish()))
    }

    fn decode(key: Option<&[u8]>, value: Option<&[u8]>) -> Result<Decoded<Self>, RecordError> {
        let mut reader = Reader::new(key.ok_or(RecordError::NoKey)?);
        let record_type = reader.i16()?;
        if ![SNAPSHOT, UPDATE, SNAPSHOT_PART].contains(&record_type) {
            return Ok(Decoded::Other(record_type));
        }
        let group = GroupId::new(reader.string()?);
        let topic = reader.topic_id()?;
        let partition = TopicIdPartition { topic, index: PartitionIndex(reader.i32()?) };
        let key = ShareKey { group, partition };
        let mut reader = match value {
            Some(value) => Reader::new(value),
            None if record_type == SNAPSHOT => {
                return Ok(Decoded::Known(Self::Snapshot(key, None)));
            }
            None => return Err(RecordError::Meaningless),
        };
        let version = reader.i16()?;
        if version != VERSION {
            return Err(RecordError::UnknownVersion { record_type, version });
        }
        reader.set_flexible(true);
        let epoch = reader.i32()?;
        if record_type == UPDATE {
            let (leader_epoch, start) = (LeaderEpoch(reader.i32()?), Offset(reader.i64()?));
            let (batches, (complete, given_up)) = decode_rest(&mut reader)?;
            let update =
                Update { snapshot_epoch: epoch, leader_epoch, start, complete, given_up, batches };
            return Ok(Decoded::Known(Self::Update(key, update)));
        }
        let state_epoch = StateEpoch(reader.i32()?);
        let (leader_epoch, start) = (LeaderEpoch(reader.i32()?), Offset(reader.i64()?));
        let (created, written) = (TimestampMs(reader.i64()?), TimestampMs(reader.i64()?));
        // A part has no batches in Kafka's format.
        let (batches, (complete, given_up)) = decode_rest(&mut reader)?;
        let state = ShareState { state_epoch, leader_epoch, start, complete, given_up, batches };
        let snapshot = Snapshot { epoch, state, created, written };
        if record_type == SNAPSHOT {
            return Ok(Decoded::Known(Self::Snapshot(key, Some(snapshot))));
        }
        let (index, parts, packed) = (reader.i32()?, reader.i32()?, reader.bytes()?);
        unpack(&packed).ok_or(RecordError::Meaningless)?;
        Ok(Decoded::Known(Self::Part(key, SnapshotPart { snapshot, index, parts, packed })))
    }
}

fn encode_key(record_type: i16, key: &ShareKey) -> Bytes {
    let mut writer = Writer::default();
    writer.i16(record_type);
    writer.string(key.group.as_str());
    writer.topic_id(key.partition.topic);
    writer.i32(key.partition.index.0);
    writer.finish()
}

fn encode_snapshot(value: &mut Writer, Snapshot { epoch, state, created, written }: &Snapshot) {
    value.i32(*epoch);
    value.i32(state.state_epoch.0);
    value.i32(state.leader_epoch.0);
    value.i64(state.start.0);
    value.i64(created.0);
    value.i64(written.0);
    encode_rest(value, &state.batches, (state.complete, state.given_up));
}

/// The numbers of complete offsets and of archived records.
type Counts = (i32, i64);

/// Writes the final fields, which snapshots and updates have in common.
fn encode_rest(value: &mut Writer, batches: &[StateBatch], (complete, given_up): Counts) {
    value.compact_length(batches.len());
    for batch in batches {
        value.i64(batch.first.0);
        value.i64(batch.last.0);
        value.i8(batch.state as i8);
        value.i16(batch.count);
        value.unsigned_varint(u32::from(batch.due.is_some()));
        if let Some(due) = batch.due {
            value.tagged(DUE as u32, &due.0.to_be_bytes());
        }
    }
    value.unsigned_varint(u32::from(complete != -1) + u32::from(given_up != 0));
    if complete != -1 {
        value.tagged(COMPLETE_TAG, &complete.to_be_bytes());
    }
    if given_up != 0 {
        value.tagged(GIVEN_UP as u32, &given_up.to_be_bytes());
    }
}

fn decode_rest(reader: &mut Reader<'_>) -> Result<(Vec<StateBatch>, Counts), RecordError> {
    let mut batches = Vec::new();
    for _ in 0..reader.length()? {
        let (first, last) = (Offset(reader.i64()?), Offset(reader.i64()?));
        let state = DeliveryState::from_code(reader.i8()?).ok_or(RecordError::Meaningless)?;
        let (count, mut due) = (reader.i16()?, None);
        reader.tagged_fields(|tag, bytes| {
            if tag == DUE as u32 {
                due = Some(TimestampMs(i64::from_be_bytes(exactly(bytes)?)));
            }
            Ok(())
        })?;
        batches.push(StateBatch { first, last, state, count, due });
    }
    let (mut complete, mut given_up) = (-1, 0);
    reader.tagged_fields(|tag, bytes| {
        if tag == COMPLETE_TAG {
            complete = i32::from_be_bytes(exactly(bytes)?);
        } else if tag == GIVEN_UP as u32 {
            given_up = i64::from_be_bytes(exactly(bytes)?);
        }
        Ok(())
    })?;
    Ok((batches, (complete, given_up)))
}
