//! Limits the replication rate of out-of-sync replicas, to leave capacity for clients: at leaders
//! and followers (KIP-73), and for added replicas.
//!
//! Called by Fetch and by `replication/`. An in-sync replica is never throttled.

use std::time::Duration;

use gofka_core::config::{Setting, broker_setting};
use gofka_core::ids::NodeId;
use gofka_core::rate::Rate;
use gofka_raft::{ConfigResource, PartitionImage};
use parking_lot::Mutex;

use super::partitions::Partitions;
use super::replica::Partition;

/// Set by `kafka-reassign-partitions --throttle`, on each broker.
const LEADER_RATE: Setting<i64> = broker_setting::LEADER_REPLICATION_THROTTLED_RATE;
const FOLLOWER_RATE: Setting<i64> = broker_setting::FOLLOWER_REPLICATION_THROTTLED_RATE;
const GROWTH_RATE: Setting<i64> = broker_setting::REPLICA_GROWTH_BYTES_PER_SECOND;

/// What a follower that is not in sync is held to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReplicationLimit {
    /// The rate that an operator has set.
    Throttle,
    /// The default rate for a replica that a reassignment adds.
    Growth,
}

impl Partition {
    /// Whether `follower` gets the records of this leader no faster than the throttle lets it.
    pub fn is_throttled_for(&self, follower: NodeId) -> bool {
        let throttled = &self.config.load().throttled_at_leader;
        throttled.contain(self.name().partition, self.shared.node)
            && self.ask_leader(|leader| !leader.isr().contains(&follower)).unwrap_or(false)
    }

    /// What limits the copying to this broker, where `image` is what the metadata says.
    pub fn copy_limit(&self, image: &PartitionImage) -> Option<ReplicationLimit> {
        let node = self.shared.node;
        if image.isr.contains(&node) {
            return None;
        }
        if self.config.load().throttled_at_follower.contain(self.name().partition, node) {
            return Some(ReplicationLimit::Throttle);
        }
        image.adding.contains(&node).then_some(ReplicationLimit::Growth)
    }
}

impl Partitions {
    /// Counts `bytes` that followers were given by throttled leaders here; how long it takes until
    /// these give more.
    pub fn give(&self, bytes: u64) -> Duration {
        self.pass(&self.copied().given, bytes, self.throttle(LEADER_RATE))
    }

    /// Counts `bytes` that were taken under `limit`; how long it takes until more may be.
    pub fn take(&self, bytes: u64, limit: ReplicationLimit) -> Duration {
        match limit {
            ReplicationLimit::Throttle => {
                self.pass(&self.copied().taken, bytes, self.throttle(FOLLOWER_RATE))
            }
            ReplicationLimit::Growth => {
                let rate = self.number_now(GROWTH_RATE).unwrap_or(f64::MAX);
                self.pass(&self.copied().grown, bytes, rate)
            }
        }
    }

    fn pass(&self, rate: &Mutex<Rate>, bytes: u64, per_second: f64) -> Duration {
        rate.lock().pass(bytes, per_second, self.now().monotonic)
    }

    /// One of Kafka's dynamic quotas, which are no settings that a broker has from its start.
    fn throttle(&self, setting: Setting<i64>) -> f64 {
        let image = self.applied().borrow().clone();
        let resources = [ConfigResource::broker(self.node()), ConfigResource::all_brokers()];
        let set = resources.iter().find_map(|of| image.configs_of(of).get(setting.name()));
        set.and_then(|text| text.trim().parse().ok()).unwrap_or(f64::MAX)
    }
}
