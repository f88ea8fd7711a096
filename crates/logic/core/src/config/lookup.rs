//! Finds a setting by its name, and suggests the likely setting for a misspelt name.

use std::sync::LazyLock;

use super::key::{ConfigKey, Dynamic};
use super::{
    broker_authorizer, broker_cluster, broker_consumer_groups, broker_log, broker_net, broker_own,
};
use super::{broker_replication, broker_security, broker_share, broker_transactions};
use super::{broker_streams_groups, broker_tiering, group_keys, ignored, run_time, topic_keys};

/// How a setting for one listener begins.
const LISTENER_PREFIX: &str = "listener.name.";
/// Settings that can be given for one listener of all brokers.
const CLUSTER_WIDE_OF_LISTENERS: &[&str] =
    &["max.connection.creation.rate", "max.connections", "num.network.threads"];

/// Settings of topics, in the order of their names.
pub const TOPIC_CONFIGS: &[ConfigKey] = topic_keys::TOPIC;
/// Settings of groups, in the order of their names.
pub const GROUP_CONFIGS: &[ConfigKey] = group_keys::GROUP;
/// Settings of client telemetry, in the order of their names.
pub const CLIENT_METRICS_CONFIGS: &[ConfigKey] = group_keys::CLIENT_METRICS;
/// Settings of brokers that Gofka uses, by theme.
pub const BROKER_CONFIGS: &[&[ConfigKey]] = &[
    broker_own::OWN,
    broker_cluster::CLUSTER,
    broker_consumer_groups::CONSUMER_GROUPS,
    broker_streams_groups::STREAMS_GROUPS,
    broker_net::NET,
    broker_log::LOG,
    broker_replication::REPLICATION,
    broker_security::SECURITY,
    broker_authorizer::AUTHORIZER,
    broker_transactions::TRANSACTIONS,
    broker_share::SHARE,
    broker_tiering::TIERING,
];

/// What a name is among the broker settings.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum BrokerName {
    /// A setting that is used.
    Known(&'static ConfigKey),
    /// A setting of Kafka's that is accepted and changes nothing here.
    Ignored(&'static ConfigKey),
    /// A setting that brokers are only given while they run.
    AtRunTime(&'static ConfigKey),
    /// A setting for one listener (`listener.name.NAME.SETTING`). Only those of
    /// [`listener_setting`] are used here.
    Listener(Dynamic),
    /// No setting; perhaps this one was meant.
    Unknown(Option<&'static str>),
}

/// The topic setting `name`.
pub fn topic_key(name: &str) -> Option<&'static ConfigKey> {
    TOPIC_CONFIGS.iter().find(|key| key.name == name)
}

/// The group setting `name`.
pub fn group_key(name: &str) -> Option<&'static ConfigKey> {
    GROUP_CONFIGS.iter().find(|key| key.name == name)
}

/// The client telemetry setting `name`.
pub fn client_metrics_key(name: &str) -> Option<&'static ConfigKey> {
    CLIENT_METRICS_CONFIGS.iter().find(|key| key.name == name)
}

/// The broker setting `name`, when Gofka uses it.
pub fn broker_key(name: &str) -> Option<&'static ConfigKey> {
    broker_keys().find(|key| key.name == name)
}

/// All broker settings that Gofka uses.
pub fn broker_keys() -> impl Iterator<Item = &'static ConfigKey> {
    BROKER_CONFIGS.iter().flat_map(|table| table.iter())
}

/// Kafka's broker settings that are accepted without effect.
fn ignored_broker_keys() -> impl Iterator<Item = &'static ConfigKey> {
    ignored::IGNORED.iter()
}

/// Names of Kafka's broker settings that are accepted without effect.
pub fn ignored_broker_names() -> impl Iterator<Item = &'static str> {
    ignored_broker_keys().map(|key| key.name)
}

/// Broker settings that are only given at run time.
pub fn run_time_keys() -> impl Iterator<Item = &'static ConfigKey> {
    run_time::RUN_TIME.iter()
}

/// The broker setting `name`, used or not, given at the start or at run time.
pub fn any_broker_key(name: &str) -> Option<&'static ConfigKey> {
    let others = || ignored_broker_keys().chain(run_time_keys()).find(|key| key.name == name);
    broker_key(name).or_else(others)
}

/// All broker settings that a start can give, used or not, in the order of their names.
pub fn all_broker_keys() -> &'static [&'static ConfigKey] {
    static ALL: LazyLock<Vec<&'static ConfigKey>> = LazyLock::new(|| {
        let mut keys: Vec<_> = broker_keys().chain(ignored_broker_keys()).collect();
        keys.sort_unstable_by_key(|key| key.name);
        keys
    });
    &ALL
}

/// The names of the SASL mechanisms that can have settings of their own.
pub const SASL_MECHANISMS: [&str; 5] =
    ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER", "GSSAPI"];

/// The listener and the setting of a `name` such as `listener.name.ssl.ssl.client.auth`, where the
/// setting says how listeners are protected: one listener can have its own. Settings of a mechanism
/// have its name before theirs: `listener.name.sasl_ssl.plain.sasl.jaas.config`.
pub fn listener_setting(name: &str) -> Option<(&str, &'static ConfigKey)> {
    let (listener, base) = name.strip_prefix(LISTENER_PREFIX)?.split_once('.')?;
    let is_mechanism =
        |prefix: &str| SASL_MECHANISMS.iter().any(|it| it.eq_ignore_ascii_case(prefix));
    let of_mechanism = base.split_once('.').filter(|(prefix, _)| is_mechanism(prefix));
    let base = of_mechanism.map_or(base, |(_, base)| base);
    let key = broker_security::SECURITY.iter().find(|key| key.name == base)?;
    Some((listener, key))
}

/// The definition of the broker setting `name`, which may be given for one listener.
pub fn key_of_broker_or_listener(name: &str) -> Option<&'static ConfigKey> {
    let of_listener = name.strip_prefix(LISTENER_PREFIX).and_then(|rest| rest.split_once('.'));
    let key = any_broker_key(of_listener.map_or(name, |(_, base)| base));
    key.or_else(|| listener_setting(name).map(|(_, key)| key))
}

/// Whether the value of the setting `name` must never be shown, for the resource type with this
/// number in Kafka's protocol. An unknown setting belongs to a plug-in, and may be a secret.
pub fn is_sensitive(resource_type: i8, name: &str) -> bool {
    let key = match resource_type {
        2 => topic_key(name),
        4 => key_of_broker_or_listener(name),
        // The levels of loggers.
        8 => return false,
        16 => client_metrics_key(name),
        32 => group_key(name),
        _ => None,
    };
    key.is_none_or(ConfigKey::is_sensitive)
}

/// What `name` is among the broker settings.
pub fn broker_name(name: &str) -> BrokerName {
    if let Some(key) = broker_key(name) {
        return BrokerName::Known(key);
    }
    if let Some(key) = ignored_broker_keys().find(|key| key.name == name) {
        return BrokerName::Ignored(key);
    }
    if let Some(key) = run_time_keys().find(|key| key.name == name) {
        return BrokerName::AtRunTime(key);
    }
    if let Some(of_listener) = name.strip_prefix(LISTENER_PREFIX) {
        let base = of_listener.split_once('.').map_or("", |(_, base)| base);
        return BrokerName::Listener(match listener_setting(name) {
            Some((_, key)) => key.dynamic,
            None if CLUSTER_WIDE_OF_LISTENERS.contains(&base) => Dynamic::ClusterWide,
            None => Dynamic::PerBroker,
        });
    }
    let candidates = all_broker_keys().iter().map(|key| key.name);
    BrokerName::Unknown(nearest(name, candidates))
}

/// The candidate that differs from `name` in the fewest letters, if it is near enough to be meant.
/// Names that Kafka has retired, and those of plug-ins, are farther away.
pub fn nearest(name: &str, candidates: impl Iterator<Item = &'static str>) -> Option<&'static str> {
    let name: String = name.chars().take(128).collect::<String>().to_ascii_lowercase();
    let allowed = (name.len() / 7).clamp(1, 3);
    candidates
        .map(|candidate| (distance(&name, candidate), candidate))
        .min()
        .filter(|(distance, _)| *distance <= allowed)
        .map(|(_, candidate)| candidate)
}

/// Levenshtein's distance. `_` and `-` count as `.`, a frequent slip.
fn distance(left: &str, right: &str) -> usize {
    let same = |a: char, b: char| a == b || (matches!(a, '_' | '-') && b == '.');
    let right: Vec<char> = right.chars().collect();
    let mut row: Vec<usize> = (0..=right.len()).collect();
    for (i, a) in left.chars().enumerate() {
        let mut diagonal = row[0];
        row[0] = i + 1;
        for (j, &b) in right.iter().enumerate() {
            let replaced = diagonal + usize::from(!same(a, b));
            diagonal = row[j + 1];
            row[j + 1] = replaced.min(row[j] + 1).min(diagonal + 1);
        }
    }
    row[right.len()]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_default_is_a_value_of_its_setting() {
        let tables = [TOPIC_CONFIGS, GROUP_CONFIGS, CLIENT_METRICS_CONFIGS];
        let brokers = all_broker_keys().iter().copied();
        for key in tables.into_iter().flatten().chain(brokers) {
            if let Some(default) = key.default {
                key.parse(default).unwrap();
            }
            assert!(key.doc.ends_with('.'), "{}", key.name);
        }
    }

    #[test]
    fn names_are_listed_once_and_synonyms_exist() {
        let mut names: Vec<&str> =
            broker_keys().map(|key| key.name).chain(ignored_broker_names()).collect();
        names.sort_unstable();
        let count = names.len();
        names.dedup();
        assert_eq!(count, names.len());
        for key in TOPIC_CONFIGS.iter().chain(GROUP_CONFIGS) {
            for (synonym, _) in key.synonyms {
                assert!(names.contains(synonym), "{synonym} of {}", key.name);
            }
        }
    }

    #[test]
    fn a_slip_finds_the_setting_that_was_meant() {
        let cases = [
            ("num.partition", Some("num.partitions")),
            ("log_retention_hours", Some("log.retention.hours")),
            ("auto.create.topic.enabled", Some("auto.create.topics.enable")),
            ("min.in.sync.replicas", Some("min.insync.replicas")),
            ("unstable.metadata.versions.enable", None),
            ("log.message.timestamp.difference.max.ms", None),
            ("zzz", None),
        ];
        for (name, expected) in cases {
            assert_eq!(broker_name(name), BrokerName::Unknown(expected), "{name}");
        }
    }

    #[test]
    fn an_ignored_kafka_setting_is_recognized() {
        let BrokerName::Ignored(key) = broker_name("num.io.threads") else {
            panic!("num.io.threads is one of Kafka's");
        };
        assert_eq!((key.dynamic, key.default), (Dynamic::ClusterWide, Some("8")));
        let of_listener = |base: &str| broker_name(&format!("listener.name.external.{base}"));
        assert_eq!(of_listener("ssl.protocol"), BrokerName::Listener(Dynamic::PerBroker));
        for setting in ["ssl.client.auth", "scram-sha-512.sasl.jaas.config"] {
            assert_eq!(of_listener(setting), BrokerName::Listener(Dynamic::ReadOnly));
        }
        assert_eq!(of_listener("max.connections"), BrokerName::Listener(Dynamic::ClusterWide));
        assert!(matches!(broker_name("num.partitions"), BrokerName::Known(_)));
    }
}
