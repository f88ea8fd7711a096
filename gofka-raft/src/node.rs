//! The state that all parts of one member share: its identity, its clock, raft with the metadata
//! log, the metadata, and the transport to the other members.
//!
//! The parts that decide and change something hold a [`Node`]. Nothing here imports them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use gofka_core::ids::{NodeId, Offset, Uuid};
use gofka_core::leader_lease::times::QUORUM_TIMEOUT;
use gofka_core::time::{MonotonicMs, Now};
use openraft::{Membership, ServerState};
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};

use crate::confirmations::Confirmations;
use crate::handovers::Handovers;
use crate::image::MetadataImage;
use crate::log::LogStore;
use crate::network::messages::{Admission, Handshake};
use crate::network::peers::PeerApi;
use crate::network::{Caller, Contacts, Refusal};
use crate::raft::{LogId, Member, Raft, node_of, position, raft_id};
use crate::rollback::{RollbackGuard, RollbackReport};

/// The time limit for another node's handshake.
const GREET_TIMEOUT: Duration = Duration::from_secs(2);
/// For a majority to confirm that this member leads.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(2);

/// One member.
pub(crate) struct Node {
    pub(crate) id: NodeId,
    /// The node's directory, role and internal listener, which is `:PORT` where that is bound to
    /// every address.
    pub(crate) own: Member,
    /// The id of this process, see [`Handshake`].
    pub(crate) process: Uuid,
    /// See [`Handshake::is_open`].
    pub(crate) is_open: bool,
    pub(crate) clock: Arc<dyn Fn() -> Now + Send + Sync>,
    pub(crate) raft: Raft,
    pub(crate) log: LogStore,
    pub(crate) images: watch::Receiver<Arc<MetadataImage>>,
    pub(crate) peers: Caller,
    pub(crate) guard: Mutex<RollbackGuard>,
    /// The members in the diverged metadata that this member has dropped when it started.
    pub(crate) former_members: BTreeMap<NodeId, Member>,
    /// Held while the evidence of the guard is written.
    pub(crate) evidence_file: Arc<tokio::sync::Mutex<()>>,
    /// Notified once, when this member has caught up after its start.
    pub(crate) caught_up: Notify,
    /// Notified when another voter has begun a new generation.
    pub(crate) new_generation: Notify,
    pub(crate) handovers: Arc<Handovers>,
    pub(crate) confirmations: Confirmations,
}

/// Whether the node with this id and directory is among the voters of `members`.
///
/// A node that has lost its disk reads in the leader's log that its id was a voter, once the only
/// one: that was another directory. The node that `has_stood` last is the voter whatever the entry
/// says, as an earlier release has recorded a node that was alone without its directory.
pub(crate) fn is_voter(
    members: &Membership<u64, Member>,
    (node, directory): (NodeId, Uuid),
    has_stood: bool,
) -> bool {
    let id = raft_id(node);
    let is_entered = members.get_node(&id).is_some_and(|known| known.directory == directory);
    members.voter_ids().any(|voter| voter == id) && (is_entered || has_stood)
}

impl Node {
    /// The latest metadata here.
    pub(crate) fn image(&self) -> Arc<MetadataImage> {
        self.images.borrow().clone()
    }

    pub(crate) fn now(&self) -> MonotonicMs {
        (self.clock)().monotonic
    }

    /// Waits until the metadata here has everything below `end`.
    pub(crate) async fn applied(&self, end: Offset) {
        let mut images = self.images.clone();
        // An error means that raft is gone, and the image stays what it is.
        let _ = images.wait_for(|image| image.offset >= end).await;
    }

    /// All members of the cluster, this one included.
    pub(crate) fn members(&self) -> BTreeMap<NodeId, Member> {
        let metrics = self.raft.server_metrics();
        let metrics = metrics.borrow();
        let nodes = metrics.membership_config.nodes();
        nodes.map(|(id, member)| (node_of(*id), member.clone())).collect()
    }

    pub(crate) fn member(&self, id: NodeId) -> Option<Member> {
        let metrics = self.raft.server_metrics();
        let metrics = metrics.borrow();
        metrics.membership_config.membership().get_node(&raft_id(id)).cloned()
    }

    /// The id of each member's directory.
    pub(crate) fn directories(&self) -> BTreeMap<NodeId, Uuid> {
        let metrics = self.raft.server_metrics();
        let metrics = metrics.borrow();
        let members = metrics.membership_config.nodes();
        let members = members.map(|(id, member)| (node_of(*id), member.directory));
        // An earlier release has entered a node that was alone without its directory.
        members.chain([(self.id, self.own.directory)]).collect()
    }

    /// Whether the log here has come as far as this node's own joining.
    pub(crate) fn knows_itself(&self) -> bool {
        self.member(self.id).is_some_and(|known| known.directory == self.own.directory)
    }

    /// Whether this node is a voter, and may stand for election.
    pub(crate) fn has_vote(&self) -> bool {
        let metrics = self.raft.server_metrics();
        let metrics = metrics.borrow();
        let has_stood = metrics.vote.leader_id().voted_for() == Some(metrics.id);
        is_voter(metrics.membership_config.membership(), (self.id, self.own.directory), has_stood)
    }

    pub(crate) fn voters(&self) -> BTreeSet<NodeId> {
        let metrics = self.raft.server_metrics();
        let metrics = metrics.borrow();
        metrics.membership_config.membership().voter_ids().map(node_of).collect()
    }

    /// The active controller, where that is another member.
    pub(crate) fn leader(&self) -> Option<(NodeId, Member)> {
        let metrics = self.raft.server_metrics();
        let metrics = metrics.borrow();
        let leader = metrics.current_leader.filter(|leader| *leader != metrics.id)?;
        let member = metrics.membership_config.membership().get_node(&leader)?;
        Some((node_of(leader), member.clone()))
    }

    /// The term in which this member leads, once it has applied everything that was committed
    /// before that term: nothing is decided on less.
    pub(crate) async fn leading_term(&self) -> Option<u64> {
        let mut metrics = self.raft.metrics();
        loop {
            {
                let metrics = metrics.borrow_and_update();
                // Raft reports here first that this member leads; the other metrics follow.
                if self.raft.server_metrics().borrow().state != ServerState::Leader {
                    return None;
                }
                let leads = metrics.state == ServerState::Leader;
                let applied = metrics.last_applied.map(|id| id.leader_id.term);
                if leads && applied == Some(metrics.current_term) {
                    return applied;
                }
            }
            metrics.changed().await.ok()?;
        }
    }

    /// Whether this member still leads in `term`. A majority has to confirm that: the member may
    /// have been replaced without knowing it.
    pub(crate) async fn still_leads(&self, term: u64) -> bool {
        if self.voters().len() < 2 {
            return true;
        }

        let confirm = async {
            let confirmed =
                tokio::time::timeout(CONFIRM_TIMEOUT, self.raft.ensure_linearizable()).await;
            matches!(confirmed, Ok(Ok(_))).then(|| self.raft.metrics().borrow().current_term)
        };
        self.confirmations.next(confirm).await == Some(term)
    }

    /// Whether this node has contact with an active controller that has a majority. Cheap enough
    /// for each request.
    pub(crate) fn hears_quorum(&self) -> bool {
        self.silence_since(Contacts::quorum_heard_at).0 < QUORUM_TIMEOUT
    }

    /// Waits until there is no contact with such a controller, or raft has stopped.
    pub(crate) async fn misses_quorum(&self) {
        let mut metrics = self.raft.server_metrics();
        loop {
            let process_ended = self.peers.contacts.next_end();
            let silence = self.silence_since(Contacts::quorum_heard_at).0;
            if silence >= QUORUM_TIMEOUT {
                return;
            }
            tokio::select! {
                () = tokio::time::sleep(QUORUM_TIMEOUT.saturating_sub(silence)) => {}
                () = process_ended => {}
                changed = metrics.changed() => if changed.is_err() { return },
            }
        }
    }

    /// How long ago such a controller has had a response from this node, as far as is known here,
    /// and whether the controller is on this node, see [`gofka_core::leader_lease::QuorumContact`].
    pub(crate) fn silence_towards_quorum(&self) -> (Duration, bool) {
        self.silence_since(Contacts::quorum_answered_at)
    }

    fn silence_since(&self, contact: impl Fn(&Contacts) -> MonotonicMs) -> (Duration, bool) {
        let (leads, leader) = {
            let metrics = self.raft.metrics();
            let metrics = metrics.borrow();
            (metrics.state == ServerState::Leader, metrics.current_leader)
        };
        if leads {
            return (self.peers.silence_of_majority(), true);
        }
        let Some(leader) = leader else { return (Duration::MAX, false) };
        let silence = self.now().since(contact(&self.peers.contacts));
        (silence.max(self.peers.silence_of(node_of(leader))), false)
    }

    /// This node's handshake.
    pub(crate) fn greeting(&self) -> Handshake {
        let cluster_id = self.image().cluster_id.to_string();
        let place = Admission { cluster_id, node: self.id };
        let greeting = Handshake::of(self.own.directory, self.process, Some(place), self.is_open);
        let relocated = self.peers.relocations.addresses();
        let address = Some(self.own.address.clone());
        let stall = self.log.disk_space().pending_io.describe_stall();
        // A stalled write may hold the lock of the log.
        let testimony = if stall.is_some() { RollbackReport::NotReady } else { self.testimony() };
        Handshake { testimony, relocated, address, stall, ..greeting }
    }

    /// How far this member is, and what it has seen of the voters.
    pub(crate) fn testimony(&self) -> RollbackReport {
        let committed = position(self.raft.metrics().borrow().last_applied);
        let last = position(self.log.last_id());
        RollbackReport::Known(self.guard.lock().report(committed, last))
    }

    pub(crate) fn other_voters(&self) -> BTreeSet<NodeId> {
        self.voters().into_iter().filter(|id| *id != self.id).collect()
    }

    /// Whether this member may join `peer` in electing a candidate whose log ends at `candidate`.
    pub(crate) fn may_elect(&self, peer: NodeId, candidate: Option<LogId>) -> bool {
        let (ends, voters) =
            ((position(self.log.last_id()), position(candidate)), self.other_voters());
        self.check_not_diverged().is_ok() && self.guard.lock().may_elect(peer, ends, &voters)
    }

    /// The voters that this member waits for after a restore, see [`RollbackGuard::awaited`].
    pub(crate) fn awaited_voters(&self) -> Option<Vec<NodeId>> {
        let (own, voters) = (position(self.log.last_id()), self.other_voters());
        let is_learner = !voters.is_empty() && !self.has_vote();
        self.guard.lock().awaited(own, &voters).filter(|_| !is_learner)
    }

    /// Stops this member, because its committed metadata differs from the cluster's.
    pub(crate) fn diverge(&self, why: &str) {
        let members = self.raft.metrics().borrow().membership_config.clone();
        self.log.divergence().report(why, &self.image(), &members);
    }

    pub(crate) fn check_not_diverged(&self) -> Result<(), Refusal> {
        let refusal = |_| {
            Err(Refusal::Raft("the node's metadata has diverged from the cluster's".to_owned()))
        };
        self.log.divergence().reason().map_or(Ok(()), refusal)
    }

    /// Whether `member` responds at its address, and not another node.
    pub(crate) async fn is_alive(&self, id: NodeId, member: &Member) -> bool {
        let greeted = self.peers.greet(id, member).await;
        greeted.is_ok_and(|found| found.directory == member.directory)
    }

    /// Whether `address` is this node's own. A listener that is bound to every address knows only
    /// its port.
    pub(crate) fn is_at(&self, address: &str) -> bool {
        let own = &self.own.address;
        address == own || (own.starts_with(':') && address.ends_with(own))
    }
}

impl Caller {
    /// The handshake of the node at the address of `member`, whichever node that is.
    pub(crate) async fn greet(&self, id: NodeId, member: &Member) -> Result<Handshake, String> {
        let address = self.relocations.address_of(member);
        let anyone = Member { address, directory: Uuid::nil(), ..member.clone() };
        let called = self.call(id, &anyone, PeerApi::Greet, &(), GREET_TIMEOUT).await;
        let response = called.map_err(|error| error.to_string())?;
        let handshake = response.map_err(|refusal| refusal.to_string())?;
        self.disconnect_other_node(member, &handshake);
        Ok(handshake)
    }
}
