//! The records of a consumer group (KIP-848), types 3-8 and 16: each is one part of it.
//!
//! All values are of version 0, and flexible.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use gofka_core::coordinator::{Reader, RecordError, Writer};
use gofka_core::ids::{Offset, PartitionIndex, TopicName};
use gofka_core::time::TimestampMs;

use super::format::open_value;
use crate::collect_tree::CollectTree as _;
use crate::group::types::ids::{
    Assignment, Generation, GroupId, InstanceId, MemberId, TopicIdPartition,
};
use crate::group::types::member::Protocol;

const TYPE_EPOCH: i16 = 3;
const TYPE_TOPICS: i16 = 4;
const TYPE_MEMBER: i16 = 5;
const TYPE_TARGET_EPOCH: i16 = 6;
const TYPE_TARGET: i16 = 7;
const TYPE_CURRENT: i16 = 8;
const TYPE_PATTERN: i16 = 16;

pub(super) const TYPES: [i16; 7] = [
    TYPE_EPOCH,
    TYPE_TOPICS,
    TYPE_MEMBER,
    TYPE_TARGET_EPOCH,
    TYPE_TARGET,
    TYPE_CURRENT,
    TYPE_PATTERN,
];

const VERSION: i16 = 0;

/// One part of a consumer group; `None` removes it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConsumerRecord {
    /// The group epoch. A tombstone removes the group.
    Epoch(Option<GroupEpoch>),
    /// The subscribed topics as Kafka 4.0 stored them. Unused; only the tombstone is written.
    Topics,
    /// A member's subscription. A tombstone removes the member.
    Member(MemberId, Option<Arc<Subscription>>),
    /// The epoch of the target assignment.
    TargetEpoch(Option<TargetEpoch>),
    /// A member's target assignment.
    Target(MemberId, Option<Assignment>),
    /// A member's current assignment.
    Current(MemberId, Option<CurrentAssignment>),
    /// The topics of a regular expression.
    Pattern(Arc<str>, Option<ResolvedPattern>),
}

/// The group epoch, which increases whenever the group needs a new assignment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GroupEpoch {
    /// The epoch.
    pub epoch: Generation,
    /// A hash of the subscribed topics, to detect changes to them.
    pub topics_hash: i64,
}

/// The epoch of the target assignment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TargetEpoch {
    /// The group epoch for which the assignment was computed.
    pub epoch: Generation,
    /// When it was computed; 0 if unknown.
    pub at: TimestampMs,
}

/// A member's subscription and metadata.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Subscription {
    /// The instance ID of a static member.
    pub instance: Option<InstanceId>,
    /// Its rack.
    pub rack: Option<Arc<str>>,
    /// The client ID.
    pub client_id: Arc<str>,
    /// The client's host.
    pub client_host: Arc<str>,
    /// The topics that it subscribes to by name.
    pub topics: BTreeSet<TopicName>,
    /// Its regular expression for further topics; empty for none.
    pub pattern: Arc<str>,
    /// How long it may take to revoke partitions.
    pub rebalance_timeout_ms: i32,
    /// Its preferred server-side assignor.
    pub assignor: Option<Arc<str>>,
    /// Set for a member that speaks the classic protocol.
    pub classic: Option<ClassicDetails>,
}

/// Extra metadata of a member that uses the classic protocol.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClassicDetails {
    /// The session timeout.
    pub session_timeout_ms: i32,
    /// The supported protocols, in order of preference.
    pub protocols: Vec<Protocol>,
}

/// Partitions, each with the epoch in which the member got it (KIP-1251).
pub type HeldPartitions = BTreeMap<TopicIdPartition, Generation>;

/// A member's current assignment.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CurrentAssignment {
    /// Its epoch.
    pub epoch: Generation,
    /// The previous epoch, which the member still uses if a response was lost.
    pub previous_epoch: Generation,
    /// Its progress towards its target assignment.
    pub state: MemberState,
    /// The assigned partitions.
    pub assigned: HeldPartitions,
    /// The partitions that the member must revoke.
    pub revoking: HeldPartitions,
}

/// A member's progress towards its target assignment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[repr(i8)]
pub enum MemberState {
    /// The member has its target assignment, as of its epoch.
    #[default]
    Stable = 0,
    /// The member must revoke partitions before its epoch increases.
    Unrevoked = 1,
    /// The member waits for other members to release partitions.
    Unreleased = 2,
}

/// The topics of a regular expression.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ResolvedPattern {
    /// The matching topics that one of the subscribing members is authorized to see.
    pub topics: BTreeSet<TopicName>,
    /// The version of the cluster metadata when the expression was resolved.
    pub version: Offset,
    /// When the expression was resolved.
    pub at: TimestampMs,
}

impl ConsumerRecord {
    /// Whether the record removes its part.
    #[must_use]
    pub fn is_tombstone(&self) -> bool {
        matches!(
            self,
            Self::Epoch(None)
                | Self::Topics
                | Self::Member(_, None)
                | Self::TargetEpoch(None)
                | Self::Target(_, None)
                | Self::Current(_, None)
                | Self::Pattern(_, None)
        )
    }

    pub(in crate::group) fn encode(&self, group: &GroupId) -> (Bytes, Option<Bytes>) {
        let (record_type, second) = match self {
            Self::Epoch(_) => (TYPE_EPOCH, None),
            Self::Topics => (TYPE_TOPICS, None),
            Self::Member(member, _) => (TYPE_MEMBER, Some(member.as_str())),
            Self::TargetEpoch(_) => (TYPE_TARGET_EPOCH, None),
            Self::Target(member, _) => (TYPE_TARGET, Some(member.as_str())),
            Self::Current(member, _) => (TYPE_CURRENT, Some(member.as_str())),
            Self::Pattern(pattern, _) => (TYPE_PATTERN, Some(&**pattern)),
        };
        let mut key = Writer::default();
        key.i16(record_type);
        key.string(group.as_str());
        if let Some(second) = second {
            key.string(second);
        }
        (key.finish(), self.encode_value())
    }

    fn encode_value(&self) -> Option<Bytes> {
        let mut value = Writer::default();
        value.i16(VERSION);
        match self {
            Self::Epoch(Some(it)) => write_epoch(&mut value, it.epoch, it.topics_hash),
            Self::Member(_, Some(subscription)) => subscription.write(&mut value),
            Self::TargetEpoch(Some(it)) => write_epoch(&mut value, it.epoch, it.at.0),
            Self::Target(_, Some(target)) => {
                write_partitions(&mut value, target.iter().map(|partition| (*partition, None)));
                end(&mut value, None);
            }
            Self::Current(_, Some(current)) => current.write(&mut value),
            Self::Pattern(_, Some(resolved)) => {
                write_topics(&mut value, &resolved.topics);
                value.i64(resolved.version.0);
                value.i64(resolved.at.0);
                end(&mut value, None);
            }
            _ => return None,
        }
        Some(value.finish())
    }

    /// Reads a record of one of [`TYPES`], whose key has been read up to the group's id.
    pub(super) fn decode(
        record_type: i16,
        key: &mut Reader<'_>,
        value: Option<&[u8]>,
    ) -> Result<Self, RecordError> {
        let mut value = open_value(record_type, VERSION, value)?;
        let value = value.as_mut();
        Ok(match record_type {
            TYPE_EPOCH => {
                let read = value.map(read_epoch).transpose()?;
                Self::Epoch(read.map(|(epoch, topics_hash)| GroupEpoch { epoch, topics_hash }))
            }
            TYPE_MEMBER => {
                let subscription = value.map(Subscription::read).transpose()?;
                Self::Member(key.string()?.into(), subscription.map(Arc::new))
            }
            TYPE_TARGET_EPOCH => {
                let read = value.map(read_epoch).transpose()?;
                Self::TargetEpoch(
                    read.map(|(epoch, at)| TargetEpoch { epoch, at: TimestampMs(at) }),
                )
            }
            TYPE_TARGET => {
                let held = value.map(|it| read_partitions(it, Generation::JOIN)).transpose()?;
                Self::Target(key.string()?.into(), held.map(|held| held.into_keys().collect_tree()))
            }
            TYPE_CURRENT => {
                Self::Current(key.string()?.into(), value.map(CurrentAssignment::read).transpose()?)
            }
            TYPE_PATTERN => {
                Self::Pattern(key.string()?.into(), value.map(ResolvedPattern::read).transpose()?)
            }
            _ => Self::Topics,
        })
    }
}

impl Subscription {
    fn write(&self, value: &mut Writer) {
        value.compact_nullable_string(self.instance.as_ref().map(InstanceId::as_str));
        value.compact_nullable_string(self.rack.as_deref());
        value.compact_string(&self.client_id);
        value.compact_string(&self.client_host);
        write_topics(value, &self.topics);
        value.compact_string(&self.pattern);
        value.i32(self.rebalance_timeout_ms);
        value.compact_nullable_string(self.assignor.as_deref());
        end(value, self.classic.as_ref().map(ClassicDetails::encode).as_deref());
    }

    fn read(value: &mut Reader<'_>) -> Result<Self, RecordError> {
        Ok(Self {
            instance: value.nullable_string()?.map(InstanceId::new),
            rack: value.nullable_string()?.map(Arc::from),
            client_id: value.string()?.into(),
            client_host: value.string()?.into(),
            topics: read_topics(value)?,
            pattern: value.nullable_string()?.unwrap_or_default().into(),
            rebalance_timeout_ms: value.i32()?,
            assignor: value.nullable_string()?.map(Arc::from),
            classic: tagged(value, ClassicDetails::read)?.flatten(),
        })
    }
}

impl ClassicDetails {
    fn encode(&self) -> Bytes {
        let mut value = Writer::default();
        // A nullable tagged structure starts with a not-null marker.
        value.unsigned_varint(1);
        value.i32(self.session_timeout_ms);
        value.compact_length(self.protocols.len());
        for protocol in &self.protocols {
            value.compact_string(&protocol.name);
            value.compact_bytes(&protocol.metadata);
            end(&mut value, None);
        }
        end(&mut value, None);
        value.finish()
    }

    fn read(value: &mut Reader<'_>) -> Result<Option<Self>, RecordError> {
        if value.unsigned_varint()? == 0 {
            return Ok(None);
        }
        let session_timeout_ms = value.i32()?;
        let protocols = value.list(|value| {
            let protocol = Protocol { name: value.string()?.into(), metadata: value.bytes()? };
            value.tagged_fields(|_, _| Ok(())).map(|()| protocol)
        })?;
        Ok(Some(Self { session_timeout_ms, protocols }))
    }
}

impl CurrentAssignment {
    fn write(&self, value: &mut Writer) {
        value.i32(self.epoch.0);
        value.i32(self.previous_epoch.0);
        value.i8(self.state as i8);
        for held in [&self.assigned, &self.revoking] {
            write_partitions(
                value,
                held.iter().map(|(partition, epoch)| (*partition, Some(*epoch))),
            );
        }
        end(value, None);
    }

    fn read(value: &mut Reader<'_>) -> Result<Self, RecordError> {
        let epoch = Generation(value.i32()?);
        let previous_epoch = Generation(value.i32()?);
        let state = match value.i8()? {
            0 => MemberState::Stable,
            2 => MemberState::Unreleased,
            // Also for unknown states of a later Kafka: the member reports what it owns before it
            // gets more.
            _ => MemberState::Unrevoked,
        };
        let since = epoch.max(Generation::JOIN);
        let assigned = read_partitions(value, since)?;
        let revoking = read_partitions(value, since)?;
        Ok(Self { epoch, previous_epoch, state, assigned, revoking })
    }
}

impl ResolvedPattern {
    fn read(value: &mut Reader<'_>) -> Result<Self, RecordError> {
        let topics = read_topics(value)?;
        Ok(Self { topics, version: Offset(value.i64()?), at: TimestampMs(value.i64()?) })
    }
}

/// Ends a structure. The structures here only use tagged field 0.
pub(super) fn end(value: &mut Writer, tagged: Option<&[u8]>) {
    value.unsigned_varint(u32::from(tagged.is_some()));
    if let Some(bytes) = tagged {
        value.tagged(0, bytes);
    }
}

/// Reads the end of a structure, and its tagged field 0 if it has one.
pub(super) fn tagged<'a, T>(
    value: &mut Reader<'a>,
    read: impl Fn(&mut Reader<'a>) -> Result<T, RecordError>,
) -> Result<Option<T>, RecordError> {
    let mut found = None;
    value.tagged_fields(|tag, bytes| {
        if tag == 0 {
            let mut field = Reader::new(bytes);
            field.set_flexible(true);
            found = Some(read(&mut field)?);
        }
        Ok(())
    })?;
    Ok(found)
}

pub(super) fn write_epoch(value: &mut Writer, epoch: Generation, number: i64) {
    value.i32(epoch.0);
    end(value, (number != 0).then_some(&number.to_be_bytes()));
}

pub(super) fn read_epoch(value: &mut Reader<'_>) -> Result<(Generation, i64), RecordError> {
    let epoch = Generation(value.i32()?);
    Ok((epoch, tagged(value, Reader::i64)?.unwrap_or(0)))
}

fn write_topics(value: &mut Writer, topics: &BTreeSet<TopicName>) {
    value.compact_length(topics.len());
    for topic in topics {
        value.compact_string(topic.as_str());
    }
}

fn read_topics(value: &mut Reader<'_>) -> Result<BTreeSet<TopicName>, RecordError> {
    value.list(|value| value.string().map(TopicName::new))
}

/// Writes partitions in order, grouped by topic, with their epochs if they have any.
fn write_partitions(
    value: &mut Writer,
    partitions: impl Iterator<Item = (TopicIdPartition, Option<Generation>)>,
) {
    let partitions: Vec<_> = partitions.collect();
    let topics = || partitions.chunk_by(|(one, _), (next, _)| one.topic == next.topic);
    value.compact_length(topics().count());
    for topic in topics() {
        let mut epochs = Writer::default();
        value.topic_id(topic[0].0.topic);
        value.compact_length(topic.len());
        epochs.compact_length(topic.len());
        for (partition, epoch) in topic {
            value.i32(partition.index.0);
            epochs.i32(epoch.unwrap_or_default().0);
        }
        end(value, topic[0].1.map(|_| epochs.finish()).as_deref());
    }
}

/// Partitions without an epoch, as Kafka wrote them before 4.3, get the epoch `since`.
fn read_partitions(
    value: &mut Reader<'_>,
    since: Generation,
) -> Result<HeldPartitions, RecordError> {
    let mut held = HeldPartitions::new();
    for _ in 0..value.length()? {
        let topic = value.topic_id()?;
        let indexes: Vec<i32> = value.list(Reader::i32)?;
        let epochs = tagged(value, |field| {
            let count = field.nullable_length()?.unwrap_or(0);
            (0..count).map(|_| field.i32()).collect::<Result<Vec<i32>, _>>()
        })?;
        let epochs = epochs.filter(|epochs| epochs.len() == indexes.len());
        for (at, index) in indexes.into_iter().enumerate() {
            let epoch = epochs.as_ref().map_or(since, |epochs| Generation(epochs[at]));
            held.insert(TopicIdPartition { topic, index: PartitionIndex(index) }, epoch);
        }
    }
    Ok(held)
}

#[cfg(test)]
mod tests {
    use gofka_core::coordinator::{Decoded, LogRecord};
    use gofka_core::ids::{TopicId, Uuid};

    use super::*;
    use crate::group::GroupRecord;

    fn partition(index: i32) -> TopicIdPartition {
        TopicIdPartition { topic: TopicId(Uuid::from_bytes([7; 16])), index: PartitionIndex(index) }
    }

    fn record(part: ConsumerRecord) -> GroupRecord {
        GroupRecord::Consumer { group: GroupId::new("g"), part }
    }

    fn samples() -> Vec<ConsumerRecord> {
        let member = MemberId::new("m");
        let protocol = Protocol { name: "range".into(), metadata: Bytes::from_static(b"x") };
        let subscription = Subscription {
            instance: Some(InstanceId::new("i")),
            topics: [TopicName::new("t")].into(),
            pattern: "t.*".into(),
            classic: Some(ClassicDetails { session_timeout_ms: 9, protocols: vec![protocol] }),
            ..Subscription::default()
        };
        let current = CurrentAssignment {
            epoch: Generation(5),
            previous_epoch: Generation(3),
            state: MemberState::Unrevoked,
            assigned: [(partition(0), Generation(2)), (partition(1), Generation(5))].into(),
            revoking: [(partition(4), Generation(3))].into(),
        };
        let (topics, at) = (subscription.topics.clone(), TimestampMs(8));
        let resolved = ResolvedPattern { topics, version: Offset(3), at };
        vec![
            ConsumerRecord::Epoch(Some(GroupEpoch { epoch: Generation(5), topics_hash: -9 })),
            ConsumerRecord::Member(member.clone(), Some(Arc::new(subscription))),
            ConsumerRecord::TargetEpoch(Some(TargetEpoch { epoch: Generation(5), at })),
            ConsumerRecord::Target(member.clone(), Some([partition(0), partition(9)].into())),
            ConsumerRecord::Current(member.clone(), Some(current)),
            ConsumerRecord::Pattern("t.*".into(), Some(resolved)),
            ConsumerRecord::Topics,
            ConsumerRecord::Current(member, None),
        ]
    }

    #[test]
    fn records_round_trip_and_no_truncated_record_is_misread() {
        for record in samples().into_iter().map(record) {
            let (key, value) = record.encode();
            let whole = Ok(Decoded::Known(record));
            assert_eq!(GroupRecord::decode(Some(&key), value.as_deref()), whole);
            let value = value.unwrap_or_default();
            for end in 0..value.len() {
                let cut = GroupRecord::decode(Some(&key), Some(&value[..end]));
                assert!(cut.is_err() || cut == whole, "{whole:?} cut at {end}");
            }
        }
    }

    #[test]
    fn partitions_without_epochs_are_held_since_the_members_epoch() {
        let value = [b"\0\0\0\0\0\x06\0\0\0\x05\0\x02", &[7; 16][..], b"\x02\0\0\0\x03\0\x01\0"];
        let read = GroupRecord::decode(Some(b"\0\x08\0\x01g\0\x01m"), Some(&value.concat()));
        let current = CurrentAssignment {
            epoch: Generation(6),
            previous_epoch: Generation(5),
            assigned: [(partition(3), Generation(6))].into(),
            ..CurrentAssignment::default()
        };
        let expected = record(ConsumerRecord::Current(MemberId::new("m"), Some(current)));
        assert_eq!(read, Ok(Decoded::Known(expected)));
    }
}
