//! Broker settings that are only given while brokers run: the quotas of replication (KIP-73).
//!
//! In a file of settings Kafka does not know them, and `DescribeConfigs` shows them where they are
//! set. Facts as Apache Kafka 4.4.0 has them.

use super::key::{ConfigKey, Dynamic, Kind, Unit};

const NO_LIMIT: Option<&str> = Some("9223372036854775807");

/// In the order of their names.
pub(super) const RUN_TIME: &[ConfigKey] = &[
    quota(
        "follower.replication.throttled.rate",
        "What followers may copy in a second of the replicas that \
         `follower.replication.throttled.replicas` names.",
    ),
    quota(
        "leader.replication.throttled.rate",
        "What leaders may give in a second of the replicas that \
         `leader.replication.throttled.replicas` names.",
    ),
    quota(
        "replica.alter.log.dirs.io.max.bytes.per.second",
        "What moves between log directories may copy in a second.",
    ),
];

const fn quota(name: &'static str, doc: &'static str) -> ConfigKey {
    ConfigKey::new(name, Kind::Long(0, i64::MAX), NO_LIMIT, doc)
        .unit(Unit::BytesPerSecond)
        .dynamic(Dynamic::ClusterWide)
}
