//! Converts a group between types, keeping its offsets. A classic group is upgraded when the first
//! member of the consumer protocol joins, and downgraded when the last one has left.
//!
//! Called by `Shard`. The records and their order are Kafka's: the old group's tombstones come
//! first. They must fit into one batch, because a log that ended between them would lose the
//! partition ownership.

use std::sync::Arc;

use gofka_core::coordinator::{ReplyTo, Wait, batch_bytes};
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::time::{Now, TimestampMs};

use super::classic_members::protocol_of;
use super::context::{ConsumerContext, in_group};
use super::decider::FollowUp;
use super::embedded::{EmbeddedSubscription, decode_assignment, encode_assignment};
use crate::collect_tree::CollectTree as _;
use crate::group::classic::{ClassicGroup, ClassicState, Context, Migrant};
use crate::group::durable::consumer::{ConsumerGroup, Member};
use crate::group::table::GroupTable;
use crate::group::types::cluster::ClusterView;
use crate::group::types::command::Join;
use crate::group::types::effects::{Effects, PendingReply};
use crate::group::types::ids::{Assignment, Generation, GroupId, MemberId};
use crate::group::types::member::MemberOf;
use crate::group::types::record::{
    ClassicDetails, ConsumerRecord, CurrentAssignment, GroupEpoch, GroupRecord, MemberState,
    Subscription, TargetEpoch,
};
use crate::group::types::reply::{Event, JoinReply, RebalanceReason};

impl ConsumerContext<'_> {
    /// Upgrades the classic group that `newcomer` is joining, or returns why that is not possible.
    pub(super) fn upgrade(
        &mut self,
        now: Now,
        newcomer: &MemberOf,
        step: &mut Effects,
    ) -> Result<(), ApiError> {
        let id = &newcomer.group;
        let classic = &self.table.classic[id];
        let epoch = classic.generation();
        let members = if classic.state() == ClassicState::Empty {
            Vec::new()
        } else {
            self.upgraded_members(classic, newcomer).map_err(|(code, why)| {
                ApiError::new(code, format!("Cannot upgrade classic group {id}: {why}"))
            })?
        };
        let parts = if members.is_empty() { Vec::new() } else { records_of(epoch, &members) };
        self.table.replace_classic_group(now, id, in_group(id, parts), step)?;
        if members.is_empty() {
            return Ok(());
        }
        let mut group = self.decider(now, id, step);
        for (id, member) in &members {
            group.start_session(id, &member.subscription);
        }
        let (reason, detail) = (
            RebalanceReason::ProtocolChanged,
            "the group migrated to the consumer protocol".into(),
        );
        step.events.push(Event::Rebalance { group: id.clone(), generation: epoch, reason, detail });
        Ok(())
    }

    fn upgraded_members(
        &self,
        classic: &ClassicGroup,
        newcomer: &MemberOf,
    ) -> Result<Vec<(MemberId, Member)>, (ErrorCode, &'static str)> {
        let refused = |why| (ErrorCode::GroupIdNotFound, why);
        if !self.table.settings.migration.allows_upgrade() {
            return Err(refused(
                "group.consumer.migration.policy does not allow an upgrade while the group has \
                 members",
            ));
        }
        if !classic.is_consumer() {
            return Err(refused("its members are not consumers"));
        }
        let (migrants, most) = (classic.migrants(), self.table.settings.consumer_members_max);
        let replaces = newcomer.instance.is_some()
            && migrants.iter().any(|migrant| migrant.instance == newcomer.instance);
        if migrants.len() + usize::from(!replaces) > most {
            let is_over = migrants.len() > most;
            let code =
                if is_over { ErrorCode::GroupIdNotFound } else { ErrorCode::GroupMaxSizeReached };
            return Err((code, "it would have more members than group.consumer.max.size allows"));
        }
        let upgraded = migrants.into_iter().map(|it| upgraded(it, &*self.table.cluster));
        let mut members = upgraded.collect::<Result<Vec<_>, _>>().map_err(refused)?;
        // A member keeps the partitions it reported, unless they were since assigned to another.
        let mut taken: Assignment =
            members.iter().flat_map(|(_, it)| it.current.assigned.keys().copied()).collect_tree();
        for (_, Member { current, .. }) in &mut members {
            current.revoking.retain(|partition, _| taken.insert(*partition));
            if !current.revoking.is_empty() {
                current.state = MemberState::Unrevoked;
            }
        }
        Ok(members)
    }

    /// JoinGroup for a consumer group. An empty one becomes a classic group.
    pub(in crate::group) fn join_consumer_group(
        &mut self,
        now: Now,
        join: Join,
        to: ReplyTo,
        step: &mut Effects,
    ) {
        let id = join.group.clone();
        if !self.table.durable.consumer_group(&id).is_some_and(ConsumerGroup::is_empty) {
            self.decider(now, &id, step).classic_join(join, to);
        } else if join.member.is_empty() {
            self.remove_consumer_group(&id, step);
            self.live.follow_ups.push_back((id, FollowUp::Join(to, Box::new(join))));
        } else {
            let reply = JoinReply::error(ErrorCode::UnknownMemberId, &join.member);
            step.answers.push(PendingReply { to, reply, wait: Wait::No });
        }
    }

    pub(super) fn may_downgrade(&self, id: &GroupId) -> bool {
        let Some(group) = self.table.durable.consumer_group(id) else { return false };
        self.table.settings.migration.allows_downgrade()
            && (1..=self.table.settings.members_max).contains(&group.members.len())
            && group.members.values().all(Member::is_classic)
            && self.downgrade_bytes(id, group) <= self.table.settings.record_bytes_max
    }

    /// An upper bound on the size of the group's tombstones plus its classic group record.
    fn downgrade_bytes(&self, id: &GroupId, group: &ConsumerGroup) -> usize {
        let size = |it: Migrant| {
            let texts = it.id.as_str().len() + it.client_id.len() + it.client_host.len();
            let instance = it.instance.map_or(0, |instance| instance.as_str().len());
            let protocols = it.protocols.iter().map(|it| it.name.len() + it.metadata.len());
            // The ID may appear again as the leader's; 64 bytes cover lengths and numbers.
            2 * texts + instance + protocols.max().unwrap_or(0) + it.assignment.len() + 64
        };
        let mut records: Vec<GroupRecord> = in_group(id, group.tombstones()).collect();
        records.push(GroupRecord::Group { group: id.clone(), value: None });
        batch_bytes(&records) + migrants(group, &*self.table.cluster).map(size).sum::<usize>()
    }

    /// Downgrades a consumer group that has only classic members. The group then rebalances,
    /// because one member has to become the leader and watch the topics.
    pub(super) fn downgrade(&mut self, now: Now, id: &GroupId, step: &mut Effects) {
        let Some(group) = self.table.durable.consumer_group(id) else { return };
        let migrants = migrants(group, &*self.table.cluster).collect();
        let epoch = group.target_epoch.epoch;
        self.remove_consumer_group(id, step);
        let GroupTable { settings, classic: groups, timers, .. } = &mut *self.table;
        let cx = &mut Context { now, settings, timers, step };
        groups.insert(id.clone(), ClassicGroup::downgraded(cx, id.clone(), epoch, migrants));
    }
}

/// The records of a consumer group whose `members` already have their target assignments.
fn records_of(epoch: Generation, members: &[(MemberId, Member)]) -> Vec<ConsumerRecord> {
    let members = || members.iter().map(|(id, member)| (id.clone(), member));
    let mut records = Vec::new();
    records.extend(
        members().map(|(id, it)| ConsumerRecord::Member(id, Some(it.subscription.clone()))),
    );
    records.push(ConsumerRecord::Epoch(Some(GroupEpoch { epoch, topics_hash: 0 })));
    let target = |member: &Member| Some(member.current.assigned.keys().copied().collect_tree());
    records.extend(members().map(|(id, it)| ConsumerRecord::Target(id, target(it))));
    records.push(ConsumerRecord::TargetEpoch(Some(TargetEpoch { epoch, at: TimestampMs(0) })));
    records.extend(members().map(|(id, it)| ConsumerRecord::Current(id, Some(it.current.clone()))));
    records
}

/// Converts a classic group's member. All partitions that it reported as owned count as revoked.
fn upgraded(
    migrant: Migrant,
    cluster: &dyn ClusterView,
) -> Result<(MemberId, Member), &'static str> {
    let unreadable = |_| "the metadata of its members is not valid in the consumer protocol";
    let (assigned, has_own_data) =
        decode_assignment(&migrant.assignment, cluster).map_err(unreadable)?;
    if has_own_data {
        return Err(
            "its assignor stores custom data in assignments. Switch to a standard assignor first",
        );
    }
    let metadata = migrant.protocols.first().map_or(&[][..], |protocol| &protocol.metadata);
    let EmbeddedSubscription { topics, owned, rack } =
        EmbeddedSubscription::decode(metadata, cluster).map_err(unreadable)?;
    let Migrant { epoch, session_timeout_ms, protocols, .. } = migrant;
    let subscription = Arc::new(Subscription {
        instance: migrant.instance,
        rack,
        client_id: migrant.client_id,
        client_host: migrant.client_host,
        topics,
        rebalance_timeout_ms: migrant.rebalance_timeout_ms,
        classic: Some(ClassicDetails { session_timeout_ms, protocols }),
        ..Subscription::default()
    });
    let held = |partitions: Assignment| partitions.into_iter().map(|it| (it, epoch)).collect_tree();
    let current = CurrentAssignment {
        epoch,
        previous_epoch: epoch,
        state: MemberState::Stable,
        assigned: held(assigned),
        revoking: held(owned),
    };
    Ok((migrant.id, Member { subscription, current }))
}

/// The classic members of a consumer group, each with all partitions that it owns.
fn migrants(group: &ConsumerGroup, cluster: &dyn ClusterView) -> impl Iterator<Item = Migrant> {
    group.members.iter().filter_map(move |(id, member)| {
        let subscription = &member.subscription;
        let classic = subscription.classic.as_ref()?;
        Some(Migrant {
            id: id.clone(),
            epoch: member.current.epoch,
            instance: subscription.instance.clone(),
            client_id: subscription.client_id.clone(),
            client_host: subscription.client_host.clone(),
            session_timeout_ms: classic.session_timeout_ms,
            rebalance_timeout_ms: subscription.rebalance_timeout_ms,
            protocols: classic.protocols.clone(),
            assignment: encode_assignment(member.held(), &protocol_of(member)?.metadata, cluster),
        })
    })
}
