//! Converts the settings of the process to those of the partitions and of replication.

use std::time::Duration;

use gofka_config::ServerConfig;
use gofka_core::config::{ConfigLayers, Setting, broker_setting};
use gofka_replicas::partition::PartitionSettings;
use gofka_replicas::replication::ReplicationSettings;

use super::limits;

/// Requests and responses may take a quarter of the memory each, and the cleaner an eighth.
const CLEANER_MEMORY_PARTS: usize = 8;
/// After a failover, one of three nodes can have the groups of all, which must still fit.
const STATE_MEMORY_PARTS: usize = 8;

/// How this broker fetches what others lead.
pub(super) fn replication(config: &ServerConfig) -> ReplicationSettings {
    let millis = |setting: Setting<i64>| {
        Duration::from_millis(u64::try_from(config.integer(setting)).unwrap_or(0))
    };
    let bytes = |setting: Setting<i64>| i32::try_from(config.integer(setting)).unwrap_or(i32::MAX);
    ReplicationSettings {
        wait_max: millis(broker_setting::REPLICA_FETCH_WAIT_MAX_MS),
        min_bytes: bytes(broker_setting::REPLICA_FETCH_MIN_BYTES),
        response_max_bytes: bytes(broker_setting::REPLICA_FETCH_RESPONSE_MAX_BYTES),
        partition_max_bytes: bytes(broker_setting::REPLICA_FETCH_MAX_BYTES),
        backoff_max: millis(broker_setting::REPLICA_FETCH_BACKOFF_MS),
    }
}

/// Intervals and limits of the partitions' background work.
pub(super) fn partitions(layers: &ConfigLayers<'_>) -> PartitionSettings {
    let number = |setting: Setting<i64>| -> i64 {
        let value = layers.number(setting);
        value.unwrap_or_else(|| panic!("{setting} is a number with a default"))
    };
    let size = |setting: Setting<i64>| usize::try_from(number(setting)).unwrap_or(0);
    let millis =
        |setting: Setting<i64>| Duration::from_millis(u64::try_from(number(setting)).unwrap_or(0));
    PartitionSettings {
        retention_interval: millis(broker_setting::LOG_RETENTION_CHECK_INTERVAL_MS),
        checkpoint_interval: millis(broker_setting::LOG_FLUSH_OFFSET_CHECKPOINT_INTERVAL_MS),
        cleaner_enabled: layers.is_on(broker_setting::LOG_CLEANER_ENABLE),
        cleaner_default_bytes_max: limits::memory_bytes() / CLEANER_MEMORY_PARTS,
        producer_check_interval: millis(broker_setting::PRODUCER_ID_EXPIRATION_CHECK_INTERVAL_MS),
        journal_bytes: size(broker_setting::LOG_DIR_JOURNAL_BYTES) as u64,
        fetch_max_bytes: size(broker_setting::FETCH_MAX_BYTES),
        fetch_session_slots: size(broker_setting::MAX_INCREMENTAL_FETCH_SESSION_CACHE_SLOTS),
        replica_lag_max: millis(broker_setting::REPLICA_LAG_TIME_MAX_MS),
        backlog_max: millis(broker_setting::PRODUCE_BACKLOG_MAX_MS),
        client_state_bytes_max: layers
            .number(broker_setting::CLIENT_STATE_MAX_BYTES)
            .unwrap_or_else(|| limits::memory_bytes() / STATE_MEMORY_PARTS),
        ..PartitionSettings::default()
    }
}
