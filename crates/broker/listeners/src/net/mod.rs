//! The Kafka listeners: connections, SASL authentication, framing, and the dispatch of requests.
//!
//! `broker/` binds the listeners before it changes anything, starts them when it is ready, and
//! stops them first. A connection is one task (`connection.rs`), which begins with
//! `authentication.rs` on a SASL listener. Frames are read (`frames.rs`), checked (`header.rs`,
//! `grammar`) and dispatched through the table in `gofka-api`. Responses are queued in order
//! (`queue.rs`) and sent (`writer.rs`). A watchdog closes connections that time out.

mod activity;
mod admission;
mod authentication;
mod bind;
mod close_reason;
mod connection;
mod connection_context;
mod frames;
mod header;
mod listener;
mod options;
mod owner_socket;
mod queue;
mod quota;
mod reader;
mod reauthentication;
mod reset;
mod revocation;
mod sasl_exchange;
mod spare;
mod timing;
mod watchdog;
mod writer;
mod wrong_protocol;

#[cfg(test)]
mod hostile_tests;
#[cfg(test)]
mod tests;

pub use bind::{BindError, Bound, ListenerSpec, Protection};
pub use gofka_wire::grammar;
pub use listener::{ListenerControl, Listeners};
pub use options::{ConnectionLimits, NetOptions};
pub use quota::ConnectionQuota;
