//! The settings of groups and of their topic.

use std::time::Duration;

use gofka_core::config::{ConfigLayers, List, Setting, broker_setting};
use gofka_core::record::Compression;
use gofka_groups::group::assignor::Assignor;
use gofka_groups::group::{GroupSettings, MigrationPolicy};
use gofka_node::log;

use crate::coordinator::settings::{TopicSettings, millis, number, segment_bytes};

const ASSIGNORS: Setting<List> = broker_setting::GROUP_CONSUMER_ASSIGNORS;
const MIGRATION: Setting<String> = broker_setting::GROUP_CONSUMER_MIGRATION_POLICY;

/// How `__consumer_offsets` is made and written.
pub(super) fn topic(layers: &ConfigLayers<'_>) -> TopicSettings {
    TopicSettings {
        partitions: number(layers, broker_setting::OFFSETS_TOPIC_NUM_PARTITIONS),
        replication_max: number(layers, broker_setting::OFFSETS_TOPIC_REPLICATION_FACTOR),
        configs: vec![
            ("cleanup.policy", "compact".to_owned()),
            ("compression.type", "producer".to_owned()),
            ("segment.bytes", segment_bytes(layers, broker_setting::OFFSETS_TOPIC_SEGMENT_BYTES)),
        ],
        compression: codec(number(layers, broker_setting::OFFSETS_TOPIC_COMPRESSION_CODEC)),
        commit_timeout: millis(layers, broker_setting::OFFSETS_COMMIT_TIMEOUT_MS),
        expiry_interval: millis(layers, broker_setting::OFFSETS_RETENTION_CHECK_INTERVAL_MS),
    }
}

/// The limits of groups.
pub(super) fn limits(layers: &ConfigLayers<'_>, record_bytes_max: usize) -> GroupSettings {
    let delay: i64 = number(layers, broker_setting::GROUP_INITIAL_REBALANCE_DELAY_MS);
    let retention_minutes: i64 = number(layers, broker_setting::OFFSETS_RETENTION_MINUTES);
    let metadata_max: i64 = number(layers, broker_setting::OFFSET_METADATA_MAX_BYTES);
    let usual = GroupSettings::default();
    let assignors: Vec<Assignor> =
        names(&layers.text(ASSIGNORS)).filter_map(Assignor::named).collect();
    GroupSettings {
        session_timeout_min_ms: number(layers, broker_setting::GROUP_MIN_SESSION_TIMEOUT_MS),
        session_timeout_max_ms: number(layers, broker_setting::GROUP_MAX_SESSION_TIMEOUT_MS),
        members_max: number(layers, broker_setting::GROUP_MAX_SIZE),
        initial_rebalance_delay: Duration::from_millis(u64::try_from(delay).unwrap_or(0)),
        offset_metadata_max: usize::try_from(metadata_max).unwrap_or(0),
        offsets_retention_ms: retention_minutes.saturating_mul(60_000),
        record_bytes_max,
        consumer_members_max: number(layers, broker_setting::GROUP_CONSUMER_MAX_SIZE),
        streams_members_max: number(layers, broker_setting::GROUP_STREAMS_MAX_SIZE),
        assignors: if assignors.is_empty() { usual.assignors } else { assignors },
        migration: MigrationPolicy::named(&layers.text(MIGRATION)).unwrap_or(usual.migration),
    }
}

/// Names the values that [`limits`] passes over. They end no start, as they never did.
pub(super) fn warn_of_unknown(layers: &ConfigLayers<'_>) {
    for name in names(&layers.text(ASSIGNORS)).filter(|name| Assignor::named(name).is_none()) {
        log::warn!(
            "{ASSIGNORS}: ignoring the unknown assignor {name}; the supported assignors are \
             uniform and range"
        );
    }
    let policy = layers.text(MIGRATION);
    if MigrationPolicy::named(&policy).is_none() {
        log::warn!(
            "{MIGRATION}: {policy} is not one of bidirectional, upgrade, downgrade or disabled; \
             using bidirectional"
        );
    }
}

fn names(list: &str) -> impl Iterator<Item = &str> {
    list.split(',').map(str::trim).filter(|name| !name.is_empty())
}

fn codec(number: i16) -> Compression {
    match number {
        1 => Compression::Gzip,
        2 => Compression::Snappy,
        3 => Compression::Lz4,
        4 => Compression::Zstd,
        _ => Compression::None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::coordinator::settings::testing::resolved;

    #[test]
    fn defaults_are_kafkas_but_for_a_shorter_initial_delay() {
        let initial_rebalance_delay = Duration::from_millis(100);
        let default = GroupSettings { initial_rebalance_delay, ..GroupSettings::default() };
        let groups = resolved(&[], |layers| limits(layers, default.record_bytes_max));
        assert_eq!(groups, default);
        let topic = resolved(&[], topic);
        assert_eq!((topic.partitions, topic.compression), (50, Compression::None));
        assert_eq!(topic.commit_timeout, Duration::from_secs(5));
        assert_eq!(topic.expiry_interval, Duration::from_secs(600));
    }

    #[test]
    fn configured_values_override_the_defaults() {
        let set = [
            ("group.max.size", "7"),
            (ASSIGNORS.name(), "com.example.Own, range"),
            (MIGRATION.name(), "Upgrade"),
            ("group.initial.rebalance.delay.ms", "3000"),
            ("offsets.retention.minutes", "1"),
            ("offsets.topic.compression.codec", "4"),
        ];
        let groups = resolved(&set, |layers| limits(layers, 5));
        assert_eq!((groups.members_max, groups.record_bytes_max), (7, 5));
        assert_eq!(groups.initial_rebalance_delay, Duration::from_secs(3));
        assert_eq!(groups.offsets_retention_ms, 60_000);
        assert_eq!(groups.assignors, [Assignor::Range]);
        assert_eq!(groups.migration, MigrationPolicy::Upgrade);
        assert_eq!(resolved(&set, topic).compression, Compression::Zstd);
    }
}
