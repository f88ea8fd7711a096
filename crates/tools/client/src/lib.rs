//! An async Kafka client for Gofka's own use, which works with any Kafka-compatible cluster.
//!
//! A [`Connection`] talks to one broker. A [`Client`] routes requests to leaders, coordinators and
//! the controller, and retries them while those move. [`blocking`] wraps both for plain threads.

mod authentication;
pub mod blocking;
mod client;
mod clock;
mod config;
mod connection;
mod error;
pub mod explanations;
pub mod fetch;
mod leaders;
mod lookups;
mod names;
pub mod produce;
mod retry;
#[cfg(test)]
mod tests;

pub use authentication::{Credentials, Mechanism, random_text};
pub use client::{CHANGE_MS, Client, Target};
pub use config::{Config, Stream, Tls, TlsHandshake};
pub use connection::{Connection, dial};
pub use error::Error;
pub use names::{Offsets, PartitionName, address, group_id, name_of, text, topic};
