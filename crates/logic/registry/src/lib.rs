//! The schema registry: its state, its records in `_schemas`, and Confluent's REST API.
//!
//! A request is served in two steps. [`Call::decide`] reads a snapshot of the [`Store`], and
//! returns the response and the records that it requires. [`SchemaShard`], the coordinator's state
//! machine, appends the records if the snapshot is still current. So no lock is held while schemas
//! are parsed and compared.
//!
//! **Invariant:** nothing in this crate reads a clock, a file, a socket or a random source.

mod api;
mod config;
mod digest;
mod error;
mod failover;
pub mod limits;
mod names;
mod permissions;
mod record;
mod resolve;
mod sequence;
mod shard;
mod store;
mod stored_schema;

pub use api::{Call, Decision, Effort, Request, Response};
pub use digest::{Digest, QualifiedId};
pub use error::Denial;
pub use names::context_of;
pub use permissions::Permissions;
pub use record::Record;
pub use shard::{Commit, SchemaShard, UnsupportedSchemas};
pub use store::{Store, StoreSize};
