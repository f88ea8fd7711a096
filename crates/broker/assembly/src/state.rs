//! The state that all request handlers share: the parts of a running broker.
//!
//! `open.rs` starts these parts. They are stopped in the opposite order.

use std::cmp::Reverse;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock, Weak};

use futures_util::future::BoxFuture;
use gofka_cluster::balancer::Balancer;
use gofka_cluster::catch_up::CatchUp;
use gofka_cluster::lifecycle::Lifecycle;
use gofka_cluster::log_comparison::LogCollector;
use gofka_cluster::readiness::Readiness;
use gofka_cluster::trust_keeper::TrustKeeper;
use gofka_config::ServerConfig;
use gofka_coordinators::coordinator::{GroupCoordinator, TransactionCoordinator};
use gofka_coordinators::share::Shares;
use gofka_core::ids::NodeId;
use gofka_core::security::RouteAccess;
use gofka_node::audit::Audit;
use gofka_node::client_quotas::ClientQuotas;
use gofka_node::clock::Clock;
use gofka_node::logging::Logging;
use gofka_node::metrics::Metrics;
use gofka_node::security::plain_clients::PlainClients;
use gofka_node::telemetry::Telemetry;
use gofka_node::trace::Trace;
use gofka_node::transport::{ClientSockets, LogLimiter};
use gofka_raft::Controller;
use gofka_replicas::partition::{FetchSessionTable, Partitions, ProducerIds};
use gofka_replicas::replication::{Links, Replication};
use gofka_services::mirror::Mirrors;
use gofka_services::registry::Schemas;
use gofka_services::tiered::Tiering;
use gofka_storage::{LogDirs, PendingIo};
use tokio_util::sync::CancellationToken;

use super::RunError;

/// The ports of a node other than its Kafka listeners.
pub trait OtherPorts: Send + Sync {
    /// Who can use each route without credentials.
    fn routes(&self) -> Vec<RouteAccess>;

    /// Settings that protect less than they seem to.
    fn warnings(&self) -> Vec<String>;
}

/// All parts of one running broker.
#[derive(Debug)]
pub struct Broker {
    /// The settings of the process.
    pub config: Arc<ServerConfig>,
    /// The process's clocks.
    pub clock: Clock,
    /// Every metric family.
    pub metrics: Arc<Metrics>,
    /// The log levels.
    pub logging: Logging,
    /// This node.
    pub node: NodeId,
    /// The metadata quorum.
    pub controller: Controller,
    /// The partitions held here.
    pub partitions: Partitions,
    /// The groups coordinated here.
    pub groups: GroupCoordinator,
    /// The transactions coordinated here.
    pub transactions: TransactionCoordinator,
    /// What share groups read here, and the share coordinator.
    pub shares: Shares,
    /// The schema registry.
    pub schemas: Schemas,
    /// This broker's registration.
    pub lifecycle: Lifecycle,
    /// Whether its replicas have caught up since it started.
    pub readiness: Readiness,
    /// Follows the partitions that other brokers lead.
    pub replication: Replication,
    /// Uploads to the object store, and backups.
    pub tiering: Tiering,
    /// Copies the topics of other clusters.
    pub mirrors: Mirrors,
    /// Plans and starts the moves that balance the cluster.
    pub balancer: Arc<Balancer>,
    /// Fetches the latest metadata for a producer that knows a new leader first.
    pub catch_up: CatchUp,
    /// Connections to other brokers.
    pub links: Arc<dyn Links>,
    /// Incremental fetch sessions.
    pub fetch_sessions: FetchSessionTable,
    /// The fetch sessions of followers.
    pub follower_sessions: FetchSessionTable,
    /// Producer ids to give out.
    pub producer_ids: ProducerIds,
    /// Client quotas.
    pub client_quotas: ClientQuotas,
    /// The metrics that clients push.
    pub telemetry: Telemetry,
    /// Its slowest requests, and its last hour.
    pub trace: Trace,
    /// Warnings about requests that cannot be fulfilled.
    pub hints: LogLimiter,
    /// The audit log and its counters.
    pub audit: Audit,
    /// This node's keys and certificates.
    pub trust: TrustKeeper,
    /// Where programs on this machine reach the listener for users, once it is open.
    pub tls_address: OnceLock<String>,
    /// Set before clients are served.
    pub other_ports: OnceLock<Weak<dyn OtherPorts>>,
    /// Set before clients are served, if this node has fault injection.
    pub faults: OnceLock<gofka_faults::NodeFaults>,
    /// The remote clients that use neither authentication nor TLS.
    pub plain_clients: PlainClients,
    /// The connections of clients.
    pub client_sockets: ClientSockets,
    /// Set while threads that serve requests wait for a disk. They may hold any lock of a log, of
    /// the log directories or of a coordinator.
    pub is_blocked: AtomicBool,
    /// Cancelled at shutdown; waiting requests then respond with what they have.
    pub stopping: CancellationToken,
    /// The lock on the metadata directory, if that is not one of the log directories.
    pub(crate) raft_lock: Option<LogDirs>,
}

impl Broker {
    /// The unfinished operations of each log directory and of the metadata directory. A directory
    /// that is both is listed once, with its worse state.
    pub fn disks(&self) -> Vec<&Arc<PendingIo>> {
        let logs = self.partitions.dirs().pending_io().iter();
        let mut disks: Vec<_> = logs.chain([self.controller.pending_io()]).collect();
        disks.sort_by_cached_key(|disk| (disk.dir(), Reverse((disk.is_stalled(), disk.wait()))));
        disks.dedup_by_key(|disk| disk.dir());
        disks
    }

    /// Compares the logs of partitions that have no leader.
    pub fn log_collector(&self) -> LogCollector {
        let (controller, partitions) = (self.controller.clone(), self.partitions.clone());
        let (links, fixed) = (self.links.clone(), self.config.fixed.clone());
        LogCollector { controller, partitions, links, fixed, clock: self.clock }
    }

    /// Stops the mirrors and the coordinators. To be called while responses can still be sent.
    pub fn stop_coordinating(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            tokio::join!(
                self.mirrors.stop(),
                self.transactions.stop(),
                self.groups.stop(),
                self.shares.stop(),
                self.schemas.leader.stop()
            );
        })
    }

    /// Flushes and closes everything else, after [`Broker::stop_coordinating`].
    pub fn close(&self) -> BoxFuture<'_, Result<(), RunError>> {
        Box::pin(async move {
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
        })
    }
}
