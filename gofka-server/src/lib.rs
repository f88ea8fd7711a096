//! The Gofka broker: sockets, Kafka's APIs, and the wiring of all parts.
//!
//! `gofka` is a thin caller of this library. The modules are layered: each imports only those that
//! follow it in `xtask/src/tidy/module_order.rs`.

mod allocator;
pub mod api;
pub mod assembly;
pub mod audit;
pub mod broker;
pub mod cli;
pub mod client_quotas;
pub mod clock;
pub mod cluster;
pub mod coordinator;
mod faults;
pub mod http;
pub mod internal_listener;
pub mod log;
pub mod logging;
pub mod metrics;
pub mod mirror;
pub mod net;
pub mod partition;
mod platform;
mod quorum_runtime;
pub mod registry;
pub mod replication;
#[cfg(feature = "commands")]
mod restore;
pub mod security;
pub mod share;
pub mod tasks;
pub mod telemetry;
pub mod tiered;
pub mod trace;
pub mod transport;
mod wire;
