//! The last contact with each member. From it, the active controller knows which members are alive,
//! and a follower knows whether its leader is.
//!
//! Updated by outgoing calls (`mod.rs`) and by incoming requests.

use std::collections::{BTreeSet, HashMap};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use gofka_core::ids::NodeId;
use gofka_core::leader_lease::times::HEARTBEAT;
use gofka_core::leader_lease::{Contact, Patience};
use gofka_core::time::MonotonicMs;
use parking_lot::Mutex;
use tokio::sync::Notify;

/// For how long a leader that may resign gets no extra time.
const WAIVER_LASTS: Duration = Duration::from_secs(5);

/// How late the heartbeats of one member are.
#[derive(Debug, Default)]
struct Delays {
    patience: Patience,
    waived_until: MonotonicMs,
    shortest_round_trip: Option<Duration>,
}

/// All members; cheap to read.
#[derive(Debug, Default)]
pub(crate) struct Contacts {
    members: Mutex<HashMap<NodeId, Contact>>,
    delays: Mutex<HashMap<NodeId, Delays>>,
    /// When each member was sent the last message that it has responded to as a follower.
    answered: Mutex<HashMap<NodeId, MonotonicMs>>,
    /// The last contact with a leader that has a majority, in [`MonotonicMs`].
    quorum: AtomicU64,
    /// When this member gave the last response that is known to have reached such a leader.
    quorum_answered: AtomicU64,
    /// Notified when a member's process has ended.
    pub(crate) process_ended: Notify,
    /// The same for any number of waiters, which are notified only while they wait.
    ends: Notify,
    /// Notified when a response was late, and no majority has responded to a newer message.
    pub(crate) majority_late: Notify,
    /// The members that have responded quickly at least once.
    quick: Mutex<BTreeSet<NodeId>>,
    /// The members whose response to raft was overdue since the last check.
    late: Mutex<BTreeSet<NodeId>>,
    has_late: Notify,
}

impl Contacts {
    /// Notes that `member` is alive.
    pub(crate) fn heard(&self, member: NodeId, now: MonotonicMs) {
        if let Some(Contact::Heard(before)) =
            self.members.lock().insert(member, Contact::Heard(now))
        {
            self.note_gap(member, before, now);
        }
    }

    /// Notes that a slow link still brings bytes from `member`. An overdue heartbeat is then late,
    /// and not missing.
    pub(crate) fn note_slow_transfer(&self, member: NodeId, now: MonotonicMs) {
        if let Some(Contact::Heard(before)) = self.of(member) {
            self.note_gap(member, before, now);
        }
    }

    fn note_gap(&self, member: NodeId, heard: MonotonicMs, now: MonotonicMs) {
        let lateness = now.since(heard).saturating_sub(HEARTBEAT);
        self.delays.lock().entry(member).or_default().patience.note(lateness, now);
    }

    /// Notes how long a heartbeat has taken. A queue on the link shows here before any gap does.
    pub(crate) fn note_round_trip(&self, member: NodeId, time: Duration, now: MonotonicMs) {
        let mut delays = self.delays.lock();
        let delays = delays.entry(member).or_default();

        let shortest = delays.shortest_round_trip.map_or(time, |shortest| shortest.min(time));
        delays.shortest_round_trip = Some(shortest);
        delays.patience.note(time.saturating_sub(shortest), now);
    }

    /// How much longer than usual `member` may be silent, because its heartbeats have been late.
    pub(crate) fn extra_time(&self, member: NodeId) -> Duration {
        let heard = match self.of(member) {
            Some(Contact::Heard(at)) => at,
            Some(Contact::Gone(_)) => return Duration::ZERO,
            None => MonotonicMs(0),
        };

        match self.delays.lock().get(&member) {
            Some(delays) if heard >= delays.waived_until => delays.patience.extra_time(heard),
            Some(_) | None => Duration::ZERO,
        }
    }

    /// Gives `leader` no extra time for a while, because it resigns by being silent.
    pub(crate) fn expect_silence(&self, leader: NodeId, now: MonotonicMs) {
        self.delays.lock().entry(leader).or_default().waived_until = now.after(WAIVER_LASTS);
    }

    /// Gives `members` the extra time of `leader`. A follower hears only its leader, so that is all
    /// that it knows of the network when it becomes the leader.
    pub(crate) fn inherit_patience(
        &self,
        leader: NodeId,
        members: impl Iterator<Item = NodeId>,
        now: MonotonicMs,
    ) {
        let Some(Contact::Heard(heard) | Contact::Gone(heard)) = self.of(leader) else { return };

        let mut delays = self.delays.lock();
        let patience = delays.entry(leader).or_default().patience.carried_over(heard, now);
        for member in members {
            delays.entry(member).or_default().patience = patience;
        }
    }

    /// Notes that `member` follows this node, and has responded to a message from `sent`.
    pub(crate) fn followed(&self, member: NodeId, sent: MonotonicMs) {
        let mut answered = self.answered.lock();
        let last = answered.entry(member).or_default();
        *last = sent.max(*last);
    }

    /// The send time of the last message that `member` responded to, as a follower then or later.
    pub(crate) fn answered_since(&self, member: NodeId) -> Option<MonotonicMs> {
        self.answered.lock().get(&member).copied()
    }

    /// Notes a message from a leader that has a majority, and that has received the response which
    /// this member sent at `answered_at`.
    pub(crate) fn quorum_heard(&self, now: MonotonicMs, answered_at: Option<MonotonicMs>) {
        self.quorum.fetch_max(now.0, Ordering::Relaxed);
        self.quorum_answered.fetch_max(answered_at.unwrap_or_default().0, Ordering::Relaxed);
    }

    /// The last contact with such a leader.
    pub(crate) fn quorum_heard_at(&self) -> MonotonicMs {
        MonotonicMs(self.quorum.load(Ordering::Relaxed))
    }

    /// When this member sent the last response that such a leader has received.
    pub(crate) fn quorum_answered_at(&self) -> MonotonicMs {
        MonotonicMs(self.quorum_answered.load(Ordering::Relaxed))
    }

    /// Notes that the process of `member` has ended.
    pub(crate) fn gone(&self, member: NodeId, now: MonotonicMs) {
        let mut members = self.members.lock();
        if !matches!(members.get(&member), Some(Contact::Gone(_))) {
            members.insert(member, Contact::Gone(now));
            self.process_ended.notify_one();
            self.ends.notify_waiters();
        }
    }

    /// Done when a process has ended after this call.
    pub(crate) fn next_end(&self) -> impl Future<Output = ()> {
        self.ends.notified()
    }

    pub(crate) fn note_quick(&self, member: NodeId) {
        self.quick.lock().insert(member);
    }

    pub(crate) fn was_quick(&self, member: NodeId) -> bool {
        self.quick.lock().contains(&member)
    }

    pub(crate) fn note_late(&self, member: NodeId) {
        self.late.lock().insert(member);
        self.has_late.notify_one();
    }

    /// Waits until responses have been overdue, and returns whose they were.
    pub(crate) async fn take_late(&self) -> BTreeSet<NodeId> {
        self.has_late.notified().await;
        std::mem::take(&mut self.late.lock())
    }

    /// The last that is known of `member`.
    pub(crate) fn of(&self, member: NodeId) -> Option<Contact> {
        self.members.lock().get(&member).copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LEADER: NodeId = NodeId(1);
    const OTHER: NodeId = NodeId(2);

    /// A follower that has heard its leader at these times.
    fn heard_at(times: impl IntoIterator<Item = u64>) -> Contacts {
        let contacts = Contacts::default();
        for time in times {
            contacts.heard(LEADER, MonotonicMs(time));
        }
        contacts
    }

    #[test]
    fn a_late_leader_gets_extra_time_unless_it_resigns_or_has_exited() {
        assert_eq!(heard_at([0, 300, 650]).extra_time(LEADER), Duration::ZERO);
        assert_eq!(heard_at([0, 300, 900]).extra_time(LEADER), Duration::from_secs(3));

        let resigning = heard_at([0, 300, 900]);
        resigning.expect_silence(LEADER, MonotonicMs(1_000));
        assert_eq!(resigning.extra_time(LEADER), Duration::ZERO);

        let exited = heard_at([0, 300, 900]);
        exited.gone(LEADER, MonotonicMs(1_000));
        assert_eq!(exited.extra_time(LEADER), Duration::ZERO);
    }

    #[test]
    fn only_a_round_trip_that_has_grown_gives_extra_time() {
        let contacts = heard_at([0]);
        for (round_trip_ms, expected_ms) in [(200, 0), (250, 0), (400, 2_000)] {
            contacts.note_round_trip(LEADER, Duration::from_millis(round_trip_ms), MonotonicMs(0));
            assert_eq!(contacts.extra_time(LEADER).as_millis(), expected_ms);
        }
    }

    #[test]
    fn a_slow_transfer_gives_extra_time_only_while_a_heartbeat_is_overdue() {
        let contacts = heard_at([0]);
        for (now, expected_ms) in [(350, 0), (500, 2_000), (3_000, 7_500), (20_000, 7_500)] {
            contacts.note_slow_transfer(LEADER, MonotonicMs(now));
            assert_eq!(contacts.extra_time(LEADER).as_millis(), expected_ms);
        }
        assert_eq!(contacts.of(LEADER), Some(Contact::Heard(MonotonicMs(0))));
    }

    #[test]
    fn a_new_leader_inherits_only_recent_lateness() {
        for (last, expected_ms) in [(900, 3_000), (30_000, 0)] {
            let contacts = heard_at([0].into_iter().chain((600..=last).step_by(300)));
            contacts.inherit_patience(LEADER, [OTHER].into_iter(), MonotonicMs(last + 5_000));

            let extra_ms = contacts.extra_time(OTHER).as_millis();
            assert!(extra_ms.abs_diff(expected_ms) < 100, "{extra_ms} ms after {last}");
        }
    }
}
