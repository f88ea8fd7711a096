//! The internal listener, which serves other nodes: Raft, requests to the controller, and
//! replication. Clients are not served here, and nodes are served nowhere else.
//!
//! Started and stopped by `broker/`. `cluster/src/internal/` has the protocol and the calling side.

mod kafka_clients;
mod server;
mod shared_tasks;
#[cfg(test)]
mod tests;

pub use server::InternalServer;
