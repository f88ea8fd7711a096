//! The replies and events of a shard.
//!
//! Read by the server's coordinator, which turns replies into responses.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::{TopicId, TopicPartition};

use super::command::{ByTopic, Failures};
use super::ids::{Assignment, Generation, GroupId, InstanceId, MemberId, TopicIdPartition};
use super::record::{CommittedOffset, Subscription};
use super::streams::messages::{DescribedStreamsGroup, StreamsHeartbeatReply};
use crate::share;

/// A reply to one command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reply {
    /// For `JoinGroup`.
    Join(JoinReply),
    /// For `SyncGroup`.
    Sync(SyncReply),
    /// For Heartbeat.
    Heartbeat(ErrorCode),
    /// For `LeaveGroup`: the result for each member, in request order.
    Leave(Result<Vec<(MemberId, Option<InstanceId>, ErrorCode)>, ErrorCode>),
    /// For `ConsumerGroupHeartbeat`.
    ConsumerHeartbeat(Result<ConsumerHeartbeatReply, ApiError>),
    /// For `ConsumerGroupHeartbeat`: the handler must resend the command with the topics that this
    /// regular expression matches now.
    Match(Arc<str>),
    /// For `ConsumerGroupDescribe`; `None` if there is no such group.
    DescribeConsumerGroup(Option<DescribedConsumerGroup>),
    /// For a share group command.
    Share(Result<ShareReply, ApiError>),
    /// For a describe command: the group is of another type.
    OtherType,
    /// For `StreamsGroupHeartbeat`.
    StreamsHeartbeat(Result<StreamsHeartbeatReply, ApiError>),
    /// For `StreamsGroupDescribe`; `None` if there is no such group.
    DescribeStreamsGroup(Option<DescribedStreamsGroup>),
    /// For `StreamsGroupTopologyDescriptionUpdate`.
    StoreDescription(Result<(), ApiError>),
    /// For an offset commit: the result for each partition.
    Commit(Result<ByTopic<ErrorCode>, ErrorCode>),
    /// For `OffsetFetch`.
    Fetch(ByTopic<FetchedOffset>),
    /// For `OffsetDelete`: the result for each partition.
    DeleteOffsets(Result<ByTopic<ErrorCode>, ErrorCode>),
    /// For `ListGroups`.
    List(Vec<ListedGroup>),
    /// For `DescribeGroups`; `None` if there is no such group.
    Describe(Option<DescribedGroup>),
    /// For `DeleteGroups`.
    DeleteGroup(ErrorCode),
    /// For `Disrupt`: the affected members.
    Disrupted(Vec<MemberId>),
    /// For a command that has no result.
    Done,
    /// The shard stopped before it could reply.
    Unavailable(ErrorCode),
}

/// The reply to `JoinGroup`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JoinReply {
    /// The outcome.
    pub error: ErrorCode,
    /// The generation that was reached; -1 with an error.
    pub generation: Generation,
    /// The group's protocol type.
    pub protocol_type: Option<Arc<str>>,
    /// The protocol that the members agreed on.
    pub protocol_name: Option<Arc<str>>,
    /// The leader, which computes the assignment.
    pub leader: Option<MemberId>,
    /// Whether the leader keeps the assignment as it is (KIP-814).
    pub skip_assignment: bool,
    /// The member's id.
    pub member: MemberId,
    /// All members, for the leader only.
    pub members: Vec<JoinedMember>,
}

impl JoinReply {
    pub(in crate::group) fn error(error: ErrorCode, member: &MemberId) -> Reply {
        Reply::Join(Self {
            error,
            generation: Generation::NONE,
            protocol_type: None,
            protocol_name: None,
            leader: None,
            skip_assignment: false,
            member: member.clone(),
            members: Vec::new(),
        })
    }
}

/// A member as its leader sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JoinedMember {
    /// Its id.
    pub member: MemberId,
    /// Its instance ID.
    pub instance: Option<InstanceId>,
    /// Its metadata under the chosen protocol.
    pub metadata: Bytes,
}

/// The reply to `SyncGroup`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SyncReply {
    /// The outcome.
    pub error: ErrorCode,
    /// The group's protocol type.
    pub protocol_type: Option<Arc<str>>,
    /// The chosen protocol.
    pub protocol_name: Option<Arc<str>>,
    /// What the member was assigned.
    pub assignment: Bytes,
}

impl SyncReply {
    pub(in crate::group) fn error(error: ErrorCode) -> Reply {
        let assignment = Bytes::new();
        Reply::Sync(Self { error, protocol_type: None, protocol_name: None, assignment })
    }
}

/// The reply to `ConsumerGroupHeartbeat`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConsumerHeartbeatReply {
    /// Its epoch from now on.
    pub epoch: Generation,
    /// The heartbeat interval; zero for a member that has left.
    pub interval: Duration,
    /// The member's full assignment, unless the member already has it.
    pub assignment: Option<Assignment>,
}

/// The description of a consumer group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribedConsumerGroup {
    /// Its state's name.
    pub state: &'static str,
    /// Its epoch.
    pub epoch: Generation,
    /// The epoch of its target assignment.
    pub target_epoch: Generation,
    /// Its assignor's name.
    pub assignor: &'static str,
    /// Its members.
    pub members: Vec<DescribedConsumer>,
}

/// The description of a consumer group member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribedConsumer {
    /// Its id.
    pub member: MemberId,
    /// Its epoch.
    pub epoch: Generation,
    /// Its subscription.
    pub subscription: Arc<Subscription>,
    /// Its current assignment, including partitions that it is revoking.
    pub assignment: Assignment,
    /// Its target assignment.
    pub target: Assignment,
}

/// What is known of a partition's offset.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FetchedOffset {
    /// The offset.
    Committed(CommittedOffset),
    /// There is none.
    None,
    /// An open transaction may replace the offset.
    Unstable,
}

/// One group in a `ListGroups` response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListedGroup {
    /// The group.
    pub group: GroupId,
    /// Its protocol type; empty for a group that only commits offsets.
    pub protocol_type: Arc<str>,
    /// Its state's name.
    pub state: &'static str,
    /// Its type's name.
    pub group_type: &'static str,
}

/// A group in a `DescribeGroups` response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribedGroup {
    /// Its state's name.
    pub state: &'static str,
    /// Its protocol type.
    pub protocol_type: Arc<str>,
    /// The chosen protocol; empty unless the group is stable.
    pub protocol: Arc<str>,
    /// Its members.
    pub members: Vec<DescribedMember>,
}

/// A member in a `DescribeGroups` response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribedMember {
    /// Its id.
    pub member: MemberId,
    /// Its instance ID.
    pub instance: Option<InstanceId>,
    /// The client ID.
    pub client_id: Arc<str>,
    /// The client's host.
    pub client_host: Arc<str>,
    /// Its metadata; empty unless the group is stable.
    pub metadata: Bytes,
    /// Its assignment.
    pub assignment: Bytes,
}

/// Something that happened, for logs and metrics.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// A group began a rebalance.
    Rebalance {
        /// The group.
        group: GroupId,
        /// The generation it leaves.
        generation: Generation,
        /// The reason.
        reason: RebalanceReason,
        /// The member, and the reason that its client gave.
        detail: String,
    },
    /// A group agreed on a generation.
    Joined {
        /// The group.
        group: GroupId,
        /// The new generation.
        generation: Generation,
        /// How many members it has.
        members: usize,
    },
    /// The broker's assignor computed a new target assignment.
    Assigned {
        /// The group.
        group: GroupId,
        /// The epoch that this is for.
        epoch: Generation,
        /// The assignor's name.
        assignor: &'static str,
        /// How many partitions go to another member, or to none.
        moved: usize,
        /// The first of these moves.
        moves: Vec<Move>,
    },
    /// The share coordinators must run these operations for a share group. The result is reported
    /// back to the shard.
    ShareState {
        /// The group.
        group: GroupId,
        /// The operation for each partition.
        operations: Vec<(TopicIdPartition, share::Operation)>,
    },
    /// A member was removed.
    MemberRemoved {
        /// The group.
        group: GroupId,
        /// The member.
        member: MemberId,
        /// The reason.
        reason: RebalanceReason,
        /// The reason that the client gave.
        detail: String,
    },
    /// A group with members was loaded here, after a move from another node or a restart.
    Moved {
        /// The group.
        group: GroupId,
        /// Its generation.
        generation: Generation,
        /// How many members it has.
        members: usize,
    },
    /// A restarted static member replaced its previous member ID without a rebalance.
    Replaced {
        /// The group.
        group: GroupId,
        /// Its generation, which does not change.
        generation: Generation,
        /// The member, and the reason that its client gave.
        detail: String,
    },
    /// A group ceased to exist.
    GroupRemoved(GroupId),
    /// Offsets were committed.
    OffsetsCommitted(usize),
    /// Offsets expired.
    OffsetsExpired(usize),
}

/// A partition that moves between members.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Move {
    /// The partition.
    pub partition: TopicPartition,
    /// The previous owner, if it is still a member.
    pub from: Option<MemberId>,
    /// The new owner.
    pub to: Option<MemberId>,
}

/// Why a group rebalances: few enough to label a metric.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum RebalanceReason {
    /// A new member joined.
    MemberJoined,
    /// A member rejoined with different metadata, or the leader requested a rebalance.
    MemberUpdated,
    /// A member saw that topics or their partitions have changed.
    TopicsChanged,
    /// The assignor's settings changed.
    SettingsChanged,
    /// A warm-up task has caught up on the member that will take the task over.
    TaskWarmedUp,
    /// A member left voluntarily.
    MemberLeft,
    /// A member's session timed out.
    SessionExpired,
    /// A member did not rejoin in time.
    JoinExpired,
    /// A member did not ask for its assignment in time.
    SyncExpired,
    /// A member did not revoke partitions in time.
    RevocationExpired,
    /// A classic group has become a consumer group, or the other way round.
    ProtocolChanged,
    /// A static member rejoined after a restart.
    StaticMemberReplaced,
    /// The group exceeds its maximum size.
    OverCapacity,
    /// The assignment could not be stored.
    AssignmentTooLarge,
    /// A test has asked for it.
    FaultInjected,
}

impl RebalanceReason {
    /// The metric's label.
    #[must_use]
    pub const fn label(self) -> &'static str {
        match self {
            Self::MemberJoined => "member_joined",
            Self::MemberUpdated => "member_updated",
            Self::TopicsChanged => "topics_changed",
            Self::SettingsChanged => "settings_changed",
            Self::TaskWarmedUp => "task_warmed_up",
            Self::MemberLeft => "member_left",
            Self::SessionExpired => "session_expired",
            Self::JoinExpired => "join_expired",
            Self::SyncExpired => "sync_expired",
            Self::RevocationExpired => "revocation_expired",
            Self::ProtocolChanged => "protocol_changed",
            Self::StaticMemberReplaced => "static_member_replaced",
            Self::OverCapacity => "over_capacity",
            Self::AssignmentTooLarge => "assignment_too_large",
            Self::FaultInjected => "fault_injected",
        }
    }
}

/// The reply to a successful `ShareCommand`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ShareReply {
    /// For `ShareGroupHeartbeat`.
    Heartbeat(ConsumerHeartbeatReply),
    /// For `ShareGroupDescribe`.
    Described(DescribedConsumerGroup),
    /// The partitions that have state.
    Partitions(Assignment),
    /// For `AlterShareGroupOffsets`.
    Reset(Failures),
    /// The result for each topic for which the group had state.
    Forgotten(BTreeMap<TopicId, ErrorCode>),
}
