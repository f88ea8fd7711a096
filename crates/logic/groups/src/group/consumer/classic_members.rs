//! Members that use the classic protocol in a consumer group. No member waits for another:
//! JoinGroup acts as a heartbeat that reports the owned partitions, SyncGroup returns the
//! assignment, and Heartbeat tells the member whether it has to rejoin.
//!
//! Called by `Shard` for JoinGroup, SyncGroup, Heartbeat and LeaveGroup.

use std::collections::BTreeSet;

use gofka_core::coordinator::{ReplyTo, Wait};
use gofka_core::error::ErrorCode;

use super::decider::{Decider, FollowUp, Joined};
use super::embedded::{EmbeddedSubscription, encode_assignment};
use super::membership::Update;
use crate::group::classic::{CONSUMER_PROTOCOL_TYPE, distinct};
use crate::group::durable::consumer::Member;
use crate::group::settings::MigrationPolicy;
use crate::group::types::command::{Join, LeavingMember, Sync};
use crate::group::types::effects::PendingReply;
use crate::group::types::ids::{Assignment, InstanceId, MemberId};
use crate::group::types::member::{MemberOf, Protocol};
use crate::group::types::record::{ClassicDetails, MemberState, Subscription};
use crate::group::types::reply::{JoinReply, RebalanceReason, Reply, SyncReply};

impl<'a> Decider<'a> {
    pub(super) fn classic_join(&mut self, mut join: Join, to: ReplyTo) {
        let is_new = join.member.is_empty();
        if is_new {
            let name = join.instance.as_ref().map_or(&*join.client_id, InstanceId::as_str);
            join.member = MemberId::new(&format!("{name}-{}", join.fresh));
        }
        match self.admit_classic(&join, is_new) {
            Ok((owned, resubscribed)) => {
                self.then(FollowUp::Tidy);
                self.then(FollowUp::Assign);
                let join = Box::new(join);
                self.then(FollowUp::AnswerJoin(Joined { to, join, owned, resubscribed }));
            }
            Err(error) => {
                let id = if error == ErrorCode::MemberIdRequired { join.member } else { "".into() };
                self.answer_at_once(to, JoinReply::error(error, &id));
            }
        }
    }

    /// Returns the member's owned partitions, and whether its subscribed topics have changed.
    fn admit_classic(
        &mut self,
        join: &Join,
        is_new: bool,
    ) -> Result<(Assignment, bool), ErrorCode> {
        let id = &join.member;
        self.check_room(id, join.instance.as_ref()).map_err(|error| error.code)?;
        let protocols = distinct(&join.protocols);
        if self.settings.migration == MigrationPolicy::Disabled
            || *join.protocol_type != *CONSUMER_PROTOCOL_TYPE
            || !protocols.iter().any(|protocol| self.is_common(&protocol.name))
        {
            return Err(ErrorCode::InconsistentGroupProtocol);
        }
        if is_new && join.instance.is_none() && join.knows_member_id_required {
            return Err(ErrorCode::MemberIdRequired);
        }
        let group = self.group;
        let replaced = match &join.instance {
            Some(instance) if is_new => group.instance(instance),
            Some(instance) => group.member(id, Some(instance)).map(|_| None)?,
            None => None,
        };
        let EmbeddedSubscription { topics, owned, rack } =
            EmbeddedSubscription::decode(&protocols[0].metadata, self.cluster)
                .map_err(|_| ErrorCode::InconsistentGroupProtocol)?;
        let subscription = Subscription {
            instance: join.instance.clone(),
            rack,
            client_id: join.client_id.clone(),
            client_host: join.client_host.clone(),
            topics,
            rebalance_timeout_ms: join.rebalance_timeout_ms,
            classic: Some(ClassicDetails {
                session_timeout_ms: join.session_timeout_ms,
                protocols,
            }),
            ..Subscription::default()
        };
        let (former, replaces) = (replaced.or(group.members.get_key_value(id)), replaced.is_some());
        let update = Update { id, former, replaces, subscription, matched: None };
        Ok((owned, self.update_member(update).map_err(|error| error.code)?))
    }

    /// Whether all classic members support `protocol`. The group may be downgraded later.
    fn is_common(&self, protocol: &str) -> bool {
        let mut classic = self.group.members.values().flat_map(|it| &it.subscription.classic);
        classic.all(|member| member.protocols.iter().any(|own| *own.name == *protocol))
    }

    pub(super) fn answer_join(&mut self, joined: &Joined) {
        let id = &joined.join.member;
        let member = &self.group.members[id];
        let moved = self.reconcile((id, member), Some(&joined.owned), joined.resubscribed);
        self.start_session(id, &member.subscription);
        self.timers(id).end_deadline();
        self.timers(id).start_deadline(member.subscription.rebalance_timeout_ms);
        let reply = JoinReply {
            error: ErrorCode::None,
            generation: moved.map_or(member.current.epoch, |moved| moved.epoch),
            protocol_type: Some(CONSUMER_PROTOCOL_TYPE.into()),
            protocol_name: protocol_of(member).map(|protocol| protocol.name.clone()),
            leader: None,
            skip_assignment: false,
            member: id.clone(),
            members: Vec::new(),
        };
        self.answer(joined.to, Reply::Join(reply));
    }

    pub(in crate::group) fn sync(&mut self, sync: &Sync, to: ReplyTo) {
        match self.assignment_for(sync) {
            Ok(reply) => self.answer(to, Reply::Sync(reply)),
            Err(error) => self.answer_at_once(to, SyncReply::error(error)),
        }
    }

    fn assignment_for(&mut self, sync: &Sync) -> Result<SyncReply, ErrorCode> {
        let id = &sync.member.member;
        let (member, protocol) = self.classic_member(&sync.member)?;
        if sync.protocol_type.as_deref().is_some_and(|it| it != CONSUMER_PROTOCOL_TYPE)
            || sync.protocol_name.as_ref().is_some_and(|it| *it != protocol.name)
        {
            return Err(ErrorCode::InconsistentGroupProtocol);
        }
        self.start_session(id, &member.subscription);
        let current = &member.current;
        if current.epoch < self.group.target_epoch.epoch && current.state != MemberState::Unrevoked
        {
            self.timers(id).start_deadline(member.subscription.rebalance_timeout_ms);
            return Err(ErrorCode::RebalanceInProgress);
        }
        self.timers(id).end_deadline();
        let assigned = current.assigned.keys().copied();
        Ok(SyncReply {
            error: ErrorCode::None,
            protocol_type: sync.protocol_type.clone(),
            protocol_name: sync.protocol_name.clone(),
            assignment: encode_assignment(assigned, &protocol.metadata, self.cluster),
        })
    }

    pub(in crate::group) fn classic_heartbeat(&mut self, claim: &MemberOf, to: ReplyTo) {
        match self.classic_member(claim) {
            Ok((member, _)) => {
                self.start_session(&claim.member, &member.subscription);
                self.then(FollowUp::Assign);
                self.then(FollowUp::AnswerClassicHeartbeat(to, claim.member.clone()));
            }
            Err(error) => self.answer_at_once(to, Reply::Heartbeat(error)),
        }
    }

    pub(super) fn answer_classic_heartbeat(&mut self, to: ReplyTo, id: &MemberId) {
        let group = self.group;
        let member = &group.members[id];
        let is_free = |partition: &_| group.owner(*partition).is_none_or(|owner| owner == id);
        let has_to_join = match member.current.state {
            _ if member.current.epoch < group.target_epoch.epoch => true,
            MemberState::Stable => false,
            MemberState::Unrevoked => true,
            // Rejoin only once all target partitions are free, as each join may pause consumption.
            MemberState::Unreleased => group.target(id).iter().all(is_free),
        };
        if has_to_join {
            self.timers(id).start_deadline(member.subscription.rebalance_timeout_ms);
        }
        let error = if has_to_join { ErrorCode::RebalanceInProgress } else { ErrorCode::None };
        self.answer_at_once(to, Reply::Heartbeat(error));
    }

    /// Removes members of either protocol, and reports for each whether it was in the group.
    pub(in crate::group) fn classic_leave(
        &mut self,
        leavers: &[LeavingMember],
    ) -> Vec<(MemberId, Option<InstanceId>, ErrorCode)> {
        let mut gone = BTreeSet::new();
        let mut leave = |LeavingMember { member, instance, reason }: &LeavingMember| {
            let by_instance = instance.as_ref().and_then(|it| self.group.instance(it));
            let id = by_instance.filter(|_| member.is_empty()).map_or(member, |(id, _)| id);
            let found = self.group.member(id, instance.as_ref());
            if found.is_ok() && gone.insert(id.clone()) {
                let detail = reason.clone().unwrap_or_default();
                self.remove_member(id, RebalanceReason::MemberLeft, detail);
            }
            (member.clone(), instance.clone(), found.err().unwrap_or(ErrorCode::None))
        };
        leavers.iter().map(&mut leave).collect()
    }

    /// The classic member that sent a request, and the protocol selected for it.
    fn classic_member(&self, claim: &MemberOf) -> Result<(&'a Member, &'a Protocol), ErrorCode> {
        let member = self.group.member(&claim.member, claim.instance.as_ref())?;
        let protocol = protocol_of(member).ok_or(ErrorCode::UnknownMemberId)?;
        if claim.generation != member.current.epoch {
            return Err(ErrorCode::IllegalGeneration);
        }
        Ok((member, protocol))
    }

    fn answer_at_once(&mut self, to: ReplyTo, reply: Reply) {
        self.step.answers.push(PendingReply { to, reply, wait: Wait::No });
    }
}

/// The protocol selected for a classic member: its first preference.
pub(super) fn protocol_of(member: &Member) -> Option<&Protocol> {
    member.subscription.classic.as_ref()?.protocols.first()
}
