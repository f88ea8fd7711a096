//! The Gofka broker: sockets, Kafka's APIs, and the wiring of all parts.
//!
//! `gofka` is a thin caller of this library. The modules are layered: each imports only those that
//! follow it in `xtask/src/tidy/module_order.rs`.

mod allocator;
pub mod broker;
pub mod cli;
mod faults;
pub mod http;
#[cfg(feature = "commands")]
mod restore;
