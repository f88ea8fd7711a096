//! Requests and responses that the codec lacks, or has in older versions only (ADR 16).
//!
//! A file for each API declares them with `messages!`. They have the codec's traits, so the table,
//! `RequestContext::reply` and calls to other brokers take them as they take the codec's.
//!
//! ```text
//! messages! {
//!     api ListOffsets, versions 1..=11, flexible from 6, older in the codec;
//!     request ListOffsetsRequest { replica_id: BrokerId, isolation_level: i8 [2..], ... }
//!     response ListOffsetsResponse { ... }
//!     struct ListOffsetsPartition { current_leader_epoch: i32 [4..] = -1, ... }
//! }
//! ```
//!
//! A field is `name: Type`, then, each if needed, `[versions]` as a pattern, `as tag N`, and
//! `= default`. Tags rise within a structure. `Option` is what may be null; its default is null.
//! A field that a version lacks is not written, and is read as its default. Unknown tags are
//! skipped; a tag of Gofka's own may be the name of a constant. `field.rs` has the types.
//!
//! Each declaration brings its tests (`checks.rs`): against the grammar, and, with `older in the
//! codec`, against the codec's messages of the same names, whose fields have to be named alike.

#[cfg(test)]
mod checks;
mod declare;
mod field;

pub mod add_raft_voter;
pub mod api_versions;
pub mod delete_groups;
pub mod describe_log_dirs;
pub mod describe_share_group_offsets;
pub mod list_offsets;
pub mod offset_commit;
pub mod offset_fetch;
pub mod read_share_group_state_summary;
pub mod share_acknowledge;
pub mod share_fetch;
pub mod streams_group_describe;
pub mod streams_group_heartbeat;
pub mod streams_group_topology_description_update;
pub mod txn_offset_commit;
pub mod unregister_controller;
pub mod write_share_group_state;
pub mod write_txn_markers;

use declare::messages;
pub use field::{Body, Raw, Records};
