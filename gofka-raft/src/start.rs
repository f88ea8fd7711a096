//! Starts raft: this node's identity, the first entry of a new quorum, and catching up.

use std::collections::BTreeMap;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use gofka_core::ids::{NodeId, Uuid};
use openraft::{Config, EntryPayload, Membership, ServerState, SnapshotPolicy, StorageHelper};
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};

use crate::confirmations::Confirmations;
use crate::decisions::FIRST_NAMED_NODE;
use crate::election::{RAFT_INTERVAL_MS, VOTE_LEASE_MS};
use crate::handovers::Handovers;
use crate::image::MetadataImage;
use crate::log::{
    LogStore, QuorumState, QuorumStateFile, RemovedTopics, StateMachine, adopt_snapshot,
    begin_rebuild, partition_dir,
};
use crate::membership::check_not_copied;
use crate::network::{Caller, Network};
use crate::node::{Node, is_voter};
use crate::options::ControllerOptions;
use crate::raft::{Entry, Member, Raft, StoredMembership, log_id, node_of, raft_id};
use crate::rollback::{RollbackGuard, only_voter, witness};
use crate::start_error::StartError;

/// A quorum of one settles in milliseconds; longer than this, something is wrong.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(30);
/// Each part of a snapshot has two seconds, also on a link that is slow or full.
const SNAPSHOT_CHUNK_BYTES: u64 = 128 << 10;
pub(crate) const FIRST_TERM: u64 = 1;

/// A started member.
pub(crate) struct Started {
    pub(crate) node: Node,
    pub(crate) removed: RemovedTopics,
    /// The member is the only voter, and needs no other member to lead.
    pub(crate) alone: bool,
    /// The metadata that this member has dropped, because it differed from the cluster's.
    pub(crate) diverged: Option<MetadataImage>,
}

/// The files of a member, before raft runs on them.
struct Opened {
    log: LogStore,
    machine: StateMachine,
    images: watch::Receiver<Arc<MetadataImage>>,
    members: StoredMembership,
    alone: bool,
}

/// A node's identity on its disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity {
    /// The cluster.
    pub cluster_id: String,
    /// The node's number in it.
    pub node: NodeId,
    /// The word that stands for the number, if there is one.
    pub name: Option<String>,
    /// The id of the node's directory; nil where an earlier release has made the directory.
    pub directory: Uuid,
    /// Where other members last found the node; empty where an earlier release has made the
    /// directory.
    pub internal_address: String,
}

/// Reads which node has the directory `dir`; `None` where no node has ever had it.
pub fn identity(dir: &Path) -> Result<Option<Identity>, StartError> {
    let state = QuorumStateFile::new(&partition_dir(dir)).read()?;
    Ok(state.map(|state| Identity {
        cluster_id: state.cluster_id,
        node: state.node_id,
        name: state.node_name,
        directory: state.directory_id,
        internal_address: state.internal_address,
    }))
}

/// The number of the node that `node.id` names. For a word, that is the number that `dir` remembers
/// for the word, 1,000,000 at first.
pub fn node_number(dir: &Path, text: &str) -> Result<(NodeId, Option<String>), StartError> {
    let text = text.trim();
    if let Ok(number) = text.parse::<i32>() {
        if number < 0 {
            return Err(StartError::Mismatch(format!("node.id {number} must not be negative")));
        }
        return Ok((NodeId(number), None));
    }
    let remembered = QuorumStateFile::new(&partition_dir(dir)).read()?;
    let number = match remembered {
        Some(state) if state.node_name.as_deref() == Some(text) => state.node_id,
        Some(state) => {
            let known = state.node_name.unwrap_or_else(|| state.node_id.to_string());
            let text = format!("{} belongs to node {known}, not to {text}", dir.display());
            return Err(StartError::Mismatch(text));
        }
        None => FIRST_NAMED_NODE,
    };
    Ok((number, Some(text.to_owned())))
}

/// Opens the log and the snapshot, and finds out whether this member is the only voter.
async fn open(
    options: &ControllerOptions,
    dir: &Path,
    quorum: QuorumState,
) -> Result<Opened, StartError> {
    // A node that another member has admitted does not vote before a leader has contacted it.
    let founds = quorum.voted_id == options.node_id;
    let mut log = LogStore::open(dir, quorum, Arc::clone(&options.clock))?;
    let clock = Arc::clone(&options.clock);
    let (mut machine, images) = StateMachine::open(dir, &options.cluster_id, log.clone(), clock)?;
    if log.is_empty() && founds {
        let first = first_entry(raft_id(options.node_id), options);
        log.bootstrap(first).map_err(|source| StartError::Io { path: dir.to_owned(), source })?;
    }
    let members = StorageHelper::new(&mut log, &mut machine).get_membership().await;
    let members = members.map_err(|error| StartError::Raft(error.to_string()))?;
    let members = members.effective();
    let members = StoredMembership::new(*members.log_id(), members.membership().clone());
    let own = (options.node_id, options.rpc_server.directory());
    let alone = is_voter(members.membership(), own, founds) && members.voter_ids().count() == 1;
    Ok(Opened { log, machine, images, members, alone })
}

/// The same, with the metadata of a learner if that is ahead of this member as the only voter.
async fn open_newest(
    options: &ControllerOptions,
    dir: &Path,
    mut quorum: QuorumState,
    peers: &Caller,
) -> Result<Opened, StartError> {
    let opened = open(options, dir, quorum.clone()).await?;
    let Opened { log, members, alone, .. } = &opened;
    if !alone || members.nodes().count() < 2 {
        return Ok(opened);
    }
    if let Some(known) = members.membership().get_node(&raft_id(options.node_id)) {
        // A copy would lead at once the members that follow the original.
        let own = (options.rpc_server.directory(), options.rpc_server.process());
        check_not_copied(peers, own, known).await?;
    }
    let newer = only_voter::newer_metadata(peers, members, log).await?;
    let Some(copy) = newer else { return Ok(opened) };
    log.stop();
    drop(opened);
    adopt_snapshot(dir, &mut quorum, (copy.term, copy.snapshot))?;
    open(options, dir, quorum).await
}

pub(crate) async fn start(options: &ControllerOptions) -> Result<Started, StartError> {
    let dir = partition_dir(&options.dir);
    fs::create_dir_all(&dir).map_err(|source| StartError::Io { path: dir.clone(), source })?;
    // Only the owner may read the credentials. Some file systems have no permissions.
    if let Err(error) = fs::set_permissions(&dir, Permissions::from_mode(0o700)) {
        tracing::warn!(
            dir = %dir.display(),
            %error,
            "failed to restrict the permissions of the metadata directory, so other users may be \
             able to read it"
        );
    }
    let mut quorum = quorum_state(options, &dir)?;
    let (diverged, former) = begin_rebuild(&dir, &mut quorum)?.unzip();
    let former_members = former.iter().flat_map(StoredMembership::nodes);
    let former_members = former_members.map(|(id, it)| (node_of(*id), it.clone())).collect();
    let peers = Caller {
        is_resigning: Arc::default(),
        node: options.node_id,
        peers: options.peers.clone(),
        contacts: Arc::default(),
        relocations: Arc::default(),
        clock: options.clock.clone(),
        metrics: Arc::default(),
    };
    let Opened { log, machine, images, members, alone } =
        Box::pin(open_newest(options, &dir, quorum, &peers)).await?;
    if !alone || members.nodes().count() > 1 {
        log.resign();
    }
    let (id, removed) = (raft_id(options.node_id), machine.removed());
    let directory = options.rpc_server.directory();
    let guard = RollbackGuard::new(directory, witness::load(&dir), diverged.is_some());
    let failed = |why: &dyn std::fmt::Display| StartError::Raft(why.to_string());
    let network = Network::new(peers.clone());
    let raft = Raft::new(id, Arc::new(config()?), network, log.clone(), machine)
        .await
        .map_err(|error| failed(&error))?;
    let _ = peers.metrics.set(raft.metrics());
    // The metrics begin with no members.
    let wait = raft.wait(Some(SETTLE_TIMEOUT));
    let told = wait.metrics(
        |metrics| metrics.membership_config.log_id() == members.log_id(),
        "Raft to load the cluster membership",
    );
    told.await.map_err(|error| failed(&error))?;
    let node = Node {
        id: options.node_id,
        own: own_member(options),
        process: options.rpc_server.process(),
        is_open: options.rpc_server.is_open(),
        clock: options.clock.clone(),
        raft,
        log,
        images,
        peers,
        guard: Mutex::new(guard),
        former_members,
        evidence_file: Arc::default(),
        caught_up: Notify::new(),
        new_generation: Notify::new(),
        handovers: Arc::new(Handovers::new(options.node_id, options.clock.clone())),
        confirmations: Confirmations::default(),
    };
    Ok(Started { node, removed, alone, diverged })
}

fn config() -> Result<Config, StartError> {
    let config = Config {
        cluster_name: "gofka".to_owned(),
        heartbeat_interval: RAFT_INTERVAL_MS,
        election_timeout_min: VOTE_LEASE_MS - 1,
        election_timeout_max: VOTE_LEASE_MS,
        // `election.rs` decides when a member stands for election.
        enable_elect: false,
        // A quorum of one has no other member to hear from, and must not wake up for nothing.
        enable_tick: false,
        // Snapshots are asked for by the bytes written since the last one.
        snapshot_policy: SnapshotPolicy::Never,
        max_in_snapshot_log_to_keep: 0,
        snapshot_max_chunk_size: SNAPSHOT_CHUNK_BYTES,
        ..Config::default()
    };
    config.validate().map_err(|error| StartError::Raft(error.to_string()))
}

/// This node's state on disk. A new node has voted for itself, and leads as the only member.
fn quorum_state(options: &ControllerOptions, dir: &Path) -> Result<QuorumState, StartError> {
    let file = QuorumStateFile::new(dir);
    let directory_id = options.rpc_server.directory();
    if let Some(state) = file.read()? {
        if state.cluster_id != options.cluster_id {
            return Err(StartError::Mismatch(format!(
                "{} belongs to cluster {}, not to {}",
                dir.display(),
                state.cluster_id,
                options.cluster_id
            )));
        }
        if state.node_id != options.node_id {
            return Err(StartError::Mismatch(format!(
                "{} belongs to node {}, not to {}",
                dir.display(),
                state.node_id,
                options.node_id
            )));
        }
        let is_known = !state.directory_id.is_nil();
        if is_known && state.internal_address == options.address {
            return Ok(state);
        }
        let directory_id = if is_known { state.directory_id } else { directory_id };
        let internal_address = options.address.clone();
        let state = QuorumState { directory_id, internal_address, ..state };
        file.write(&state).map_err(|source| StartError::Io { path: dir.to_owned(), source })?;
        return Ok(state);
    }
    let state = QuorumState {
        cluster_id: options.cluster_id.clone(),
        node_id: options.node_id,
        node_name: options.node_name.clone(),
        directory_id,
        internal_address: options.address.clone(),
        leader_epoch: if options.joined { 0 } else { FIRST_TERM },
        voted_id: if options.joined { NodeId::NONE } else { options.node_id },
        leader_known: !options.joined,
        data_version: 1,
    };
    file.write(&state).map_err(|source| StartError::Io { path: dir.to_owned(), source })?;
    Ok(state)
}

fn own_member(options: &ControllerOptions) -> Member {
    let (address, directory) = (options.address.clone(), options.rpc_server.directory());
    Member { address, directory, role: options.role, abstains: false }
}

fn first_entry(id: u64, options: &ControllerOptions) -> Entry {
    // The node announces its address once another node needs it.
    let member = Member { address: String::new(), ..own_member(options) };
    let nodes = BTreeMap::from([(id, member)]);
    let membership = Membership::new(vec![[id].into()], nodes);
    Entry { log_id: log_id(FIRST_TERM, 0), payload: EntryPayload::Membership(membership) }
}

/// Waits until this member leads and has applied all of its log.
pub(crate) async fn lead(raft: &Raft) -> Result<(), StartError> {
    let failed = |what: &dyn std::fmt::Display| StartError::Raft(what.to_string());
    let leads = raft.metrics().borrow().state == ServerState::Leader;
    if !leads {
        raft.trigger().elect().await.map_err(|error| failed(&error))?;
    }
    let wait = raft.wait(Some(SETTLE_TIMEOUT));
    let settled = wait.metrics(
        |metrics| {
            metrics.state == ServerState::Leader
                && metrics.last_applied.map(|id| id.index) == metrics.last_log_index
        },
        "this node to become the leader and apply the whole log",
    );
    settled.await.map(|_| ()).map_err(|error| failed(&error))
}
