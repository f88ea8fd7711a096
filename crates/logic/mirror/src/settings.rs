//! Which settings of the source's topic the copy gets.

use std::collections::BTreeMap;

use gofka_core::config::{ConfigLayers, topic_key};

/// Prefixes of the settings that depend on a cluster's replicas, disks and services.
const LOCAL: [&str; 13] = [
    "durability",
    "flush.",
    "follower.replication.",
    "internal.",
    "leader.replication.",
    "local.retention.",
    "message.format.version",
    "min.insync.replicas",
    "preallocate",
    "registry.",
    "remote.",
    "schema.validation",
    "unclean.leader.election.",
];

/// A different default of one of these would delete records that the source keeps.
const RETENTION: [&str; 4] =
    ["cleanup.policy", "delete.retention.ms", "retention.bytes", "retention.ms"];

/// Where the source's value comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    Topic,
    Broker,
    Default,
}

impl Origin {
    /// From `config_source` in DescribeConfigs.
    pub fn from_number(number: i8) -> Self {
        match number {
            1 => Self::Topic,
            2..=4 => Self::Broker,
            _ => Self::Default,
        }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Selected {
    pub copied: BTreeMap<String, String>,
    /// Those of the topic's own settings that are not copied, as `NAME=VALUE`.
    pub left_out: Vec<String>,
}

/// Selects from all settings of a source's topic. `defaults` are those of a topic here.
pub fn select<'a>(
    settings: impl IntoIterator<Item = (&'a str, &'a str, Origin)>,
    defaults: &ConfigLayers<'_>,
) -> Selected {
    let mut selected = Selected::default();
    for (name, value, origin) in settings {
        if origin == Origin::Default && !RETENTION.contains(&name) {
            continue;
        }
        let is_local = LOCAL.iter().any(|prefix| name.starts_with(prefix));
        let Some(key) = topic_key(name).filter(|key| !is_local && key.parse(value).is_ok()) else {
            selected.left_out.extend((origin == Origin::Topic).then(|| format!("{name}={value}")));
            continue;
        };
        let is_default =
            || defaults.own_value(key).map(|it| key.parse(&it)) == Some(key.parse(value));
        if origin == Origin::Topic || !is_default() {
            selected.copied.insert(name.to_owned(), value.to_owned());
        }
    }
    selected
}
