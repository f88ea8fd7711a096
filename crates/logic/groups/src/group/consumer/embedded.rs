//! The embedded consumer protocol, versions 0-3: the subscriptions and assignments of classic
//! members. Later versions start with the fields of version 3.
//!
//! Called for the classic members of a consumer group, and when a group changes its type.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use gofka_core::coordinator::{Reader, RecordError, Writer};
use gofka_core::ids::{PartitionIndex, TopicName};

use crate::group::types::cluster::ClusterView;
use crate::group::types::ids::{Assignment, TopicIdPartition};

const VERSION_MAX: i16 = 3;

/// The subscription that a classic member sends when it joins.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct EmbeddedSubscription {
    pub(super) topics: BTreeSet<TopicName>,
    /// The partitions that the member keeps consuming while it joins.
    pub(super) owned: Assignment,
    pub(super) rack: Option<Arc<str>>,
}

impl EmbeddedSubscription {
    pub(super) fn decode(bytes: &[u8], cluster: &dyn ClusterView) -> Result<Self, RecordError> {
        let mut reader = Reader::new(bytes);
        let version = read_version(&mut reader)?;
        let topics = reader.list(|reader| reader.string().map(TopicName::new))?;
        reader.nullable_bytes()?;
        let owned = if version >= 1 { read_partitions(&mut reader, cluster)? } else { [].into() };
        if version >= 2 {
            reader.i32()?;
        }
        let rack = if version >= 3 { reader.nullable_string()? } else { None };
        Ok(Self { topics, owned, rack: rack.filter(|rack| !rack.is_empty()).map(Arc::from) })
    }
}

/// Returns the partitions of an assignment, and whether the assignor added user data.
pub(super) fn decode_assignment(
    bytes: &[u8],
    cluster: &dyn ClusterView,
) -> Result<(Assignment, bool), RecordError> {
    if bytes.is_empty() {
        return Ok((Assignment::new(), false));
    }
    let mut reader = Reader::new(bytes);
    read_version(&mut reader)?;
    let partitions = read_partitions(&mut reader, cluster)?;
    Ok((partitions, !reader.nullable_bytes()?.is_empty()))
}

/// Encodes an assignment in the version of the member's `subscription`.
pub(super) fn encode_assignment(
    partitions: impl Iterator<Item = TopicIdPartition>,
    subscription: &[u8],
    cluster: &dyn ClusterView,
) -> Bytes {
    let mut topics: BTreeMap<&TopicName, Vec<PartitionIndex>> = BTreeMap::new();
    for partition in partitions {
        if let Some(name) = cluster.topic_name(partition.topic) {
            topics.entry(name).or_default().push(partition.index);
        }
    }
    let count = |length: usize| i32::try_from(length).expect("an assignment fits into a record");
    let mut writer = Writer::default();
    writer.i16(read_version(&mut Reader::new(subscription)).unwrap_or(0).min(VERSION_MAX));
    writer.i32(count(topics.len()));
    for (name, indexes) in topics {
        writer.string(name.as_str());
        writer.i32(count(indexes.len()));
        for index in indexes {
            writer.i32(index.0);
        }
    }
    // No assignor user data.
    writer.i32(-1);
    writer.finish()
}

fn read_version(reader: &mut Reader<'_>) -> Result<i16, RecordError> {
    Some(reader.i16()?).filter(|version| *version >= 0).ok_or(RecordError::Meaningless)
}

/// Reads a list of partitions, and keeps those that exist.
fn read_partitions(
    reader: &mut Reader<'_>,
    cluster: &dyn ClusterView,
) -> Result<Assignment, RecordError> {
    let mut partitions = Assignment::new();
    for _ in 0..reader.length()? {
        let topic = cluster.topic(&TopicName::new(reader.string()?));
        let indexes: Vec<i32> = reader.list(Reader::i32)?;
        let Some(topic) = topic else { continue };
        let exists = |index: &i32| usize::try_from(*index).is_ok_and(|it| it < topic.partitions);
        let indexes = indexes.into_iter().filter(exists).map(PartitionIndex);
        partitions.extend(indexes.map(|index| TopicIdPartition { topic: topic.id, index }));
    }
    Ok(partitions)
}
