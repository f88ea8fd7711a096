//! Broker settings about streams groups (KIP-1071).
//!
//! The definitions are those of Apache Kafka 4.4.0.

use super::key::{ConfigKey, Dynamic, Kind, Unit};

/// In the order of their names.
pub(super) const STREAMS_GROUPS: &[ConfigKey] = &[
    ConfigKey::new(
        "group.streams.acceptable.recovery.lag",
        Kind::Long(0, i64::MAX),
        Some("10000"),
        "The largest lag at which a task still counts as caught up.",
    )
    .hidden(),
    ConfigKey::new(
        "group.streams.assignment.interval.ms",
        Kind::Int(0, i32::MAX),
        Some("1000"),
        "The minimum time between two assignments of a streams group.",
    )
    .unit(Unit::Milliseconds)
    .dynamic(Dynamic::ClusterWide),
    ConfigKey::new(
        "group.streams.heartbeat.interval.ms",
        Kind::Int(1, i32::MAX),
        Some("5000"),
        "How often members of streams groups send heartbeats. After a change in the group, they \
         send them sooner.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.streams.initial.rebalance.delay.ms",
        Kind::Int(0, i32::MAX),
        Some("3000"),
        "How long a new streams group waits for more members before its first assignment.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.streams.max.assignment.interval.ms",
        Kind::Int(0, i32::MAX),
        Some("15000"),
        "The largest value that a group may set for `streams.assignment.interval.ms`.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.streams.max.heartbeat.interval.ms",
        Kind::Int(1, i32::MAX),
        Some("15000"),
        "The largest value that a group may set for `streams.heartbeat.interval.ms`.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.streams.max.session.timeout.ms",
        Kind::Int(1, i32::MAX),
        Some("60000"),
        "The largest value that a group may set for `streams.session.timeout.ms`.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.streams.max.size",
        Kind::Int(1, i32::MAX),
        Some("2147483647"),
        "The maximum number of members in a streams group.",
    ),
    ConfigKey::new(
        "group.streams.max.standby.replicas",
        Kind::Int(0, i32::MAX),
        Some("2"),
        "The largest value that a group may set for `streams.num.standby.replicas`.",
    ),
    ConfigKey::new(
        "group.streams.max.warmup.replicas",
        Kind::Int(0, i32::MAX),
        Some("20"),
        "The largest value that a group may set for `streams.num.warmup.replicas`.",
    )
    .hidden(),
    ConfigKey::new(
        "group.streams.min.assignment.interval.ms",
        Kind::Int(0, i32::MAX),
        Some("0"),
        "The smallest value that a group may set for `streams.assignment.interval.ms`.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.streams.min.heartbeat.interval.ms",
        Kind::Int(1, i32::MAX),
        Some("5000"),
        "The smallest value that a group may set for `streams.heartbeat.interval.ms`.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.streams.min.session.timeout.ms",
        Kind::Int(1, i32::MAX),
        Some("45000"),
        "The smallest value that a group may set for `streams.session.timeout.ms`.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.streams.min.task.offset.interval.ms",
        Kind::Int(1, i32::MAX),
        Some("15000"),
        "The smallest value that a group may set for `streams.task.offset.interval.ms`.",
    )
    .unit(Unit::Milliseconds)
    .hidden(),
    ConfigKey::new(
        "group.streams.num.standby.replicas",
        Kind::Int(0, i32::MAX),
        Some("0"),
        "The number of standby replicas for each task of a streams group.",
    ),
    ConfigKey::new(
        "group.streams.num.warmup.replicas",
        Kind::Int(0, i32::MAX),
        Some("2"),
        "The number of warm-up replicas of a streams group. A warm-up replica catches up on a \
         member before the task moves to that member.",
    )
    .hidden(),
    ConfigKey::new(
        "group.streams.rack.aware.assignment.tags",
        Kind::List,
        Some(""),
        "The client tags that every member of a streams group should have. The coordinator \
         notifies a member that lacks any of them.",
    ),
    ConfigKey::new(
        "group.streams.session.timeout.ms",
        Kind::Int(1, i32::MAX),
        Some("45000"),
        "How long a member of a streams group may send no heartbeat before it is removed.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.streams.task.offset.interval.ms",
        Kind::Int(1, i32::MAX),
        Some("60000"),
        "How often members of a streams group report the offsets of their tasks.",
    )
    .unit(Unit::Milliseconds)
    .hidden(),
];
