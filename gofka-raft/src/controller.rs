//! The server's handle to the metadata quorum: the start, state and shutdown of this member.
//!
//! Every member has one, whether it leads, votes or only follows. The image is always this member's
//! own. `controller/requests.rs` has the requests, which are decided here or sent to the leader.

mod decommission;
mod mirrors;
mod requests;
mod security;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use gofka_core::config::broker_setting;
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::{NodeId, Uuid};
use gofka_core::leader_lease::QuorumContact;
use gofka_storage::PendingIo;
use openraft::ServerState;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::election::Election;
use crate::handovers::{self, Handovers};
use crate::image::MetadataImage;
use crate::leader_tasks::{LeaderTasks, configured_extra_time};
use crate::log::{RemovedTopics, finish_rebuild};
use crate::membership::Locator;
use crate::membership::slow_brokers;
use crate::membership::{Announcer, DECOMMISSIONED, DeadBrokers, Members, Quorum, Voters};
use crate::network::messages::NotAdmitted;
use crate::node::Node;
use crate::options::{ControllerOptions, RaftState, RaftStatus};
use crate::propose::Proposer;
use crate::raft::node_of;
use crate::requests::{FinalizeFeatures, NameNode};
use crate::resignation;
use crate::rollback::{divergence, feature, rebuild, witness};
use crate::rpc_server::Services;
use crate::snapshots;
use crate::start::{self, Started};
use crate::start_error::StartError;

/// Raft lets a leader lead until there is another one. A leader without a response from a majority
/// for this long can decide nothing.
const QUORUM_SILENCE: Duration = Duration::from_secs(3);

/// How often a member tries to compare its metadata with the leader's before it serves.
const COMPARISONS_AT_START: usize = 3;
/// For a member that stops to store what it has last seen of the other voters.
const EVIDENCE_TIMEOUT: Duration = Duration::from_secs(2);

/// Cheap to clone; every clone speaks to the same member.
#[derive(Clone)]
pub struct Controller {
    pub(crate) inner: Arc<Inner>,
}

/// The parts of this member, and the tasks that run them.
pub(crate) struct Inner {
    pub(crate) node: Arc<Node>,
    pub(crate) proposer: Arc<Proposer>,
    pub(crate) members: Arc<Members>,
    pub(crate) quorum: Arc<Quorum>,
    pub(crate) dead_brokers: Arc<DeadBrokers>,
    election: Arc<Election>,
    announcer: Arc<Announcer>,
    removed: RemovedTopics,
    has_rebuilt: bool,
    stop: CancellationToken,
    tasks: TaskTracker,
}

impl std::fmt::Debug for Controller {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Controller").field("node", &self.node()).finish_non_exhaustive()
    }
}

impl Controller {
    /// Starts the member of the quorum on this node; done when its image is up to date.
    pub fn start(options: ControllerOptions) -> BoxFuture<'static, Result<Self, StartError>> {
        Box::pin(async move {
            match Box::pin(Self::start_once(&options)).await {
                // The next start drops the diverged log, and copies the leader's.
                Err(StartError::Diverged(_)) => Box::pin(Self::start_once(&options)).await,
                started => started,
            }
        })
    }

    async fn start_once(options: &ControllerOptions) -> Result<Self, StartError> {
        let Started { node, removed, alone, diverged } = start::start(options).await?;
        let inner = Arc::new(Inner::new(node, removed, options, diverged.is_some()));
        options.rpc_server.open(inner.services());
        if alone {
            start::lead(&inner.node.raft).await?;
        }
        inner.run_tasks(options);
        let controller = Self { inner: inner.clone() };
        let caught_up = Box::pin(controller.become_current(alone, diverged));
        let caught_up = tokio::select! {
            caught_up = inner.announcer.with_quorum(caught_up) => caught_up,
            why = controller.failed() => Err(StartError::Raft(why)),
        };
        if let Some(why) = inner.node.log.divergence().reason() {
            controller.shutdown().await;
            return Err(StartError::Diverged(why));
        }
        caught_up?;
        if controller.is_decommissioned() {
            controller.shutdown().await;
            return Err(StartError::Mismatch(DECOMMISSIONED.to_owned()));
        }
        inner.node.guard.lock().caught_up();
        inner.node.caught_up.notify_one();
        if alone && let Some(name) = options.node_name.clone() {
            let named = NameNode { node: controller.node(), name };
            let named = inner.proposer.request(named).await;
            named.map_err(|error| StartError::Raft(error.to_string()))?;
        }
        Ok(controller)
    }

    /// Catches up with the leader, and restores the topics of the metadata that has `diverged`.
    async fn become_current(
        &self,
        alone: bool,
        diverged: Option<MetadataImage>,
    ) -> Result<(), StartError> {
        let Inner { node, announcer, proposer, removed, .. } = &*self.inner;
        if !alone {
            announcer.announce().await?;
        }
        self.catch_up().await?;
        // If the metadata changes all the time, the background task keeps trying.
        for _ in 0..COMPARISONS_AT_START {
            if divergence::compare(node).await {
                break;
            }
        }
        let Some(diverged) = diverged else { return Ok(()) };

        let restored = rebuild::restore(node, proposer, &diverged, removed).await;
        restored.map_err(|error| StartError::Raft(error.to_string()))
    }

    /// To be called when this node has opened its logs. Until then, each start rebuilds again.
    pub fn finish_rebuild(&self) -> Result<(), StartError> {
        if self.inner.has_rebuilt { finish_rebuild(self.inner.node.log.dir()) } else { Ok(()) }
    }

    /// Whether this member has replaced diverged metadata when it started. Its logs may then have
    /// acknowledged records that the metadata does not know of.
    pub fn has_rebuilt(&self) -> bool {
        self.inner.has_rebuilt
    }

    /// Waits until the image here has all that was committed when this was called. To find out how
    /// far that is, the leader is asked for something that every cluster's metadata begins with.
    pub async fn refresh(&self) -> Result<(), ApiError> {
        self.inner.proposer.request(FinalizeFeatures {}).await
    }

    async fn catch_up(&self) -> Result<(), StartError> {
        loop {
            match self.refresh().await {
                Ok(()) => return Ok(()),
                Err(ApiError { code: ErrorCode::RequestTimedOut, .. }) => {
                    // The other members may have unregistered this one, which then gets no
                    // messages.
                    if !self.hears_quorum() {
                        match self.inner.announcer.introduce().await {
                            Err(NotAdmitted::Unfit(why)) => tracing::warn!("{why}"),
                            introduced => drop(introduced?),
                        }
                    }
                }
                Err(error) => return Err(StartError::Raft(error.to_string())),
            }
        }
    }

    /// The latest committed metadata.
    pub fn image(&self) -> Arc<MetadataImage> {
        self.inner.node.image()
    }

    /// Whether the cluster has or enforces ACLs. It costs less than [`Controller::image`].
    #[inline]
    pub fn uses_acls(&self) -> bool {
        let image = self.inner.node.images.borrow();
        !image.acls.is_empty() || image.trust.policy.enforces_acls
    }

    /// Topics that were deleted since the last snapshot.
    pub fn removed_topics(&self) -> RemovedTopics {
        self.inner.removed.clone()
    }

    /// Notifies of each new image.
    pub fn subscribe(&self) -> watch::Receiver<Arc<MetadataImage>> {
        self.inner.node.images.clone()
    }

    /// The internal listener of a member; `None` where it is not known, or was never asked for.
    pub fn address_of(&self, node: NodeId) -> Option<String> {
        let own = &self.inner.node;
        Some(own.peers.relocations.address_of(&own.member(node)?))
            .filter(|address| !address.is_empty())
    }

    /// The ID of a member's metadata directory, by which its handshake identifies it.
    pub fn directory_of(&self, node: NodeId) -> Option<Uuid> {
        self.inner.node.member(node).map(|member| member.directory)
    }

    /// Whether this node is the whole cluster.
    pub fn is_alone(&self) -> bool {
        self.inner.node.members().len() < 2
    }

    /// Whether this node has recent contact with an active controller that has a majority. A broker
    /// that is cut off from the controllers is replaced soon.
    pub fn hears_quorum(&self) -> bool {
        self.inner.node.hears_quorum()
    }

    /// What this node knows of the controllers, for the lease by which its broker leads.
    pub fn quorum_contact(&self) -> QuorumContact {
        let (silence, is_leader) = self.inner.node.silence_towards_quorum();
        QuorumContact { silence, is_leader }
    }

    /// Notes that bytes from `member` still arrive over a link that has become slow.
    pub fn note_slow_transfer(&self, member: NodeId) {
        let node = &self.inner.node;
        node.peers.contacts.note_slow_transfer(member, node.now());
    }

    /// Whether most voters refuse connections. A firewall can do that too, so this only allows
    /// reads of committed records, and never extends a lease.
    pub fn are_voters_down(&self) -> bool {
        self.inner.announcer.are_voters_down()
    }

    /// Whether the disk of the metadata log is so full that nothing is decided that needs more of
    /// it, such as a new topic.
    pub fn is_short_of_room(&self) -> bool {
        self.inner.node.log.disk_space().is_short()
    }

    /// The unfinished writes and syncs of the metadata directory.
    pub fn pending_io(&self) -> &Arc<PendingIo> {
        &self.inner.node.log.disk_space().pending_io
    }

    /// Decides whether this node hands over its partitions because of a stall.
    pub fn handovers(&self) -> &Arc<Handovers> {
        &self.inner.node.handovers
    }

    /// Lets another voter become the active controller, if the metadata directory is stalled.
    pub fn resign_if_stalled(&self) -> BoxFuture<'_, ()> {
        Box::pin(resignation::resign_if_stalled(&self.inner.node))
    }

    /// This node.
    pub fn node(&self) -> NodeId {
        self.inner.node.id
    }

    /// The nodes that vote.
    pub fn voters(&self) -> Vec<NodeId> {
        self.inner.node.voters().into_iter().collect()
    }

    /// The state of raft here.
    pub fn status(&self) -> RaftStatus {
        let metrics = self.inner.node.raft.metrics();
        let metrics = metrics.borrow();
        let voters = metrics.membership_config.membership().voter_ids();
        let silence_ms = metrics.millis_since_quorum_ack.unwrap_or(0);
        let is_alone = u128::from(silence_ms) > QUORUM_SILENCE.as_millis();
        let leader = metrics.current_leader.filter(|id| *id != metrics.id || !is_alone);
        RaftStatus {
            state: match metrics.state {
                ServerState::Leader if is_alone => RaftState::Candidate,
                ServerState::Learner => RaftState::Learner,
                ServerState::Follower => RaftState::Follower,
                ServerState::Candidate => RaftState::Candidate,
                ServerState::Leader => RaftState::Leader,
                ServerState::Shutdown => RaftState::Shutdown,
            },
            term: metrics.current_term,
            last_index: metrics.last_log_index.unwrap_or(0),
            // An entry is applied as soon as it is known to be committed.
            commit_index: metrics.last_applied.map_or(0, |id| id.index),
            applied_index: metrics.last_applied.map_or(0, |id| id.index),
            peers: voters.filter(|id| *id != metrics.id).count(),
            leader: leader.map(node_of),
        }
    }

    /// Returns the reason when raft has failed. The process should then end.
    pub fn failed(&self) -> BoxFuture<'_, String> {
        Box::pin(async move {
            // Raft's core has the sender, and publishes these metrics only when they change.
            let mut lives = self.inner.node.raft.server_metrics();
            let divergence = self.inner.node.log.divergence();
            tokio::select! {
                () = async { while lives.changed().await.is_ok() {} } => {}
                () = divergence.reported() => {}
            }
            if let Some(why) = divergence.reason() {
                return why;
            }
            match &self.inner.node.raft.metrics().borrow().running_state {
                Err(fatal) => fatal.to_string(),
                Ok(()) => "Raft has stopped".to_owned(),
            }
        })
    }

    /// Stops; what was acknowledged is on disk already.
    pub fn shutdown(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            self.inner.stop.cancel();
            self.inner.tasks.close();
            self.inner.tasks.wait().await;
            let noted = witness::note_last_progress(&self.inner.node);
            let _late = tokio::time::timeout(EVIDENCE_TIMEOUT, noted).await;
            let Node { raft, log, .. } = &*self.inner.node;
            log.disk_space().give_up();
            if let Err(error) = raft.shutdown().await {
                tracing::warn!(%error, "Raft did not stop cleanly");
            }
            let log = log.clone();
            let stopped = tokio::task::spawn_blocking(move || log.stop());
            if let Err(error) = stopped.await {
                tracing::warn!(%error, "the metadata log did not stop cleanly");
            }
        })
    }
}

impl Inner {
    fn new(
        node: Node,
        removed: RemovedTopics,
        options: &ControllerOptions,
        has_rebuilt: bool,
    ) -> Self {
        let node = Arc::new(node);
        let (fixed, new_id) = (options.fixed.clone(), options.new_id.clone());
        let proposer = Arc::new(Proposer::new(node.clone(), fixed, new_id));
        let voters = Arc::new(Voters::new(node.clone()));
        let members = Arc::new(Members::new(node.clone(), proposer.clone(), voters.clone()));
        let quorum = Quorum { node: node.clone(), voters, members: members.clone() };
        Self {
            proposer,
            members,
            quorum: Arc::new(quorum),
            dead_brokers: Arc::new(DeadBrokers::new(node.clone())),
            election: Arc::new(Election::new(node.clone(), options.rpc_server.hang_ups())),
            announcer: Arc::new(Announcer::new(node.clone())),
            removed,
            has_rebuilt,
            stop: CancellationToken::new(),
            tasks: TaskTracker::new(),
            node,
        }
    }

    /// The handlers for requests of other members.
    fn services(&self) -> Services {
        Services {
            node: self.node.clone(),
            election: self.election.clone(),
            proposer: self.proposer.clone(),
            members: self.members.clone(),
            quorum: self.quorum.clone(),
        }
    }

    fn spawn(&self, task: impl Future + Send + 'static) {
        // With a box, tokio's task code is compiled once.
        let task = task.map(drop).boxed();
        self.tasks.spawn(self.stop.clone().run_until_cancelled_owned(task));
    }

    /// Starts the tasks that run until [`Controller::shutdown`].
    fn run_tasks(&self, options: &ControllerOptions) {
        let image = MetadataImage::default();
        let layers = image.broker_layers(options.node_id, &options.fixed);
        let leader_tasks = LeaderTasks {
            node: self.node.clone(),
            proposer: self.proposer.clone(),
            voters: self.quorum.voters.clone(),
            dead_brokers: self.dead_brokers.clone(),
            hang_ups: options.rpc_server.hang_ups(),
            configured_extra_time: configured_extra_time(&layers),
        };
        let snapshot_bytes = layers
            .number(broker_setting::METADATA_LOG_MAX_RECORD_BYTES_BETWEEN_SNAPSHOTS)
            .unwrap_or(u64::MAX);
        let snapshots = snapshots::run(self.node.clone(), snapshot_bytes);
        let announcer = || self.announcer.clone();
        self.spawn(self.election.clone().run());
        self.spawn(leader_tasks.run());
        self.spawn(resignation::run(self.node.clone()));
        self.spawn(announcer().announce_leader());
        self.spawn(announcer().search_members());
        let (voters, seeds) = (self.quorum.voters.clone(), options.seeds.clone());
        let locator = Locator { node: self.node.clone(), voters, announcer: announcer(), seeds };
        self.spawn(locator.run());
        self.spawn(snapshots);
        let node = || self.node.clone();
        let feature = feature::finalize(node(), self.proposer.clone());
        self.spawn(feature);
        let slow_brokers = slow_brokers::run(node(), self.proposer.clone());
        self.spawn(slow_brokers);
        self.spawn(handovers::run(node()));
        self.spawn(witness::run(node()));
        self.spawn(divergence::run(node()));
    }
}
