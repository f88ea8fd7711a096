//! The settings, clock, metrics and object store that all parts of a node share.

use std::sync::Arc;

use gofka_config::ServerConfig;
use gofka_node::clock::Clock;
use gofka_node::logging::Logging;
use gofka_node::metrics::Metrics;
use gofka_node::quorum_runtime::QuorumRuntime;
use gofka_replicas::partition::RemoteStore;
use gofka_services::tiered;
use gofka_storage::RestoreTarget;

use super::RunError;

/// What every part of a node gets.
#[derive(Clone, Debug)]
pub struct Common {
    pub config: Arc<ServerConfig>,
    pub clock: Clock,
    pub metrics: Arc<Metrics>,
    pub logging: Logging,
    pub quorum: QuorumRuntime,
    pub(super) store: RemoteStore,
    pub(super) store_connection: Arc<tiered::Connection>,
}

impl Common {
    pub fn new(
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
