//! Decides whether a voter that has restarted may take part in an election.
//!
//! Each voter stores how far it has seen the other voters get. A voter that is behind what another
//! one has seen was restored from a copy. It has forgotten entries that it helped to commit, so its
//! vote could elect a leader that lacks them. There is no IO here.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use gofka_core::ids::{NodeId, Uuid};
use gofka_core::time::MonotonicMs;
use serde::{Deserialize, Serialize};

/// How long a generation of a running voter lasts.
pub(super) const GENERATION_INTERVAL: Duration = Duration::from_secs(1);

/// A position in the metadata log, ordered as Raft orders logs in an election.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct LogPosition {
    /// The term of the last entry.
    pub term: u64,
    /// The number of entries.
    pub length: u64,
}

/// Two numbers of a voter that only a restore can lower.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    /// Raised when the voter has caught up after a start, and each second from then on.
    pub generation: u64,
    /// The number of committed entries in its log.
    pub committed: u64,
}

/// What a member stores.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Evidence {
    /// The member's own [`Progress::generation`].
    pub generation: u64,
    /// The progress of the other voters, by their directory ids.
    pub seen: BTreeMap<Uuid, Progress>,
}

/// What a member reports to the others.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    /// The id of its directory.
    pub directory: Uuid,
    /// Whether it has caught up with a leader since it started.
    pub is_current: bool,
    /// The end of the entries that it knows to be committed.
    pub committed: LogPosition,
    /// The end of its log.
    pub last: LogPosition,
    /// Its generation, and what it has seen.
    pub evidence: Evidence,
}

/// The last field of a message between members. Earlier releases end their messages before it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum RollbackReport {
    /// The sender runs an earlier release.
    #[default]
    Unsupported,
    /// The sender has not opened its metadata log yet.
    NotReady,
    /// The sender's report.
    Known(Report),
}

/// The state of one member, from its start on.
#[derive(Debug)]
pub struct RollbackGuard {
    directory: Uuid,
    stored: Evidence,
    evidence: Evidence,
    is_current: bool,
    advanced_at: MonotonicMs,
    /// This member has dropped a diverged log, or an operator has accepted the loss.
    special: Option<Special>,
    /// The most that another member has seen of this one.
    required: Progress,
    /// The most that another member knows to be committed.
    committed: LogPosition,
    /// The log ends of the members whose evidence this member has.
    heard: BTreeMap<NodeId, LogPosition>,
    /// The members that have not responded since their last report.
    silent: BTreeSet<NodeId>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Special {
    Rebuilding,
    LossAccepted,
}

impl RollbackGuard {
    /// The guard of a member that starts. One that `is_rebuilding` has no log, and does not vote.
    pub fn new(directory: Uuid, stored: Evidence, is_rebuilding: bool) -> Self {
        Self {
            directory,
            evidence: stored.clone(),
            stored,
            is_current: false,
            advanced_at: MonotonicMs::default(),
            special: is_rebuilding.then_some(Special::Rebuilding),
            required: Progress::default(),
            committed: LogPosition::default(),
            heard: BTreeMap::new(),
            silent: BTreeSet::new(),
        }
    }

    /// This member's report. It has only the generation that is on the disk.
    pub fn report(&self, committed: LogPosition, last: LogPosition) -> Report {
        let evidence = Evidence { generation: self.stored.generation, ..self.evidence.clone() };
        Report { directory: self.directory, is_current: self.is_current, committed, last, evidence }
    }

    /// Applies the report of the member `from`.
    pub fn hear(&mut self, from: NodeId, is_voter: bool, testimony: &RollbackReport) {
        self.silent.remove(&from);
        let report = match testimony {
            RollbackReport::NotReady => return,
            RollbackReport::Unsupported => {
                self.heard.insert(from, LogPosition::default());
                return;
            }
            RollbackReport::Known(report) => report,
        };
        self.heard.insert(from, report.last);
        self.committed = self.committed.max(report.committed);
        if let Some(seen) = report.evidence.seen.get(&self.directory) {
            self.required.generation = self.required.generation.max(seen.generation);
            self.required.committed = self.required.committed.max(seen.committed);
        }
        // A voter that has not caught up may be a restored one, and must not erase the evidence.
        if is_voter && report.is_current {
            let (generation, committed) = (report.evidence.generation, report.committed.length);
            self.evidence.seen.insert(report.directory, Progress { generation, committed });
        }
    }

    /// Notes that a member has not responded.
    pub fn miss(&mut self, member: NodeId) {
        self.silent.insert(member);
    }

    /// Whether this member has dropped a diverged log and has not caught up yet.
    pub fn is_rebuilding(&self) -> bool {
        !self.is_current && self.special == Some(Special::Rebuilding)
    }

    /// Whether this member, whose log ends at `own`, may join `peer` in electing a candidate whose
    /// log ends at `candidate`. `voters` are the other voters.
    pub fn may_elect(
        &self,
        peer: NodeId,
        (own, candidate): (LogPosition, LogPosition),
        voters: &BTreeSet<NodeId>,
    ) -> bool {
        if self.is_current || self.special == Some(Special::LossAccepted) {
            return true;
        }
        let is_longest = || self.longest(voters).is_some_and(|longest| candidate >= longest);
        self.special.is_none()
            && self.heard.contains_key(&peer)
            && candidate >= self.committed
            && (!self.is_behind(own) || is_longest())
    }

    /// The voters that this member waits for before it votes, or `None` if it can vote. The list is
    /// empty if all are there, and none has the entries that another member knows to be committed.
    pub fn awaited(&self, own: LogPosition, voters: &BTreeSet<NodeId>) -> Option<Vec<NodeId>> {
        if self.is_current || self.special == Some(Special::LossAccepted) {
            return None;
        }
        let present = voters.difference(&self.silent).filter_map(|voter| self.heard.get(voter));
        let longest = present.copied().fold(own, LogPosition::max);
        let is_absent = |voter: &&NodeId| self.heard.get(voter).is_none_or(|end| *end > longest);
        let absent: Vec<NodeId> = voters.iter().filter(is_absent).copied().collect();
        let lacks_committed = longest < self.committed;
        let is_blocked = self.is_behind(own) && !absent.is_empty();
        (self.special.is_some() || lacks_committed || is_blocked).then_some(absent)
    }

    fn is_behind(&self, own: LogPosition) -> bool {
        self.required.generation > self.stored.generation || self.required.committed > own.length
    }

    /// The longest log of `voters`, once all of them have reported.
    fn longest(&self, voters: &BTreeSet<NodeId>) -> Option<LogPosition> {
        let mut ends = voters.iter().map(|voter| self.heard.get(voter));
        ends.try_fold(LogPosition::default(), |longest, end| Some(longest.max(*end?)))
    }

    /// Lets this member vote although it is behind. An operator has accepted the loss.
    pub fn accept_loss(&mut self) {
        self.special = Some(Special::LossAccepted);
    }

    /// Notes that this member has everything that a leader has committed, and begins a generation.
    pub fn caught_up(&mut self) {
        if !std::mem::replace(&mut self.is_current, true) {
            let newest = self.stored.generation.max(self.required.generation);
            self.evidence.generation = newest.saturating_add(1);
        }
    }

    /// Begins the next generation, if one is due. A snapshot that is older than that then shows,
    /// even if the metadata has not changed since.
    pub fn advance(&mut self, now: MonotonicMs) {
        if self.is_current && now.since(self.advanced_at) >= GENERATION_INTERVAL {
            self.advanced_at = now;
            self.evidence.generation = self.evidence.generation.saturating_add(1);
        }
    }

    /// Whether this member has caught up since it started.
    pub fn is_current(&self) -> bool {
        self.is_current
    }

    /// Drops the evidence about directories that are not members any more.
    pub fn retain(&mut self, is_member: impl Fn(&Uuid) -> bool) {
        self.evidence.seen.retain(|directory, _| is_member(directory));
    }

    /// The evidence, if it differs from what is on the disk.
    pub fn unstored(&self) -> Option<Evidence> {
        (self.evidence != self.stored).then(|| self.evidence.clone())
    }

    /// Notes that `evidence` is on the disk.
    pub fn note_stored(&mut self, evidence: Evidence) {
        self.stored = evidence;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OWN: Uuid = Uuid::from_u128(2);
    const ABSENT: NodeId = NodeId(0);
    const WITNESS: NodeId = NodeId(1);

    fn at(length: u64) -> LogPosition {
        LogPosition { term: 1, length }
    }

    fn voters() -> BTreeSet<NodeId> {
        [ABSENT, WITNESS].into()
    }

    fn guard(directory: Uuid, generation: u64) -> RollbackGuard {
        RollbackGuard::new(directory, Evidence { generation, ..Evidence::default() }, false)
    }

    /// The report of a restarted member with 10 entries that has seen this progress of `OWN`.
    fn witness(generation: u64, committed: u64) -> RollbackReport {
        let seen = [(OWN, Progress { generation, committed })].into();
        let witness =
            RollbackGuard::new(Uuid::from_u128(1), Evidence { generation: 1, seen }, false);
        RollbackReport::Known(witness.report(at(10), at(10)))
    }

    fn votes(guard: &RollbackGuard) -> bool {
        guard.may_elect(WITNESS, (at(8), at(10)), &voters())
    }

    #[test]
    fn a_voter_that_is_behind_what_was_seen_of_it_waits_for_the_absent_voter() {
        for (generation, committed, is_behind) in [(3, 8, false), (4, 8, true), (3, 9, true)] {
            let mut guard = guard(OWN, 3);
            assert!(!votes(&guard), "it has not asked the candidate yet");
            guard.hear(WITNESS, true, &witness(generation, committed));
            assert_eq!(votes(&guard), !is_behind);
            assert_eq!(guard.awaited(at(8), &voters()), is_behind.then(|| vec![ABSENT]));
        }
    }

    #[test]
    fn once_all_voters_are_there_the_longest_log_wins() {
        let mut own = guard(OWN, 3);
        own.hear(WITNESS, true, &witness(4, 8));
        own.hear(ABSENT, true, &RollbackReport::Known(guard(Uuid::nil(), 1).report(at(5), at(20))));
        assert_eq!(own.awaited(at(8), &voters()), None);
        assert!(!votes(&own));
        assert!(own.may_elect(ABSENT, (at(8), at(20)), &voters()));
        own.miss(ABSENT);
        assert_eq!(own.awaited(at(8), &voters()), Some(vec![ABSENT]));
    }

    #[test]
    fn no_candidate_is_elected_that_lacks_what_a_learner_knows_to_be_committed() {
        let mut own = guard(OWN, 3);
        own.hear(WITNESS, true, &witness(3, 8));
        own.hear(
            NodeId(7),
            false,
            &RollbackReport::Known(guard(Uuid::nil(), 1).report(at(11), at(11))),
        );
        assert_eq!((votes(&own), own.awaited(at(8), &voters())), (false, Some(vec![ABSENT])));
        own.accept_loss();
        assert_eq!((votes(&own), own.awaited(at(8), &voters())), (true, None));
    }

    #[test]
    fn an_earlier_release_has_no_evidence_and_a_starting_member_is_asked_again() {
        let mut guard = guard(OWN, 3);
        guard.hear(WITNESS, true, &RollbackReport::NotReady);
        assert!(!votes(&guard));
        guard.hear(WITNESS, true, &RollbackReport::Unsupported);
        assert!(votes(&guard));
    }

    #[test]
    fn a_voter_that_has_caught_up_begins_a_generation_each_second() {
        let mut own = guard(OWN, 3);
        own.advance(MonotonicMs(1_000));
        assert_eq!(own.unstored(), None);
        own.caught_up();
        for (now, generation) in [(1_000, 5), (1_999, 5), (2_000, 6)] {
            own.advance(MonotonicMs(now));
            assert_eq!(own.unstored().unwrap().generation, generation);
        }
    }

    #[test]
    fn only_a_generation_that_is_stored_after_catching_up_becomes_evidence() {
        let (mut own, mut other) = (guard(OWN, 3), guard(Uuid::from_u128(1), 1));
        let mut seen = |own: &RollbackGuard| {
            other.hear(NodeId(2), true, &RollbackReport::Known(own.report(at(8), at(8))));
            other.unstored().map(|evidence| evidence.seen[&OWN].generation)
        };
        own.hear(WITNESS, true, &witness(6, 8));
        assert_eq!((seen(&own), own.unstored()), (None, None));
        own.caught_up();
        assert_eq!((seen(&own), votes(&own)), (Some(3), true));
        own.note_stored(own.unstored().unwrap());
        assert_eq!(seen(&own), Some(7));
    }
}
