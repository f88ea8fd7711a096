//! The partition count and replication factor of a topic that is created automatically.

use std::str::FromStr;

use gofka_core::config::{ConfigLayers, Setting, broker_setting};
use gofka_raft::NewTopic;

/// A topic that is created on demand. As in Kafka, the defaults that are set on this broker apply;
/// a dedicated controller may have others.
pub fn new_topic(name: String, layers: &ConfigLayers<'_>) -> NewTopic {
    fn number<T: FromStr>(layers: &ConfigLayers<'_>, setting: Setting<i64>) -> Option<T> {
        layers.number(setting).filter(|_| layers.is_set(setting.name()))
    }
    let (partitions, replication_factor) = (
        number(layers, broker_setting::NUM_PARTITIONS),
        number(layers, broker_setting::DEFAULT_REPLICATION_FACTOR),
    );
    NewTopic { name, partitions, replication_factor, ..NewTopic::default() }
}
