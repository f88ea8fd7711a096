//! The settings of a coordinator's topic. They are static, and read once at startup.

use std::str::FromStr;
use std::time::Duration;

use gofka_core::config::{ConfigLayers, SEGMENT_BYTES_MIN, Setting};
use gofka_core::record::Compression;
use gofka_node::log;

/// The settings of one type of coordinator that are not its state machine's.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicSettings {
    /// Partitions of the topic.
    pub(super) partitions: i32,
    /// Copies of it, where there are as many brokers.
    pub(super) replication_max: i16,
    /// Settings that the topic is made with.
    pub(super) configs: Vec<(&'static str, String)>,
    /// Codec of what the coordinator writes.
    pub(super) compression: Compression,
    /// How long a commit may take.
    pub(super) commit_timeout: Duration,
    /// Between two looks for what has expired.
    pub(super) expiry_interval: Duration,
}

/// A setting whose table has a default and whose values were checked when they were set.
pub(super) fn number<T: FromStr>(layers: &ConfigLayers<'_>, setting: Setting<i64>) -> T {
    let value = layers.number(setting);
    value.unwrap_or_else(|| panic!("{setting} is a number with a default"))
}

/// The `segment.bytes` of an internal topic, raised to the minimum of any topic.
pub(super) fn segment_bytes(layers: &ConfigLayers<'_>, setting: Setting<i64>) -> String {
    let bytes: i32 = number(layers, setting);
    if bytes < SEGMENT_BYTES_MIN {
        log::warn!(
            "{setting} is raised from {bytes} to {SEGMENT_BYTES_MIN}, the minimum of a topic"
        );
    }

    bytes.max(SEGMENT_BYTES_MIN).to_string()
}

/// A setting in milliseconds.
pub(super) fn millis(layers: &ConfigLayers<'_>, setting: Setting<i64>) -> Duration {
    Duration::from_millis(number(layers, setting))
}

#[cfg(test)]
pub(super) mod testing {
    use std::collections::BTreeMap;

    use gofka_core::config::{ConfigLayers, StaticConfig};

    /// Resolves settings where these were given at the start.
    pub(crate) fn resolved<T>(
        set: &[(&str, &str)],
        resolve: impl FnOnce(&ConfigLayers<'_>) -> T,
    ) -> T {
        let none = BTreeMap::new();
        let own = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
        let fixed = StaticConfig::new(set.iter().map(own).collect());
        let (own, broker, cluster, fixed) = (&none, &none, &none, &fixed);
        resolve(&ConfigLayers { own, broker, cluster, fixed, replicas: 1 })
    }
}
