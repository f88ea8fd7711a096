//! Settings of brokers: transactions.
//!
//! The definitions are those of Apache Kafka 4.4.0, sorted by name.

use super::key::{ConfigKey, Kind, Unit};

/// The table.
pub(super) const TRANSACTIONS: &[ConfigKey] = &[
    ConfigKey::new(
        "add.partitions.to.txn.retry.backoff.max.ms",
        Kind::Int(0, i32::MAX),
        Some("100"),
        "How long a produce request waits for the producer's previous transaction to finish.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "add.partitions.to.txn.retry.backoff.ms",
        Kind::Int(1, i32::MAX),
        Some("20"),
        "How long the coordinator holds a request that begins a transaction while the producer's \
         previous one finishes, before the sender must ask again.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "transaction.max.timeout.ms",
        Kind::Int(1, i32::MAX),
        Some("900000"),
        "The longest transaction timeout that a producer may request.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "transaction.remove.expired.transaction.cleanup.interval.ms",
        Kind::Int(1, i32::MAX),
        Some("3600000"),
        "How often the transaction coordinator checks for expired transactional IDs.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "transaction.state.log.min.isr",
        Kind::Int(1, i32::MAX),
        Some("2"),
        "The `min.insync.replicas` setting of `__transaction_state`. If it is not set, the value \
         depends on the replication factor, as for every topic.",
    ),
    ConfigKey::new(
        "transaction.state.log.num.partitions",
        Kind::Int(1, i32::MAX),
        Some("50"),
        "The number of partitions of `__transaction_state`.",
    ),
    ConfigKey::new(
        "transaction.state.log.replication.factor",
        Kind::Short(1, i16::MAX),
        Some("3"),
        "The replication factor of `__transaction_state`. If the cluster has fewer brokers, the \
         topic gets fewer replicas.",
    ),
    ConfigKey::new(
        "transaction.state.log.segment.bytes",
        Kind::Int(1, i32::MAX),
        Some("104857600"),
        "The `segment.bytes` setting of `__transaction_state`. Less than 1 MiB counts as 1 MiB.",
    )
    .unit(Unit::Bytes),
    ConfigKey::new(
        "transactional.id.expiration.ms",
        Kind::Int(1, i32::MAX),
        Some("604800000"),
        "How long the transaction coordinator keeps a transactional ID that is not used.",
    )
    .unit(Unit::Milliseconds),
];
