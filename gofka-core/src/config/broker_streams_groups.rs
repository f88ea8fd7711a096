//! Broker settings about streams groups (KIP-1071).
//!
//! Facts as Apache Kafka 4.4.0 has them.

use super::key::{ConfigKey, Dynamic, Kind, Unit};

/// In the order of their names.
pub(super) const STREAMS_GROUPS: &[ConfigKey] = &[
    ConfigKey::new(
        "group.streams.acceptable.recovery.lag",
        Kind::Long(0, i64::MAX),
        Some("10000"),
        "How far behind a task may be and still count as caught up.",
    )
    .hidden(),
    ConfigKey::new(
        "group.streams.assignment.interval.ms",
        Kind::Int(0, i32::MAX),
        Some("1000"),
        "Shortest time between two assignments of a streams group.",
    )
    .unit(Unit::Milliseconds)
    .dynamic(Dynamic::ClusterWide),
    ConfigKey::new(
        "group.streams.heartbeat.interval.ms",
        Kind::Int(1, i32::MAX),
        Some("5000"),
        "How often members of streams groups report; sooner after their group has changed.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.streams.initial.rebalance.delay.ms",
        Kind::Int(0, i32::MAX),
        Some("3000"),
        "How long a new streams group waits for more members.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.streams.max.assignment.interval.ms",
        Kind::Int(0, i32::MAX),
        Some("15000"),
        "The largest value of `streams.assignment.interval.ms`.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.streams.max.heartbeat.interval.ms",
        Kind::Int(1, i32::MAX),
        Some("15000"),
        "The largest value of `streams.heartbeat.interval.ms`.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.streams.max.session.timeout.ms",
        Kind::Int(1, i32::MAX),
        Some("60000"),
        "The largest value of `streams.session.timeout.ms`.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.streams.max.size",
        Kind::Int(1, i32::MAX),
        Some("2147483647"),
        "Members of a streams group at most.",
    ),
    ConfigKey::new(
        "group.streams.max.standby.replicas",
        Kind::Int(0, i32::MAX),
        Some("2"),
        "The largest value of `streams.num.standby.replicas`.",
    ),
    ConfigKey::new(
        "group.streams.max.warmup.replicas",
        Kind::Int(0, i32::MAX),
        Some("20"),
        "The largest value of `streams.num.warmup.replicas`.",
    )
    .hidden(),
    ConfigKey::new(
        "group.streams.min.assignment.interval.ms",
        Kind::Int(0, i32::MAX),
        Some("0"),
        "The smallest value of `streams.assignment.interval.ms`.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.streams.min.heartbeat.interval.ms",
        Kind::Int(1, i32::MAX),
        Some("5000"),
        "The smallest value of `streams.heartbeat.interval.ms`.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.streams.min.session.timeout.ms",
        Kind::Int(1, i32::MAX),
        Some("45000"),
        "The smallest value of `streams.session.timeout.ms`.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.streams.min.task.offset.interval.ms",
        Kind::Int(1, i32::MAX),
        Some("15000"),
        "The smallest value of `streams.task.offset.interval.ms`.",
    )
    .unit(Unit::Milliseconds)
    .hidden(),
    ConfigKey::new(
        "group.streams.num.standby.replicas",
        Kind::Int(0, i32::MAX),
        Some("0"),
        "Standby copies of each task of a streams group.",
    ),
    ConfigKey::new(
        "group.streams.num.warmup.replicas",
        Kind::Int(0, i32::MAX),
        Some("2"),
        "Copies that catch up before a task moves to them.",
    )
    .hidden(),
    ConfigKey::new(
        "group.streams.rack.aware.assignment.tags",
        Kind::List,
        Some(""),
        "Tags that each member of a streams group should have: one that lacks any is told.",
    ),
    ConfigKey::new(
        "group.streams.session.timeout.ms",
        Kind::Int(1, i32::MAX),
        Some("45000"),
        "How long a member of a streams group may be silent.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.streams.task.offset.interval.ms",
        Kind::Int(1, i32::MAX),
        Some("60000"),
        "How often members report how far their tasks are.",
    )
    .unit(Unit::Milliseconds)
    .hidden(),
];
