//! The schema registry at run time. `gofka-registry` decides, and `http/registry.rs` is its HTTP
//! side.
//!
//! The leader of `_schemas` holds the state and serves every query (`leader.rs`). Other nodes
//! forward to that leader (`router.rs`), so no response comes from an outdated replica.

mod leader;
mod messages;
mod router;
mod validation;

use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};

use gofka_config::ServerConfig;
use gofka_coordinators::coordinator::{CoordinatorOptions, SchemaCoordinator};
use gofka_raft::MetadataImage;
use gofka_replicas::replication::Links;
pub use leader::Leader;
pub(crate) use messages::Revision;
pub use messages::{Client, Reply};
pub use router::Router;
pub use validation::Validator;

/// The parts of the registry on one broker.
#[derive(Debug)]
pub struct Schemas {
    /// Answers while this broker leads `_schemas`.
    pub leader: Arc<Leader>,
    /// Sends questions to the leader.
    pub router: Router,
    /// Applies `schema.validation`.
    pub validator: Validator,
    /// The address and the path at which this node serves the registry over HTTP, if it does.
    pub served_at: OnceLock<(SocketAddr, &'static str)>,
}

impl Schemas {
    /// Starts to follow the metadata. Nothing is loaded unless this broker leads `_schemas`.
    pub fn start(
        options: CoordinatorOptions,
        config: Arc<ServerConfig>,
        links: Arc<dyn Links>,
        image: &Arc<MetadataImage>,
    ) -> Self {
        let (controller, clock) = (options.controller.clone(), options.clock);
        let coordinator = SchemaCoordinator::start(options, (), image);
        let leader = Arc::new(Leader::new(coordinator, controller.clone(), config, clock));
        let router = Router::new(controller, links, Some(leader.clone()));
        let validator = Validator::new(router.clone(), clock);
        Self { leader, validator, router, served_at: OnceLock::new() }
    }
}
