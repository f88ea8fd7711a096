//! When the active controller resigns: its network is slow or its disk is stalled, and another
//! voter could lead.
//!
//! Its heartbeats still arrive, so no voter stands for election. But each decision takes seconds,
//! and it fences brokers that are healthy. openraft cannot hand leadership over, so the leader
//! sends nothing until another one is elected: for raft and the leases, that is a leader that is
//! cut off. One task, owned by the controller; it sleeps while a majority responds in time.

use std::iter;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::stream::FuturesUnordered;
use futures_util::{StreamExt, future};
use gofka_core::disk_stall::SUSPECT_WAIT;
use gofka_core::ids::NodeId;
use openraft::ServerState;

use crate::network::handshakes::first_handshake;
use crate::network::peers::PeerApi;
use crate::network::{QUESTION_TIMEOUT, QUICK_ROUND_TRIP, SLOW_ROUND_TRIP};
use crate::node::Node;

/// A network that is slow for less costs less than an election.
const SLOW_FOR: Duration = Duration::from_secs(2);
/// For the other voters to elect a leader.
const SUCCESSION_TIMEOUT: Duration = Duration::from_secs(4);
/// A voter that has taken no entries for this long cannot vote: its disk is full or hangs.
const VOTER_SILENCE: Duration = Duration::from_secs(10);
/// Before the same member resigns again: it may be the role that makes a member slow.
const RESIGNATION_PAUSE: Duration = Duration::from_secs(30);
/// After a check that has found no reason.
const CHECK_PAUSE: Duration = Duration::from_secs(1);
/// Between a late response and the check: raft's next message takes its connection first.
const CHECK_DELAY: Duration = Duration::from_millis(100);

/// Resigns whenever this member leads, and another one would lead better.
pub(crate) async fn run(node: Arc<Node>) {
    loop {
        node.peers.contacts.majority_late.notified().await;
        tokio::time::sleep(CHECK_DELAY).await;
        let Some(term) = node.leading_term().await else { continue };
        if should_resign(&node).await && node.leading_term().await == Some(term) {
            tracing::warn!(
                "this controller is resigning as the leader because its network is too slow"
            );
            resign(&node).await;
            tokio::time::sleep(RESIGNATION_PAUSE).await;
        }
        tokio::time::sleep(CHECK_PAUSE).await;
    }
}

/// Resigns if this member leads although its disk is stalled.
pub(crate) async fn resign_if_stalled(node: &Node) {
    let leads = node.raft.server_metrics().borrow().state == ServerState::Leader;
    let is_stalled = node.log.disk_space().pending_io.is_stalled();
    if leads
        && is_stalled
        && node.hears_quorum()
        && others_can_elect(node)
        && has_successor(node).await
    {
        tracing::warn!("this controller is resigning as the leader because its disk is stalled");
        resign(node).await;
    }
}

/// Sends nothing until another member leads. If none does in time, this one resumes.
pub(crate) async fn resign(node: &Node) {
    let mut metrics = node.raft.server_metrics();
    node.peers.is_resigning.store(true, Ordering::Relaxed);
    let succeeded = metrics.wait_for(|metrics| metrics.state != ServerState::Leader);
    drop(tokio::time::timeout(SUCCESSION_TIMEOUT, succeeded).await);
    node.peers.is_resigning.store(false, Ordering::Relaxed);
}

/// Whether this member is slow and another voter is quick, at each try within [`SLOW_FOR`]. If all
/// links are full, any of them can be quick for a moment.
pub(crate) async fn should_resign(node: &Node) -> bool {
    let begun = node.now();
    if !others_can_elect(node) {
        return false;
    }

    while has_slow_network(node).await && has_successor(node).await {
        if node.now().since(begun) >= SLOW_FOR {
            // A full link is slow too, and that of a successor may be next.
            return node.handovers.busy_for().is_zero();
        }
        tokio::time::sleep(CHECK_DELAY).await;
    }
    false
}

/// Whether a majority of the voters is slow both to accept a connection and to respond. A handshake
/// also waits for DNS, and a response for the CPU.
async fn has_slow_network(node: &Node) -> bool {
    let voters = node.voters();
    let handshakes = voters.iter().map(|id| async move {
        *id == node.id
            || first_handshake(node, iter::once(*id))
                .await
                .is_some_and(|time| time <= SLOW_ROUND_TRIP)
    });

    let quick = future::join_all(handshakes).await.into_iter().filter(|is_quick| *is_quick);
    quick.count() <= voters.len() / 2 && round_trip(node, None).await > SLOW_ROUND_TRIP
}

fn others_can_elect(node: &Node) -> bool {
    let voters = node.voters();
    let can_vote = |id: &&NodeId| **id != node.id && node.peers.silence_of(**id) < VOTER_SILENCE;
    voters.iter().filter(can_vote).count() > voters.len() / 2
}

/// Whether another voter [`can_lead`]. One of a release that does not know the question hangs up.
async fn has_successor(node: &Node) -> bool {
    let others = node.voters().into_iter().filter(|id| *id != node.id);
    let asked = others.map(|id| async move {
        let Some(member) = node.member(id) else { return false };
        let asked = node.peers.call(id, &member, PeerApi::CanLead, &(), QUESTION_TIMEOUT);
        matches!(asked.await, Ok(Ok(true)))
    });
    asked.collect::<FuturesUnordered<_>>().any(future::ready).await
}

/// Whether this member can stand for election, and reaches a majority quickly without `leader`.
pub(crate) async fn can_lead(node: &Node, leader: NodeId) -> bool {
    let is_quick = async || round_trip(node, Some(leader)).await <= QUICK_ROUND_TRIP;
    let disk = node.log.disk_space();
    if !node.has_vote() || !disk.can_write() || disk.pending_io.wait() >= SUSPECT_WAIT {
        return false;
    }

    // The first time, connections are opened.
    let can_lead = is_quick().await || is_quick().await;
    if can_lead {
        node.peers.contacts.expect_silence(leader, node.now());
    }
    can_lead
}

/// The time until a majority of the voters, this member included, has responded to a greeting;
/// the maximum if none does. Unlike raft's messages, greetings wait for no disk.
async fn round_trip(node: &Node, without: Option<NodeId>) -> Duration {
    let (voters, begun) = (node.voters(), node.now());
    let greeted = voters.iter().filter(|id| Some(**id) != without).map(|id| async move {
        let is_alive = *id == node.id || node.is_alive(*id, &node.member(*id)?).await;
        is_alive.then(|| node.now().since(begun))
    });
    // A call that is not waited for closes its connection, which raft uses as well.
    let mut times: Vec<Duration> = future::join_all(greeted).await.into_iter().flatten().collect();
    times.sort_unstable();
    times.get(voters.len() / 2).copied().unwrap_or(Duration::MAX)
}
