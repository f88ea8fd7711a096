//! Tiered storage and backups in an object store: the layout of the bucket, uploads, reads, and the
//! deletion of unused objects.
//!
//! The server's `tiered/` runs this, and so does `gofka-sim`. Only `read/` and `store/client.rs`
//! need tokio: everything else awaits nothing but a [`Store`] and an [`upload::Runtime`]. The
//! metadata is in `gofka_core::tiered`, and ADRs 26 and 30 explain the design.

pub mod backup;
mod bucket;
mod counters;
mod error;
pub mod history;
pub mod layout;
mod manifest;
mod merge;
pub mod move_notice;
mod object;
pub mod owner;
pub mod plan;
pub mod probe;
mod read;
mod remote_log;
mod repair;
mod retention;
pub mod store;
pub mod sweep;
pub mod tail;
pub mod topic_history;
pub mod upload;
pub mod verify;

pub use bucket::Bucket;
pub use counters::{Counters, Operation};
pub use error::StoreError;
pub use object::{Batches, Block};
pub use read::{Quota, Reader, RemoteRead, RemoteRequest, Wake};
pub use remote_log::RemoteLog;
pub use store::Store;
