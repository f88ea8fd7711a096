//! What all listeners and outgoing connections share: sockets, TLS, memory budgets, and limits on
//! connections and handshakes. This module knows nothing of requests or of the broker.

mod client_sockets;
mod connection_pool;
mod duplex;
mod fair_queue;
pub(crate) mod handshake_pace;
pub mod handshake_threads;
mod log_limiter;
mod low_watermark;
mod memory;
pub mod socket;
pub mod tls;

pub use client_sockets::{ClientSockets, RegisteredSocket};
pub use connection_pool::{ConnectionPool, FIRST_BYTES_GRACE, Slot};
pub use duplex::Duplex;
pub use duplex::MEMBER_FRAME_BYTES_MAX;
pub use fair_queue::{FairQueue, Turn, Usage};
pub use handshake_pace::HandshakePace;
pub use log_limiter::LogLimiter;
pub use memory::{MemoryBudget, MemoryPermit};
pub use socket::{Transport, send as send_parts};
pub use tls::TlsStream;
