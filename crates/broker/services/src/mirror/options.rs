//! What the mirrors need of their broker.

use std::sync::Arc;

use gofka_config::ServerConfig;
use gofka_coordinators::coordinator::{GroupCoordinator, ShareCoordinator};
use gofka_node::clock::Clock;
use gofka_raft::Controller;
use gofka_replicas::partition::Partitions;
use gofka_replicas::replication::Links;

use crate::registry::Router;

/// The parts of a broker.
#[derive(Debug)]
pub struct MirrorOptions {
    /// The settings of the process.
    pub config: Arc<ServerConfig>,
    /// Stores the mirrors.
    pub controller: Controller,
    /// The partitions held here.
    pub partitions: Partitions,
    /// Stores the copied offsets.
    pub groups: GroupCoordinator,
    /// The schema registry of this cluster.
    pub registry: Router,
    /// Has the start offsets of queues.
    pub shares: ShareCoordinator,
    /// Connections to other brokers.
    pub links: Arc<dyn Links>,
    /// The process's clocks.
    pub clock: Clock,
}
