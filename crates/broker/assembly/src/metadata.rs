//! The first step of a start: joins the cluster, locks the directories and starts the controller.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use gofka_cluster::internal::Calls;
use gofka_cluster::trust_keeper::TrustKeeper;
use gofka_config::ServerConfig;
use gofka_core::config::broker_setting;
use gofka_core::ids::NodeId;
use gofka_core::user_messages;
use gofka_node::log;
use gofka_raft::{Controller, ControllerOptions, StartError};
use gofka_storage::{DirOptions, LogDirs};

use super::common::Common;
use super::internal_port::InternalPort;
use super::join::{self, JoiningNode, Membership};
use super::{RunError, initial_users, limits, recovery_threads, systemd};

/// A node that is the only member of its cluster starts within less.
const ALONE_START_TIMEOUT: Duration = Duration::from_secs(3);

/// The locked directories, and the controller.
pub struct Metadata {
    pub node: NodeId,
    pub dirs: Arc<LogDirs>,
    /// The lock on the metadata directory, where that is not one of the log directories.
    pub(crate) raft_lock: Option<LogDirs>,
    pub controller: Controller,
    /// Connections to other members.
    pub calls: Calls,
    pub trust: TrustKeeper,
}

impl Metadata {
    /// Locks the directories of `log_dirs` and starts the controller. Directories of another node
    /// stay as they are.
    pub fn open<'a>(
        common: &'a Common,
        log_dirs: &'a [PathBuf],
        port: &'a InternalPort,
    ) -> BoxFuture<'a, Result<Self, RunError>> {
        Box::pin(async move {
            tokio::select! {
                opened = Box::pin(Self::join_and_start(common, log_dirs, port)) => opened,
                never = systemd::report_wait_for_peers(&port.served.rpc_server) => match never {},
            }
        })
    }

    async fn join_and_start(
        common: &Common,
        log_dirs: &[PathBuf],
        port: &InternalPort,
    ) -> Result<Self, RunError> {
        let config = &common.config;
        let joining = JoiningNode {
            config,
            clock: common.clock,
            calls: &port.calls,
            rpc_server: &port.served.rpc_server,
            address: &port.address,
        };
        joining.rpc_server.set_joining(true);
        let Membership { node, node_name, cluster_id, joined, doubt } =
            Box::pin(joining.find_membership()).await?;
        joining.rpc_server.set_joining(false);
        let (dirs, raft_lock) = lock_dirs(config, log_dirs, node, cluster_id)?;
        let clock = common.clock;
        let starting = Controller::start(ControllerOptions {
            dir: config.raft_dir.clone(),
            node_id: node,
            node_name,
            cluster_id: dirs.cluster_id().to_owned(),
            fixed: config.fixed.clone(),
            clock: Arc::new(move || clock.now()),
            new_id: Arc::new(gofka_storage::new_id),
            // Connections that carry nothing else show at once which answers have arrived.
            peers: Arc::new(common.quorum.peers(port.calls.apart())),
            rpc_server: port.served.rpc_server.clone(),
            address: port.address.to_string(),
            role: join::role(config.role),
            joined,
            seeds: config.peers.iter().map(ToString::to_string).collect(),
        });
        let controller = tokio::select! {
            started = Box::pin(started(common.quorum.within(starting), doubt)) => started?,
            refused = Box::pin(joining.regain_certificate()) => return Err(refused),
        };
        let calls = port.calls.clone();
        let _ = port.served.controller.set(controller.clone());
        let (shown, config) = (port.certificate.clone(), config.clone());
        let trust = TrustKeeper::start(controller.clone(), calls.clone(), shown, config, clock);
        if let Some(setting) = common.config.tls_between_nodes {
            Box::pin(trust.insist_on_tls(setting)).await;
        }
        if let Some(image) = &common.config.kafka_image {
            Box::pin(initial_users::create(&image.users, &controller, &trust)).await;
        }
        Ok(Self { node, dirs: Arc::new(dirs), raft_lock, controller, calls, trust })
    }
}

/// The log directories, and the metadata directory where that is none of them.
fn lock_dirs(
    config: &ServerConfig,
    log_dirs: &[PathBuf],
    node: NodeId,
    cluster_id: Option<String>,
) -> Result<(LogDirs, Option<LogDirs>), RunError> {
    let mut dir_options = DirOptions {
        node_id: node,
        cluster_id,
        max_open_files: limits::open_files_for_logs(),
        recovery_threads: recovery_threads::count(config, log_dirs),
        min_free_bytes: u64::try_from(config.integer(broker_setting::LOG_DIR_MIN_FREE_BYTES))
            .unwrap_or(0),
    };
    let own_raft_dir = !log_dirs.contains(&config.raft_dir);
    let made = own_raft_dir && !config.raft_dir.exists();
    if made {
        // Before the log directories: if this fails, they stay as they are.
        std::fs::create_dir_all(&config.raft_dir)
            .map_err(|error| unusable_raft_dir(&config.raft_dir, &error))?;
    }
    let dirs = LogDirs::open(log_dirs, &dir_options).map_err(|error| {
        if made && let Err(error) = std::fs::remove_dir(&config.raft_dir) {
            log::debug!(%error, "could not remove the empty metadata directory");
        }
        RunError::new(error)
    })?;
    dir_options.cluster_id = Some(dirs.cluster_id().to_owned());
    let raft_lock = if own_raft_dir {
        let dir = std::slice::from_ref(&config.raft_dir);
        Some(LogDirs::open(dir, &dir_options).map_err(RunError::new)?)
    } else {
        None
    };
    Ok((dirs, raft_lock))
}

/// The started controller. A node with a `doubt` must not be the only member of its cluster.
async fn started(
    starting: impl Future<Output = Result<Controller, StartError>>,
    doubt: Option<String>,
) -> Result<Controller, RunError> {
    let Some(why) = doubt else { return starting.await.map_err(RunError::new) };
    tokio::pin!(starting);
    // A node with other members may wait for them, and a person has to know the doubt by then.
    let in_time = tokio::time::timeout(ALONE_START_TIMEOUT, &mut starting).await;
    let go_on = || {
        log::warn!(
            "{why}. Check whether that node has lost its disk. This node is waiting for the other \
             members of its own cluster"
        );
    };
    let is_late = in_time.is_err();
    if is_late {
        go_on();
    }
    let controller = match in_time {
        Ok(controller) => controller,
        Err(_) => starting.await,
    };
    let controller = controller.map_err(RunError::new)?;
    if controller.is_alone() {
        controller.shutdown().await;
        return Err(RunError::new(format!(
            "{why}: to join that node's cluster, start this node with empty directories"
        )));
    }
    if !is_late {
        go_on();
    }
    Ok(controller)
}

fn unusable_raft_dir(dir: &Path, error: &std::io::Error) -> RunError {
    let (dir, why) = (dir.display(), user_messages::plain(error));
    RunError::new(format!("metadata directory {dir} cannot be used: {why}"))
}
