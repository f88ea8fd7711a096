//! Broker settings about consumer groups (KIP-848).
//!
//! Facts as Apache Kafka 4.4.0 has them; a default that differs says so in its text.

use super::key::{ConfigKey, Dynamic, Kind, Unit};

/// In the order of their names.
pub(super) const CONSUMER_GROUPS: &[ConfigKey] = &[
    ConfigKey::new(
        "group.consumer.assignment.interval.ms",
        Kind::Int(0, i32::MAX),
        Some("0"),
        "Shortest time between two assignments of a consumer group. Large groups wait a little \
         in any case. Kafka has 1000.",
    )
    .unit(Unit::Milliseconds)
    .dynamic(Dynamic::ClusterWide),
    ConfigKey::new(
        "group.consumer.assignors",
        Kind::List,
        Some("uniform,range"),
        "Assignors that consumer groups may choose, of `uniform` and `range`. The first one is \
         for those that name none.",
    ),
    ConfigKey::new(
        "group.consumer.heartbeat.interval.ms",
        Kind::Int(1, i32::MAX),
        Some("5000"),
        "How often members of consumer groups report; sooner after their group has changed.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.consumer.max.assignment.interval.ms",
        Kind::Int(0, i32::MAX),
        Some("15000"),
        "The largest value of `consumer.assignment.interval.ms`.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.consumer.max.heartbeat.interval.ms",
        Kind::Int(1, i32::MAX),
        Some("15000"),
        "The largest value of `consumer.heartbeat.interval.ms`.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.consumer.max.session.timeout.ms",
        Kind::Int(1, i32::MAX),
        Some("60000"),
        "The largest value of `consumer.session.timeout.ms`.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.consumer.max.size",
        Kind::Int(1, i32::MAX),
        Some("2147483647"),
        "Members of a consumer group at most.",
    ),
    ConfigKey::new(
        "group.consumer.migration.policy",
        Kind::Text,
        Some("bidirectional"),
        "Which way a group with members may change between the classic and the consumer \
         protocol: `bidirectional`, `upgrade`, `downgrade` or `disabled`.",
    ),
    ConfigKey::new(
        "group.consumer.min.assignment.interval.ms",
        Kind::Int(0, i32::MAX),
        Some("0"),
        "The smallest value of `consumer.assignment.interval.ms`.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.consumer.min.heartbeat.interval.ms",
        Kind::Int(1, i32::MAX),
        Some("5000"),
        "The smallest value of `consumer.heartbeat.interval.ms`.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.consumer.min.session.timeout.ms",
        Kind::Int(1, i32::MAX),
        Some("45000"),
        "The smallest value of `consumer.session.timeout.ms`.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.consumer.session.timeout.ms",
        Kind::Int(1, i32::MAX),
        Some("45000"),
        "How long a member of a consumer group may be silent.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.coordinator.rebalance.protocols",
        Kind::ListOf(&["consumer", "classic", "share", "streams"]),
        Some("classic,consumer,streams"),
        "Without `consumer` or `streams` in it, members with that `group.protocol` are refused.",
    ),
];
