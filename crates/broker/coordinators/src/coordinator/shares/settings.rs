//! The settings of the share coordinator and of its topic.

use gofka_core::config::{ConfigLayers, Setting, broker_setting};
use gofka_core::record::Compression;
use gofka_groups::share::CoordinatorSettings;

use crate::coordinator::settings::{TopicSettings, millis, number, segment_bytes};

const MIN_ISR: Setting<i64> = broker_setting::SHARE_COORDINATOR_STATE_TOPIC_MIN_ISR;

/// How `__share_group_state` is made and written. Nothing but its coordinator removes records.
pub(super) fn topic(layers: &ConfigLayers<'_>) -> TopicSettings {
    let text = |setting| number::<i32>(layers, setting).to_string();
    let mut configs = vec![
        ("cleanup.policy", "delete".to_owned()),
        ("compression.type", "producer".to_owned()),
        ("retention.bytes", "-1".to_owned()),
        ("retention.ms", "-1".to_owned()),
        (
            "segment.bytes",
            segment_bytes(layers, broker_setting::SHARE_COORDINATOR_STATE_TOPIC_SEGMENT_BYTES),
        ),
    ];
    // Else it follows the number of copies, as that of every topic.
    if layers.is_set(MIN_ISR.name()) {
        configs.push(("min.insync.replicas", text(MIN_ISR)));
    }
    let codec: usize =
        number(layers, broker_setting::SHARE_COORDINATOR_STATE_TOPIC_COMPRESSION_CODEC);
    TopicSettings {
        partitions: number(layers, broker_setting::SHARE_COORDINATOR_STATE_TOPIC_NUM_PARTITIONS),
        replication_max: number(
            layers,
            broker_setting::SHARE_COORDINATOR_STATE_TOPIC_REPLICATION_FACTOR,
        ),
        configs,
        compression: Compression::ALL[codec],
        commit_timeout: millis(layers, broker_setting::SHARE_COORDINATOR_WRITE_TIMEOUT_MS),
        expiry_interval: millis(
            layers,
            broker_setting::SHARE_COORDINATOR_STATE_TOPIC_PRUNE_INTERVAL_MS,
        ),
    }
}

/// The limits of a shard.
pub(super) fn limits(layers: &ConfigLayers<'_>, record_bytes_max: usize) -> CoordinatorSettings {
    let updates = broker_setting::SHARE_COORDINATOR_SNAPSHOT_UPDATE_RECORDS_PER_SNAPSHOT;
    let age = broker_setting::SHARE_COORDINATOR_COLD_PARTITION_SNAPSHOT_INTERVAL_MS;
    CoordinatorSettings {
        updates_per_snapshot: number(layers, updates),
        snapshot_age_max_ms: number(layers, age),
        record_bytes_max,
    }
}
