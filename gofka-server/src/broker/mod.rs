//! Starts and stops a node: a broker, a controller, or both.
//!
//! `run.rs` is the entry point, `start.rs` has the order of the steps, and `assemble.rs` creates
//! the parts that [`crate::state::Broker`] holds.

mod assemble;
mod cluster_id;
#[cfg(feature = "commands")]
mod console;
mod dynamic_settings;
mod endpoints;
mod fault_injection;
mod health;
mod initial_users;
mod join;
pub(crate) mod limits;
mod options;
mod other_cluster;
mod panics;
mod recovery_threads;
mod registration;
mod remote_metrics;
mod run;
mod sampler;
mod side_servers;
mod start;
mod state_metrics;
mod stop_signal;
mod systemd;
mod tls_listener;

pub use run::run;

/// Why a node cannot run, as one line for the operator.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct RunError(String);

impl RunError {
    fn new(why: impl std::fmt::Display) -> Self {
        Self(why.to_string())
    }
}

#[cfg(test)]
mod cluster_tests;
#[cfg(test)]
mod tests;
