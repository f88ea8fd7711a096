//! The records of a streams group (KIP-1071), types 17 and 19-23: each is one part of it.
//!
//! All values are of version 0, and flexible.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use gofka_core::coordinator::{Reader, RecordError, Writer, exactly};
use gofka_core::ids::TopicName;
use gofka_core::time::TimestampMs;

use super::consumer::{MemberState, TargetEpoch, end, read_epoch, tagged, write_epoch};
use super::format::open_value;
use crate::collect_tree::CollectTree as _;
use crate::group::types::ids::{Generation, GroupId, InstanceId, MemberId};
use crate::group::types::streams::tasks::{Role, TaskId, Tasks, by_subtopology};
use crate::group::types::streams::topology::{
    Copartitioned, InternalTopic, Pairs, Subtopology, Topology,
};

const TYPE_EPOCH: i16 = 17;
const TYPE_MEMBER: i16 = 19;
const TYPE_TARGET_EPOCH: i16 = 20;
const TYPE_TARGET: i16 = 21;
const TYPE_CURRENT: i16 = 22;
const TYPE_TOPOLOGY: i16 = 23;

pub(super) const TYPES: [i16; 6] =
    [TYPE_EPOCH, TYPE_MEMBER, TYPE_TARGET_EPOCH, TYPE_TARGET, TYPE_CURRENT, TYPE_TOPOLOGY];

const VERSION: i16 = 0;

/// Gofka's own tagged field in a topology's value. Kafka skips it.
const TAG_DESCRIPTION: u32 = 7_001;

/// One part of a streams group; `None` removes it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StreamsRecord {
    /// The group epoch. A tombstone removes the group.
    Epoch(Option<StreamsEpoch>),
    /// The topology that the members run.
    Topology(Option<StoredTopology>),
    /// A member's metadata. A tombstone removes the member.
    Member(MemberId, Option<Arc<StreamsProfile>>),
    /// The epoch of the target assignment.
    TargetEpoch(Option<TargetEpoch>),
    /// A member's target assignment.
    Target(MemberId, Option<Tasks>),
    /// A member's current assignment.
    Current(MemberId, Option<CurrentTasks>),
}

/// The group epoch, which increases whenever the group needs a new assignment, and the inputs of
/// that assignment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StreamsEpoch {
    /// The epoch.
    pub epoch: Generation,
    /// A hash of the topology's topics, to detect changes to them.
    pub topics_hash: i64,
    /// The topology epoch, if all topics are as the topology requires.
    pub validated: Option<i32>,
    /// The settings that the assignor uses.
    pub settings: Pairs,
}

/// The topology that the members of a group run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredTopology {
    /// Its topics, from which tasks are derived.
    pub topology: Arc<Topology>,
    /// Its processors (KIP-1331), in a form that only handlers read.
    pub description: Option<Bytes>,
}

/// A member's metadata.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StreamsProfile {
    /// The instance ID of a static member.
    pub instance: Option<InstanceId>,
    /// Its rack.
    pub rack: Option<Arc<str>>,
    /// The client ID.
    pub client_id: Arc<str>,
    /// The client's host.
    pub client_host: Arc<str>,
    /// How long it may take to revoke tasks.
    pub rebalance_timeout_ms: i32,
    /// The epoch of the topology that it runs.
    pub topology_epoch: i32,
    /// The process in which the member is a thread. Members of one process share their state on
    /// disk.
    pub process: Arc<str>,
    /// The host and port where its process serves interactive queries.
    pub endpoint: Option<(Arc<str>, u16)>,
    /// Its `client.tag.*`.
    pub tags: Pairs,
}

/// Tasks, the active ones with the epoch in which the member got them (KIP-1251); others have 0.
pub type HeldTasks = BTreeMap<(Role, TaskId), Generation>;

/// A member's current assignment.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CurrentTasks {
    /// Its epoch.
    pub epoch: Generation,
    /// The previous epoch, which the member still uses if a response was lost.
    pub previous_epoch: Generation,
    /// Its progress towards its target assignment.
    pub state: MemberState,
    /// The assigned tasks.
    pub assigned: HeldTasks,
    /// The tasks that the member must revoke.
    pub revoking: HeldTasks,
}

impl StreamsRecord {
    /// Whether the record removes its part.
    #[must_use]
    pub fn is_tombstone(&self) -> bool {
        matches!(
            self,
            Self::Epoch(None)
                | Self::Topology(None)
                | Self::Member(_, None)
                | Self::TargetEpoch(None)
                | Self::Target(_, None)
                | Self::Current(_, None)
        )
    }

    pub(in crate::group) fn encode(&self, group: &GroupId) -> (Bytes, Option<Bytes>) {
        let (record_type, member) = match self {
            Self::Epoch(_) => (TYPE_EPOCH, None),
            Self::Topology(_) => (TYPE_TOPOLOGY, None),
            Self::Member(member, _) => (TYPE_MEMBER, Some(member)),
            Self::TargetEpoch(_) => (TYPE_TARGET_EPOCH, None),
            Self::Target(member, _) => (TYPE_TARGET, Some(member)),
            Self::Current(member, _) => (TYPE_CURRENT, Some(member)),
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
            Self::Epoch(Some(epoch)) => epoch.write(&mut value),
            Self::Topology(Some(topology)) => write_topology(&mut value, topology),
            Self::Member(_, Some(profile)) => profile.write(&mut value),
            Self::TargetEpoch(Some(it)) => write_epoch(&mut value, it.epoch, it.at.0),
            Self::Target(_, Some(target)) => {
                write_tasks(&mut value, target, None);
                end(&mut value, None);
            }
            Self::Current(_, Some(current)) => current.write(&mut value),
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
            TYPE_EPOCH => Self::Epoch(value.map(StreamsEpoch::read).transpose()?),
            TYPE_MEMBER => {
                let profile = value.map(StreamsProfile::read).transpose()?;
                Self::Member(key.string()?.into(), profile.map(Arc::new))
            }
            TYPE_TARGET_EPOCH => {
                let read = value.map(read_epoch).transpose()?;
                Self::TargetEpoch(
                    read.map(|(epoch, at)| TargetEpoch { epoch, at: TimestampMs(at) }),
                )
            }
            TYPE_TARGET => {
                let held = value.map(|it| read_tasks(it, Generation::JOIN)).transpose()?;
                Self::Target(key.string()?.into(), held.map(|held| held.into_keys().collect_tree()))
            }
            TYPE_CURRENT => {
                Self::Current(key.string()?.into(), value.map(CurrentTasks::read).transpose()?)
            }
            _ => Self::Topology(value.map(read_topology).transpose()?),
        })
    }
}

impl StreamsEpoch {
    fn write(&self, value: &mut Writer) {
        value.i32(self.epoch.0);
        value.i64(self.topics_hash);
        value.unsigned_varint(1 + u32::from(self.validated.is_some()));
        if let Some(validated) = self.validated {
            value.tagged(0, &validated.to_be_bytes());
        }
        let mut settings = Writer::default();
        write_pairs(&mut settings, &self.settings);
        value.tagged(1, &settings.finish());
    }

    fn read(value: &mut Reader<'_>) -> Result<Self, RecordError> {
        let (epoch, topics_hash) = (Generation(value.i32()?), value.i64()?);
        let (mut validated, mut settings) = (None, Pairs::new());
        value.tagged_fields(|tag, bytes| {
            let mut field = Reader::new(bytes);
            field.set_flexible(true);
            match tag {
                0 => validated = Some(i32::from_be_bytes(exactly(bytes)?)),
                1 if bytes != [0] => settings = read_pairs(&mut field)?,
                _ => {}
            }
            Ok(())
        })?;
        Ok(Self { epoch, topics_hash, validated, settings })
    }
}

impl StreamsProfile {
    fn write(&self, value: &mut Writer) {
        value.compact_nullable_string(self.instance.as_ref().map(InstanceId::as_str));
        value.compact_nullable_string(self.rack.as_deref());
        value.compact_string(&self.client_id);
        value.compact_string(&self.client_host);
        value.i32(self.rebalance_timeout_ms);
        value.i32(self.topology_epoch);
        value.compact_string(&self.process);
        value.i8(if self.endpoint.is_some() { 1 } else { -1 });
        if let Some((host, port)) = &self.endpoint {
            value.compact_string(host);
            value.i16(port.cast_signed());
            end(value, None);
        }
        write_pairs(value, &self.tags);
        end(value, None);
    }

    fn read(value: &mut Reader<'_>) -> Result<Self, RecordError> {
        let endpoint = |value: &mut Reader<'_>| {
            let endpoint = (value.string()?.into(), value.i16()?.cast_unsigned());
            ended(value, endpoint)
        };
        Ok(Self {
            instance: value.nullable_string()?.map(InstanceId::new),
            rack: value.nullable_string()?.map(Arc::from),
            client_id: value.string()?.into(),
            client_host: value.string()?.into(),
            rebalance_timeout_ms: value.i32()?,
            topology_epoch: value.i32()?,
            process: value.string()?.into(),
            endpoint: if value.i8()? < 0 { None } else { Some(endpoint(value)?) },
            tags: read_pairs(value)?,
        })
    }
}

impl CurrentTasks {
    fn write(&self, value: &mut Writer) {
        value.i32(self.epoch.0);
        value.i32(self.previous_epoch.0);
        // Member states count from 1 here, and from 0 in consumer groups.
        value.i8(self.state as i8 + 1);
        for held in [&self.assigned, &self.revoking] {
            write_tasks(value, &held.keys().cloned().collect_tree(), Some(held));
        }
        end(value, None);
    }

    fn read(value: &mut Reader<'_>) -> Result<Self, RecordError> {
        let epoch = Generation(value.i32()?);
        let previous_epoch = Generation(value.i32()?);
        let state = match value.i8()? {
            1 => MemberState::Stable,
            3 => MemberState::Unreleased,
            _ => MemberState::Unrevoked,
        };
        let since = epoch.max(Generation::JOIN);
        let (assigned, revoking) = (read_tasks(value, since)?, read_tasks(value, since)?);
        Ok(Self { epoch, previous_epoch, state, assigned, revoking })
    }
}

/// A list for each role.
fn write_tasks(value: &mut Writer, tasks: &Tasks, epochs: Option<&HeldTasks>) {
    // The active ones come first.
    let mut epochs = epochs.map(HeldTasks::values);
    for role in Role::ALL {
        let subtopologies = by_subtopology(tasks, role);
        value.compact_length(subtopologies.len());
        for (id, partitions) in subtopologies {
            value.compact_string(id);
            value.compact_length(partitions.len());
            for partition in &partitions {
                value.i32(*partition);
            }
            let since = epochs.as_mut().filter(|_| role == Role::Active).map(|epochs| {
                let mut since = Writer::default();
                since.compact_length(partitions.len());
                epochs.take(partitions.len()).for_each(|epoch| since.i32(epoch.0));
                since.finish()
            });
            end(value, since.as_deref());
        }
    }
}

/// `since` is for active tasks that have no epoch of their own.
fn read_tasks(value: &mut Reader<'_>, since: Generation) -> Result<HeldTasks, RecordError> {
    let mut held = HeldTasks::new();
    for role in Role::ALL {
        let since = if role == Role::Active { since } else { Generation::JOIN };
        for _ in 0..value.length()? {
            let subtopology: Arc<str> = value.string()?.into();
            let partitions: Vec<i32> = value.list(Reader::i32)?;
            let epochs = tagged(value, |field| {
                (0..field.nullable_length()?.unwrap_or(0)).map(|_| field.i32()).collect()
            })?;
            let epochs: Vec<i32> = epochs.filter(|_| role == Role::Active).unwrap_or_default();
            for (at, partition) in partitions.into_iter().enumerate() {
                let task = TaskId { subtopology: subtopology.clone(), partition };
                held.insert((role, task), epochs.get(at).map_or(since, |it| Generation(*it)));
            }
        }
    }
    Ok(held)
}

fn write_topology(value: &mut Writer, stored: &StoredTopology) {
    let StoredTopology { topology, description } = stored;
    value.i32(topology.epoch);
    value.compact_length(topology.subtopologies.len());
    for (id, subtopology) in &topology.subtopologies {
        value.compact_string(id);
        write_names(value, &subtopology.sources);
        // No Kafka version supports regular expressions for source topics yet.
        value.compact_length(0);
        write_internal(value, &subtopology.changelogs);
        write_names(value, &subtopology.repartition_sinks);
        write_internal(value, &subtopology.repartition_sources);
        value.compact_length(subtopology.copartitioned.len());
        for group in &subtopology.copartitioned {
            for places in [&group.sources[..], &[], &group.repartition_sources] {
                value.compact_length(places.len());
                for place in places {
                    value.i16(*place);
                }
            }
            end(value, None);
        }
        end(value, None);
    }
    value.unsigned_varint(u32::from(description.is_some()));
    if let Some(description) = description {
        value.tagged(TAG_DESCRIPTION, description);
    }
}

fn read_topology(value: &mut Reader<'_>) -> Result<StoredTopology, RecordError> {
    let names = |value: &mut Reader<'_>| value.list(|it| it.string().map(TopicName::new));
    let epoch = value.i32()?;
    let subtopologies = value.list(|value| {
        let (id, sources, _patterns) = (value.string()?.into(), names(value)?, names(value)?);
        let subtopology = Subtopology {
            sources,
            changelogs: read_internal(value)?,
            repartition_sinks: names(value)?,
            repartition_sources: read_internal(value)?,
            copartitioned: value.list(|value| {
                let sources = value.list(Reader::i16)?;
                let _patterns: BTreeSet<i16> = value.list(Reader::i16)?;
                let repartition_sources = value.list(Reader::i16)?;
                ended(value, Copartitioned { sources, repartition_sources })
            })?,
        };
        ended(value, (id, subtopology))
    })?;
    let mut description = None;
    value.tagged_fields(|tag, bytes| {
        if tag == TAG_DESCRIPTION {
            description = Some(Bytes::copy_from_slice(bytes));
        }
        Ok(())
    })?;
    Ok(StoredTopology { topology: Arc::new(Topology { epoch, subtopologies }), description })
}

fn write_names(value: &mut Writer, topics: &[TopicName]) {
    value.compact_length(topics.len());
    for topic in topics {
        value.compact_string(topic.as_str());
    }
}

fn write_internal(value: &mut Writer, topics: &[InternalTopic]) {
    value.compact_length(topics.len());
    for topic in topics {
        value.compact_string(topic.name.as_str());
        value.i32(topic.partitions);
        value.i16(topic.replication_factor);
        write_pairs(value, &topic.configs);
        end(value, None);
    }
}

fn read_internal(value: &mut Reader<'_>) -> Result<Vec<InternalTopic>, RecordError> {
    value.list(|value| {
        let topic = InternalTopic {
            name: TopicName::new(value.string()?),
            partitions: value.i32()?,
            replication_factor: value.i16()?,
            configs: read_pairs(value)?,
        };
        ended(value, topic)
    })
}

fn write_pairs(value: &mut Writer, pairs: &Pairs) {
    value.compact_length(pairs.len());
    for (key, text) in pairs {
        value.compact_string(key);
        value.compact_string(text);
        end(value, None);
    }
}

fn read_pairs(value: &mut Reader<'_>) -> Result<Pairs, RecordError> {
    value.list(|value| {
        let pair = (value.string()?.to_owned(), value.string()?.to_owned());
        ended(value, pair)
    })
}

/// Skips the tagged fields after `read`.
fn ended<T>(value: &mut Reader<'_>, read: T) -> Result<T, RecordError> {
    value.tagged_fields(|_, _| Ok(())).map(|()| read)
}
