//! Streams groups (KIP-1071): the coordinator knows the topology of a Kafka Streams application,
//! and assigns its tasks.
//!
//! Like a consumer group, it is stored completely in records (`durable`) and is decided in steps:
//! the member is admitted (`heartbeat`), the group gets a new target assignment if it needs one
//! (`target`), and the member reconciles with its target (`answer`). The log may end after any
//! step. A stateful task moves only to a member that has caught up (`warmup`).
//!
//! **Invariants:** a task is active on at most one member, and assigned to at most one member per
//! process. No task is in the target assignment while a topic of the topology is missing or does
//! not match it (`layout`).

mod answer;
mod assignor;
mod context;
mod decider;
mod description;
mod heartbeat;
mod layout;
mod membership;
mod target;
mod warmup;

use std::sync::Arc;

pub(super) use context::{LiveStreams, StreamsContext};
use gofka_core::coordinator::{ReplyTo, Wait};
use gofka_core::error::ErrorCode;
use gofka_core::time::Now;

pub use self::assignor::ASSIGNOR;
use self::decider::FollowUp;
use self::layout::Layout;
pub use super::durable::streams::StreamsGroup;
use super::types::command::{Disruption, Join};
use super::types::effects::{Effects, PendingReply};
use super::types::ids::{GroupId, MemberId};
use super::types::reply::{JoinReply, Reply};
pub use super::types::streams::messages::{
    DescribedStreamsGroup, DescribedStreamsMember, EndpointPartitions, Status, StreamsHeartbeat,
    StreamsHeartbeatReply, TaskOffsets, TopologyDescription,
};
pub use super::types::streams::tasks::{Role, TaskId, Tasks, by_subtopology};
pub use super::types::streams::topology::{
    Copartitioned, InternalTopic, Pairs, Subtopology, Topology,
};
use super::types::timer::Timer;
use crate::collect_tree::CollectTree as _;

impl StreamsContext<'_> {
    pub(super) fn has_follow_up(&self) -> bool {
        !self.live.follow_ups.is_empty()
    }

    /// Runs the next follow-up. Returns a JoinGroup request that the shard must dispatch again,
    /// because the streams group has been removed.
    pub(super) fn follow_up(
        &mut self,
        now: Now,
        step: &mut Effects,
    ) -> Option<(ReplyTo, Box<Join>)> {
        let (id, next) = self.live.follow_ups.pop_front()?;
        match next {
            FollowUp::Heartbeat(to, it) => self.streams_heartbeat(now, it, to, step),
            FollowUp::Join(to, join) => {
                self.table.create_if_stored(id, now);
                return Some((to, join));
            }
            FollowUp::Tidy => self.streams_decider(now, &id, step).tidy(),
            FollowUp::Assign => self.streams_decider(now, &id, step).assign(),
            FollowUp::Respond(it) => self.streams_decider(now, &id, step).answer_admitted(&it),
        }
        None
    }

    pub(super) fn on_streams_timer(&mut self, now: Now, timer: &Timer, step: &mut Effects) {
        if self.table.durable.streams_group(timer.group()).is_some() {
            self.streams_decider(now, timer.group(), step).on_timer(timer);
        }
    }

    /// The affected members, if there is such a group.
    pub(super) fn disrupt_streams_group(
        &mut self,
        now: Now,
        id: &GroupId,
        disruption: &Disruption,
        step: &mut Effects,
    ) -> Option<Vec<MemberId>> {
        self.table.durable.streams_group(id)?;
        Some(self.streams_decider(now, id, step).disrupt(disruption))
    }

    /// Restarts the session timeouts of all members.
    pub(super) fn resume_streams_groups(&mut self, now: Now, step: &mut Effects) {
        let living = self
            .table
            .durable
            .streams_groups()
            .filter(|(_, it)| !it.is_empty() || it.needs_assignment());
        for id in living.map(|(id, _)| id.clone()).collect::<Vec<_>>() {
            self.streams_decider(now, &id, step).resume();
        }
    }

    /// JoinGroup for a streams group. An empty group is removed, but its offsets are kept.
    pub(super) fn join_streams_group(&mut self, join: Join, to: ReplyTo, step: &mut Effects) {
        let id = join.group.clone();
        let error = if self.table.durable.streams_group(&id).is_some_and(|it| !it.is_empty()) {
            ErrorCode::InconsistentGroupProtocol
        } else if join.member.is_empty() {
            self.remove_streams_group(&id, step);
            return self.live.follow_ups.push_back((id, FollowUp::Join(to, Box::new(join))));
        } else {
            ErrorCode::UnknownMemberId
        };
        let reply = JoinReply::error(error, &join.member);
        step.answers.push(PendingReply { to, reply, wait: Wait::No });
    }

    pub(super) fn describe_streams_group(&self, id: &GroupId, to: ReplyTo, step: &mut Effects) {
        let reply = match self.table.durable.streams_group(id) {
            Some(group) => Reply::DescribeStreamsGroup(Some(self.described(id, group))),
            None if self.table.group(id).is_some() => Reply::OtherType,
            None => Reply::DescribeStreamsGroup(None),
        };
        let wait = Wait::through(self.table.durable.visible_through(id));
        step.answers.push(PendingReply { to, reply, wait });
    }

    fn described(&self, id: &GroupId, group: &StreamsGroup) -> DescribedStreamsGroup {
        let live = self.live.groups.get(id);
        let mut topology = group.topology.clone().unwrap_or_default();
        if group.epoch.validated.is_some() {
            let layout = Layout::new(&topology, &*self.table.cluster, usize::MAX);
            if layout.problem.is_none() {
                topology = Arc::new(layout.filled_in(&topology));
            }
        }
        let members = group.members.iter().map(|(id, member)| DescribedStreamsMember {
            member: id.clone(),
            epoch: member.current.epoch,
            profile: member.profile.clone(),
            offsets: live
                .and_then(|it| Some(it.reports.get(id)?.offsets.clone()))
                .unwrap_or_default(),
            tasks: member.current.assigned.keys().cloned().collect_tree(),
            target: group.target(id).clone(),
        });
        DescribedStreamsGroup {
            state: group.state(),
            epoch: group.epoch(),
            target_epoch: group.target_epoch.epoch,
            topology,
            description: group.description.clone(),
            members: members.collect(),
        }
    }
}
