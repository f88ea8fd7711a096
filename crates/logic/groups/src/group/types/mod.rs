//! The plain types of the group coordinator: IDs, commands, replies, timers and records.
//!
//! **Invariant:** nothing here imports the durable state, a protocol or the shard.

pub(super) mod cluster;
pub mod command;
pub(super) mod effects;
pub(super) mod ids;
pub(super) mod member;
pub mod record;
pub mod reply;
pub(super) mod streams;
pub(super) mod timer;
