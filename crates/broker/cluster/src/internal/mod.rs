//! The protocol between nodes, and calls to other nodes. `internal_listener/` serves them.
//!
//! Each connection begins with the certificates of both ends (`link.rs`), or, until the cluster has
//! a CA, with a proof that both know `cluster.secret` (`secret.rs`). Requests follow in Kafka's
//! framing, one at a time; a node opens more connections for concurrent requests (`calls.rs`). A
//! follower can turn a connection into a replication stream. A request that arrives after its
//! timeout is dropped (`deadline.rs`).

mod calls;
mod deadline;
pub mod enrolment;
pub mod frame;
mod hello;
pub mod keys;
pub mod link;
mod paced;
pub mod secret;

pub use calls::{Calls, Destination};
pub use deadline::Deadlines;
pub use paced::PacedResponses;
pub use secret::ClusterSecret;
