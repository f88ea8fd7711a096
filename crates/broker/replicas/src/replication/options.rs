//! What replication is started with.
//!
//! Created by `broker/`, and read by each task here.

use std::sync::Arc;
use std::time::Duration;

use gofka_core::ids::{BrokerEpoch, NodeId};
use gofka_node::clock::Clock;
use gofka_raft::Handovers;
use prometheus_client::metrics::counter::Counter;

use super::links::Links;
use crate::partition::Partitions;

/// How long no byte of a response may arrive, beyond the time that it may wait for records.
pub(super) const ANSWER_LIMIT: Duration = Duration::from_secs(10);

/// How long a new high watermark waits for records that take it along to a follower.
pub const COMMIT_NEWS_WAIT: Duration = Duration::from_millis(5);

/// How followers fetch: Kafka's settings of the same names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplicationSettings {
    /// `replica.fetch.wait.max.ms`
    pub wait_max: Duration,
    /// `replica.fetch.min.bytes`
    pub min_bytes: i32,
    /// `replica.fetch.response.max.bytes`
    pub response_max_bytes: i32,
    /// `replica.fetch.max.bytes`
    pub partition_max_bytes: i32,
    /// `replica.fetch.backoff.ms`
    pub backoff_max: Duration,
}

/// What replication is started with.
#[derive(Clone, Debug)]
pub struct ReplicationOptions {
    /// This broker.
    pub node: NodeId,
    /// Its registration.
    pub epoch: BrokerEpoch,
    /// How it fetches.
    pub settings: ReplicationSettings,
    /// The partitions held here.
    pub partitions: Partitions,
    /// The way to other brokers and to the controller.
    pub links: Arc<dyn Links>,
    /// Decides whether stalled threads are a reason to hand over.
    pub handovers: Arc<Handovers>,
    /// Counts the bytes of records that arrive in streams.
    pub streamed_bytes: Counter,
    /// Reads both clocks.
    pub clock: Clock,
}
