//! Settings of brokers: share groups, and their coordinator.
//!
//! Facts as Apache Kafka 4.4.0 has them, in the order of the names.

use super::key::{ConfigKey, Dynamic, Kind, Unit};

/// The table.
pub(super) const SHARE: &[ConfigKey] = &[
    ConfigKey::new(
        "errors.deadletterqueue.auto.create.topics.enable",
        Kind::Bool,
        Some("false"),
        "Whether topics for records that a share group gave up are made by themselves.",
    )
    .dynamic(Dynamic::ClusterWide),
    ConfigKey::new(
        "errors.deadletterqueue.topic.name.prefix",
        Kind::Text,
        Some("dlq."),
        "How the names of topics begin that take what share groups gave up.",
    )
    .dynamic(Dynamic::ClusterWide),
    ConfigKey::new(
        "group.share.delivery.count.limit",
        Kind::Int(2, 10),
        Some("5"),
        "How often a share group delivers a record at most.",
    ),
    ConfigKey::new(
        "group.share.heartbeat.interval.ms",
        Kind::Int(1, i32::MAX),
        Some("5000"),
        "How often members of share groups report.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.share.max.delivery.count.limit",
        Kind::Int(5, 25),
        Some("10"),
        "The largest value of `share.delivery.count.limit`.",
    ),
    ConfigKey::new(
        "group.share.max.heartbeat.interval.ms",
        Kind::Int(1, i32::MAX),
        Some("15000"),
        "The largest value of `share.heartbeat.interval.ms`.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.share.max.partition.max.record.locks",
        Kind::Int(2000, 10_000),
        Some("4000"),
        "The largest value of `share.partition.max.record.locks`.",
    ),
    ConfigKey::new(
        "group.share.max.record.lock.duration.ms",
        Kind::Int(30_000, 3_600_000),
        Some("60000"),
        "The largest value of `share.record.lock.duration.ms`.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.share.max.session.timeout.ms",
        Kind::Int(1, i32::MAX),
        Some("60000"),
        "The largest value of `share.session.timeout.ms`.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.share.max.share.sessions",
        Kind::Int(1, i32::MAX),
        Some("2000"),
        "Share sessions of a broker at most.",
    ),
    ConfigKey::new(
        "group.share.max.size",
        Kind::Int(1, 1000),
        Some("200"),
        "Members of a share group at most.",
    ),
    ConfigKey::new(
        "group.share.min.delivery.count.limit",
        Kind::Int(2, 5),
        Some("2"),
        "The smallest value of `share.delivery.count.limit`.",
    ),
    ConfigKey::new(
        "group.share.min.heartbeat.interval.ms",
        Kind::Int(1, i32::MAX),
        Some("5000"),
        "The smallest value of `share.heartbeat.interval.ms`.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.share.min.partition.max.record.locks",
        Kind::Int(100, 2000),
        Some("100"),
        "The smallest value of `share.partition.max.record.locks`.",
    ),
    ConfigKey::new(
        "group.share.min.record.lock.duration.ms",
        Kind::Int(1000, 30_000),
        Some("15000"),
        "The smallest value of `share.record.lock.duration.ms`.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.share.min.session.timeout.ms",
        Kind::Int(1, i32::MAX),
        Some("45000"),
        "The smallest value of `share.session.timeout.ms`.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.share.partition.max.record.locks",
        Kind::Int(100, 10_000),
        Some("2000"),
        "Records that a share group may have in hand for one partition.",
    ),
    ConfigKey::new(
        "group.share.record.lock.duration.ms",
        Kind::Int(1000, 3_600_000),
        Some("30000"),
        "How long a share group's member may keep a record before it goes to another.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "group.share.session.timeout.ms",
        Kind::Int(1, i32::MAX),
        Some("45000"),
        "How long a member of a share group may be silent.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "share.coordinator.cold.partition.snapshot.interval.ms",
        Kind::Int(1, i32::MAX),
        Some("300000"),
        "How often share partitions without traffic are written in full.",
    )
    .unit(Unit::Milliseconds)
    .hidden(),
    ConfigKey::new(
        "share.coordinator.snapshot.update.records.per.snapshot",
        Kind::Int(0, 500),
        Some("500"),
        "Updates of a share partition after which it is written in full.",
    ),
    ConfigKey::new(
        "share.coordinator.state.topic.compression.codec",
        Kind::Int(0, 4),
        Some("0"),
        "Codec of what is written to the share state topic.",
    ),
    ConfigKey::new(
        "share.coordinator.state.topic.min.isr",
        Kind::Short(1, i16::MAX),
        Some("2"),
        "`min.insync.replicas` of the share state topic, where it is set; else that follows the \
         number of copies, as for every topic.",
    ),
    ConfigKey::new(
        "share.coordinator.state.topic.num.partitions",
        Kind::Int(1, i32::MAX),
        Some("50"),
        "Partitions of the share state topic.",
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
        "Copies of the share state topic; fewer where there are fewer brokers.",
    ),
    ConfigKey::new(
        "share.coordinator.state.topic.segment.bytes",
        Kind::Int(1, i32::MAX),
        Some("104857600"),
        "`segment.bytes` of the share state topic.",
    )
    .unit(Unit::Bytes),
    ConfigKey::new(
        "share.coordinator.write.timeout.ms",
        Kind::Int(1, i32::MAX),
        Some("5000"),
        "How long a write of share state may wait for its replicas.",
    )
    .unit(Unit::Milliseconds),
];
