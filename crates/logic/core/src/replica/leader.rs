//! The state of a partition's leader in one leader epoch: the progress of each follower, the ISR,
//! and the high watermark.
//!
//! Kept by `partition_runner` under its own lock; each epoch gets a new [`Leader`]. Each event
//! returns a [`Step`]: the high watermark, if it has risen, and an ISR change to request.

use std::time::Duration;

use super::isr::{Isr, IsrChange};
use super::progress::{FollowerFetch, Progress};
use super::{Members, Replica, SessionTime};
use crate::error::ErrorCode;
use crate::ids::{BrokerEpoch, LeaderEpoch, NodeId, Offset};
use crate::time::MonotonicMs;

/// The term of a leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Term {
    /// The leader.
    pub leader: NodeId,
    /// Its epoch.
    pub epoch: LeaderEpoch,
    /// Its log end offset when the epoch began.
    pub start: Offset,
    /// Its high watermark at that time.
    pub high_watermark: Offset,
}

/// The settings that decide which replicas are in sync.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaderRules {
    /// `min.insync.replicas`
    pub min_insync_replicas: usize,
    /// `replica.lag.time.max.ms`
    pub lag_max: Duration,
}

/// The result of an event.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[must_use]
pub struct Step {
    /// The high watermark, where it has risen.
    pub high_watermark: Option<Offset>,
    /// To be sent to the controller; its response goes to [`Leader::altered`].
    pub isr_change: Option<IsrChange>,
}

/// One partition, as its leader sees it.
#[derive(Clone, Debug)]
pub struct Leader {
    term: Term,
    rules: LeaderRules,
    /// The latest time that a caller has passed.
    now: MonotonicMs,
    /// The leader itself.
    me: Replica,
    safe: Offset,
    end: Offset,
    followers: Vec<Progress>,
    copies: usize,
    others_are_eligible: bool,
    isr: Isr,
    high_watermark: Offset,
}

impl Leader {
    /// The leader at the beginning of its epoch. Nothing more is committed before every member of
    /// the ISR has fetched in it.
    pub fn new(now: MonotonicMs, term: Term, members: &Members, rules: LeaderRules) -> Self {
        let unknown = Replica {
            id: term.leader,
            in_isr: true,
            broker_epoch: BrokerEpoch::NONE,
            may_join: false,
            is_slow: false,
        };
        let mut leader = Self {
            term,
            rules,
            now,
            me: unknown,
            safe: term.high_watermark,
            end: term.start,
            followers: Vec::new(),
            copies: members.copies,
            others_are_eligible: members.others_are_eligible,
            isr: Isr::new(members.epoch, isr_of(members)),
            high_watermark: term.high_watermark,
        };
        leader.take_replicas(members);
        leader
    }

    /// Applies the metadata of the partition and of its brokers. An older partition epoch is
    /// ignored, and the same one updates only the brokers.
    pub fn members_changed(&mut self, now: MonotonicMs, members: &Members) -> Step {
        self.now = now;
        if members.epoch < self.isr.epoch {
            return Step::default();
        }
        if members.epoch > self.isr.epoch {
            self.isr = Isr::new(members.epoch, isr_of(members));
        }
        self.take_replicas(members);
        self.raised()
    }

    /// Takes over changed settings, by which the leader's own log is safe up to `safe`: that may be
    /// less than before.
    pub fn rules_changed(&mut self, rules: LeaderRules, safe: Offset) -> Step {
        self.rules = rules;
        self.safe = safe;
        self.raised()
    }

    /// The leader's own log is safe up to `safe`, and ends at `end`.
    pub fn own_progress(&mut self, safe: Offset, end: Offset) -> Step {
        // Two threads may report their appends out of order.
        self.safe = self.safe.max(safe);
        if end > self.end {
            self.end = end;
            self.followers.iter_mut().for_each(Progress::unpark);
        }
        self.raised()
    }

    /// Takes in a follower's fetch: what it keeps, and whether it has come into sync. An error
    /// where it is no replica, or one of an earlier process.
    pub fn fetched(&mut self, now: MonotonicMs, fetch: FollowerFetch) -> Result<Step, ErrorCode> {
        self.now = now;
        let end = self.end;
        let follower = self.followers.iter_mut().find(|other| other.replica.id == fetch.replica);
        // The follower may learn of its new partition before the leader does; it retries.
        follower.ok_or(ErrorCode::UnknownLeaderEpoch)?.fetched(now, fetch, end)?;
        let mut step = self.raised();
        if self.can_join(fetch.replica) {
            let isr = self.isr.members().iter().copied().chain([fetch.replica]).collect();
            step.isr_change = self.ask_for(isr);
        }
        Ok(step)
    }

    /// Counts each fetch of `session` as one of `replica` from `offset`, until the log grows, the
    /// follower's metadata changes, or it is unparked. Returns false unless it is an ISR member
    /// that has all records and is not parked, because the fetches of other followers can change
    /// something.
    pub fn park(&mut self, replica: NodeId, offset: Offset, session: &SessionTime) -> bool {
        let is_at_end = |other: &&mut Progress| {
            other.replica.id == replica && other.safe() == offset && offset == self.end
        };
        let follower = self.followers.iter_mut().find(is_at_end);
        let member = follower.filter(|other| other.replica.in_isr && other.may_join());
        let member = member.filter(|member| member.session().is_none());
        member.map(|member| member.park(session)).is_some()
    }

    /// Further fetches of `session` do not count.
    pub fn unpark(&mut self, session: &SessionTime) {
        let parked = self.followers.iter_mut().filter(|other| other.session() == Some(session));
        parked.for_each(Progress::unpark);
    }

    /// How many followers are parked.
    pub fn parked(&self) -> usize {
        self.followers.iter().filter(|other| other.session().is_some()).count()
    }

    /// Whether [`Leader::tick`] can change anything. Only another event makes that true again.
    pub fn wants_time(&self) -> bool {
        let has_all = |other: &Progress| other.safe() == self.end && other.replica.in_isr;
        !(self.followers.iter().all(has_all) && self.isr.is_settled())
    }

    /// Removes lagging and silent followers from the ISR. While [`Leader::wants_time`] is true,
    /// call this at least 30 times in `replica.lag.time.max.ms`, or each second.
    pub fn tick(&mut self, now: MonotonicMs) -> Step {
        self.now = now;
        self.isr.rested();
        for follower in &mut self.followers {
            follower.look(self.end);
        }
        let mut isr = self.isr.members().to_vec();
        isr.retain(|member| {
            let follower = self.followers.iter().find(|other| other.replica.id == *member);
            *member == self.term.leader || follower.is_some_and(|other| self.is_caught_up(other))
        });
        if let Some(slowest) = self.expendable(&isr) {
            isr.retain(|member| *member != slowest);
        }
        let lags = isr.len() < self.isr.members().len();
        let isr_change = if lags { self.ask_for(isr) } else { self.isr.ask_again() };
        Step { isr_change, ..self.raised() }
    }

    /// Applies the controller's response to `change`. The new ISR comes with the metadata.
    pub fn altered(&mut self, change: &IsrChange, answer: Result<(), ErrorCode>) -> Step {
        self.isr.answered(change, answer);
        self.raised()
    }

    /// Everything below is committed.
    pub fn high_watermark(&self) -> Offset {
        self.high_watermark
    }

    /// Its term.
    pub fn term(&self) -> &Term {
        &self.term
    }

    /// The in-sync replicas by the metadata.
    pub fn isr(&self) -> &[NodeId] {
        self.isr.members()
    }

    /// Whether too few replicas are in sync for anything to be committed.
    pub fn is_under_min_isr(&self) -> bool {
        // More than there are cannot be in sync.
        let needed = self.rules.min_insync_replicas.min(self.copies);
        // The settings here may be older or newer than those by which others were made eligible.
        self.others_are_eligible || self.isr.members().len() < needed
    }

    /// Whether all other in-sync replicas have fetched at `since` or later. Without one of them
    /// nothing is committed before the controller has taken it out. Where others are eligible, one
    /// that lives may lead without any of these.
    pub fn is_followed(&self, since: MonotonicMs) -> bool {
        self.followers.iter().all(|other| {
            let is_needed = self.isr.counts(other.replica.id);
            let may_lead = self.others_are_eligible && !is_needed && other.replica.may_join;
            !may_lead && (!is_needed || other.fetched_at() >= since)
        })
    }

    /// The lowest log start offset of the live replicas, where `own` is the leader's; -1 while one
    /// of them is unknown.
    pub fn low_watermark(&self, own: Offset) -> Offset {
        let live = self.followers.iter().filter(|other| other.replica.may_join);
        let starts = live.map(|other| other.fetch.map_or(Offset::NONE, |fetch| fetch.log_start));
        starts.fold(own, Offset::min)
    }

    /// Whether everything from before this epoch is known to be committed (KIP-207).
    pub fn is_established(&self) -> bool {
        self.high_watermark >= self.term.start
    }

    /// The followers in the ISR that have `offset` too, and the progress of each.
    pub fn holders(&self, offset: Offset) -> impl Iterator<Item = (NodeId, Offset)> {
        let in_sync = self.followers.iter().filter(|other| self.isr().contains(&other.replica.id));
        let fetches = in_sync.filter_map(|other| other.fetch.as_ref());
        let holders =
            fetches.filter(move |fetch| fetch.log_start <= offset && offset <= fetch.offset);
        holders.map(|fetch| (fetch.replica, fetch.offset))
    }

    /// Up to where, before `end`, all followers that a commit waits for keep the records safely.
    pub fn kept_by_followers(&self, end: Offset) -> Offset {
        let mut lowest = end;
        for follower in &self.followers {
            let is_joining = || follower.may_join() && self.keeps_up(follower);
            if self.isr.counts(follower.replica.id) || is_joining() {
                lowest = lowest.min(follower.safe());
            }
        }
        lowest
    }

    /// How many records each follower lacks.
    pub fn lags(&self) -> impl Iterator<Item = (NodeId, u64)> {
        let end = self.end.0;
        self.followers.iter().map(move |follower| {
            let lag = end.saturating_sub(follower.safe().0.max(0));
            (follower.replica.id, u64::try_from(lag).unwrap_or(0))
        })
    }

    fn take_replicas(&mut self, members: &Members) {
        let mut followers = Vec::with_capacity(members.replicas.len());
        for replica in members.replicas.iter().copied() {
            if replica.id == self.term.leader {
                self.me = replica;
                continue;
            }
            let known = self.followers.iter().find(|other| other.replica.id == replica.id);
            followers.push(match known {
                Some(known) => known.with(replica),
                None => Progress::new(self.now, replica),
            });
        }
        self.followers = followers;
        self.copies = members.copies;
        self.others_are_eligible = members.others_are_eligible;
    }

    /// The ISR size from which the loss of another member risks nothing.
    fn enough(&self) -> usize {
        self.rules.min_insync_replicas.max(2)
    }

    fn needs_more(&self) -> bool {
        self.isr.members().len() < self.enough()
    }

    /// The member for which producers have waited longest, where there are more than it takes.
    fn expendable(&self, isr: &[NodeId]) -> Option<NodeId> {
        if isr.len() <= self.enough() {
            return None;
        }
        let members = self.followers.iter().filter(|other| isr.contains(&other.replica.id));
        let slow = members.filter(|other| other.holds_up(self.now, self.rules.lag_max));
        slow.min_by_key(|other| other.safe()).map(|other| other.replica.id)
    }

    fn is_caught_up(&self, follower: &Progress) -> bool {
        follower.is_caught_up(self.now, self.end, self.rules.lag_max)
    }

    /// Whether a follower outside of the ISR keeps up. Beside enough members, that takes more.
    fn keeps_up(&self, follower: &Progress) -> bool {
        let is_close =
            follower.safe() == self.end || follower.follows_closely(self.now, self.rules.lag_max);
        self.is_caught_up(follower)
            && (self.needs_more() || (is_close && !follower.replica.is_slow))
    }

    /// Whether a follower outside the ISR has all committed records, and all records from before
    /// this epoch, which may have been committed without this leader's knowledge. A follower that
    /// the ISR can do without must also keep up, or it would leave at once.
    fn can_join(&self, id: NodeId) -> bool {
        let follower = self.followers.iter().find(|other| other.replica.id == id);
        self.isr.can_ask()
            && !self.isr.members().contains(&id)
            && follower.is_some_and(|other| {
                other.may_join()
                    && other.safe() >= self.high_watermark.max(self.term.start)
                    && (self.needs_more() || self.keeps_up(other))
            })
    }

    fn ask_for(&mut self, isr: Vec<NodeId>) -> Option<IsrChange> {
        if !self.isr.can_ask() {
            return None;
        }
        let epoch_of = |id: NodeId| {
            let follower = self.followers.iter().find(|other| other.replica.id == id);
            let fetch = follower.and_then(|other| other.fetch);
            fetch.map_or(BrokerEpoch::NONE, |fetch| fetch.broker_epoch)
        };
        // A follower that has not fetched in this epoch may have restarted. Then the controller has
        // removed it, and rejects a change that is based on the older state.
        let with_epoch =
            |id| (id, if id == self.term.leader { self.me.broker_epoch } else { epoch_of(id) });
        let change = IsrChange {
            leader_epoch: self.term.epoch,
            partition_epoch: self.isr.epoch,
            isr: isr.into_iter().map(with_epoch).collect(),
        };
        Some(self.isr.ask(change))
    }

    /// Raises the high watermark to the lowest progress among the ISR's members and the replicas
    /// about to join, which could never reach it if it ran ahead of them.
    fn raised(&mut self) -> Step {
        if self.is_under_min_isr() {
            return Step::default();
        }
        let lowest = self.kept_by_followers(self.safe);
        if lowest <= self.high_watermark {
            return Step::default();
        }
        self.high_watermark = lowest;
        Step { high_watermark: Some(lowest), isr_change: None }
    }
}

fn isr_of(members: &Members) -> Vec<NodeId> {
    members.replicas.iter().filter(|replica| replica.in_isr).map(|replica| replica.id).collect()
}
