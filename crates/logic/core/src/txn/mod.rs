//! The transaction coordinator's state machine (KIP-98, KIP-360, KIP-890).
//!
//! [`Shard`] holds the transactions of one partition of `__transaction_state`, as a
//! [`StateMachine`](crate::coordinator::StateMachine) does. Each transactional id has one
//! transaction at a time: it begins when its first partition is added, and a record decides its
//! end. Only then does [`Event::Ending`] request the markers. [`Command::Ended`] reports that all
//! partitions have theirs, and the next transaction may begin.
//!
//! Newer clients (transactions version 2) get a new epoch after each transaction, which tells late
//! batches from the next transaction. For older clients, a partition's leader verifies that the
//! partition is in the transaction before it appends.

mod command;
mod early_adds;
mod memory;
mod record;
mod settings;
mod shard;
#[cfg(test)]
mod tests;
mod transaction;

pub use command::{Add, Command, End, Event, Init, ListFilter, Listed, Marker, Reply};
pub use record::TransactionRecord;
pub use settings::TransactionSettings;
pub use shard::Shard;
pub use transaction::{State, Transaction};

/// The result of a command or a timer.
pub type Step = crate::coordinator::Step<Shard>;
/// A reply and what it waits for.
type PendingReply = crate::coordinator::PendingReply<Reply>;
