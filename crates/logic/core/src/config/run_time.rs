//! Broker settings that can only be set dynamically: the replication quotas (KIP-73).
//!
//! Kafka does not accept them in a properties file, and `DescribeConfigs` shows them only if they
//! are set. The definitions are those of Apache Kafka 4.4.0.

use super::key::{ConfigKey, Dynamic, Kind, Unit};

const NO_LIMIT: Option<&str> = Some("9223372036854775807");

/// In the order of their names.
pub(super) const RUN_TIME: &[ConfigKey] = &[
    quota(
        "follower.replication.throttled.rate",
        "The throttle, in bytes per second, for what a follower fetches for the replicas in \
         `follower.replication.throttled.replicas`.",
    ),
    quota(
        "leader.replication.throttled.rate",
        "The throttle, in bytes per second, for what a leader sends for the replicas in \
         `leader.replication.throttled.replicas`.",
    ),
    quota(
        "replica.alter.log.dirs.io.max.bytes.per.second",
        "The throttle, in bytes per second, for moving replicas between log directories.",
    ),
];

const fn quota(name: &'static str, doc: &'static str) -> ConfigKey {
    ConfigKey::new(name, Kind::Long(0, i64::MAX), NO_LIMIT, doc)
        .unit(Unit::BytesPerSecond)
        .dynamic(Dynamic::ClusterWide)
}
