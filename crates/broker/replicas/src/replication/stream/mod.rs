//! Replication streams: a leader sends appends to its in-sync followers as they happen (ADR 27).
//!
//! Each fetcher has one stream, on a connection of its own. The fetcher passes partitions that have
//! caught up through `handover.rs` to `receiver.rs`, which subscribes to them. At the leader,
//! `sender.rs` runs the connection, and `subscribed.rs` keeps its partitions. The rules for one
//! partition are in `gofka_core::replica`.

mod handover;
mod messages;
mod pieces;
mod receiver;
#[cfg(test)]
mod receiver_tests;
mod sender;
mod subscribed;
#[cfg(test)]
mod tests;
mod window_size;

pub(super) use handover::Handover;
pub use messages::Opening;
pub(super) use receiver::follow;
pub use sender::lead;
pub use window_size::WindowSize;
