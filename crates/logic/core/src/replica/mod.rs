//! Replication of a partition, without IO: how a leader tracks its followers and decides the
//! in-sync replicas (ISR) and the high watermark, and how a follower handles a fetch response.
//!
//! [`PartitionRunner`] runs all of that for one replica, over a log and with effects that belong to
//! its owner: the server's `partition/`. Each leader epoch has a [`Leader`].
//! Time is an argument; nothing here reads or writes but through them. Behaviour follows Kafka's
//! `Partition` and `AbstractFetcherThread` (KIP-101, 279, 497, 595, 841, 903, 966).
//!
//! What a replica *keeps safely* ends at the offset that it fetches from. Where records are to
//! survive a loss of power it syncs them before it fetches on, else it has them in memory.

mod durability;
mod epoch;
mod follower;
mod following;
mod isr;
mod leader;
#[cfg(test)]
mod leader_tests;
mod log_summary;
#[cfg(test)]
mod model_tests;
mod partition_runner;
#[cfg(test)]
mod partition_runner_tests;
mod progress;
mod receiving;
mod replica_log;
mod session_time;
mod status;
mod stored_records;
mod stream;

pub use durability::counts_unsynced;
pub use follower::{FollowerAction, LeaderResponse, Position, compare_logs, diverging};
pub use following::{FollowerError, Following};
pub use isr::IsrChange;
pub use leader::{Leader, LeaderRules, Step, Term};
pub use log_summary::{LogOrder, LogSummary};
pub use partition_runner::{Committed, LeaderAndIsr, PartitionOwner, PartitionRunner};
pub use progress::FollowerFetch;
pub use receiving::{Receipt, Receiving};
pub use replica_log::{FollowerLog, ReplicaLog};
pub use session_time::SessionTime;
pub use status::PartitionStatus;
pub use stored_records::continues;
pub use stream::{Acknowledgement, Append, Subscription, Unsent, Window};

use crate::ids::{BrokerEpoch, NodeId, PartitionEpoch};

/// A partition's replicas at one partition epoch, as the metadata has them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Members {
    /// Raised by the controller with each change.
    pub epoch: PartitionEpoch,
    /// All of them, the leader included.
    pub replicas: Vec<Replica>,
    /// How many the partition has had so far, where others are on their way in: not more than
    /// these can be asked for.
    pub copies: usize,
    /// Whether the controller would let others than the in-sync replicas lead (KIP-966): they would
    /// miss what is committed now, whatever the leader's settings say.
    pub others_are_eligible: bool,
}

/// One of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Replica {
    /// The broker.
    pub id: NodeId,
    /// Whether the controller counts it among the in-sync replicas.
    pub in_isr: bool,
    /// The broker's registration.
    pub broker_epoch: BrokerEpoch,
    /// Whether its broker may join an ISR: it is neither fenced nor on its way down (KIP-841).
    pub may_join: bool,
    /// Whether its broker's network is too slow. It then joins only an ISR that needs it.
    pub is_slow: bool,
}
