//! The records of a share group in `__consumer_offsets`, types 10-15: each is one part of it.
//!
//! All values are of version 0, and flexible.

use std::sync::Arc;

use bytes::Bytes;
use gofka_core::coordinator::{Reader, RecordError, Writer, exactly};
use gofka_core::ids::{PartitionIndex, TopicName};
use gofka_core::time::TimestampMs;

use super::consumer::{GroupEpoch, Subscription, TargetEpoch};
use super::format::open_value;
use super::share_topics::{StateTopics, Topics};
use crate::group::types::ids::{Assignment, Generation, GroupId, MemberId, TopicIdPartition};

const TYPE_MEMBER: i16 = 10;
const TYPE_EPOCH: i16 = 11;
const TYPE_TARGET_EPOCH: i16 = 12;
const TYPE_TARGET: i16 = 13;
const TYPE_CURRENT: i16 = 14;
const TYPE_TOPICS: i16 = 15;

pub(super) const TYPES: std::ops::RangeInclusive<i16> = TYPE_MEMBER..=TYPE_TOPICS;

const VERSION: i16 = 0;
/// The only state that the members of share groups have.
const STABLE: i8 = 0;
/// Ends a structure.
const NO_TAGS: u32 = 0;

/// One part of a share group; `None` removes it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ShareGroupRecord {
    /// The group epoch. A tombstone removes the group.
    Epoch(Option<GroupEpoch>),
    /// A member's subscription. A tombstone removes the member.
    Member(MemberId, Option<Arc<Subscription>>),
    /// The epoch of the target assignment.
    TargetEpoch(Option<TargetEpoch>),
    /// A member's target assignment.
    Target(MemberId, Option<Assignment>),
    /// A member's current assignment.
    Current(MemberId, Option<Current>),
    /// The partitions that the group has state for.
    Topics(Option<StateTopics>),
}

/// The assignment that was last sent to a member.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Current {
    pub(in crate::group) epoch: Generation,
    /// The previous epoch, which the member still uses if that response was lost.
    pub(in crate::group) previous_epoch: Generation,
    pub(in crate::group) assigned: Assignment,
}

impl ShareGroupRecord {
    pub(in crate::group) fn is_tombstone(&self) -> bool {
        matches!(
            self,
            Self::Epoch(None)
                | Self::Member(_, None)
                | Self::TargetEpoch(None)
                | Self::Target(_, None)
                | Self::Current(_, None)
                | Self::Topics(None)
        )
    }

    pub(super) fn encode(&self, group: &GroupId) -> (Bytes, Option<Bytes>) {
        let (record_type, member) = match self {
            Self::Epoch(_) => (TYPE_EPOCH, None),
            Self::Member(member, _) => (TYPE_MEMBER, Some(member)),
            Self::TargetEpoch(_) => (TYPE_TARGET_EPOCH, None),
            Self::Target(member, _) => (TYPE_TARGET, Some(member)),
            Self::Current(member, _) => (TYPE_CURRENT, Some(member)),
            Self::Topics(_) => (TYPE_TOPICS, None),
        };
        let mut key = Writer::default();
        key.i16(record_type);
        key.string(group.as_str());
        if let Some(member) = member {
            key.string(member.as_str());
        }
        (key.finish(), self.encode_value())
    }

    fn encode_value(&self) -> Option<Bytes> {
        let mut value = Writer::default();
        value.i16(VERSION);
        match self {
            Self::Epoch(Some(it)) => {
                value.i32(it.epoch.0);
                value.i64(it.topics_hash);
            }
            Self::Member(_, Some(it)) => {
                value.compact_nullable_string(it.rack.as_deref());
                value.compact_string(&it.client_id);
                value.compact_string(&it.client_host);
                value.compact_length(it.topics.len());
                it.topics.iter().for_each(|topic| value.compact_string(topic.as_str()));
            }
            Self::TargetEpoch(Some(it)) => {
                value.i32(it.epoch.0);
                if it.at.0 != 0 {
                    value.unsigned_varint(1);
                    value.tagged(0, &it.at.0.to_be_bytes());
                    return Some(value.finish());
                }
            }
            Self::Target(_, Some(target)) => write_assignment(&mut value, target),
            Self::Current(_, Some(it)) => {
                value.i32(it.epoch.0);
                value.i32(it.previous_epoch.0);
                value.i8(STABLE);
                write_assignment(&mut value, &it.assigned);
            }
            Self::Topics(Some(it)) => write_state_topics(&mut value, it),
            _ => return None,
        }
        value.unsigned_varint(NO_TAGS);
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
            TYPE_EPOCH => Self::Epoch(value.map(read_epoch).transpose()?),
            TYPE_MEMBER => Self::Member(key.string()?.into(), value.map(read_member).transpose()?),
            TYPE_TARGET_EPOCH => Self::TargetEpoch(value.map(read_target_epoch).transpose()?),
            TYPE_TARGET => {
                Self::Target(key.string()?.into(), value.map(read_assignment).transpose()?)
            }
            TYPE_CURRENT => {
                Self::Current(key.string()?.into(), value.map(read_current).transpose()?)
            }
            _ => Self::Topics(value.map(read_state_topics).transpose()?),
        })
    }
}

fn write_assignment(value: &mut Writer, assignment: &Assignment) {
    let partitions: Vec<_> = assignment.iter().collect();
    let topics = || partitions.chunk_by(|one, next| one.topic == next.topic);
    value.compact_length(topics().count());
    for topic in topics() {
        value.topic_id(topic[0].topic);
        value.compact_length(topic.len());
        for partition in topic {
            value.i32(partition.index.0);
        }
        value.unsigned_varint(NO_TAGS);
    }
}

fn write_state_topics(value: &mut Writer, all: &StateTopics) {
    for topics in [&all.initializing, &all.initialized] {
        value.compact_length(topics.len());
        for (id, (name, indexes)) in topics {
            value.topic_id(*id);
            value.compact_string(name.as_str());
            value.compact_length(indexes.len());
            for index in indexes {
                value.i32(index.0);
            }
            value.unsigned_varint(NO_TAGS);
        }
    }
    value.compact_length(all.deleting.len());
    for (id, name) in &all.deleting {
        value.topic_id(*id);
        value.compact_string(name.as_str());
        value.unsigned_varint(NO_TAGS);
    }
}

/// Skips the tagged fields after `read`.
fn ended<T>(value: &mut Reader<'_>, read: T) -> Result<T, RecordError> {
    value.tagged_fields(|_, _| Ok(())).map(|()| read)
}

fn read_epoch(value: &mut Reader<'_>) -> Result<GroupEpoch, RecordError> {
    Ok(GroupEpoch { epoch: Generation(value.i32()?), topics_hash: value.i64()? })
}

fn read_member(value: &mut Reader<'_>) -> Result<Arc<Subscription>, RecordError> {
    Ok(Arc::new(Subscription {
        rack: value.nullable_string()?.map(Arc::from),
        client_id: value.string()?.into(),
        client_host: value.string()?.into(),
        topics: value.list(|value| value.string().map(TopicName::new))?,
        ..Subscription::default()
    }))
}

fn read_target_epoch(value: &mut Reader<'_>) -> Result<TargetEpoch, RecordError> {
    let mut target = TargetEpoch { epoch: Generation(value.i32()?), at: TimestampMs(0) };
    value.tagged_fields(|tag, bytes| {
        if tag == 0 {
            target.at = TimestampMs(i64::from_be_bytes(exactly(bytes)?));
        }
        Ok(())
    })?;
    Ok(target)
}

fn read_assignment(value: &mut Reader<'_>) -> Result<Assignment, RecordError> {
    let mut assignment = Assignment::new();
    for _ in 0..value.length()? {
        let topic = value.topic_id()?;
        for _ in 0..value.length()? {
            assignment.insert(TopicIdPartition { topic, index: PartitionIndex(value.i32()?) });
        }
        ended(value, ())?;
    }
    Ok(assignment)
}

fn read_current(value: &mut Reader<'_>) -> Result<Current, RecordError> {
    let (epoch, previous_epoch) = (Generation(value.i32()?), Generation(value.i32()?));
    value.i8()?;
    Ok(Current { epoch, previous_epoch, assigned: read_assignment(value)? })
}

fn read_topics(value: &mut Reader<'_>) -> Result<Topics, RecordError> {
    value.list(|value| {
        let (id, name) = (value.topic_id()?, TopicName::new(value.string()?));
        let indexes = value.list(|value| value.i32().map(PartitionIndex))?;
        ended(value, (id, (name, indexes)))
    })
}

fn read_state_topics(value: &mut Reader<'_>) -> Result<StateTopics, RecordError> {
    let (initializing, initialized) = (read_topics(value)?, read_topics(value)?);
    let deleting = value.list(|value| {
        let topic = (value.topic_id()?, TopicName::new(value.string()?));
        ended(value, topic)
    })?;
    Ok(StateTopics { initializing, initialized, deleting })
}
