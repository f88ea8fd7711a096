//! When a voter stands for election.
//!
//! openraft has no pre-vote: a voter that was cut off would come back with a higher term, and
//! depose a leader that all other voters can reach. So openraft's own timer is off, and this task
//! asks the other voters first whether they miss the leader too (Raft thesis, 9.6). One task, owned
//! by the controller; it sleeps while there is a leader.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use gofka_core::ids::NodeId;
use gofka_core::leader_lease::Contact;
use gofka_core::leader_lease::times::{ELECTION_TIMEOUT, HEARTBEAT, VOTER_LEASE};
use gofka_core::time::MonotonicMs;
use openraft::ServerState;
use tokio::sync::Notify;

use crate::network::messages::{Handshake, PreVote, PreVoteResponse};
use crate::network::peers::PeerApi;
use crate::node::Node;
use crate::raft::node_of;
use crate::rollback::witness;

/// Raft's clock ticks after one and a half of these intervals, and sends heartbeats then.
pub(crate) const RAFT_INTERVAL_MS: u64 = HEARTBEAT.as_millis() as u64 * 2 / 3;
/// For this long after a message of the leader, raft itself grants no vote to another candidate.
pub(crate) const VOTE_LEASE_MS: u64 = RAFT_INTERVAL_MS + 2;
/// Each voter waits this much longer than the previous one, so that only one is a candidate.
const TURN: Duration = Duration::from_millis(250);
/// After this long without a message, or when a connection has ended, a voter asks whether the
/// leader's process is still there.
const DOUBT_TIMEOUT: Duration = Duration::from_millis(HEARTBEAT.as_millis() as u64 * 3 / 2);
/// Between two checks while there is no leader.
const CHECK_PAUSE: Duration = Duration::from_millis(50);
/// The first time limit for one voter's response. It doubles while no majority responds in time.
const PRE_VOTE_TIMEOUT: Duration = Duration::from_millis(300);
const PRE_VOTE_TIMEOUT_MAX: Duration = Duration::from_millis(2_400);
/// For the votes to come, at least. Each voter has to write its vote to the disk first.
const VOTES_TIMEOUT: Duration = Duration::from_millis(200);
/// How often the time for an election doubles.
const DOUBLINGS_MAX: u32 = 4;

/// The result of a pre-vote, at one voter or at a majority.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum PreVoteOutcome {
    Granted,
    Refused,
    Late,
}

/// A voter's part in elections.
pub(crate) struct Election {
    node: Arc<Node>,
    /// Notified when another member's connection has ended, because its process may have ended too.
    hang_ups: Arc<Notify>,
    /// Whether this member stands for election, and votes may still come.
    stands: AtomicBool,
}

impl Election {
    pub(crate) fn new(node: Arc<Node>, hang_ups: Arc<Notify>) -> Self {
        Self { node, hang_ups, stands: AtomicBool::new(false) }
    }

    /// Stands for election whenever a majority misses the leader. Ends, with `None`, only where
    /// raft is gone.
    pub(crate) async fn run(self: Arc<Self>) -> Option<()> {
        let mut metrics = self.node.raft.server_metrics();
        let mut is_doubted = false;
        let mut pre_vote_timeout = PRE_VOTE_TIMEOUT;
        if self.node.has_vote() {
            // Learners have evidence too, and are not asked for their votes.
            witness::ask_all(&self.node).await;
        }
        loop {
            let leads = metrics.borrow_and_update().state == ServerState::Leader;
            if leads || !self.node.has_vote() {
                metrics.changed().await.ok()?;
                continue;
            }
            let mut left = self.time_left();
            if left.is_zero() {
                // Raft may be voting for another member, for as long as the disk takes.
                self.voted().await?;
                left = self.time_left();
            }
            if !left.is_zero() {
                if self.node.hears_quorum() {
                    pre_vote_timeout = PRE_VOTE_TIMEOUT;
                }
                let silence = self.silence_of_leader();
                if is_doubted || silence >= DOUBT_TIMEOUT {
                    is_doubted = !self.is_leader_there(PRE_VOTE_TIMEOUT.min(left)).await;
                }
                let until_doubt = DOUBT_TIMEOUT.saturating_sub(silence).max(CHECK_PAUSE);
                let wait = if is_doubted { CHECK_PAUSE } else { until_doubt };
                tokio::select! {
                    () = tokio::time::sleep(wait) => {}
                    () = self.hang_ups.notified() => is_doubted = true,
                }
                continue;
            }
            let outcome = self.pre_vote(pre_vote_timeout).await;
            if outcome == PreVoteOutcome::Late {
                pre_vote_timeout = (pre_vote_timeout * 2).min(PRE_VOTE_TIMEOUT_MAX);
            }
            if outcome == PreVoteOutcome::Granted {
                self.stands.store(true, Ordering::Relaxed);
                let begun = self.node.now();
                self.stand().await?;
                // The disks of the other voters take as long as the disk here. A second election
                // must not cross their votes.
                let own = self.node.now().since(begun);
                tokio::time::sleep(VOTES_TIMEOUT.max(own * 2) * self.slowness()).await;
                self.stands.store(false, Ordering::Relaxed);
            }
            tokio::time::sleep(CHECK_PAUSE + self.turn()).await;
        }
    }

    /// The time until this member stands for election, unless a leader contacts it.
    fn time_left(&self) -> Duration {
        let leader = self.node.raft.metrics().borrow().current_leader.map(node_of);
        let contacts = &self.node.peers.contacts;
        let extra_time = leader.map_or(Duration::ZERO, |leader| contacts.extra_time(leader));

        let timeout = ELECTION_TIMEOUT * self.slowness() + self.turn() + extra_time;
        timeout.saturating_sub(self.silence_of_leader())
    }

    /// How much longer than the first voter this voter waits before it stands.
    fn turn(&self) -> Duration {
        let metrics = self.node.raft.metrics();
        let metrics = metrics.borrow();
        let missed = metrics.vote.leader_id().voted_for();
        let voters = metrics.membership_config.membership().voter_ids();
        let earlier = voters.filter(|id| *id < metrics.id && Some(*id) != missed);
        TURN * earlier.count() as u32
    }

    /// How much more time an election gets: each term that has passed without a leader doubles it,
    /// for as long as disks or links take longer than was thought.
    fn slowness(&self) -> u32 {
        let last_leader = self.node.log.last_id().map_or(0, |last| last.leader_id.term);
        let term = self.node.raft.metrics().borrow().current_term;
        let in_vain = term.saturating_sub(last_leader + 1).min(DOUBLINGS_MAX.into());
        1 << in_vain
    }

    /// The time since the last message of the leader, or of the member that got this member's vote.
    fn silence_of_leader(&self) -> Duration {
        let leader = self.node.raft.metrics().borrow().vote.leader_id().voted_for();
        let since = |at| self.node.now().since(at);
        match leader.and_then(|leader| self.node.peers.contacts.of(node_of(leader))) {
            Some(Contact::Heard(at)) => since(at),
            // No voter waits for a process that has ended, but a vote counts only after this time.
            Some(Contact::Gone(at)) => {
                (since(at) + ELECTION_TIMEOUT).saturating_sub(Duration::from_millis(VOTE_LEASE_MS))
            }
            // Since this process has begun.
            None => since(MonotonicMs::default()) + ELECTION_TIMEOUT,
        }
    }

    /// Whether the leader's process responds. The contacts record a refused connection.
    async fn is_leader_there(&self, limit: Duration) -> bool {
        let Some((id, member)) = self.node.leader() else { return false };
        let peers = &self.node.peers;
        peers.call::<_, Handshake>(id, &member, PeerApi::Greet, &(), limit).await.is_ok()
    }

    /// Waits until raft is idle and its metrics show its vote. `None` if raft has stopped.
    async fn voted(&self) -> Option<()> {
        let vote = self.node.raft.with_raft_state(|state| *state.vote_ref()).await.ok()?;
        let mut metrics = self.node.raft.metrics();
        metrics.wait_for(|metrics| metrics.vote >= vote).await.ok().map(|_| ())
    }

    /// Starts an election, and waits until the own vote is on disk. `None` if raft has stopped.
    async fn stand(&self) -> Option<()> {
        let mut metrics = self.node.raft.metrics();
        let term = metrics.borrow().current_term;
        self.node.raft.trigger().elect().await.ok()?;
        let has_begun = metrics.wait_for(|metrics| {
            let has_vote = metrics.membership_config.voter_ids().any(|id| id == metrics.id);
            let needs_none = metrics.state == ServerState::Leader || !has_vote;
            metrics.current_term > term || needs_none
        });
        has_begun.await.ok().map(|_| ())
    }

    /// Whether a majority of the voters, this member included, would vote for this member.
    async fn pre_vote(&self, limit: Duration) -> PreVoteOutcome {
        let node = &self.node;
        // A log that is still being copied may end where this member was the only voter.
        if !node.log.disk_space().can_write() || node.guard.lock().is_rebuilding() {
            return PreVoteOutcome::Refused;
        }
        let voters: Vec<_> = {
            let metrics = node.raft.metrics();
            let metrics = metrics.borrow();
            let membership = metrics.membership_config.membership();
            let voters = membership.voter_ids();
            voters.filter_map(|id| Some((node_of(id), membership.get_node(&id)?.clone()))).collect()
        };
        let question = PreVote { last: node.log.last_id(), testimony: node.testimony() };
        let others = voters.iter().filter(|(id, _)| *id != node.id);
        let asked = others.map(|(id, member)| async {
            match node.peers.call(*id, member, PeerApi::PreVote, &question, limit).await {
                Ok(Ok(PreVoteResponse { is_granted, testimony })) => {
                    witness::hear(node, *id, &testimony);
                    if is_granted && node.may_elect(*id, question.last) {
                        PreVoteOutcome::Granted
                    } else {
                        PreVoteOutcome::Refused
                    }
                }
                Ok(Err(_)) => PreVoteOutcome::Refused,
                Err(_) => PreVoteOutcome::Late,
            }
        });
        // The lost leader would keep the other voters waiting.
        let mut outcomes: FuturesUnordered<_> = asked.collect();
        let majority = voters.len() / 2 + 1;
        let mut granted = 1;
        let mut refused = 0;
        while granted < majority {
            match outcomes.next().await {
                Some(PreVoteOutcome::Granted) => granted += 1,
                Some(PreVoteOutcome::Refused) => refused += 1,
                Some(PreVoteOutcome::Late) => {}
                None if granted + refused < majority => return PreVoteOutcome::Late,
                None => return PreVoteOutcome::Refused,
            }
        }
        PreVoteOutcome::Granted
    }

    /// Whether this member would vote for the sender of `asked`: it has no leader contact, is no
    /// candidate, has no longer log, can write a vote, and was not restored from a copy.
    pub(crate) fn would_vote(&self, from: NodeId, asked: &PreVote) -> PreVoteResponse {
        let node = &self.node;
        witness::hear(node, from, &asked.testimony);
        let leads = node.raft.metrics().borrow().state == ServerState::Leader;
        let stands = self.stands.load(Ordering::Relaxed);
        let can_write = node.log.disk_space().can_write();
        let is_free = !leads && !stands && self.heard_leader().is_none();
        let is_fit = asked.last >= node.log.last_id() && node.may_elect(from, asked.last);
        PreVoteResponse { is_granted: can_write && is_free && is_fit, testimony: node.testimony() }
    }

    /// The leader, if this member has had a message from it within [`VOTER_LEASE`]: the member
    /// votes for no other one then. A member that a majority has followed within that time is the
    /// leader, or was until now.
    pub(crate) fn heard_leader(&self) -> Option<NodeId> {
        let node = &self.node;
        if node.voters().len() > 1 && node.peers.silence_of_majority() <= VOTER_LEASE {
            return Some(node.id);
        }
        let leader = node.raft.metrics().borrow().current_leader.map(node_of)?;
        let recently = |at: MonotonicMs| node.now().since(at) <= VOTER_LEASE;
        let contact = node.peers.contacts.of(leader);
        matches!(contact, Some(Contact::Heard(at)) if recently(at)).then_some(leader)
    }
}
