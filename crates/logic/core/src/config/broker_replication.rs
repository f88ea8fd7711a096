//! Broker settings about replication.
//!
//! The definitions are those of Apache Kafka 4.4.0. If a default differs, its description says so.

use super::key::{ConfigKey, Dynamic, Kind, Unit};

/// Fetching from leaders, and what a leader expects of its followers.
pub(super) const REPLICATION: &[ConfigKey] = &[
    ConfigKey::new(
        "auto.leader.rebalance.enable",
        Kind::Bool,
        Some("true"),
        "Whether leadership moves back to the preferred leader of a partition automatically.",
    ),
    ConfigKey::new(
        "leader.imbalance.check.interval.seconds",
        Kind::Long(1, i64::MAX),
        Some("300"),
        "How often the controller checks that each partition is led by its preferred leader.",
    )
    .unit(Unit::Seconds),
    ConfigKey::new(
        "num.replica.fetchers",
        Kind::Int(1, i32::MAX),
        Some("1"),
        "The number of fetchers that replicate from each other broker. Each has its own stream, \
         and as many again copy the replicas that are not in sync. Unless it is set, a broker has \
         one for every four cores, and at most four.",
    )
    .dynamic(Dynamic::ClusterWide),
    ConfigKey::new(
        "replica.fetch.backoff.ms",
        Kind::Int(0, i32::MAX),
        Some("1000"),
        "The longest time that a follower waits after a failed fetch.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "replica.fetch.max.bytes",
        Kind::Int(0, i32::MAX),
        Some("1048576"),
        "The maximum amount of data of one partition in a fetch response to a follower, or in one \
         message of a replication stream.",
    )
    .unit(Unit::Bytes),
    ConfigKey::new(
        "replica.fetch.min.bytes",
        Kind::Int(i32::MIN, i32::MAX),
        Some("1"),
        "The amount of data that a follower's fetch waits for before the leader responds. A value \
         above 1 turns replication streams off.",
    )
    .unit(Unit::Bytes),
    ConfigKey::new(
        "replica.fetch.response.max.bytes",
        Kind::Int(0, i32::MAX),
        Some("10485760"),
        "The maximum size of one fetch response to a follower, and of the records that a leader \
         streams to it without an acknowledgement.",
    )
    .unit(Unit::Bytes),
    ConfigKey::new(
        "replica.fetch.wait.max.ms",
        Kind::Int(i32::MIN, i32::MAX),
        Some("500"),
        "How long a follower's fetch waits for data. It waits twice as long while nothing is being \
         written. A replication stream without records has heartbeats at the same intervals.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "replica.lag.time.max.ms",
        Kind::Long(i64::MIN, i64::MAX),
        Some("30000"),
        "How long a follower may lag before it is removed from the in-sync replicas. A follower \
         that sends nothing at all is removed after one eighth of this time.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "replica.selector.class",
        Kind::Text,
        None,
        "Selects the replica that a consumer reads from. With Kafka's RackAwareReplicaSelector, a \
         consumer reads from a replica in its own rack. Without it, consumers read from leaders.",
    ),
];
