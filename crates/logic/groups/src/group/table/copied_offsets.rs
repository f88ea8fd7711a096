//! Stores the offsets that a mirror has read from another cluster, or a restore from a backup.

use gofka_core::coordinator::{ReplyTo, Wait};
use gofka_core::error::ErrorCode;
use gofka_core::ids::{LeaderEpoch, TopicName};
use gofka_core::time::Now;

use super::GroupTable;
use super::any_group::AnyGroup;
use crate::group::types::command::{ByTopic, Commit, OffsetToCommit};
use crate::group::types::effects::{Effects, PendingReply};
use crate::group::types::ids::{Generation, GroupId, MemberId};
use crate::group::types::member::MemberOf;
use crate::group::types::record::CommittedOffset;
use crate::group::types::reply::Reply;

/// Marks a stored offset as copied. Clients get -1: with the source's epoch, Java's consumer could
/// wait for newer metadata without end.
const COPIED: LeaderEpoch = LeaderEpoch(-2);
/// An offset that the source still has is stored this often within its retention time. So it has
/// nearly all of that time left at the cut-over, however old it is.
const RENEWALS: i64 = 100;

pub(super) fn is_copied(offset: &CommittedOffset) -> bool {
    offset.leader_epoch == COPIED
}

/// The offset as clients see it.
pub(super) fn without_mark(mut offset: CommittedOffset) -> CommittedOffset {
    if is_copied(&offset) {
        offset.leader_epoch = LeaderEpoch::NONE;
    }
    offset
}

impl GroupTable {
    /// Leaves out the topics that the group consumes here, because a copied offset could move it
    /// backwards, and then fails with `NON_EMPTY_GROUP`. No member consumes topics that
    /// `are_hidden`.
    pub(in crate::group) fn copy_offsets(
        &mut self,
        now: Now,
        (group, mut topics): (GroupId, ByTopic<OffsetToCommit>),
        are_hidden: bool,
        to: ReplyTo,
        step: &mut Effects,
    ) {
        let left_out =
            topics.extract_if(.., |(topic, _)| self.consumes(&group, topic, are_hidden)).count();
        let renew_before = now.wall.0 - self.settings.offsets_retention_ms / RENEWALS;
        for (topic, partitions) in &mut topics {
            partitions.retain_mut(|(index, new)| {
                new.leader_epoch = COPIED;
                self.durable.offset(&group, topic, *index).is_none_or(|stored| {
                    stored.committed.offset != new.offset
                        || stored.committed.topic_id != new.topic_id
                        || stored.committed.metadata != new.metadata.as_deref().unwrap_or_default()
                        || stored.committed.committed_at.0 < renew_before
                })
            });
        }
        let mut outcome = Ok(Vec::new());
        let mut wait = Wait::through(self.durable.visible_through(&group));
        if topics.iter().any(|(_, partitions)| !partitions.is_empty()) {
            let member = MemberOf {
                group: group.clone(),
                member: MemberId::new(""),
                instance: None,
                generation: Generation::NONE,
            };
            let commit = Commit {
                member,
                transaction: None,
                knows_member_epochs: true,
                retention_ms: None,
                topics,
            };
            // Members may consume other topics, so only a new group is validated, which creates it.
            let is_new = self.group(&group).is_none();
            let validated = if is_new { self.validate_commit(now, &commit) } else { Ok(()) };
            outcome = validated.map(|()| self.store_offsets(now, commit, step));
            wait = Wait::Records;
            self.drop_if_unused(&group, step);
        }
        if left_out > 0 {
            outcome = Err(ErrorCode::NonEmptyGroup);
        }
        step.answers.push(PendingReply { to, reply: Reply::Commit(outcome), wait });
    }

    fn consumes(&self, id: &GroupId, topic: &TopicName, is_hidden: bool) -> bool {
        let Some(group) = self.group(id) else { return false };
        let is_subscribed = !is_hidden
            && !group.is_empty()
            && (!group.has_consumers() || group.is_subscribed(topic));
        let stored = self.durable.group(id).and_then(|group| group.offsets.get(topic));
        let mut stored = stored.into_iter().flat_map(|partitions| partitions.values());
        is_subscribed
            || matches!(group, AnyGroup::Share(_))
            || stored.any(|offset| !is_copied(&offset.committed))
    }
}
