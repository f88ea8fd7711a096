//! The parts of a shard that the share protocol works on.
//!
//! `Shard` creates a context for each call.

use std::collections::{BTreeMap, VecDeque};

use gofka_core::coordinator::{ReplyTo, Wait};
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::{Offset, TopicId, TopicName};
use gofka_core::time::MonotonicMs;

use crate::group::durable::share::ShareGroup;
use crate::group::table::GroupTable;
use crate::group::types::cluster::ClusterView;
use crate::group::types::effects::{Effects, PendingReply};
use crate::group::types::ids::{GroupId, MemberId, TopicIdPartition};
use crate::group::types::record::{GroupRecord, ShareGroupRecord, TEXT_BYTES_MAX};
use crate::group::types::reply::{Event, RebalanceReason, Reply, ShareReply};

/// The state of a shard's share groups that is not stored in the log.
#[derive(Debug, Default)]
pub(in crate::group) struct LiveShares {
    /// Each group's pending request to the share coordinators.
    pub(super) jobs: BTreeMap<GroupId, Job>,
    /// The earliest time at which a group retries initializing partitions.
    pub(super) paused: BTreeMap<GroupId, MonotonicMs>,
    /// The version of the cluster that a group's target assignment was last checked against.
    pub(super) checked: BTreeMap<GroupId, Offset>,
    /// The decisions to make as soon as the last step is replayed.
    pub(super) follow_ups: VecDeque<(GroupId, FollowUp)>,
}

#[derive(Debug)]
pub(super) enum FollowUp {
    /// Initializes newly subscribed partitions.
    Initialize,
    /// Computes a new target assignment, if one is due.
    Assign,
    /// Sends a member its target assignment; with `is_full`, even if it is unchanged.
    Respond { member: MemberId, to: ReplyTo, is_full: bool },
}

/// A group's request to the share coordinators.
#[derive(Debug)]
pub(super) enum Job {
    /// Initialize partitions, and respond to the admin request if there is one.
    Initialize(Vec<TopicIdPartition>, Option<ReplyTo>),
    /// Delete the share partitions of these topics.
    Forget(Vec<TopicId>, ReplyTo),
    /// Delete all share partitions before the group is deleted.
    DeleteGroup(ReplyTo),
}

impl Job {
    pub(super) fn needs_empty_group(&self) -> bool {
        !matches!(self, Self::Initialize(_, None))
    }
}

/// The table of all groups, and the in-memory state of the share groups.
pub(in crate::group) struct ShareContext<'a> {
    pub(super) table: &'a mut GroupTable,
    pub(super) live: &'a mut LiveShares,
}

impl LiveShares {
    pub(in crate::group) fn context<'a>(
        &'a mut self,
        table: &'a mut GroupTable,
    ) -> ShareContext<'a> {
        ShareContext { table, live: self }
    }
}

impl ShareContext<'_> {
    pub(super) fn answer_share(
        &self,
        id: &GroupId,
        to: ReplyTo,
        reply: Result<ShareReply, ApiError>,
        step: &mut Effects,
    ) {
        let shown = Wait::through(self.table.durable.visible_through(id));
        let wait = if step.records.is_empty() { shown } else { Wait::Records };
        step.answers.push(PendingReply { to, reply: Reply::Share(reply), wait });
    }

    pub(super) fn share_group(&self, id: &GroupId) -> Result<&ShareGroup, ApiError> {
        self.share_group_or_none(id)?.ok_or_else(|| {
            ApiError::new(ErrorCode::GroupIdNotFound, format!("Share group {id} does not exist."))
        })
    }

    /// Rejects an ID that is invalid or belongs to a group of another type.
    pub(super) fn share_group_or_none(
        &self,
        id: &GroupId,
    ) -> Result<Option<&ShareGroup>, ApiError> {
        let group = self.table.durable.share_group(id);
        if id.is_empty() || id.as_str().len() > TEXT_BYTES_MAX {
            let why = "The group ID is empty or too long.";
            return Err(ApiError::new(ErrorCode::InvalidGroupId, why));
        }
        if group.is_none() && self.table.group(id).is_some() {
            let why = format!("Group {id} is not a share group.");
            return Err(ApiError::new(ErrorCode::GroupIdNotFound, why));
        }
        Ok(group)
    }

    /// Schedules a check of the target assignment for when this step's records are replayed.
    pub(super) fn review_shares(&mut self, id: &GroupId) {
        self.live.checked.remove(id);
        let follow_ups = [FollowUp::Initialize, FollowUp::Assign];
        self.live.follow_ups.extend(follow_ups.map(|it| (id.clone(), it)));
    }
}

pub(super) fn write(step: &mut Effects, id: &GroupId, part: ShareGroupRecord) {
    step.records.push(GroupRecord::Share { group: id.clone(), part });
}

/// Reports why the group's epoch changes.
pub(super) fn tell(
    step: &mut Effects,
    (id, group): (&GroupId, &ShareGroup),
    reason: RebalanceReason,
    detail: String,
) {
    let (group, generation) = (id.clone(), group.epoch);
    step.events.push(Event::Rebalance { group, generation, reason, detail });
}

/// The partitions that the cluster has of a topic.
pub(super) fn partitions_of(
    cluster: &dyn ClusterView,
    name: &TopicName,
) -> impl Iterator<Item = TopicIdPartition> + use<> {
    cluster.topic(name).into_iter().flat_map(|topic| {
        let indexes = (0..).take(topic.partitions);
        indexes.map(move |index: i32| TopicIdPartition { topic: topic.id, index: index.into() })
    })
}
