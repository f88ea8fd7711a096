//! Assembles a node behind its sockets, and holds its parts in [`Broker`].
//!
//! The server calls [`Metadata::open`] and then [`open_broker`]. Tests and benchmarks call
//! [`broker_without_sockets`].

mod cluster_id;
mod common;
pub mod endpoint_names;
mod error;
mod initial_users;
mod internal_port;
mod join;
pub mod limits;
mod metadata;
mod missing_dirs;
mod open;
mod options;
pub mod other_cluster;
mod recovery_threads;
mod registration;
mod state;
pub mod systemd;

pub use self::common::Common;
pub use self::error::RunError;
pub use self::internal_port::InternalPort;
pub use self::internal_port::{Served, TunnelServer};
pub use self::metadata::Metadata;
pub use self::open::open_broker;
pub use self::open::{broker_for_tests, broker_without_sockets};
pub use self::registration::{REST_FEATURE, SUPPORTED_FEATURES};
pub use self::state::{Broker, OtherPorts};

#[cfg(test)]
mod group_tests;
#[cfg(test)]
mod transaction_tests;
