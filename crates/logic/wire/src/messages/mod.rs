//! Requests and responses that the codec lacks, or has in older versions only (ADR 16). `old.rs`
//! has the versions that Kafka 4 removed.
//!
//! A file for each API declares them with `messages!`. They have the codec's traits, so the table,
//! `RequestContext::reply` and calls to other brokers accept them like the codec's.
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
//! `= default`. Tags ascend within a structure. An `Option` may be null, which is its default.
//! A field that a version lacks is not written, and is read as its default. Unknown tags are
//! skipped; a tag of Gofka's own may be the name of a constant. `field.rs` has the types.
//!
//! Each declaration generates tests (`checks.rs`): against the grammar, and, with `older in the
//! codec`, against the codec's messages of the same names, whose fields have to be named alike.

#[cfg(test)]
mod checks;
mod declare;
mod field;
pub mod old;
mod reader;
mod writer;

use bytes::BytesMut;
use declare::messages;
pub use field::{Body, Raw, Records};

use crate::ApiKey;

macro_rules! files {
    ($($file:ident)*) => {
        $(pub mod $file;)*

        fn is_declared(key: ApiKey) -> bool {
            matches!(key, $($file::KEY)|*)
        }
    };
}

files! {
    add_raft_voter
    api_versions
    delete_groups
    describe_log_dirs
    describe_share_group_offsets
    list_offsets
    offset_commit
    offset_fetch
    read_share_group_state_summary
    share_acknowledge
    share_fetch
    streams_group_describe
    streams_group_heartbeat
    streams_group_topology_description_update
    txn_offset_commit
    unregister_controller
    write_share_group_state
    write_txn_markers
}

/// A buffer to encode a response of `key` into. The codec would grow an empty one about five
/// times. A message of ours replaces a buffer without capacity by its own, without copying.
#[must_use]
pub fn answer_buffer(key: ApiKey) -> BytesMut {
    BytesMut::with_capacity(if is_declared(key) { 0 } else { writer::FIRST_BYTES })
}
