//! Settings of brokers: share groups, and their coordinator.
//!
//! The definitions are those of Apache Kafka 4.4.0, sorted by name.

use super::key::{ConfigKey, Dynamic, Kind, Unit};

/// The table.
pub(super) const SHARE: &[ConfigKey] = &[
    ConfigKey::new(
        "errors.deadletterqueue.auto.create.topics.enable",
        Kind::Bool,
        Some("false"),
        "Whether the broker automatically creates the dead-letter topics of share groups.",
    )
    .dynamic(Dynamic::ClusterWide),
    ConfigKey::new(
        "errors.deadletterqueue.topic.name.prefix",
        Kind::Text,
        Some("dlq."),
        "The prefix that the name of a share group's dead-letter topic must start with.",
    )
    .dynamic(Dynamic::ClusterWide),
    ConfigKey::new(
        "group.share.delivery.count.limit",
        Kind::Int(2, 10),
        Some("5"),
        "The maximum number of times that a share group delivers a record.",
    ),
    ConfigKey::new(
        "group.share.heartbeat.interval.ms",
        Kind::Int(1, i32::MAX),
        Some("5000"),
        "How often members of share groups send heartbeats.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.share.max.delivery.count.limit",
        Kind::Int(5, 25),
        Some("10"),
        "The largest value that a group may set for `share.delivery.count.limit`.",
    ),
    ConfigKey::new(
        "group.share.max.heartbeat.interval.ms",
        Kind::Int(1, i32::MAX),
        Some("15000"),
        "The largest value that a group may set for `share.heartbeat.interval.ms`.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.share.max.partition.max.record.locks",
        Kind::Int(2000, 10_000),
        Some("4000"),
        "The largest value that a group may set for `share.partition.max.record.locks`.",
    ),
    ConfigKey::new(
        "group.share.max.record.lock.duration.ms",
        Kind::Int(30_000, 3_600_000),
        Some("60000"),
        "The largest value that a group may set for `share.record.lock.duration.ms`.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.share.max.session.timeout.ms",
        Kind::Int(1, i32::MAX),
        Some("60000"),
        "The largest value that a group may set for `share.session.timeout.ms`.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.share.max.share.sessions",
        Kind::Int(1, i32::MAX),
        Some("2000"),
        "The maximum number of share sessions on one broker.",
    ),
    ConfigKey::new(
        "group.share.max.size",
        Kind::Int(1, 1000),
        Some("200"),
        "The maximum number of members in a share group.",
    ),
    ConfigKey::new(
        "group.share.min.delivery.count.limit",
        Kind::Int(2, 5),
        Some("2"),
        "The smallest value that a group may set for `share.delivery.count.limit`.",
    ),
    ConfigKey::new(
        "group.share.min.heartbeat.interval.ms",
        Kind::Int(1, i32::MAX),
        Some("5000"),
        "The smallest value that a group may set for `share.heartbeat.interval.ms`.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.share.min.partition.max.record.locks",
        Kind::Int(100, 2000),
        Some("100"),
        "The smallest value that a group may set for `share.partition.max.record.locks`.",
    ),
    ConfigKey::new(
        "group.share.min.record.lock.duration.ms",
        Kind::Int(1000, 30_000),
        Some("15000"),
        "The smallest value that a group may set for `share.record.lock.duration.ms`.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.share.min.session.timeout.ms",
        Kind::Int(1, i32::MAX),
        Some("45000"),
        "The smallest value that a group may set for `share.session.timeout.ms`.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.share.partition.max.record.locks",
        Kind::Int(100, 10_000),
        Some("2000"),
        "The maximum number of records that a share group may have in flight for one partition.",
    ),
    ConfigKey::new(
        "group.share.record.lock.duration.ms",
        Kind::Int(1000, 3_600_000),
        Some("30000"),
        "How long a member of a share group may hold the lock on a record before the record can be \
         delivered to another member.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.share.session.timeout.ms",
        Kind::Int(1, i32::MAX),
        Some("45000"),
        "How long a member of a share group may send no heartbeat before it is removed.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "share.coordinator.cold.partition.snapshot.interval.ms",
        Kind::Int(1, i32::MAX),
        Some("300000"),
        "How often the share coordinator writes a full snapshot of an idle share partition.",
    )
    .unit(Unit::Milliseconds)
    .hidden(),
    ConfigKey::new(
        "share.coordinator.snapshot.update.records.per.snapshot",
        Kind::Int(0, 500),
        Some("500"),
        "The number of updates to a share partition after which the share coordinator writes a \
         full snapshot of it.",
    ),
    ConfigKey::new(
        "share.coordinator.state.topic.compression.codec",
        Kind::Int(0, 4),
        Some("0"),
        "The compression codec for the share state topic.",
    ),
    ConfigKey::new(
        "share.coordinator.state.topic.min.isr",
        Kind::Short(1, i16::MAX),
        Some("2"),
        "The `min.insync.replicas` setting of the share state topic. If it is not set, the value \
         depends on the replication factor, as for every topic.",
    ),
    ConfigKey::new(
        "share.coordinator.state.topic.num.partitions",
        Kind::Int(1, i32::MAX),
        Some("50"),
        "The number of partitions of the share state topic.",
    ),
    ConfigKey::new(
        "share.coordinator.state.topic.prune.interval.ms",
        Kind::Int(1, i32::MAX),
        Some("300000"),
        "How often old records of the share state topic are deleted.",
    )
    .unit(Unit::Milliseconds)
    .hidden(),
    ConfigKey::new(
        "share.coordinator.state.topic.replication.factor",
        Kind::Short(1, i16::MAX),
        Some("3"),
        "The replication factor of the share state topic. If the cluster has fewer brokers, the \
         topic gets fewer replicas.",
    ),
    ConfigKey::new(
        "share.coordinator.state.topic.segment.bytes",
        Kind::Int(1, i32::MAX),
        Some("104857600"),
        "The `segment.bytes` setting of the share state topic. Less than 1 MiB counts as 1 MiB.",
    )
    .unit(Unit::Bytes),
    ConfigKey::new(
        "share.coordinator.write.timeout.ms",
        Kind::Int(1, i32::MAX),
        Some("5000"),
        "How long a write to the share state topic may wait to be replicated.",
    )
    .unit(Unit::Milliseconds),
];
