//! The table of Kafka's APIs, and their handlers: one file each, in directories by area.
//! `gofka-requests` says how a handler works, and has those that write and read records.
//!
//! To add an API, write a file with `API` and `handle`, and add one line to `table.rs`.
//! `net/reader.rs` calls the handlers on the connection's own task.

// The table awaits every handler, including those that respond immediately.
#![allow(clippy::unused_async)]

pub mod cluster;
pub mod common;
pub mod configs;
pub mod groups;
pub mod old_versions;
pub mod security;
pub mod shares;
#[cfg(test)]
mod support;
mod table;
pub mod topics;
pub mod transactions;
#[cfg(test)]
mod version_tests;

pub use table::{TABLE, find};
