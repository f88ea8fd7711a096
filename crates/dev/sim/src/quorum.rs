//! How the nodes of a world agree on the order of metadata records: a small Raft of the
//! simulator's own, with terms, votes and majorities.
//!
//! It stands in for the openraft member that a broker runs, which cannot be replayed from a seed:
//! openraft and tokio choose randomly which of two ready channels is read first, and stable tokio
//! cannot seed that choice. The decisions about metadata and the resulting image are production
//! code; see `node/controller.rs`.
//!
//! A member stores its state before it sends a message, so a crash loses nothing.

mod message;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use gofka_core::ids::{NodeId, Offset};
use gofka_core::leader_lease::times::{
    ELECTION_TIMEOUT, HEARTBEAT, MAJORITY_TIMEOUT, QUORUM_TIMEOUT, VOTER_LEASE,
};
use gofka_core::leader_lease::{Contact, QuorumContact};
use gofka_core::time::MonotonicMs;
use gofka_raft::record::MetadataRecord;

use crate::plan::Plan;
use crate::random::Random;
use message::{Entry, LogEnd, Outbox, Sent};
pub(crate) use message::{Message, Stored};

/// Entries in one message at most.
const BATCH: usize = 64;

#[derive(Debug)]
enum Role {
    Follows,
    /// Asks whether it would win, or for the votes themselves.
    Stands {
        yes: BTreeSet<NodeId>,
        only_asks: bool,
    },
    Leads {
        others: BTreeMap<NodeId, Progress>,
        beat_at: MonotonicMs,
    },
}

#[derive(Clone, Copy, Debug)]
struct Progress {
    /// This many entries are the same as the leader's.
    matched: usize,
    /// The first one to be sent.
    next: usize,
    /// The last round of messages that it has responded to.
    round: u64,
    /// When it gave its last response, by its own clock.
    answered_at: Option<MonotonicMs>,
}

/// One member, while its process runs.
#[derive(Debug)]
pub(crate) struct Member {
    id: NodeId,
    voters: Vec<NodeId>,
    everyone: Vec<NodeId>,
    pub(crate) stored: Stored,
    role: Role,
    leader: Option<NodeId>,
    /// The last other member that has led, as far as this one knows.
    pub(crate) predecessor: Option<NodeId>,
    heard_at: MonotonicMs,
    /// When this member sent the last response that a leader with a majority has received, while
    /// nothing was missing here. With one-way link failures, the leader may not learn what is
    /// missing.
    quorum_heard_at: MonotonicMs,
    contacts: BTreeMap<NodeId, Contact>,
    /// When the others were sent the last message that they have responded to.
    answered: BTreeMap<NodeId, MonotonicMs>,
    election_timeout: Duration,
    /// The number of the current round. A response to it was sent after the round began.
    round: u64,
}

impl Member {
    pub(crate) fn new(id: NodeId, plan: &Plan, stored: Stored, now: MonotonicMs) -> Self {
        let everyone = plan.nodes().collect();
        let voters = plan.nodes().filter(|node| plan.is_voter(*node)).collect();
        Self {
            id,
            voters,
            everyone,
            stored,
            role: Role::Follows,
            leader: None,
            predecessor: None,
            heard_at: now,
            quorum_heard_at: MonotonicMs(0),
            contacts: BTreeMap::new(),
            answered: BTreeMap::new(),
            election_timeout: ELECTION_TIMEOUT,
            round: 0,
        }
    }

    /// The member that leads, as far as this one knows.
    pub(crate) fn leader(&self) -> Option<NodeId> {
        self.leader
    }

    /// The term in which it leads, if it does.
    pub(crate) fn leading_term(&self) -> Option<u64> {
        matches!(self.role, Role::Leads { .. }).then_some(self.stored.term)
    }

    /// What the broker's lease rests on.
    pub(crate) fn quorum_contact(&self, now: MonotonicMs) -> QuorumContact {
        let (silence, is_leader) = (self.silence_of_quorum(now), self.leading_term().is_some());
        QuorumContact { silence, is_leader }
    }

    fn silence_of_quorum(&self, now: MonotonicMs) -> Duration {
        if self.leading_term().is_none() {
            if self.leader.is_none() {
                return Duration::MAX;
            }
            return now.since(self.heard_at.min(self.quorum_heard_at));
        }
        self.silence_of_majority(now)
    }

    fn silence_of_majority(&self, now: MonotonicMs) -> Duration {
        let followed_at = |voter: &NodeId| {
            if *voter == self.id { Some(now) } else { self.answered.get(voter).copied() }
        };
        self.majority_has(followed_at).map_or(Duration::MAX, |at| now.since(at))
    }

    pub(crate) fn hears_quorum(&self, now: MonotonicMs) -> bool {
        self.silence_of_quorum(now) < QUORUM_TIMEOUT
    }

    /// The last that it knows of `other`.
    pub(crate) fn contact(&self, other: NodeId) -> Option<Contact> {
        self.contacts.get(&other).copied()
    }

    /// The address of `other` refuses connections.
    pub(crate) fn is_gone(&mut self, now: MonotonicMs, other: NodeId) {
        if !matches!(self.contacts.get(&other), Some(Contact::Gone(_))) {
            self.contacts.insert(other, Contact::Gone(now));
        }
        if self.leader == Some(other) {
            self.leader = None;
            self.heard_at = MonotonicMs(0);
        }
    }

    /// The entries that are known to be committed.
    pub(crate) fn committed(&self) -> &[Entry] {
        &self.stored.log[..self.stored.committed]
    }

    /// Adds a decision to the log of the leader; its length is returned.
    pub(crate) fn propose(&mut self, records: Vec<MetadataRecord>) -> usize {
        let count = records.len().max(1) as i64;
        let end = self.stored.log.last().map_or(Offset::ZERO, |last| last.end).plus(count);
        self.stored.log.push(Entry { term: self.stored.term, end, records: records.into() });
        self.stored.log.len()
    }

    /// Asks all members whether this one still leads. Returns the value that [`Self::confirmed`]
    /// reaches once a majority has confirmed it.
    pub(crate) fn confirm(&mut self) -> u64 {
        self.round += 1;
        if let Role::Leads { beat_at, .. } = &mut self.role {
            *beat_at = MonotonicMs(0);
        }
        self.round
    }

    /// Up to which round a majority has confirmed that this member leads.
    pub(crate) fn confirmed(&self) -> u64 {
        let Role::Leads { others, .. } = &self.role else { return 0 };
        self.majority_has(|voter| others.get(voter).map_or(self.round, |other| other.round))
    }

    /// To be called every few dozen milliseconds, and after [`Self::propose`]. Voters that miss a
    /// leader stand for election up to `spread` apart.
    pub(crate) fn tick(
        &mut self,
        now: MonotonicMs,
        spread: Duration,
        random: &mut Random,
    ) -> Outbox {
        if let Role::Leads { others, beat_at } = &mut self.role {
            let beats = now >= *beat_at;
            if beats {
                *beat_at = now.after(HEARTBEAT);
            }
            let behind = |progress: &Progress| progress.next < self.stored.log.len();
            let due = others.iter().filter(|(_, progress)| beats || behind(progress));
            let due: Vec<NodeId> = due.map(|(id, _)| *id).collect();
            self.commit();
            return due.into_iter().map(|id| (id, self.entries_for(now, id))).collect();
        }
        if now.since(self.heard_at) < self.election_timeout || !self.voters.contains(&self.id) {
            return Outbox::new();
        }
        let wait = Duration::from_millis(random.below(spread.as_millis() as u64));
        self.election_timeout = ELECTION_TIMEOUT + wait;
        self.stand(now, true)
    }

    /// Handles a message of another member.
    pub(crate) fn receive(&mut self, now: MonotonicMs, from: NodeId, message: Message) -> Outbox {
        if message.is_sign_of_life() {
            self.contacts.insert(from, Contact::Heard(now));
        }
        if matches!(message, Message::Stand { only_asks: false, .. }) && self.has_leader(now, from)
        {
            return Outbox::new();
        }
        if message.term() > self.stored.term {
            self.stored.term = message.term();
            self.stored.vote = None;
            self.role = Role::Follows;
            self.leader = None;
        }
        match message {
            Message::Stand { term, last, only_asks } => {
                let gives = self.gives_vote(now, from, (term, last), only_asks);
                let vote = Message::Vote { term, only_asked: only_asks };
                gives.then_some((from, vote)).into_iter().collect()
            }
            Message::Vote { term, only_asked } => self.count(now, from, term, only_asked),
            Message::Append { sent, after, entries, committed, answered_at } => {
                if sent.term < self.stored.term {
                    let sent = Sent { term: self.stored.term, ..sent };
                    let refused = Message::Appended { sent, length: 0, matches: false, at: now };
                    return vec![(from, refused)];
                }
                self.role = Role::Follows;
                self.leader = Some(from);
                self.predecessor = Some(from);
                self.heard_at = now;
                let (length, matches) = self.append(after, entries, committed);
                if committed > 0 && self.stored.committed >= committed {
                    self.quorum_heard_at =
                        self.quorum_heard_at.max(answered_at.unwrap_or_default());
                }
                vec![(from, Message::Appended { sent, length, matches, at: now })]
            }
            Message::Appended { sent, length, matches, at } => {
                // A response may come late, or twice.
                let last = self.answered.entry(from).or_default();
                *last = sent.at.max(*last);
                if sent.term != self.stored.term {
                    return Outbox::new();
                }
                self.followed(now, from, (sent.round, at), (length, matches))
            }
        }
    }

    fn last(&self) -> LogEnd {
        (self.stored.log.last().map_or(0, |entry| entry.term), self.stored.log.len())
    }

    fn others(&self) -> impl Iterator<Item = NodeId> + use<> {
        let id = self.id;
        self.everyone.clone().into_iter().filter(move |other| *other != id)
    }

    fn stand(&mut self, now: MonotonicMs, only_asks: bool) -> Outbox {
        self.heard_at = now;
        self.leader = None;
        let term = self.stored.term + 1;
        if !only_asks {
            self.stored.term = term;
            self.stored.vote = Some(self.id);
        }
        self.role = Role::Stands { yes: BTreeSet::from([self.id]), only_asks };
        if self.voters.len() == 1 {
            return self.count(now, self.id, term, only_asks);
        }
        let voters = self.others().filter(|other| self.voters.contains(other));
        let last = self.last();
        let letters = voters.map(|other| (other, Message::Stand { term, last, only_asks }));
        letters.collect()
    }

    /// Whether this member has had contact with a leader other than `from` too recently to vote for
    /// `from`, or was followed by a majority itself.
    fn has_leader(&self, now: MonotonicMs, from: NodeId) -> bool {
        let is_other = self.leader.is_some_and(|leader| leader != from && leader != self.id);
        is_other && now.since(self.heard_at) <= VOTER_LEASE
            || self.silence_of_majority(now) <= VOTER_LEASE
    }

    fn gives_vote(
        &mut self,
        now: MonotonicMs,
        from: NodeId,
        (term, last): (u64, LogEnd),
        only_asks: bool,
    ) -> bool {
        if last < self.last() {
            return false;
        }
        if only_asks {
            let leads = matches!(self.role, Role::Leads { .. });
            return term > self.stored.term && !self.has_leader(now, from) && !leads;
        }
        let free = self.stored.vote.is_none_or(|vote| vote == from);
        if term < self.stored.term || !free {
            return false;
        }
        self.stored.vote = Some(from);
        self.heard_at = now;
        true
    }

    fn count(&mut self, now: MonotonicMs, from: NodeId, term: u64, only_asked: bool) -> Outbox {
        let current = self.stored.term + u64::from(only_asked);
        let Role::Stands { yes, only_asks } = &mut self.role else { return Outbox::new() };
        if term != current || *only_asks != only_asked {
            return Outbox::new();
        }
        yes.insert(from);
        if yes.len() <= self.voters.len() / 2 {
            return Outbox::new();
        }
        if only_asked {
            return self.stand(now, false);
        }
        let length = self.stored.log.len();
        let progress =
            |id| (id, Progress { matched: 0, next: length, round: 0, answered_at: None });
        self.role = Role::Leads { others: self.others().map(progress).collect(), beat_at: now };
        self.leader = Some(self.id);
        // An entry of its own term commits those of earlier ones.
        self.propose(Vec::new());
        Outbox::new()
    }

    fn entries_for(&mut self, now: MonotonicMs, id: NodeId) -> Message {
        let log = &self.stored.log;
        let (mut next, mut answered_at) = (log.len(), None);
        if let Role::Leads { others, .. } = &mut self.role
            && let Some(progress) = others.get_mut(&id)
        {
            next = progress.next.min(log.len());
            answered_at = progress.answered_at;
            // Assumes that the entries arrive; a rejection resets this.
            progress.next = (next + BATCH).min(log.len());
        }
        let end = (next + BATCH).min(log.len());
        let before = next.checked_sub(1).map_or(0, |last| log[last].term);
        let hears_majority = self.silence_of_quorum(now) < MAJORITY_TIMEOUT;
        Message::Append {
            sent: Sent { term: self.stored.term, round: self.round, at: now },
            after: (before, next),
            entries: log[next..end].to_vec(),
            committed: if hears_majority { self.stored.committed } else { 0 },
            answered_at,
        }
    }

    /// Appends the leader's entries. Returns the length up to which the logs match, or the shorter
    /// length from which the leader has to retry, and which of the two it is.
    fn append(&mut self, after: LogEnd, entries: Vec<Entry>, committed: usize) -> (usize, bool) {
        let (before, mut length) = after;
        let log = &mut self.stored.log;
        let known = length.checked_sub(1).map(|last| log.get(last).map(|entry| entry.term));
        if known.is_some_and(|known| known != Some(before)) {
            return (log.len().min(length - 1), false);
        }
        for entry in entries {
            if log.get(length).is_some_and(|own| own.term != entry.term) {
                assert!(length >= self.stored.committed, "committed metadata is truncated");
                log.truncate(length);
            }
            if length == log.len() {
                log.push(entry);
            }
            length += 1;
        }
        self.stored.committed = self.stored.committed.max(committed.min(length));
        (length, true)
    }

    fn followed(
        &mut self,
        now: MonotonicMs,
        from: NodeId,
        (round, at): (u64, MonotonicMs),
        (length, matches): (usize, bool),
    ) -> Outbox {
        let log_length = self.stored.log.len();
        let Role::Leads { others, .. } = &mut self.role else { return Outbox::new() };
        let Some(progress) = others.get_mut(&from) else { return Outbox::new() };
        progress.round = progress.round.max(round);
        progress.answered_at = progress.answered_at.max(Some(at));
        if matches {
            progress.matched = progress.matched.max(length);
            progress.next = progress.next.max(length);
        } else {
            progress.next = length.max(progress.matched);
        }
        let behind = progress.next < log_length;
        self.commit();
        if behind { vec![(from, self.entries_for(now, from))] } else { Outbox::new() }
    }

    /// Commits what a majority of the voters has, if its last entry is of this term.
    fn commit(&mut self) {
        let Role::Leads { others, .. } = &self.role else { return };
        let has = |voter: &NodeId| match others.get(voter) {
            Some(progress) => progress.matched,
            None => self.stored.log.len(),
        };
        let common = self.majority_has(has);
        let is_own = |last: usize| self.stored.log[last].term == self.stored.term;
        if common > self.stored.committed && common.checked_sub(1).is_some_and(is_own) {
            self.stored.committed = common;
        }
    }

    /// What a majority of the voters has reached, where each is at `of` it.
    fn majority_has<T: Ord + Copy>(&self, of: impl Fn(&NodeId) -> T) -> T {
        let mut each: Vec<T> = self.voters.iter().map(of).collect();
        each.sort_unstable();
        each[(each.len() - 1) / 2]
    }
}
