//! The group coordinator's state machine: classic groups, consumer groups (KIP-848), share groups
//! (KIP-932) and streams groups (KIP-1071), their members and their offsets.
//!
//! [`Shard`] holds the groups of one partition of `__consumer_offsets`, as a
//! [`StateMachine`](gofka_core::coordinator::StateMachine) does.
//!
//! The layers, from the bottom. Each imports only those before it.
//!
//! 1. `types`: IDs, commands, replies, timers and records.
//! 2. `assignor`, `pattern`, `settings`, `moves` and `interval`: functions and limits.
//! 3. `durable`: the state that replaying the log produces, and `restore`, which amends it.
//! 4. `classic`: the classic protocol, whose groups live in memory.
//! 5. `table`: all groups of a shard, and their offsets; `growth`: their memory.
//! 6. `consumer`, `share` and `streams`: one protocol each, with a context that borrows the table.
//! 7. `shard`: the dispatch of commands, timers and follow-ups.

pub mod assignor;
mod classic;
mod consumer;
mod durable;
mod growth;
mod interval;
mod moves;
pub mod pattern;
mod restore;
mod settings;
mod shard;
mod share;
pub mod streams;
mod table;
#[cfg(test)]
mod tests;
mod types;

pub use classic::ClassicState;
pub use durable::consumer::ConsumerGroup;
pub use durable::share::ShareGroup;
pub use durable::{Durable, DurableGroup, OffsetsByTopic, StoredOffset};
pub use restore::Restored;
pub use settings::{GroupSettings, MigrationPolicy};
pub use shard::{Shard, Step};
pub use table::any_group::GroupSummary;
pub use types::cluster::{ClusterView, FixedCluster, TopicShape};
pub use types::command::{Command, Failures, ShareCommand, ShareHeartbeat};
pub use types::effects::PendingReply;
pub use types::ids::{Assignment, Generation, GroupId, InstanceId, MemberId, TopicIdPartition};
pub use types::record::{GroupRecord, ShareGroupRecord};
pub use types::reply::{Event, RebalanceReason, Reply, ShareReply};
pub use types::{command, record, reply};
