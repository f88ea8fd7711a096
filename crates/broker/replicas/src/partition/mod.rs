//! The replicas on this broker: appends, reads, high watermarks, waiting requests, group commit and
//! log housekeeping. Each log has one writer.
//!
//! `Broker` owns `Partitions`, in which handlers and coordinators look partitions up. Appends and
//! reads from the page cache run on the caller's thread, and syncs on the flusher's threads. Logs
//! are opened, expired, compacted and removed on blocking threads.

mod allowance;
mod append;
mod apply_metadata;
mod back_pressure;
mod backlog;
mod clean_now;
mod damage;
mod drain;
mod draining;
mod expired_batches;
mod fetch_sessions;
mod flusher;
mod follower;
mod housekeeping;
mod imported_logs;
mod isr_changes;
mod journal_choice;
mod journal_fill;
mod journal_threads;
mod kept_timer;
mod lag_trend;
mod leadership;
mod lease;
mod lease_changes;
mod lost_log;
mod map;
mod missed_compaction;
mod moves;
mod parked;
mod partitions;
mod producer_budget;
mod producer_ids;
mod producer_memory;
mod purgatory;
mod read;
mod remote;
mod repair_queue;
mod replica;
mod replica_reports;
mod replication_throttle;
mod rules;
mod scrub;
mod settings;
mod shared_sync;
mod subscribers;
mod suspension;
mod sync_policy;
mod throttle;
mod tier;
mod unavailable_replicas;
mod unsettled;
mod unsynced;
mod wait_conditions;

pub use allowance::Allowance;
pub use append::{AppendOptions, Appended, Ended};
pub use backlog::Backlog;
pub use clean_now::Cleanup;
pub use draining::Draining;
pub use fetch_sessions::{FetchSessionTable, FollowerSession};
pub use follower::Followed;
pub use gofka_core::replica::Following;
pub use isr_changes::{IsrChanges, Wanted};
pub use kept_timer::KeptTimer;
pub use lost_log::TailWait;
pub use map::{PartitionMap, TopicEntry};
pub use partitions::{Partitions, PartitionsOptions};
pub use producer_ids::ProducerIds;
pub use purgatory::{Delayed, DelayedGuard};
pub use read::part_of;
pub use read::{Isolation, PartitionRead, ReadRequest};
pub use repair_queue::{RepairJob, RepairOutcome, RepairQueue};
pub use replica::Partition;
pub use replication_throttle::ReplicationLimit;
pub use rules::rules as validation_rules;
pub use settings::PartitionSettings;
pub use shared_sync::with_shared_sync;
pub use suspension::Suspensions;
pub use tier::RemoteStore;

#[cfg(test)]
mod replicated_tests;
#[cfg(test)]
mod sync_tests;
pub mod testing;
pub mod testing_pair;
#[cfg(test)]
mod tests;
