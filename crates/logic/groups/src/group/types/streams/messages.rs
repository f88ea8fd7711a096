//! The commands and replies of streams groups.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use gofka_core::ids::TopicName;

use super::tasks::{TaskId, Tasks};
use super::topology::{InternalTopic, Pairs, Topology};
use crate::group::types::cluster::ClusterView;
use crate::group::types::ids::{Generation, MemberId};
use crate::group::types::member::MemberOf;
use crate::group::types::record::StreamsProfile;

/// For each task, the sum of offsets in its changelogs.
pub type TaskOffsets = BTreeMap<TaskId, i64>;

/// StreamsGroupHeartbeat. A field that is `None` has not changed.
#[derive(Clone, Debug)]
pub struct StreamsHeartbeat {
    /// The sending member.
    pub member: MemberOf,
    /// Its rack.
    pub rack: Option<Arc<str>>,
    /// How long it may take to revoke tasks.
    pub rebalance_timeout_ms: Option<i32>,
    /// Its topology, sent when it joins.
    pub topology: Option<Arc<Topology>>,
    /// The tasks that it has.
    pub owned: Option<Tasks>,
    /// Its process.
    pub process: Option<Arc<str>>,
    /// The endpoint where it serves interactive queries.
    pub endpoint: Option<(Arc<str>, u16)>,
    /// Its tags.
    pub tags: Option<Pairs>,
    /// The changelog offsets that its local state has reached.
    pub offsets: Option<TaskOffsets>,
    /// The end offsets of those changelogs.
    pub end_offsets: Option<TaskOffsets>,
    /// Whether it requests the shutdown of all members.
    pub shuts_down: bool,
    /// Whether it supports topology descriptions and the acceptable recovery lag (version 1 and
    /// later).
    pub is_recent: bool,
    /// The epoch of the endpoint list that it has.
    pub endpoints_epoch: i32,
    /// The client ID.
    pub client_id: Arc<str>,
    /// The client's host.
    pub client_host: Arc<str>,
    /// The cluster metadata that the handler saw.
    pub cluster: Arc<dyn ClusterView>,
}

/// StreamsGroupTopologyDescriptionUpdate.
#[derive(Clone, Debug)]
pub struct TopologyDescription {
    /// The sending member; its epoch is ignored.
    pub member: MemberOf,
    /// The epoch of the described topology.
    pub topology_epoch: i32,
    /// The description to store.
    pub description: Bytes,
}

/// A status in a heartbeat response, with Kafka's codes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(i8)]
pub enum Status {
    /// The group has a later topology.
    StaleTopology = 0,
    /// A source topic does not exist.
    MissingSourceTopics = 1,
    /// Topics do not have the partitions that the topology needs.
    IncorrectlyPartitionedTopics = 2,
    /// A repartition or changelog topic does not exist.
    MissingInternalTopics = 3,
    /// A member requested the shutdown of all members.
    ShutdownApplication = 4,
    /// A new target assignment is needed, but has not been computed yet.
    AssignmentDelayed = 5,
    /// The member lacks client tags that the group's settings require.
    MissingClientTags = 6,
}

/// The reply to StreamsGroupHeartbeat.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StreamsHeartbeatReply {
    /// The member's epoch.
    pub epoch: Generation,
    /// The heartbeat interval.
    pub interval: Duration,
    /// How often the member must report its task offsets.
    pub offsets_interval: Duration,
    /// The lag in records up to which a task counts as caught up; `None` for a leaving member.
    pub recovery_lag: Option<i64>,
    /// The statuses, each with a message.
    pub statuses: Vec<(Status, String)>,
    /// The assigned tasks, if the member does not know them yet.
    pub tasks: Option<Tasks>,
    /// Whether the member must send a description of the topology.
    pub wants_description: bool,
    /// The epoch of the latest endpoint list.
    pub endpoints_epoch: i32,
    /// The latest endpoint list, if the member has a different one.
    pub endpoints: Option<Vec<EndpointPartitions>>,
    /// The internal topics that the handler must create, with the member's permissions.
    pub missing: Arc<[InternalTopic]>,
}

/// The partitions for which a member serves interactive queries.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EndpointPartitions {
    /// Its host and port.
    pub endpoint: (Arc<str>, u16),
    /// The input partitions of its active tasks.
    pub active: Vec<(TopicName, Vec<i32>)>,
    /// The input partitions of the tasks whose state it replicates.
    pub standby: Vec<(TopicName, Vec<i32>)>,
}

/// A streams group in a StreamsGroupDescribe response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribedStreamsGroup {
    /// Its state's name.
    pub state: &'static str,
    /// Its epoch.
    pub epoch: Generation,
    /// The epoch of its target assignment.
    pub target_epoch: Generation,
    /// Its topology; once that can run, with the partition counts of its internal topics.
    pub topology: Arc<Topology>,
    /// The topology description, if a member has sent one.
    pub description: Option<Bytes>,
    /// Its members.
    pub members: Vec<DescribedStreamsMember>,
}

/// One of its members.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribedStreamsMember {
    /// Its id.
    pub member: MemberId,
    /// Its epoch.
    pub epoch: Generation,
    /// Its metadata.
    pub profile: Arc<StreamsProfile>,
    /// The task offsets and task end offsets that it last reported.
    pub offsets: [TaskOffsets; 2],
    /// Its assigned tasks.
    pub tasks: Tasks,
    /// Its target assignment.
    pub target: Tasks,
}
