//! The settings of transactions and of their topic.

use gofka_core::config::{ConfigLayers, Setting, broker_setting};
use gofka_core::record::Compression;
use gofka_core::txn::TransactionSettings;

use crate::coordinator::settings::{TopicSettings, millis, number, segment_bytes};

const MIN_ISR: Setting<i64> = broker_setting::TRANSACTION_STATE_LOG_MIN_ISR;

/// How `__transaction_state` is made and written.
pub(super) fn topic(layers: &ConfigLayers<'_>) -> TopicSettings {
    let mut configs = vec![
        ("cleanup.policy", "compact".to_owned()),
        ("compression.type", "uncompressed".to_owned()),
        (
            "segment.bytes",
            segment_bytes(layers, broker_setting::TRANSACTION_STATE_LOG_SEGMENT_BYTES),
        ),
        ("unclean.leader.election.enable", "false".to_owned()),
    ];
    // Else it follows the number of copies, as that of every topic.
    if layers.is_set(MIN_ISR.name()) {
        let min_isr: i32 = number(layers, MIN_ISR);
        configs.push(("min.insync.replicas", min_isr.to_string()));
    }
    TopicSettings {
        partitions: number(layers, broker_setting::TRANSACTION_STATE_LOG_NUM_PARTITIONS),
        replication_max: number(layers, broker_setting::TRANSACTION_STATE_LOG_REPLICATION_FACTOR),
        configs,
        compression: Compression::None,
        commit_timeout: millis(layers, broker_setting::OFFSETS_COMMIT_TIMEOUT_MS),
        expiry_interval: millis(
            layers,
            broker_setting::TRANSACTION_REMOVE_EXPIRED_TRANSACTION_CLEANUP_INTERVAL_MS,
        ),
    }
}

/// The limits of transactions.
pub(super) fn limits(layers: &ConfigLayers<'_>, record_bytes_max: usize) -> TransactionSettings {
    TransactionSettings {
        timeout_max_ms: number(layers, broker_setting::TRANSACTION_MAX_TIMEOUT_MS),
        id_expiration_ms: number(layers, broker_setting::TRANSACTIONAL_ID_EXPIRATION_MS),
        record_bytes_max,
        add_wait: millis(layers, broker_setting::ADD_PARTITIONS_TO_TXN_RETRY_BACKOFF_MS),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::coordinator::settings::testing::resolved;

    #[test]
    fn defaults_are_kafkas_but_for_in_sync_replicas_that_may_not_be_there() {
        let default = TransactionSettings::default();
        let limits = resolved(&[], |layers| limits(layers, default.record_bytes_max));
        assert_eq!(limits, default);
        let min_isr = |set: &[(&str, &str)]| {
            let configs = resolved(set, topic).configs;
            configs.into_iter().find(|(name, _)| *name == "min.insync.replicas")
        };
        assert_eq!(min_isr(&[]), None);
        assert_eq!(
            min_isr(&[(MIN_ISR.name(), "1")]),
            Some(("min.insync.replicas", "1".to_owned()))
        );
    }

    #[test]
    fn the_segments_are_never_too_small_for_a_topic() {
        let configs = resolved(&[("transaction.state.log.segment.bytes", "3000")], topic).configs;
        assert!(configs.contains(&("segment.bytes", "1048576".to_owned())));
    }
}
