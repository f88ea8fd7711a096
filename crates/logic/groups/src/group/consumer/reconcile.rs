//! Reconciles a member with its target assignment: it first revokes partitions, then its epoch
//! rises and it receives the partitions that other members have released.
//!
//! Called for each heartbeat, and for each join of a classic member.

use std::collections::BTreeSet;

use gofka_core::ids::TopicId;

use super::decider::Decider;
use crate::collect_tree::CollectTree as _;
use crate::group::durable::consumer::Member;
use crate::group::types::ids::{Assignment, MemberId, TopicIdPartition};
use crate::group::types::record::{ConsumerRecord, CurrentAssignment, HeldPartitions, MemberState};

impl<'a> Decider<'a> {
    /// Advances the member as far as its reported partitions allow, and records the result. Returns
    /// `None` if nothing changes.
    pub(super) fn reconcile(
        &mut self,
        (id, member): (&MemberId, &'a Member),
        owned: Option<&Assignment>,
        resubscribed: bool,
    ) -> Option<CurrentAssignment> {
        if self.group.is_reconciled(member) && !resubscribed {
            return None;
        }
        let topics = self.topics_of(id, &member.subscription);
        let mut subscribed: BTreeSet<TopicId> =
            topics.filter_map(|name| self.cluster.topic(name)).map(|topic| topic.id).collect_tree();
        let mut held = member.current.assigned.keys();
        if self.live.must_revoke.remove(id)
            && held.any(|partition| owned.is_none_or(|owned| owned.contains(partition)))
        {
            // It gets its target once it has confirmed the revocation.
            subscribed.clear();
        }
        let next = self.next(id, &member.current, &subscribed, owned);
        if next == member.current {
            return None;
        }
        self.record(ConsumerRecord::Current(id.clone(), Some(next.clone())));
        Some(next)
    }

    fn next(
        &self,
        id: &MemberId,
        current: &CurrentAssignment,
        subscribed: &BTreeSet<TopicId>,
        owned: Option<&Assignment>,
    ) -> CurrentAssignment {
        // A member that does not report its partitions still owns the same ones.
        let has_any =
            |held: &HeldPartitions| held.keys().any(|it| owned.is_none_or(|all| all.contains(it)));
        let still_revokes = has_any(&current.revoking);
        let target = self.group.target(id);
        let is_wanted =
            |it: &TopicIdPartition| subscribed.contains(&it.topic) && target.contains(it);
        // While it is revoking partitions, the member does not see a newer target.
        let stays = |it: &TopicIdPartition| {
            if still_revokes { subscribed.contains(&it.topic) } else { is_wanted(it) }
        };
        let (mut assigned, mut revoking): (HeldPartitions, HeldPartitions) =
            current.assigned.iter().map(|(it, since)| (*it, *since)).partition(|(it, _)| stays(it));
        if still_revokes {
            revoking.extend(&current.revoking);
        }
        let CurrentAssignment { epoch, previous_epoch, .. } = *current;
        if has_any(&revoking) {
            let state = MemberState::Unrevoked;
            return CurrentAssignment { epoch, previous_epoch, state, assigned, revoking };
        }
        let target_epoch = self.group.target_epoch.epoch;
        let mut state = MemberState::Stable;
        for partition in target.iter().filter(|it| subscribed.contains(&it.topic)) {
            if self.group.owner(*partition).is_none_or(|owner| owner == id) {
                assigned.entry(*partition).or_insert(target_epoch);
            } else {
                state = MemberState::Unreleased;
            }
        }
        CurrentAssignment {
            epoch: target_epoch,
            previous_epoch: if epoch == target_epoch { previous_epoch } else { epoch },
            state,
            assigned,
            revoking: HeldPartitions::new(),
        }
    }
}
