//! The records of `__consumer_offsets`, in Kafka's format: a key with a type prefix, and a value
//! with a version prefix. A tombstone has no value.
//!
//! Written by the coordinator's runtime when it appends, read when it loads. Layouts follow Kafka
//! 4.4's message definitions of the group coordinator.

mod consumer;
mod format;
mod group_metadata;
mod offset_commit;
mod share;
mod share_topics;
mod streams;

use bytes::Bytes;
use gofka_core::coordinator::{Decoded, LogRecord, Reader, RecordError, Writer};
use gofka_core::ids::{PartitionIndex, TopicName};

use self::format::{
    TYPE_GROUP, TYPE_LEGACY_OFFSET, TYPE_OFFSET, TYPE_STATE_EPOCH_BASE, open_value,
};
use super::ids::GroupId;

pub use consumer::{
    ClassicDetails, ConsumerRecord, CurrentAssignment, GroupEpoch, HeldPartitions, MemberState,
    ResolvedPattern, Subscription, TargetEpoch,
};
pub use group_metadata::{GroupMetadata, MemberMetadata};
pub use offset_commit::CommittedOffset;
pub use share::ShareGroupRecord;
pub use streams::{
    CurrentTasks, HeldTasks, StoredTopology, StreamsEpoch, StreamsProfile, StreamsRecord,
};

pub(in crate::group) use format::TEXT_BYTES_MAX;
pub(in crate::group) use share::Current;
pub(in crate::group) use share_topics::StateTopics;

/// One change of a group's durable state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum GroupRecord {
    /// An offset was committed or deleted.
    Offset {
        /// The group.
        group: GroupId,
        /// Topic of the offset.
        topic: TopicName,
        /// Partition of the offset.
        partition: PartitionIndex,
        /// The offset; `None` removes it.
        value: Option<CommittedOffset>,
    },
    /// A classic group reached a generation, or was removed.
    Group {
        /// Which group.
        group: GroupId,
        /// Its members and assignment; `None` removes it.
        value: Option<GroupMetadata>,
    },
    /// A part of a streams group has changed, or was removed.
    Streams {
        /// Which group.
        group: GroupId,
        /// The part.
        part: StreamsRecord,
    },
    /// A part of a consumer group has changed, or was removed.
    Consumer {
        /// Which group.
        group: GroupId,
        /// The part.
        part: ConsumerRecord,
    },
    /// A part of a share group.
    Share {
        /// The group.
        group: GroupId,
        /// The part.
        part: ShareGroupRecord,
    },
    /// What the shard adds to the epoch of a share group to make a state epoch. It grows when a
    /// share group is deleted, so that a new group of the same name repeats no state epoch.
    StateEpochBase {
        /// Empty: the record belongs to no group.
        group: GroupId,
        /// At least the highest state epoch of every deleted group.
        base: i32,
    },
}

impl GroupRecord {
    /// The group that the record is about.
    #[must_use]
    pub fn group(&self) -> &GroupId {
        match self {
            Self::Offset { group, .. }
            | Self::Streams { group, .. }
            | Self::Group { group, .. }
            | Self::Consumer { group, .. }
            | Self::StateEpochBase { group, .. }
            | Self::Share { group, .. } => group,
        }
    }
}

impl LogRecord for GroupRecord {
    fn encode(&self) -> (Bytes, Option<Bytes>) {
        let mut key = Writer::default();
        match self {
            Self::Offset { group, topic, partition, value } => {
                key.i16(TYPE_OFFSET);
                key.string(group.as_str());
                key.string(topic.as_str());
                key.i32(partition.0);
                (key.finish(), value.as_ref().map(CommittedOffset::encode))
            }
            Self::Group { group, value } => {
                key.i16(TYPE_GROUP);
                key.string(group.as_str());
                (key.finish(), value.as_ref().map(GroupMetadata::encode))
            }
            Self::Streams { group, part } => part.encode(group),
            Self::Consumer { group, part } => part.encode(group),
            Self::Share { group, part } => part.encode(group),
            Self::StateEpochBase { group, base } => {
                key.i16(TYPE_STATE_EPOCH_BASE);
                key.string(group.as_str());
                let mut value = Writer::default();
                value.i16(0);
                value.i32(*base);
                (key.finish(), Some(value.finish()))
            }
        }
    }

    /// Records of types that no Kafka writes today are [`Decoded::Other`].
    fn decode(key: Option<&[u8]>, value: Option<&[u8]>) -> Result<Decoded<Self>, RecordError> {
        let mut key = Reader::new(key.ok_or(RecordError::NoKey)?);
        let record_type = key.i16()?;
        let record = match record_type {
            TYPE_LEGACY_OFFSET | TYPE_OFFSET => Self::Offset {
                group: GroupId::new(key.string()?),
                topic: TopicName::new(key.string()?),
                partition: PartitionIndex(key.i32()?),
                value: value.map(CommittedOffset::decode).transpose()?,
            },
            TYPE_GROUP => Self::Group {
                group: GroupId::new(key.string()?),
                value: value.map(GroupMetadata::decode).transpose()?,
            },
            TYPE_STATE_EPOCH_BASE => Self::StateEpochBase {
                group: GroupId::new(key.string()?),
                base: open_value(record_type, 0, value)?.ok_or(RecordError::Meaningless)?.i32()?,
            },
            other if streams::TYPES.contains(&other) => Self::Streams {
                group: GroupId::new(key.string()?),
                part: StreamsRecord::decode(other, &mut key, value)?,
            },
            other if consumer::TYPES.contains(&other) => Self::Consumer {
                group: GroupId::new(key.string()?),
                part: ConsumerRecord::decode(other, &mut key, value)?,
            },
            other if share::TYPES.contains(&other) => Self::Share {
                group: GroupId::new(key.string()?),
                part: ShareGroupRecord::decode(other, &mut key, value)?,
            },
            other => return Ok(Decoded::Other(other)),
        };
        Ok(Decoded::Known(record))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_offset_tombstone_has_kafkas_key_bytes() {
        let record = GroupRecord::Offset {
            group: GroupId::new("g"),
            topic: TopicName::new("t"),
            partition: PartitionIndex(7),
            value: None,
        };
        let (key, value) = record.encode();
        assert_eq!(&key[..], b"\x00\x01\x00\x01g\x00\x01t\x00\x00\x00\x07");
        assert_eq!(value, None);
        assert_eq!(GroupRecord::decode(Some(&key), None), Ok(Decoded::Known(record)));
    }

    #[test]
    fn a_group_tombstone_has_kafkas_key_bytes() {
        let record = GroupRecord::Group { group: GroupId::new("g"), value: None };
        let (key, value) = record.encode();
        assert_eq!(&key[..], b"\x00\x02\x00\x01g");
        assert_eq!(value, None);
        assert_eq!(GroupRecord::decode(Some(&key), None), Ok(Decoded::Known(record)));
    }

    #[test]
    fn types_of_other_groups_are_told_apart_from_corruption() {
        for record_type in [9, 18, 24_i16] {
            let key = [&record_type.to_be_bytes()[..], b"\x00\x01g"].concat();
            assert_eq!(GroupRecord::decode(Some(&key), None), Ok(Decoded::Other(record_type)));
        }
        assert_eq!(GroupRecord::decode(None, None), Err(RecordError::NoKey));
        assert_eq!(GroupRecord::decode(Some(b"\x00"), None), Err(RecordError::Truncated));
        let lying = b"\x00\x01\x7f\xffg";
        assert_eq!(GroupRecord::decode(Some(lying), None), Err(RecordError::Truncated));
    }
}
