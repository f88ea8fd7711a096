//! Share groups (KIP-932) at the group coordinator: the members, the partitions that each member
//! fetches from, and the group's share partitions.
//!
//! Called by `Shard`. A partition can have several consumers, so there is no revocation phase: a
//! member receives its target assignment with its next heartbeat. `crate::share` tracks the
//! delivery of records. Requests to the share coordinators go out as an `Event::ShareState`, one
//! job per group at a time, and [`ShareCommand::StateChanged`] returns the outcome.
//!
//! **Invariant:** a partition is assigned only after its state is initialized. The group's record
//! lists the partition from before initialization until after its state is deleted.

mod assignor;
mod context;
mod membership;
mod partitions;
#[cfg(test)]
mod tests;

pub(super) use context::{LiveShares, ShareContext};
use gofka_core::coordinator::{ReplyTo, Wait};
use gofka_core::time::Now;

use self::context::FollowUp;
use super::types::command::ShareCommand;
use super::types::effects::{Effects, PendingReply};
use super::types::ids::GroupId;
use super::types::reply::{Reply, ShareReply};
use crate::collect_tree::CollectTree as _;

impl ShareContext<'_> {
    pub(super) fn share_command(
        &mut self,
        now: Now,
        (id, to): (&GroupId, ReplyTo),
        command: ShareCommand,
        step: &mut Effects,
    ) {
        let decided = match command {
            ShareCommand::Heartbeat(heartbeat) => self.share_heartbeat(id, *heartbeat, to, step),
            ShareCommand::Describe => {
                self.share_group(id).map(|group| Some(ShareReply::Described(group.describe())))
            }
            ShareCommand::Partitions => {
                let group = self.table.durable.share_group(id);
                let all = group.map(|group| group.topics.initialized_partitions().collect_tree());
                Ok(Some(ShareReply::Partitions(all.unwrap_or_default())))
            }
            ShareCommand::Reset(starts) => self.reset_shares(id, &starts, to, step).map(|()| None),
            ShareCommand::Copy(starts) => self.copy_shares(id, &starts, to, step).map(|()| None),
            ShareCommand::Restore(starts) => self.set_starts(id, &starts, to, step).map(|()| None),
            ShareCommand::Forget(topics) => {
                self.forget_shares(id, &topics, to, step).map(|()| None)
            }
            ShareCommand::StateChanged(failures) => {
                self.state_changed(now, id, failures, step);
                return step.answers.push(PendingReply { to, reply: Reply::Done, wait: Wait::No });
            }
        };
        if let Some(reply) = decided.transpose() {
            self.answer_share(id, to, reply, step);
        }
    }

    /// Runs the next follow-up, once the previous step is replayed.
    pub(super) fn share_follow_up(&mut self, now: Now) -> Option<Effects> {
        let (id, follow_up) = self.live.follow_ups.pop_front()?;
        let mut step = Effects::default();
        match follow_up {
            FollowUp::Initialize => self.initialize_shares(now, &id, &mut step),
            FollowUp::Assign => self.assign_shares(now, &id, &mut step),
            FollowUp::Respond { member, to, is_full } => {
                let reply = self.reconcile_share(now, &id, &member, is_full, &mut step);
                self.answer_share(&id, to, reply.map(ShareReply::Heartbeat), &mut step);
            }
        }
        Some(step)
    }
}
