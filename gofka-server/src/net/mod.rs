//! Sockets: listeners, connections, frames, limits, and the check of every body before it is
//! decoded.
//!
//! `broker/` binds the listeners before it changes anything, starts them when it is ready, and
//! stops them first. A connection is one task (`connection.rs`). Frames are read (`frames.rs`,
//! reserving from `memory.rs` as bytes arrive), checked (`header.rs`, `grammar`) and dispatched
//! through the table in `api/`. Responses are queued in order (`queue.rs`) and sent (`writer.rs`).
//! A watchdog closes connections that time out.

mod activity;
mod bind;
pub(crate) mod close_reason;
mod connection;
pub(crate) mod connection_context;
mod connection_pool;
mod duplex;
pub(crate) mod frames;
mod handshake_pace;
mod handshake_threads;
pub(crate) mod header;
mod listener;
mod log_limiter;
mod low_watermark;
pub(crate) mod memory;
mod options;
mod owner_socket;
pub(crate) mod queue;
mod quota;
mod reader;
mod reset;
mod timing;
mod tls;
pub(crate) mod transport;
mod watchdog;
mod writer;
pub(crate) mod wrong_protocol;

#[cfg(test)]
mod hostile_tests;
#[cfg(test)]
mod tests;

pub use bind::{BindError, Bound, ListenerSpec, Protection};
pub(crate) use connection_pool::{ConnectionPool, FIRST_BYTES_GRACE, Slot};
pub use duplex::Duplex;
pub(crate) use duplex::MEMBER_FRAME_BYTES_MAX;
pub use gofka_wire::grammar;
pub(crate) use handshake_pace::HandshakePace;
pub use listener::{ListenerControl, Listeners};
pub use log_limiter::LogLimiter;
pub use memory::{MemoryBudget, MemoryPermit};
pub use options::{ConnectionLimits, NetOptions};
pub use quota::ConnectionQuota;
pub(crate) use tls::TlsStream;
pub(crate) use transport::{Transport, send as send_parts};
