//! The files by which a voter that waits after a restore talks to `gofka cluster recover`.
//!
//! Such a node serves no clients, so the command cannot reach it by Kafka's protocol. Both files
//! are in the directory of the metadata log, and a node removes them when it starts.

/// Written by the node while it waits. It says for which nodes, and what may be lost without them.
pub const WAITING: &str = "rollback-wait";

/// The command renames [`WAITING`] to this name when the operator accepts the loss.
pub const ACCEPTED: &str = "rollback-accepted";
