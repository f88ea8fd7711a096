//! The commands of a shard. The server's handlers build them from requests, copying strings and
//! bytes out of the request frames.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use gofka_core::error::ErrorCode;
use gofka_core::ids::{
    LeaderEpoch, Offset, PartitionIndex, ProducerIdAndEpoch, TopicId, TopicName, Uuid,
};
use gofka_core::time::TimestampMs;

use super::cluster::ClusterView;
use super::ids::{Assignment, Generation, GroupId, InstanceId, MemberId, TopicIdPartition};
use super::streams::messages::{StreamsHeartbeat, TopologyDescription};

pub use super::member::{MemberOf, Protocol};

/// A value for each partition, grouped by topic, in request order.
pub type ByTopic<T> = Vec<(TopicName, Vec<(PartitionIndex, T)>)>;

/// One request to a shard. Each gets exactly one reply.
#[derive(Clone, Debug)]
pub enum Command {
    /// JoinGroup.
    Join(Join),
    /// SyncGroup.
    Sync(Sync),
    /// Heartbeat.
    Heartbeat(MemberOf),
    /// LeaveGroup, of one member or several.
    Leave(Leave),
    /// ConsumerGroupHeartbeat.
    ConsumerHeartbeat(Box<ConsumerHeartbeat>),
    /// ConsumerGroupDescribe, of one group.
    DescribeConsumerGroup(GroupId),
    /// A share group command.
    Share(GroupId, ShareCommand),
    /// A new view of the cluster metadata.
    Cluster(Arc<dyn ClusterView>),
    /// StreamsGroupHeartbeat.
    StreamsHeartbeat(Box<StreamsHeartbeat>),
    /// StreamsGroupDescribe, of one group.
    DescribeStreamsGroup(GroupId),
    /// StreamsGroupTopologyDescriptionUpdate.
    StoreDescription(TopologyDescription),
    /// OffsetCommit, and TxnOffsetCommit.
    Commit(Commit),
    /// The offsets that a mirror has read from another cluster. The reply is that of a commit.
    CopyOffsets(GroupId, ByTopic<OffsetToCommit>),
    /// The same from a backup. Members may subscribe to the topics, which they cannot read yet.
    RestoreOffsets(GroupId, ByTopic<OffsetToCommit>),
    /// OffsetFetch, of one group.
    Fetch(Fetch),
    /// OffsetDelete.
    DeleteOffsets {
        /// The group.
        group: GroupId,
        /// The partitions whose offsets are deleted.
        topics: ByTopic<()>,
    },
    /// ListGroups.
    List(ListFilter),
    /// DescribeGroups, of one group.
    Describe(GroupId),
    /// DeleteGroups, of one group.
    DeleteGroup(GroupId),
    /// These topics were deleted, so their committed offsets are deleted too.
    TopicsDeleted(Vec<(TopicName, TopicId)>),
    /// Remove expired offsets, and groups that have nothing left.
    Expire,
    /// A fault that a test has asked for.
    Disrupt(GroupId, Disruption),
}

impl Command {
    /// Whether the command only makes a durable change, and so is useless while the log cannot
    /// commit.
    pub fn only_writes(&self) -> bool {
        matches!(
            self,
            Self::Commit(_)
                | Self::CopyOffsets(..)
                | Self::RestoreOffsets(..)
                | Self::DeleteOffsets { .. }
                | Self::DeleteGroup(_)
                | Self::StoreDescription(_)
        )
    }
}

/// A JoinGroup request: a member joins the next generation.
#[derive(Clone, Debug)]
pub struct Join {
    /// The group.
    pub group: GroupId,
    /// The member; empty when it has no id yet.
    pub member: MemberId,
    /// Its instance ID, if it is static.
    pub instance: Option<InstanceId>,
    /// `consumer`, `connect`, ...
    pub protocol_type: Arc<str>,
    /// The supported protocols, in order of preference.
    pub protocols: Vec<Protocol>,
    /// The session timeout.
    pub session_timeout_ms: i32,
    /// The rebalance timeout: how long it may take to rejoin.
    pub rebalance_timeout_ms: i32,
    /// The client ID.
    pub client_id: Arc<str>,
    /// The client's host.
    pub client_host: Arc<str>,
    /// The client's reason for joining (KIP-800).
    pub reason: Option<String>,
    /// Whether it understands MEMBER_ID_REQUIRED (KIP-394, JoinGroup 4).
    pub knows_member_id_required: bool,
    /// Whether it understands `skip_assignment` (KIP-814, JoinGroup 9).
    pub knows_skip_assignment: bool,
    /// A UUID that makes a new member's ID unique.
    pub fresh: Uuid,
}

/// A SyncGroup request: a member waits for its assignment. The leader sends all assignments.
#[derive(Clone, Debug)]
pub struct Sync {
    /// The requesting member.
    pub member: MemberOf,
    /// The protocol type that the member expects (SyncGroup 5).
    pub protocol_type: Option<Arc<str>>,
    /// The protocol that the member expects (SyncGroup 5).
    pub protocol_name: Option<Arc<str>>,
    /// The leader's assignments; empty for other members.
    pub assignments: Vec<(MemberId, Bytes)>,
}

/// What fault injection does to a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Disruption {
    /// Starts a rebalance, in which consumers revoke all their partitions.
    Rebalance,
    /// Removes the members with this member ID or client ID, or all members.
    Expel(Option<String>),
}

impl Disruption {
    /// The affected ones of `members`, which are given with their client IDs.
    pub(in crate::group) fn select<'a>(
        &self,
        members: impl Iterator<Item = (&'a MemberId, &'a str)>,
    ) -> Vec<MemberId> {
        let is_affected = |(id, client_id): &(&MemberId, &str)| match self {
            Self::Expel(Some(name)) => name == id.as_str() || name == client_id,
            Self::Expel(None) | Self::Rebalance => true,
        };
        members.filter(is_affected).map(|(id, _)| id.clone()).collect()
    }
}

/// A LeaveGroup request: members leave, or an administrator removes them.
#[derive(Clone, Debug)]
pub struct Leave {
    /// The group.
    pub group: GroupId,
    /// The leaving members.
    pub members: Vec<LeavingMember>,
}

/// One member that leaves.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeavingMember {
    /// Its id; empty where an administrator names the instance.
    pub member: MemberId,
    /// Its instance ID.
    pub instance: Option<InstanceId>,
    /// The client's reason for leaving (KIP-800).
    pub reason: Option<String>,
}

/// A ConsumerGroupHeartbeat request. A field that is `None` has not changed.
#[derive(Clone, Debug)]
pub struct ConsumerHeartbeat {
    /// The member and its epoch: 0 to join, -1 to leave, -2 to leave temporarily.
    pub member: MemberOf,
    /// Its rack.
    pub rack: Option<Arc<str>>,
    /// How long it may take to revoke partitions.
    pub rebalance_timeout_ms: Option<i32>,
    /// The topics that it subscribes to by name.
    pub topics: Option<BTreeSet<TopicName>>,
    /// Its regular expression for further topics; empty for none.
    pub pattern: Option<Arc<str>>,
    /// The topics that the expression matches. If they are needed and missing, the reply asks for
    /// them.
    pub matched: Option<Matched>,
    /// Its preferred server-side assignor.
    pub assignor: Option<Arc<str>>,
    /// The partitions that the member owns.
    pub owned: Option<Assignment>,
    /// The client ID.
    pub client_id: Arc<str>,
    /// The client's host.
    pub client_host: Arc<str>,
    /// The cluster metadata when the request arrived.
    pub cluster: Arc<dyn ClusterView>,
}

/// The topics that match a member's regular expression and that the member is authorized to see.
#[derive(Clone, Debug)]
pub struct Matched {
    /// The expression.
    pub pattern: Arc<str>,
    /// The [`ClusterView::names_version`] for which this result is valid.
    pub version: Offset,
    /// The topics.
    pub topics: BTreeSet<TopicName>,
}

/// Offsets to commit.
#[derive(Clone, Debug)]
pub struct Commit {
    /// The committing member. A non-member sends generation -1 and no member ID.
    pub member: MemberOf,
    /// The producer, for a transactional commit. The offsets take effect when its transaction
    /// commits.
    pub transaction: Option<ProducerIdAndEpoch>,
    /// Whether the request is one that members of consumer groups may send (OffsetCommit 9).
    pub knows_member_epochs: bool,
    /// The client's own retention time (OffsetCommit 2-4).
    pub retention_ms: Option<i64>,
    /// The offsets.
    pub topics: ByTopic<OffsetToCommit>,
}

impl Commit {
    /// Whether a group with member epochs accepts this commit from a non-member: while the group is
    /// empty, or in a transaction, because older TxnOffsetCommit versions carry no member.
    pub(in crate::group) fn needs_no_member(&self, group_is_empty: bool) -> bool {
        let MemberOf { member, instance, generation, .. } = &self.member;
        let names_nobody =
            *generation == Generation::NONE && member.is_empty() && instance.is_none();
        (*generation < Generation::JOIN && group_is_empty)
            || (self.transaction.is_some() && names_nobody)
    }
}

/// One offset to commit.
#[derive(Clone, Debug)]
pub struct OffsetToCommit {
    /// The next offset that the group wants to read.
    pub offset: Offset,
    /// Epoch of the record before it.
    pub leader_epoch: LeaderEpoch,
    /// The client's metadata string.
    pub metadata: Option<String>,
    /// The commit timestamp, if the client sent one.
    pub committed_at: Option<TimestampMs>,
    /// The current ID of the topic.
    pub topic_id: TopicId,
}

/// Offsets to read.
#[derive(Clone, Debug)]
pub struct Fetch {
    /// The group.
    pub group: GroupId,
    /// The requesting member and its epoch, if the request has them (OffsetFetch 9).
    pub member: Option<(MemberId, Generation)>,
    /// The partitions; `None` asks for all.
    pub topics: Option<ByTopic<()>>,
    /// Whether offsets of open transactions are an error (KIP-447).
    pub require_stable: bool,
}

/// Which groups to list; an empty filter matches all groups.
#[derive(Clone, Debug, Default)]
pub struct ListFilter {
    /// Names of states, in any case.
    pub states: Vec<String>,
    /// Names of group types, in any case.
    pub types: Vec<String>,
}

/// A command for a share group.
#[derive(Clone, Debug)]
pub enum ShareCommand {
    /// ShareGroupHeartbeat.
    Heartbeat(Box<ShareHeartbeat>),
    /// ShareGroupDescribe.
    Describe,
    /// Lists the partitions for which the group has state.
    Partitions,
    /// AlterShareGroupOffsets: new start offsets for existing partitions.
    Reset(Vec<(TopicName, TopicIdPartition, Offset)>),
    /// The start offsets of a mirror's source. The group may have members for other topics. It
    /// fails with `NON_EMPTY_GROUP` if they subscribe to one of these.
    Copy(Vec<(TopicName, TopicIdPartition, Offset)>),
    /// The same from a backup. Members may subscribe to the topics, which they cannot read yet.
    Restore(Vec<(TopicName, TopicIdPartition, Offset)>),
    /// DeleteShareGroupOffsets.
    Forget(Vec<TopicId>),
    /// The share coordinators have done what an `Event::ShareState` requested, except
    /// for these partitions.
    StateChanged(Failures),
}

/// The partitions for which an operation failed, with their errors.
pub type Failures = BTreeMap<TopicIdPartition, ErrorCode>;

/// A ShareGroupHeartbeat request. A field that is `None` has not changed.
#[derive(Clone, Debug)]
pub struct ShareHeartbeat {
    /// The member ID.
    pub member: MemberId,
    /// The member epoch: 0 to join, -1 to leave.
    pub epoch: Generation,
    /// Its rack.
    pub rack: Option<Arc<str>>,
    /// Its topics.
    pub topics: Option<BTreeSet<TopicName>>,
    /// The client ID.
    pub client_id: Arc<str>,
    /// The client's host.
    pub client_host: Arc<str>,
    /// The cluster metadata when the request arrived.
    pub cluster: Arc<dyn ClusterView>,
}
