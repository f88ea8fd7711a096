//! Starts and stops a node: a broker, a controller, or both.
//!
//! `run.rs` is the entry point, and `start.rs` has the order of the steps.

#[cfg(feature = "commands")]
mod console;
mod dynamic_settings;
mod endpoints;
mod fault_injection;
mod health;
mod options;
mod other_ports;
mod panics;
mod published_port;
mod remote_metrics;
mod run;
mod sampler;
mod side_servers;
mod start;
mod state_metrics;
mod stop_signal;
mod tls_listener;
mod watchdog;

pub use run::run;

#[cfg(test)]
mod cluster_tests;
#[cfg(test)]
mod tests;
