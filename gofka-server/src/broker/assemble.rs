//! Assembles a node behind its sockets: opens metadata, partitions, replication and coordinators in
//! this order, and closes them in the opposite one.
//!
//! Called by `start.rs`, and by tests and benchmarks, which have no sockets.

use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use gofka_core::config::{Setting, broker_setting};
use gofka_core::ids::{BrokerEpoch, NodeId};
use gofka_core::user_messages;
use gofka_raft::image::trust::Encryption;
use gofka_raft::{
    Admission, Controller, ControllerOptions, Endpoint, Identity, MetadataImage, RpcServer,
    StartError,
};
use gofka_storage::{DirOptions, LogDirs, RestoreTarget};
use tokio_util::sync::CancellationToken;

use super::join::{self, JoiningNode, Membership};
use super::{
    RunError, cluster_id, initial_users, limits, options, recovery_threads, registration, systemd,
};
use crate::audit::Audit;
use crate::client_quotas::ClientQuotas;
use crate::clock::Clock;
use crate::cluster::balancer::Balancer;
use crate::cluster::catch_up::CatchUp;
use crate::cluster::internal::{Calls, ClusterSecret};
use crate::cluster::lifecycle::Lifecycle;
use crate::cluster::links::ClusterLinks;
use crate::cluster::readiness::Readiness;
use crate::cluster::trust_keeper::TrustKeeper;
use crate::config::{Address, ServerConfig};
use crate::coordinator::{
    CoordinatorOptions, GroupCoordinator, ShareCoordinator, TransactionCoordinator, Watch,
};
use crate::internal_listener::Served;
use crate::logging::Logging;
use crate::metrics::Metrics;
use crate::mirror::{MirrorOptions, Mirrors};
use crate::partition::{
    FetchSessionTable, Partitions, PartitionsOptions, ProducerIds, RemoteStore,
};
use crate::quorum_runtime::QuorumRuntime;
use crate::registry::Schemas;
use crate::replication::{Links, Replication, ReplicationOptions};
use crate::security::plain_clients::PlainClients;
use crate::security::trust::keyring::Keyring;
use crate::security::trust::server_certificate::ServerCertificate;
use crate::share::Shares;
use crate::state::Broker;
use crate::telemetry::Telemetry;
use crate::tiered::{self, Tiering, TieringOptions};
use crate::trace::Trace;
use crate::transport::LogLimiter;

/// A node that is the only member of its cluster starts within less.
const ALONE_START_TIMEOUT: Duration = Duration::from_secs(3);

/// What every part of a node gets.
#[derive(Clone, Debug)]
pub(super) struct Common {
    pub(super) config: Arc<ServerConfig>,
    pub(super) clock: Clock,
    pub(super) metrics: Arc<Metrics>,
    pub(super) logging: Logging,
    pub(super) quorum: QuorumRuntime,
    store: RemoteStore,
    store_connection: Arc<tiered::Connection>,
}

impl Common {
    pub(super) fn new(
        config: ServerConfig,
        logging: Logging,
        quorum: QuorumRuntime,
    ) -> Result<Self, RunError> {
        let dirs = config.log_dirs.iter().chain([&config.raft_dir]);
        RestoreTarget::check_finished(dirs).map_err(RunError::new)?;
        let clock = Clock::start();
        let (store, store_connection) = tiered::open_store(&config, clock).map_err(RunError)?;
        Ok(Self {
            config: Arc::new(config),
            clock,
            metrics: Arc::new(Metrics::new()),
            logging,
            quorum,
            store,
            store_connection,
        })
    }
}

/// The internal port: other members of the cluster call this node here, and this node calls them.
#[derive(Clone, Debug)]
pub(super) struct InternalPort {
    pub(super) calls: Calls,
    pub(super) served: Served,
    /// What the node shows at its other ports, which may come from the same keys.
    pub(super) certificate: ServerCertificate,
    /// Where the internal listener is bound.
    pub(super) address: Address,
}

impl InternalPort {
    /// The port of the node that `config` describes, bound to `address`.
    pub(super) fn new(config: &ServerConfig, address: Address) -> Result<Self, RunError> {
        let known = gofka_raft::identity(&config.raft_dir).map_err(RunError::new)?;
        let directory = known.as_ref().map(|known| known.directory).filter(|id| !id.is_nil());
        let keyring = Keyring::open(&config.raft_dir, known.is_some()).map_err(RunError::new)?;
        check_first_link(config, &keyring)?;
        let admission =
            known.map(|Identity { cluster_id, node, .. }| Admission { cluster_id, node });
        let directory = directory.unwrap_or_else(gofka_storage::new_id);
        let secret = ClusterSecret::new(&config.text(broker_setting::CLUSTER_SECRET))
            .with_previous(&config.text(broker_setting::CLUSTER_SECRET_PREVIOUS));
        let is_open = secret.admits_all() && address.port != 0 && !address.is_loopback();
        let rpc_server = RpcServer::new(directory).with_place(admission).with_openness(is_open);
        let calls =
            Calls::new(secret).with_keyring(keyring.clone()).with_members(rpc_server.clone());
        let certificate = ServerCertificate::open(keyring.clone(), config).map_err(RunError)?;
        Ok(Self { calls, served: Served::new(rpc_server, keyring), certificate, address })
    }

    /// The port of a node that no other node can reach.
    pub(super) fn closed(config: &ServerConfig) -> Result<Self, RunError> {
        Self::new(config, Address { host: None, port: 0 })
    }
}

/// Until a node has its certificate, only the secret or a token keeps strangers from joining, which
/// a setting for TLS between nodes promises.
fn check_first_link(config: &ServerConfig, keyring: &Keyring) -> Result<(), RunError> {
    let is_set = |setting: Setting<String>| !config.text(setting).is_empty();
    let is_guarded = keyring.encryption() == Encryption::Required
        || config.raft.address.is_loopback()
        || [
            broker_setting::CLUSTER_SECRET,
            broker_setting::CLUSTER_TOKEN,
            broker_setting::CLUSTER_TOKEN_FILE,
        ]
        .into_iter()
        .any(is_set);
    match config.tls_between_nodes {
        Some(setting) if !is_guarded => Err(RunError(format!(
            "{setting} requires nodes to authenticate each other, but cluster.secret is not set. \
             Set the same cluster.secret on all nodes, so that they can obtain certificates from \
             the cluster"
        ))),
        _ => Ok(()),
    }
}

/// The locked directories, and the controller.
pub(super) struct Metadata {
    pub(super) node: NodeId,
    pub(super) dirs: Arc<LogDirs>,
    /// The lock on the metadata directory, where that is not one of the log directories.
    pub(super) raft_lock: Option<LogDirs>,
    pub(super) controller: Controller,
    /// Connections to other members.
    pub(super) calls: Calls,
    pub(super) trust: TrustKeeper,
}

impl Metadata {
    /// Locks the directories of `log_dirs` and starts the controller. Directories of another node
    /// stay as they are.
    pub(super) async fn open(
        common: &Common,
        log_dirs: &[PathBuf],
        port: &InternalPort,
    ) -> Result<Self, RunError> {
        tokio::select! {
            opened = Box::pin(Self::join_and_start(common, log_dirs, port)) => opened,
            never = systemd::report_wait_for_peers(&port.served.rpc_server) => match never {},
        }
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
            tracing::debug!(%error, "could not remove the empty metadata directory");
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
        tracing::warn!(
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

/// Registers the broker and opens its logs, on the metadata that is returned.
async fn register_and_open(
    common: &Common,
    controller: &Controller,
    dirs: &Arc<LogDirs>,
    endpoints: Vec<Endpoint>,
) -> Result<(BrokerEpoch, Arc<MetadataImage>, Partitions), RunError> {
    let register = || registration::register(&common.config, controller, dirs, endpoints.clone());
    let mut epoch = register().await?;
    cluster_id::store(&common.config, controller).await;
    let image = controller.image();
    let partitions = open_partitions(common, controller, dirs.clone(), &image).await?;
    if dirs.has_lost_synced_records() && image.compares_logs() {
        // The first registration may have claimed a clean shutdown. This one does not.
        epoch = register().await?;
    }
    Ok((epoch, image, partitions))
}

async fn open_partitions(
    Common { config, clock, metrics, store, .. }: &Common,
    controller: &Controller,
    dirs: Arc<LogDirs>,
    image: &Arc<MetadataImage>,
) -> Result<Partitions, RunError> {
    let node = controller.node();
    let options = PartitionsOptions {
        node,
        dirs,
        fixed: config.fixed.clone(),
        settings: options::partitions(&image.broker_layers(node, &config.fixed)),
        clock: *clock,
        metrics: metrics.clone(),
        removed: controller.removed_topics(),
        has_rebuilt_metadata: controller.has_rebuilt(),
        remote: Some(store.clone()),
    };
    let partitions = Partitions::start(options, image.clone()).await.map_err(RunError::new)?;
    controller.finish_rebuild().map_err(RunError::new)?;
    partitions.follow(controller.subscribe());
    Ok(partitions)
}

fn start_replication(
    Common { config, clock, metrics, quorum, .. }: &Common,
    epoch: BrokerEpoch,
    partitions: &Partitions,
    links: Arc<dyn Links>,
) -> Replication {
    let options = ReplicationOptions {
        node: partitions.node(),
        epoch,
        settings: options::replication(config),
        partitions: partitions.clone(),
        links,
        streamed_bytes: metrics.streamed_bytes.clone(),
        clock: *clock,
    };
    Replication::start(quorum, options)
}

fn start_tiering(
    Common { config, clock, store, store_connection, .. }: &Common,
    options: &CoordinatorOptions,
    transactions: &TransactionCoordinator,
    links: Arc<dyn Links>,
) -> Tiering {
    Tiering::start(TieringOptions {
        config: config.clone(),
        store: store.clone(),
        connection: store_connection.clone(),
        controller: options.controller.clone(),
        partitions: options.partitions.clone(),
        transactions: transactions.clone(),
        links,
        clock: *clock,
    })
}

fn start_mirrors(
    common: &Common,
    options: &CoordinatorOptions,
    groups: &GroupCoordinator,
    links: Arc<dyn Links>,
) -> Mirrors {
    Mirrors::start(MirrorOptions {
        config: common.config.clone(),
        controller: options.controller.clone(),
        partitions: options.partitions.clone(),
        groups: groups.clone(),
        links,
        clock: common.clock,
    })
}

fn coordinators(
    options: CoordinatorOptions,
    links: Arc<dyn Links>,
    image: &Arc<MetadataImage>,
) -> (GroupCoordinator, TransactionCoordinator, Shares) {
    let keeper = ShareCoordinator::start_with(options.clone(), links.clone(), image);
    let shares = Shares::new(options.clone(), keeper, links.clone());
    let watch = Watch::new(&options, shares.coordinator().clone());
    let groups = GroupCoordinator::start(options.clone(), watch, image);
    let transactions = TransactionCoordinator::start_beside(groups.clone(), options, links, image);
    (groups, transactions, shares)
}

impl Broker {
    /// A broker that no socket leads to, for tests and benchmarks, which call its handlers.
    /// [`Broker::stop_coordinating`] and [`Broker::close`] end it.
    pub async fn without_sockets(config: ServerConfig) -> Result<Arc<Self>, RunError> {
        let common = Common::new(config, Logging::silent("info"), QuorumRuntime::current())?;
        let config = common.config.clone();
        let port = InternalPort::closed(&config)?;
        let metadata = Metadata::open(&common, &config.log_dirs, &port).await?;
        Self::open(common, metadata, Vec::new(), || Ok(())).await
    }

    /// Registers the broker, and loads its partitions and its groups. `listen` is called before the
    /// broker may lead partitions: from then on, other brokers send clients here.
    pub(super) async fn open(
        common: Common,
        metadata: Metadata,
        endpoints: Vec<Endpoint>,
        listen: impl FnOnce() -> Result<(), RunError>,
    ) -> Result<Arc<Self>, RunError> {
        let Common { config, clock, metrics, logging, .. } = common.clone();
        let Metadata { node, dirs, raft_lock, controller, calls, trust } = metadata;
        let (epoch, image, partitions) =
            Box::pin(register_and_open(&common, &controller, &dirs, endpoints)).await?;
        let links = Arc::new(ClusterLinks { controller: controller.clone(), calls, epoch });
        let replication = start_replication(&common, epoch, &partitions, links.clone());
        listen()?;
        let lifecycle = Lifecycle::serve(controller.clone(), epoch, partitions.clone());
        let options = CoordinatorOptions {
            node,
            fixed: config.fixed.clone(),
            partitions: partitions.clone(),
            controller: controller.clone(),
            clock,
            metrics: metrics.clone(),
        };
        let schemas = Schemas::start(options.clone(), config.clone(), links.clone(), &image);
        let (groups, transactions, shares) = coordinators(options.clone(), links.clone(), &image);
        let slots = partitions.settings().fetch_session_slots;
        let telemetry_bytes = config.integer(broker_setting::TELEMETRY_MAX_BYTES) as usize;
        let announces = config.is_on(broker_setting::TELEMETRY_ALWAYS_ANNOUNCE);
        partitions.outrun(&controller).await;
        let broker = Arc::new(Self {
            balancer: Arc::new(Balancer::new(&options, links.clone())),
            tiering: start_tiering(&common, &options, &transactions, links.clone()),
            mirrors: start_mirrors(&common, &options, &groups, links.clone()),
            catch_up: CatchUp::default(),
            client_quotas: ClientQuotas::new(&config, &image.quotas),
            telemetry: Telemetry::new(telemetry_bytes, announces),
            producer_ids: ProducerIds::new(controller.clone(), node),
            audit: Audit::new(metrics.clone()),
            config,
            clock,
            metrics,
            logging,
            node,
            controller,
            partitions,
            groups,
            transactions,
            shares,
            schemas,
            lifecycle,
            readiness: Readiness::begin(clock.now().monotonic),
            replication,
            links,
            fetch_sessions: FetchSessionTable::new(slots),
            follower_sessions: FetchSessionTable::new(slots),
            trace: Trace::default(),
            hints: LogLimiter::default(),
            trust,
            tls_address: OnceLock::new(),
            faults: OnceLock::new(),
            plain_clients: PlainClients::default(),
            stopping: CancellationToken::new(),
            raft_lock,
        });
        broker.lifecycle.collect_logs(broker.log_collector());
        broker.lifecycle.balance(broker.balancer.clone());
        Ok(broker)
    }

    /// Stops the mirrors and the coordinators. To be called while responses can still be sent.
    pub async fn stop_coordinating(&self) {
        tokio::join!(
            self.mirrors.stop(),
            self.transactions.stop(),
            self.groups.stop(),
            self.shares.stop(),
            self.schemas.leader.stop()
        );
    }

    /// Flushes and closes everything else, after [`Broker::stop_coordinating`].
    pub async fn close(&self) -> Result<(), RunError> {
        self.lifecycle.stop().await;
        self.tiering.stop().await;
        self.replication.stop().await;
        let closed = self.partitions.stop().await;
        self.trust.stop().await;
        self.controller.shutdown().await;
        if let Some(lock) = &self.raft_lock {
            lock.close(|_| None).map_err(RunError::new)?;
        }
        closed.map_err(RunError::new)
    }
}
