//! ConsumerGroupHeartbeat: a member joins, reports its subscription and partitions, or leaves.
//!
//! Called by `Shard::handle`. The handler has already done the checks that need only the request.

use std::sync::Arc;
use std::time::Duration;

use gofka_core::config::broker_setting;
use gofka_core::coordinator::{ReplyTo, Wait};
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::TopicName;
use gofka_core::time::Now;

use super::context::ConsumerContext;
use super::decider::{Admitted, Decider, FollowUp};
use super::membership::Update;
use crate::collect_tree::CollectTree as _;
use crate::group::durable::consumer::{Member, Named};
use crate::group::interval::sooner;
use crate::group::table::any_group::AnyGroup;
use crate::group::types::command::ConsumerHeartbeat;
use crate::group::types::effects::{Effects, PendingReply};
use crate::group::types::ids::{Assignment, Generation, InstanceId};
use crate::group::types::member::MemberOf;
use crate::group::types::record::{
    ConsumerRecord, CurrentAssignment, MemberState, Subscription, TEXT_BYTES_MAX,
};
use crate::group::types::reply::{ConsumerHeartbeatReply, RebalanceReason, Reply};

impl ConsumerContext<'_> {
    pub(in crate::group) fn consumer_heartbeat(
        &mut self,
        now: Now,
        heartbeat: Box<ConsumerHeartbeat>,
        to: ReplyTo,
        step: &mut Effects,
    ) {
        let id = heartbeat.member.group.clone();
        let joins = heartbeat.member.generation == Generation::JOIN;
        let not_found = |text: String| Err(ApiError::new(ErrorCode::GroupIdNotFound, text));
        let outcome = match self.table.group(&id) {
            _ if has_long_text(&heartbeat) => {
                let text = format!(
                    "A string in the request is longer than the limit of {TEXT_BYTES_MAX} bytes"
                );
                Err(ApiError::new(ErrorCode::InvalidRequest, text))
            }
            _ if !self.offers(heartbeat.assignor.as_deref()) => {
                let names: Vec<&str> =
                    self.table.settings.assignors.iter().map(|it| it.name()).collect();
                let text = format!(
                    "The broker does not support the requested assignor. The supported assignors \
                     are: {}",
                    names.join(", ")
                );
                Err(ApiError::new(ErrorCode::UnsupportedAssignor, text))
            }
            Some(AnyGroup::Consumer(_)) => self.decider(now, &id, step).heartbeat(*heartbeat, to),
            None if joins => {
                let outcome = self.decider(now, &id, step).heartbeat(*heartbeat, to);
                if step.records.is_empty() {
                    self.live.groups.remove(&id);
                }
                outcome
            }
            Some(AnyGroup::Classic(_)) if joins => {
                self.upgrade(now, &heartbeat.member, step).map(|()| {
                    self.live
                        .follow_ups
                        .push_back((id.clone(), FollowUp::Heartbeat(to, heartbeat)));
                })
            }
            None => not_found(format!("Consumer group {id} not found.")),
            Some(_) => not_found(format!("Group {id} is not a consumer group.")),
        };
        if let Err(error) = outcome {
            // The member acts on the response, so the state behind it must be committed.
            let wait = Wait::through(self.table.durable.visible_through(&id));
            step.answers.push(PendingReply {
                to,
                reply: Reply::ConsumerHeartbeat(Err(error)),
                wait,
            });
            self.table.create_if_stored(id, now);
        }
    }

    fn offers(&self, assignor: Option<&str>) -> bool {
        assignor.is_none_or(|name| self.table.settings.assignors.iter().any(|it| it.name() == name))
    }
}

fn has_long_text(heartbeat: &ConsumerHeartbeat) -> bool {
    let ConsumerHeartbeat { member, rack, topics, pattern, client_id, .. } = heartbeat;
    let ids = [member.group.as_str(), member.member.as_str(), client_id];
    let others =
        [member.instance.as_ref().map(InstanceId::as_str), rack.as_deref(), pattern.as_deref()];
    let topics = topics.iter().flatten().map(TopicName::as_str);
    let mut texts = ids.into_iter().chain(others.into_iter().flatten()).chain(topics);
    texts.any(|text| text.len() > TEXT_BYTES_MAX)
}

impl<'a> Decider<'a> {
    fn heartbeat(&mut self, heartbeat: ConsumerHeartbeat, to: ReplyTo) -> Result<(), ApiError> {
        let claim = &heartbeat.member;
        if claim.generation < Generation::JOIN {
            return self.leave(claim, to);
        }
        self.check_room(&claim.member, claim.instance.as_ref())?;
        let (former, replaces) = self.former(&heartbeat)?;
        let subscription = subscription(former.map(|(_, it)| &*it.subscription), &heartbeat);
        let matched = heartbeat.matched.as_ref().filter(|it| it.pattern == subscription.pattern);
        if matched.is_none() && self.needs_match(&claim.member, &subscription.pattern) {
            let reply = Reply::Match(subscription.pattern);
            self.step.answers.push(PendingReply { to, reply, wait: Wait::No });
            return Ok(());
        }
        let update = Update { id: &claim.member, former, replaces, subscription, matched };
        let resubscribed = self.update_member(update)?;
        let is_full = claim.generation == Generation::JOIN
            || (heartbeat.rebalance_timeout_ms.is_some()
                && (heartbeat.topics.is_some() || heartbeat.pattern.is_some())
                && heartbeat.owned.is_some());
        let (member, owned) = (heartbeat.member.member, heartbeat.owned);
        self.then(FollowUp::Assign);
        self.then(FollowUp::AnswerHeartbeat(Admitted { to, member, owned, resubscribed, is_full }));
        Ok(())
    }

    /// The existing member that a heartbeat continues, and whether the sender replaces it.
    fn former(&self, heartbeat: &ConsumerHeartbeat) -> Result<(Option<Named<'a>>, bool), ApiError> {
        let MemberOf { member: id, instance, generation: epoch, .. } = &heartbeat.member;
        let itself = self.group.members.get_key_value(id);
        if *epoch != Generation::JOIN {
            check_epoch(self.claimed(&heartbeat.member)?, *epoch, heartbeat.owned.as_ref())?;
            return Ok((itself, false));
        }
        let Some(instance) = instance else { return Ok((itself, false)) };
        match self.group.instance(instance) {
            None => Ok((itself, false)),
            // A classic static member does not announce that it is leaving.
            Some(it) if it.1.current.epoch == Generation::AWAY || it.1.is_classic() => {
                Ok((Some(it), true))
            }
            // The member was fenced, or missed the response that admitted it.
            Some((owner, _)) if owner == id => Ok((itself, false)),
            Some((owner, _)) => {
                let text = format!(
                    "The instance ID {instance} is in use by member {owner}, which has not left \
                     the group"
                );
                Err(ApiError::new(ErrorCode::UnreleasedInstanceId, text))
            }
        }
    }

    fn claimed(&self, claim: &MemberOf) -> Result<&'a Member, ApiError> {
        let MemberOf { group, member, instance, .. } = claim;
        self.group.member(member, instance.as_ref()).map_err(|code| {
            let text = match (instance, code) {
                (None, _) => format!("Member {member} is not a member of group {group}."),
                (Some(it), ErrorCode::UnknownMemberId) => format!("Instance id {it} is unknown."),
                (Some(it), _) => {
                    format!("The instance ID {it} no longer belongs to member {member}")
                }
            };
            ApiError::new(code, text)
        })
    }

    fn leave(&mut self, claim: &MemberOf, to: ReplyTo) -> Result<(), ApiError> {
        let member = self.claimed(claim)?;
        if claim.generation == Generation::AWAY && claim.instance.is_some() {
            // Its partitions are kept for the next incarnation, whose epochs start again.
            let assigned =
                member.current.assigned.keys().map(|it| (*it, Generation::JOIN)).collect_tree();
            let CurrentAssignment { previous_epoch, state, .. } = member.current;
            let (epoch, revoking) = (Generation::AWAY, [].into());
            let current = CurrentAssignment { epoch, previous_epoch, state, assigned, revoking };
            self.record(ConsumerRecord::Current(claim.member.clone(), Some(current)));
            self.timers(&claim.member).end_deadline();
        } else {
            self.remove_member(&claim.member, RebalanceReason::MemberLeft, String::new());
        }
        let (epoch, interval) = (claim.generation, Duration::ZERO);
        let reply = ConsumerHeartbeatReply { epoch, interval, assignment: None };
        self.answer(to, Reply::ConsumerHeartbeat(Ok(reply)));
        Ok(())
    }

    pub(super) fn answer_heartbeat(&mut self, admitted: &Admitted) {
        let Admitted { to, member: id, owned, resubscribed, is_full } = admitted;
        let member = &self.group.members[id];
        let moved = self.reconcile((id, member), owned.as_ref(), *resubscribed);
        let current = moved.as_ref().unwrap_or(&member.current);
        self.start_session(id, &member.subscription);
        if current.state != MemberState::Unrevoked || current.revoking != member.current.revoking {
            self.timers(id).end_deadline();
        }
        if current.state == MemberState::Unrevoked {
            self.timers(id).start_deadline(member.subscription.rebalance_timeout_ms);
        }
        let is_news = *is_full
            || moved
                .as_ref()
                .is_some_and(|it| !it.assigned.keys().eq(member.current.assigned.keys()));
        let reply = ConsumerHeartbeatReply {
            epoch: current.epoch,
            interval: self.interval(current),
            assignment: is_news.then(|| current.assigned.keys().copied().collect_tree()),
        };
        self.answer(*to, Reply::ConsumerHeartbeat(Ok(reply)));
    }

    /// The member's next heartbeat interval. Members learn of changes only through heartbeats, and
    /// changes come in bursts, so the interval is short after a change and grows while the group is
    /// quiet. It stays shorter for a member that is waiting for partitions.
    fn interval(&mut self, current: &CurrentAssignment) -> Duration {
        let usual = self.duration(broker_setting::GROUP_CONSUMER_HEARTBEAT_INTERVAL_MS);
        let waits = current.state != MemberState::Stable || self.group.needs_assignment();
        if waits {
            self.live.changed_at.get_or_insert(self.now.monotonic);
        }
        let Some(changed_at) = self.live.changed_at else { return usual };
        sooner(self.now.monotonic.since(changed_at), waits, self.group.members.len()).min(usual)
    }
}

/// A member may be one epoch behind if it owns only assigned partitions: a response was lost.
fn check_epoch(
    member: &Member,
    epoch: Generation,
    owned: Option<&Assignment>,
) -> Result<(), ApiError> {
    let current = &member.current;
    let has_no_more =
        || owned.is_some_and(|it| it.iter().all(|it| current.assigned.contains_key(it)));
    let is_behind = epoch < current.epoch && epoch == current.previous_epoch;
    if epoch == current.epoch || (is_behind && has_no_more()) {
        return Ok(());
    }
    let text = format!(
        "The member epoch is {}, not {epoch}. The member must release its partitions and rejoin \
         the group",
        current.epoch
    );
    Err(ApiError::new(ErrorCode::FencedMemberEpoch, text))
}

/// The member's subscription after this heartbeat.
fn subscription(before: Option<&Subscription>, heartbeat: &ConsumerHeartbeat) -> Subscription {
    let blank = Subscription::default();
    let before = before.unwrap_or(&blank);
    let or = |now: &Option<Arc<str>>, before: &Option<Arc<str>>| now.clone().or(before.clone());
    Subscription {
        instance: heartbeat.member.instance.clone().or(before.instance.clone()),
        rack: or(&heartbeat.rack, &before.rack),
        client_id: heartbeat.client_id.clone(),
        client_host: heartbeat.client_host.clone(),
        topics: heartbeat.topics.as_ref().unwrap_or(&before.topics).clone(),
        pattern: heartbeat.pattern.as_ref().unwrap_or(&before.pattern).clone(),
        rebalance_timeout_ms: heartbeat.rebalance_timeout_ms.unwrap_or(before.rebalance_timeout_ms),
        assignor: or(&heartbeat.assignor, &before.assignor),
        classic: None,
    }
}
