//! Consumer groups (KIP-848): the coordinator computes a target assignment, and each member
//! reconciles with it through heartbeats while the other members keep consuming.
//!
//! A group is stored completely in records (`durable`), so a request is decided in steps, each of
//! which sees the records of the previous one: the member is admitted (`heartbeat`,
//! `classic_members`), the group gets a new target assignment if it needs one (`target`), and the
//! member moves towards its target (`reconcile`). The log may end after any step.
//!
//! **Invariant:** a partition is assigned to a member only while no other member owns it: the
//! previous owner has confirmed the revocation, or is no longer a member.

mod classic_members;
mod context;
mod decider;
mod embedded;
mod heartbeat;
mod membership;
mod migration;
mod patterns;
mod reconcile;
mod target;

use gofka_core::coordinator::ReplyTo;
use gofka_core::time::Now;

use self::decider::{Decider, FollowUp};
use super::types::command::Join;
use super::types::effects::Effects;
use super::types::ids::GroupId;

pub(super) use context::{ConsumerContext, LiveConsumers};

impl ConsumerContext<'_> {
    /// Runs `act` on a consumer group, if there is one.
    pub(super) fn with_consumer_group<T>(
        &mut self,
        now: Now,
        id: &GroupId,
        step: &mut Effects,
        act: impl FnOnce(&mut Decider<'_>) -> T,
    ) -> Option<T> {
        self.table.durable.consumer_group(id)?;
        Some(act(&mut self.decider(now, id, step)))
    }

    pub(super) fn has_follow_up(&self) -> bool {
        !self.live.follow_ups.is_empty()
    }

    /// Runs the next follow-up. Returns a JoinGroup request that the shard must dispatch again,
    /// because the group is no longer a consumer group.
    pub(super) fn follow_up(
        &mut self,
        now: Now,
        step: &mut Effects,
    ) -> Option<(ReplyTo, Box<Join>)> {
        let (id, next) = self.live.follow_ups.pop_front()?;
        let id = &id;
        match next {
            FollowUp::Heartbeat(to, heartbeat) => self.consumer_heartbeat(now, heartbeat, to, step),
            FollowUp::Join(to, join) => return Some((to, join)),
            FollowUp::Tidy if self.may_downgrade(id) => self.downgrade(now, id, step),
            FollowUp::Tidy | FollowUp::Assign
                if self.table.durable.consumer_group(id).is_none() => {}
            FollowUp::Tidy => self.decider(now, id, step).tidy(),
            FollowUp::Assign => self.decider(now, id, step).assign(),
            FollowUp::AnswerHeartbeat(it) => self.decider(now, id, step).answer_heartbeat(&it),
            // The joining member replaced the last member of the consumer protocol.
            FollowUp::AnswerJoin(it) if self.table.classic.contains_key(id) => {
                return Some((it.to, it.join));
            }
            FollowUp::AnswerJoin(it) => self.decider(now, id, step).answer_join(&it),
            FollowUp::AnswerClassicHeartbeat(to, member) => {
                self.decider(now, id, step).answer_classic_heartbeat(to, &member);
            }
        }
        None
    }

    /// Restarts the session timeouts of all members.
    pub(super) fn resume_consumer_groups(&mut self, now: Now, step: &mut Effects) {
        let living = self
            .table
            .durable
            .consumer_groups()
            .filter(|(_, it)| !it.is_empty() || it.needs_assignment());
        for id in living.map(|(id, _)| id.clone()).collect::<Vec<_>>() {
            self.decider(now, &id, step).resume();
        }
    }
}
