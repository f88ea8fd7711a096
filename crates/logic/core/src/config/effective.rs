//! The effective value of a setting, and its source.
//!
//! Used by `DescribeConfigs` and by the typed structs, so that the value shown is the value in use.

use std::collections::BTreeMap;
use std::fmt;

use super::constants::{TIERED_BY_DEFAULT, topic_setting};
use super::key::{ConfigKey, Kind};
use super::lookup::any_broker_key;

/// Broker settings as the process was started with them: Kafka's names, values as text.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct StaticConfig(pub BTreeMap<String, String>, Threads);

/// The threads that serve requests, on which some defaults depend. Zero if they are not known.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
struct Threads(usize);

impl StaticConfig {
    /// These settings, with the defaults of a small machine.
    #[must_use]
    pub fn new(settings: BTreeMap<String, String>) -> Self {
        Self(settings, Threads::default())
    }

    /// The same settings, with the defaults for this number of threads that serve requests.
    #[must_use]
    pub fn with_threads(&self, threads: usize) -> Self {
        Self(self.0.clone(), Threads(threads))
    }
}

impl fmt::Debug for StaticConfig {
    /// The names alone: some of the values are passwords.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.0.keys()).finish()
    }
}

/// The layers of settings, highest precedence first.
#[derive(Clone, Copy, Debug)]
pub struct ConfigLayers<'a> {
    /// Set on the topic or group itself.
    pub own: &'a BTreeMap<String, String>,
    /// Set on this broker while it runs.
    pub broker: &'a BTreeMap<String, String>,
    /// Set for all brokers while they run.
    pub cluster: &'a BTreeMap<String, String>,
    /// Given at start.
    pub fixed: &'a StaticConfig,
    /// The replication factor, for settings whose default depends on it. For a broker's own
    /// settings, that of a new topic.
    pub replicas: usize,
}

/// Where a value comes from; the numbers are those of `DescribeConfigs`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(i8)]
pub enum ConfigSource {
    /// The topic.
    Topic = 1,
    /// This broker, while it runs.
    DynamicBroker = 2,
    /// All brokers, while they run.
    DynamicDefaultBroker = 3,
    /// This broker's start.
    StaticBroker = 4,
    /// The default.
    Default = 5,
    /// This broker's log levels.
    DynamicBrokerLogger = 6,
    /// The client telemetry subscription.
    ClientMetrics = 7,
    /// The group.
    Group = 8,
}

/// One value on the way from the strongest source to the default.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SourcedValue {
    /// Under which name it was set.
    pub name: &'static str,
    /// The value as it was given; `None` is null.
    pub value: Option<String>,
    /// Where.
    pub source: ConfigSource,
}

const REPLICATED_MIN_INSYNC: &str = "2";
const REPLICATED_FROM: usize = 3;
/// A fetcher appends on one thread at a time, so a single one would limit a large machine.
const THREADS_PER_FETCHER: usize = 4;
const DEFAULT_FETCHERS_MAX: usize = 4;

impl ConfigLayers<'_> {
    /// The values of a broker setting, highest precedence first and the default last. Those of
    /// weaker synonyms, such as hours instead of milliseconds, follow.
    #[must_use]
    pub fn broker_settings(&self, key: &'static ConfigKey) -> Vec<SourcedValue> {
        let mut names: Vec<&'static str> = key.synonyms.iter().map(|(name, _)| *name).collect();
        if names.is_empty() {
            names.push(key.name);
        }
        self.settings_of(key.name, &names)
    }

    /// The value of a broker setting in force, as [`ConfigKey::normal`] spells it; `None` is null.
    /// For names that are only known at run time. Other code reads with a constant.
    #[must_use]
    pub fn broker_value(&self, name: &str) -> Option<String> {
        let key = any_broker_key(name)?;
        let set = self.set_layers().into_iter().find_map(|(layer, _)| layer.get(key.name));
        set.map(|text| key.normal(text.clone())).or_else(|| self.default_of(key))
    }

    /// Whether a broker setting has another value than its default.
    #[must_use]
    pub fn is_set(&self, name: &str) -> bool {
        self.set_layers().into_iter().any(|(layer, _)| layer.contains_key(name))
    }

    /// The values of a topic or group setting, highest precedence first and the default last. The
    /// first is in the setting's own unit; the others are as they were given.
    #[must_use]
    pub fn own_settings(&self, key: &'static ConfigKey, own: ConfigSource) -> Vec<SourcedValue> {
        let mut found = Vec::new();
        if let Some(value) = self.own.get(key.name) {
            // Tools such as Terraform compare a topic's own settings with their configuration.
            let is_default = key.name == topic_setting::REMOTE_STORAGE_ENABLE.name()
                && self.own.contains_key(TIERED_BY_DEFAULT);
            let source = if is_default { ConfigSource::DynamicDefaultBroker } else { own };
            found.push(SourcedValue { name: key.name, value: Some(value.clone()), source });
        }
        let synonyms: Vec<&'static str> = key.synonyms.iter().map(|(name, _)| *name).collect();
        match synonyms.first() {
            Some(first) => found.extend(self.settings_of(first, &synonyms)),
            None if own == ConfigSource::Group => {
                found.extend(default_setting(key.name, key.default));
            }
            None => {}
        }
        found
    }

    /// The value of a topic or group setting in force, in its own unit; `None` is null.
    #[must_use]
    pub fn own_value(&self, key: &'static ConfigKey) -> Option<String> {
        let inherited = || Some(self.inherited(key)?.1);
        self.own.get(key.name).cloned().or_else(inherited).or_else(|| self.default_of(key))
    }

    /// The value that a topic or group setting inherits: the name of the broker setting with the
    /// highest precedence, and its value in the unit of `key`.
    pub(super) fn inherited(&self, key: &ConfigKey) -> Option<(&'static str, String)> {
        for &(synonym, scale) in key.synonyms {
            for (layer, _) in self.set_layers() {
                if let Some(value) = layer.get(synonym) {
                    return Some((synonym, scaled(key, value, scale)));
                }
            }
        }
        None
    }

    /// The value in force, and where it comes from, `own` standing for the topic or group itself.
    /// As in Kafka, the start's setting counts as a source only under its strongest name.
    #[must_use]
    pub fn own_value_and_source(
        &self,
        key: &'static ConfigKey,
        own: ConfigSource,
    ) -> (Option<String>, ConfigSource) {
        let first = self.own_settings(key, own).into_iter().next();
        (self.own_value(key), first.map_or(ConfigSource::Default, |setting| setting.source))
    }

    fn set_layers(&self) -> [(&BTreeMap<String, String>, ConfigSource); 3] {
        [
            (self.broker, ConfigSource::DynamicBroker),
            (self.cluster, ConfigSource::DynamicDefaultBroker),
            (&self.fixed.0, ConfigSource::StaticBroker),
        ]
    }

    /// Values of the broker settings `names` by layer, from the first value of `strongest` on.
    fn settings_of(&self, strongest: &str, names: &[&'static str]) -> Vec<SourcedValue> {
        let mut found = Vec::new();
        for (layer, source) in self.set_layers() {
            for &name in names {
                if let Some(value) = layer.get(name) {
                    found.push(SourcedValue { name, value: Some(value.clone()), source });
                }
            }
        }
        for &name in names {
            if let Some(key) = any_broker_key(name) {
                found.extend(default_setting(name, self.default_of(key).as_deref()));
            }
        }
        let first = found.iter().position(|setting| setting.name == strongest);
        found.split_off(first.unwrap_or(found.len()))
    }

    fn default_of(&self, key: &ConfigKey) -> Option<String> {
        match key.name {
            "min.insync.replicas" if self.replicas >= REPLICATED_FROM => {
                Some(REPLICATED_MIN_INSYNC.to_owned())
            }
            "remote.log.storage.system.enable" => {
                let url = self.fixed.0.get("remote.storage.url");
                Some(url.is_some_and(|url| !url.trim().is_empty()).to_string())
            }
            "default.replication.factor" => Some(self.replicas.to_string()),
            "num.replica.fetchers" => {
                let Threads(threads) = self.fixed.1;
                Some((threads / THREADS_PER_FETCHER).clamp(1, DEFAULT_FETCHERS_MAX).to_string())
            }
            _ => key.default.map(str::to_owned),
        }
    }
}

fn default_setting(name: &'static str, value: Option<&str>) -> Option<SourcedValue> {
    let value = value?.to_owned();
    Some(SourcedValue { name, value: Some(value), source: ConfigSource::Default })
}

/// `value` in the unit of the topic's setting `key`. To a broker any number below zero is no limit;
/// a topic has one way to say that.
fn scaled(key: &ConfigKey, value: &str, scale: i64) -> String {
    match (value.trim().parse::<i64>(), key.kind) {
        (Ok(..0), _) if key.name == "flush.ms" => i64::MAX.to_string(),
        (Ok(..0), Kind::Long(-1, _)) => "-1".to_owned(),
        (Ok(number), _) if scale != 1 => number.saturating_mul(scale).to_string(),
        _ => value.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::super::lookup::{broker_key, topic_key};
    use super::*;

    fn map(entries: &[(&str, &str)]) -> BTreeMap<String, String> {
        entries.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect()
    }

    struct Case {
        own: BTreeMap<String, String>,
        broker: BTreeMap<String, String>,
        cluster: BTreeMap<String, String>,
        fixed: StaticConfig,
    }

    impl Case {
        fn layers(&self) -> ConfigLayers<'_> {
            ConfigLayers {
                own: &self.own,
                broker: &self.broker,
                cluster: &self.cluster,
                fixed: &self.fixed,
                replicas: 1,
            }
        }
    }

    #[test]
    fn the_strongest_layer_wins() {
        let key = topic_key("retention.ms").unwrap();
        let mut case = Case {
            own: map(&[("retention.ms", "1")]),
            broker: map(&[("log.retention.ms", "2")]),
            cluster: map(&[("log.retention.ms", "3")]),
            fixed: StaticConfig::new(map(&[
                ("log.retention.minutes", "4"),
                ("log.retention.hours", "5"),
            ])),
        };
        let value = |case: &Case| {
            let (value, source) = case.layers().own_value_and_source(key, ConfigSource::Topic);
            (value.unwrap(), source)
        };
        assert_eq!(value(&case), ("1".to_owned(), ConfigSource::Topic));
        case.own.clear();
        assert_eq!(value(&case), ("2".to_owned(), ConfigSource::DynamicBroker));
        case.broker.clear();
        assert_eq!(value(&case), ("3".to_owned(), ConfigSource::DynamicDefaultBroker));
        case.cluster.clear();
        assert_eq!(value(&case), ("240000".to_owned(), ConfigSource::Default));
        case.fixed.0.remove("log.retention.minutes");
        assert_eq!(value(&case), ("18000000".to_owned(), ConfigSource::Default));
        case.fixed.0.clear();
        assert_eq!(value(&case), ("604800000".to_owned(), ConfigSource::Default));
    }

    #[test]
    fn weaker_names_are_shown_after_the_strongest() {
        let case = Case {
            own: map(&[]),
            broker: map(&[]),
            cluster: map(&[("log.retention.ms", "3")]),
            fixed: StaticConfig::new(map(&[("log.retention.hours", "5")])),
        };
        let shown = |settings: Vec<SourcedValue>| {
            let each = settings.into_iter().map(|s| (s.name, s.value.unwrap(), s.source));
            each.collect::<Vec<_>>()
        };
        let expected = [
            ("log.retention.ms", "3".to_owned(), ConfigSource::DynamicDefaultBroker),
            ("log.retention.hours", "5".to_owned(), ConfigSource::StaticBroker),
            ("log.retention.hours", "168".to_owned(), ConfigSource::Default),
        ];
        let topic = topic_key("retention.ms").unwrap();
        assert_eq!(shown(case.layers().own_settings(topic, ConfigSource::Topic)), expected);
        let broker = broker_key("log.retention.ms").unwrap();
        assert_eq!(shown(case.layers().broker_settings(broker)), expected);
        assert_eq!(case.layers().broker_value("log.retention.ms").as_deref(), Some("3"));
        let hours = broker_key("log.retention.hours").unwrap();
        assert_eq!(case.layers().broker_settings(hours).len(), 2);
    }

    #[test]
    fn no_limit_stays_no_limit_in_any_unit() {
        let given = |key: &str, name: &str, value: &str| {
            let case = Case {
                own: map(&[]),
                broker: map(&[]),
                cluster: map(&[]),
                fixed: StaticConfig::new(map(&[(name, value)])),
            };
            case.layers().own_value(topic_key(key).unwrap()).unwrap()
        };
        let retention = |name: &str, value: &str| given("retention.ms", name, value);
        for name in ["log.retention.ms", "log.retention.minutes", "log.retention.hours"] {
            assert_eq!([retention(name, "-1"), retention(name, " -2")], ["-1", "-1"], "{name}");
        }
        assert_eq!(retention("log.retention.minutes", "2"), "120000");
        assert_eq!(retention("log.retention.hours", "9223372036854775807"), i64::MAX.to_string());
        assert_eq!(given("flush.ms", "log.flush.interval.ms", "-1"), i64::MAX.to_string());
        assert_eq!(given("segment.ms", "log.roll.ms", "-1"), "-1", "which is refused");
    }

    #[test]
    fn only_a_large_machine_gets_more_fetchers() {
        let fetchers = |threads| {
            let fixed = StaticConfig::default().with_threads(threads);
            let case = Case { own: map(&[]), broker: map(&[]), cluster: map(&[]), fixed };
            case.layers().broker_value("num.replica.fetchers").unwrap()
        };

        assert_eq!([0, 2, 7, 8, 16, 128].map(fetchers), ["1", "1", "1", "2", "4", "4"]);
    }

    #[test]
    fn a_value_in_force_is_spelled_one_way() {
        let case = Case {
            own: map(&[]),
            broker: map(&[]),
            cluster: map(&[("auto.create.topics.enable", " TRUE")]),
            fixed: StaticConfig::default(),
        };
        assert_eq!(case.layers().broker_value("auto.create.topics.enable").unwrap(), "true");
    }
}
