//! Broker settings about consumer groups (KIP-848).
//!
//! The definitions are those of Apache Kafka 4.4.0. If a default differs, its description says so.

use super::key::{ConfigKey, Dynamic, Kind, Unit};

/// In the order of their names.
pub(super) const CONSUMER_GROUPS: &[ConfigKey] = &[
    ConfigKey::new(
        "group.consumer.assignment.interval.ms",
        Kind::Int(0, i32::MAX),
        Some("0"),
        "The minimum time between two assignments of a consumer group. Large groups always wait a \
         short time. Kafka's default is 1000.",
    )
    .unit(Unit::Milliseconds)
    .dynamic(Dynamic::ClusterWide),
    ConfigKey::new(
        "group.consumer.assignors",
        Kind::List,
        Some("uniform,range"),
        "The server-side assignors that consumer groups may choose. Gofka supports `uniform` and \
         `range`. A group that does not choose uses the first one in the list.",
    ),
    ConfigKey::new(
        "group.consumer.heartbeat.interval.ms",
        Kind::Int(1, i32::MAX),
        Some("5000"),
        "How often members of consumer groups send heartbeats. After a change in the group, they \
         send them sooner.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.consumer.max.assignment.interval.ms",
        Kind::Int(0, i32::MAX),
        Some("15000"),
        "The largest value that a group may set for `consumer.assignment.interval.ms`.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.consumer.max.heartbeat.interval.ms",
        Kind::Int(1, i32::MAX),
        Some("15000"),
        "The largest value that a group may set for `consumer.heartbeat.interval.ms`.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.consumer.max.session.timeout.ms",
        Kind::Int(1, i32::MAX),
        Some("60000"),
        "The largest value that a group may set for `consumer.session.timeout.ms`.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.consumer.max.size",
        Kind::Int(1, i32::MAX),
        Some("2147483647"),
        "The maximum number of members in a consumer group.",
    ),
    ConfigKey::new(
        "group.consumer.migration.policy",
        Kind::Text,
        Some("bidirectional"),
        "The directions in which a group that has members may migrate between the classic protocol \
         and the consumer protocol: `bidirectional`, `upgrade`, `downgrade` or `disabled`.",
    ),
    ConfigKey::new(
        "group.consumer.min.assignment.interval.ms",
        Kind::Int(0, i32::MAX),
        Some("0"),
        "The smallest value that a group may set for `consumer.assignment.interval.ms`.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.consumer.min.heartbeat.interval.ms",
        Kind::Int(1, i32::MAX),
        Some("5000"),
        "The smallest value that a group may set for `consumer.heartbeat.interval.ms`.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.consumer.min.session.timeout.ms",
        Kind::Int(1, i32::MAX),
        Some("45000"),
        "The smallest value that a group may set for `consumer.session.timeout.ms`.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.consumer.session.timeout.ms",
        Kind::Int(1, i32::MAX),
        Some("45000"),
        "How long a member of a consumer group may send no heartbeat before it is removed.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.coordinator.rebalance.protocols",
        Kind::ListOf(&["consumer", "classic", "share", "streams"]),
        Some("classic,consumer,streams"),
        "The enabled group protocols. If the list does not contain `consumer` or `streams`, the \
         broker rejects members that use that `group.protocol`.",
    ),
];
