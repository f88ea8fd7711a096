//! Stores the offsets that a mirror has read from another cluster.

use gofka_core::coordinator::{ReplyTo, Wait};
use gofka_core::error::ErrorCode;
use gofka_core::ids::LeaderEpoch;
use gofka_core::time::Now;

use super::GroupTable;
use crate::group::types::command::{ByTopic, Commit, OffsetToCommit};
use crate::group::types::effects::{Effects, PendingReply};
use crate::group::types::ids::{Generation, GroupId, MemberId};
use crate::group::types::member::MemberOf;
use crate::group::types::record::CommittedOffset;
use crate::group::types::reply::Reply;

/// Marks a stored offset as copied. Clients get -1: with the source's epoch, Java's consumer could
/// wait for newer metadata without end.
const COPIED: LeaderEpoch = LeaderEpoch(-2);

/// The offset as clients see it.
pub(super) fn without_mark(mut offset: CommittedOffset) -> CommittedOffset {
    if offset.leader_epoch == COPIED {
        offset.leader_epoch = LeaderEpoch::NONE;
    }
    offset
}

impl GroupTable {
    /// Fails with `NON_EMPTY_GROUP` if the group has had members here, or has committed an offset
    /// for one of these topics. A copied offset could move such a group backwards.
    pub(in crate::group) fn copy_offsets(
        &mut self,
        now: Now,
        (group, mut topics): (GroupId, ByTopic<OffsetToCommit>),
        to: ReplyTo,
        step: &mut Effects,
    ) {
        if self.has_run(&group, &topics) {
            let reply = Reply::Commit(Err(ErrorCode::NonEmptyGroup));
            return step.answers.push(PendingReply { to, reply, wait: Wait::No });
        }
        for (topic, partitions) in &mut topics {
            partitions.retain_mut(|(index, new)| {
                new.leader_epoch = COPIED;
                self.durable.offset(&group, topic, *index).is_none_or(|stored| {
                    stored.committed.offset != new.offset
                        || stored.committed.metadata != new.metadata.as_deref().unwrap_or_default()
                })
            });
        }
        if topics.iter().all(|(_, partitions)| partitions.is_empty()) {
            let wait = Wait::through(self.durable.visible_through(&group));
            return step.answers.push(PendingReply {
                to,
                reply: Reply::Commit(Ok(Vec::new())),
                wait,
            });
        }
        let (member, generation) = (MemberId::new(""), Generation::NONE);
        let member = MemberOf { group, member, instance: None, generation };
        let commit = Commit {
            member,
            transaction: None,
            knows_member_epochs: true,
            retention_ms: None,
            topics,
        };
        self.commit(now, commit, to, step);
    }

    fn has_run(&self, id: &GroupId, topics: &ByTopic<OffsetToCommit>) -> bool {
        if self.group(id).is_some_and(|group| !group.is_empty()) {
            return true;
        }
        let Some(group) = self.durable.group(id) else { return false };
        let stored = topics.iter().filter_map(|(topic, _)| group.offsets.get(topic));
        group.metadata.is_some()
            || group.consumer.is_some()
            || group.streams.is_some()
            || group.share.is_some()
            || stored.flat_map(|it| it.values()).any(|it| it.committed.leader_epoch != COPIED)
    }
}
