//! Finds broker settings that conflict, or whose value has a valid type but is unusable: the checks
//! that Kafka's `KafkaConfig` runs once all values are known.
//!
//! Called by the server's loader at the start, and by the controller for each change.

use super::SettingError;
use super::effective::ConfigLayers;
use super::key::ConfigKey;
use super::lookup::{TOPIC_CONFIGS, topic_key};

/// Pairs of which the first may not exceed the second.
const AT_MOST: &[(&str, &str)] = &[
    ("group.share.max.size", "group.share.max.share.sessions"),
    ("group.streams.min.task.offset.interval.ms", "group.streams.task.offset.interval.ms"),
    ("group.streams.num.standby.replicas", "group.streams.max.standby.replicas"),
    ("group.streams.num.warmup.replicas", "group.streams.max.warmup.replicas"),
    ("log.cleaner.min.compaction.lag.ms", "log.cleaner.max.compaction.lag.ms"),
    ("replica.fetch.wait.max.ms", "replica.lag.time.max.ms"),
    ("replica.fetch.wait.max.ms", "replica.socket.timeout.ms"),
];

/// Kinds of groups, and those of their settings that have a `min.` and a `max.` beside them.
const BOUNDED: &[(&str, &[&str])] = &[
    ("consumer", IN_ALL_GROUPS),
    ("share", IN_ALL_GROUPS),
    ("share", &["delivery.count.limit", "partition.max.record.locks", "record.lock.duration.ms"]),
    ("streams", IN_ALL_GROUPS),
];
const IN_ALL_GROUPS: &[&str] =
    &["assignment.interval.ms", "heartbeat.interval.ms", "session.timeout.ms"];

/// The memory for keys that each cleaner thread needs.
const DEDUPE_BYTES_MIN: i64 = 1 << 20;

impl ConfigLayers<'_> {
    /// An error for each value that no broker can work with: a default that no topic could have,
    /// and limits that admit no connection.
    #[must_use]
    pub fn unusable(&self) -> Vec<SettingError> {
        let defaults = TOPIC_CONFIGS.iter().filter_map(|key| self.misfit_of_topics(key));
        defaults.chain(self.nobody_let_in()).collect()
    }

    /// A sentence for each pair of broker settings that do not fit each other.
    #[must_use]
    pub fn misfits(&self) -> Vec<String> {
        let mut found = Vec::new();
        for &(small, large) in AT_MOST {
            found.extend(self.exceeds(small, large));
        }
        for &(kind, settings) in BOUNDED {
            for setting in settings {
                let own = format!("group.{kind}.{setting}");
                found.extend(self.exceeds(&format!("group.{kind}.min.{setting}"), &own));
                found.extend(self.exceeds(&own, &format!("group.{kind}.max.{setting}")));
            }
        }
        for kind in ["consumer", "share", "streams"] {
            let heartbeat = format!("group.{kind}.heartbeat.interval.ms");
            found.extend(self.reaches(&heartbeat, &format!("group.{kind}.session.timeout.ms")));
        }
        let idle = "connections.max.idle.ms";
        if self.number_named(idle).is_some_and(|idle| idle >= 0) {
            found.extend(self.reaches("connection.failed.authentication.delay.ms", idle));
        }
        found.extend(self.misfit_of_compaction());
        found
    }

    /// The errors of a dynamic change. For these, Kafka also checks tiered storage that is off, and
    /// limits that would admit no connection to revert them.
    #[must_use]
    pub fn misfits_at_run_time(&self) -> Vec<String> {
        let mut found: Vec<String> =
            self.unusable().into_iter().map(|error| error.message).collect();
        found.extend(self.misfits());
        for limit in ["max.connections", "max.connection.creation.rate"] {
            if self.number_named(limit) == Some(0) {
                found.push(format!("{limit} is 0, so no client could connect"));
            }
        }
        for unit in ["ms", "bytes"] {
            let [all, local, lag] = ["retention", "local.retention", "remote.copy.lag"]
                .map(|it| format!("{it}.{unit}"));
            let number = |name: &str| self.default_of_topics(name);
            let (Some(all), Some(kept), Some(lag)) = (number(&all), number(&local), number(&lag))
            else {
                continue;
            };
            if all >= 0 && kept != -2 && (kept == -1 || kept > all) {
                found.push(format!(
                    "log.{local} ({kept}) must not be greater than log.retention.{unit} ({all})"
                ));
            }
            let kept = if kept == -2 { all } else { kept };
            if kept >= 0 && lag > kept {
                found.push(format!(
                    "log.remote.copy.lag.{unit} ({lag}) must not be greater than log.{local} \
                     ({kept})"
                ));
            }
        }
        found
    }

    fn misfit_of_topics(&self, key: &ConfigKey) -> Option<SettingError> {
        let (name, value) = self.inherited(key)?;
        if key.name == "retention.ms" && value.trim() == "0" {
            return Some(SettingError::new(
                name,
                format!(
                    "{name} is 0, which would delete all records immediately. Use -1 to keep them \
                     forever"
                ),
            ));
        }
        let why = key.kind.parse(&value).err()?;
        Some(format!("Invalid value {} for configuration {name}: {why}", value.trim()).into())
    }

    fn misfit_of_compaction(&self) -> Option<String> {
        let (memory, threads) = ("log.cleaner.dedupe.buffer.size", "log.cleaner.threads");
        let (bytes, count) = (self.number_named(memory)?, self.number_named(threads)?);
        let is_enough = bytes.checked_div(count).is_some_and(|each| each >= DEDUPE_BYTES_MIN);
        (!is_enough).then(|| {
            format!("{memory} ({bytes}) must be at least 1 MiB for each of the {threads} ({count})")
        })
    }

    /// A limit of 0 for every address would admit no connection, not even one to revert it.
    fn nobody_let_in(&self) -> Option<SettingError> {
        let (limit, others) = ("max.connections.per.ip", "max.connections.per.ip.overrides");
        let is_shut = self.number_named(limit) == Some(0)
            && self.broker_value(others).is_none_or(|others| others.is_empty());
        is_shut.then(|| {
            SettingError::new(
                limit,
                format!("{limit} is 0 and {others} is empty, so no client could connect"),
            )
        })
    }

    fn exceeds(&self, small: &str, large: &str) -> Option<String> {
        let (low, high) = (self.number_named(small)?, self.number_named(large)?);
        (low > high).then(|| format!("{small} ({low}) must not be greater than {large} ({high})"))
    }

    fn reaches(&self, small: &str, large: &str) -> Option<String> {
        let (low, high) = (self.number_named(small)?, self.number_named(large)?);
        (low >= high).then(|| format!("{small} ({low}) must be less than {large} ({high})"))
    }

    fn number_named(&self, name: &str) -> Option<i64> {
        self.broker_value(name)?.parse().ok()
    }

    /// The value of `name` for topics that have not set it.
    fn default_of_topics(&self, name: &str) -> Option<i64> {
        let key = topic_key(name)?;
        let inherited = self.inherited(key).map(|(_, value)| value);
        inherited.as_deref().or(key.default)?.trim().parse().ok()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::super::{ConfigLayers, StaticConfig};

    fn misfits(set: &[(&str, &str)], at_run_time: bool) -> Vec<String> {
        let set = set.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
        let (nothing, fixed) = (BTreeMap::new(), StaticConfig::new(set.collect()));
        let layers = ConfigLayers {
            own: &nothing,
            broker: &nothing,
            cluster: &nothing,
            fixed: &fixed,
            replicas: 1,
        };
        if at_run_time {
            return layers.misfits_at_run_time();
        }
        layers.unusable().into_iter().map(|error| error.message).chain(layers.misfits()).collect()
    }

    #[test]
    fn the_defaults_fit_each_other() {
        assert_eq!(misfits(&[], true), Vec::<String>::new());
    }

    #[test]
    fn conflicting_settings_are_named() {
        let cases: &[(&[(&str, &str)], &str)] = &[
            (&[("log.retention.hours", "0")], "log.retention.hours is 0, which would delete"),
            (&[("log.roll.ms", "0")], "value 0 for configuration log.roll.ms: Value must be at"),
            (&[("log.roll.jitter.ms", "-1")], "value -1 for configuration log.roll.jitter.ms"),
            (
                &[("replica.lag.time.max.ms", "499")],
                "replica.fetch.wait.max.ms (500) must not be greater than",
            ),
            (&[("group.consumer.session.timeout.ms", "9")], "group.consumer.min.session.timeout"),
            (&[("connections.max.idle.ms", "0")], "must be less than connections.max.idle.ms (0)"),
            (&[("log.cleaner.threads", "0")], "1 MiB for each of the log.cleaner.threads"),
            (&[("max.connections.per.ip", "0")], "no client could connect"),
        ];
        for (set, expected) in cases {
            let found = misfits(set, false);
            assert!(found.iter().any(|why| why.contains(expected)), "{set:?}: {found:?}");
        }
    }

    #[test]
    fn an_overridden_value_is_no_error() {
        let hours = ("log.retention.hours", "0");
        assert_eq!(misfits(&[hours, ("log.retention.ms", "-2")], false), Vec::<String>::new());
        let shut = [("max.connections.per.ip", "0"), ("max.connections.per.ip.overrides", "a:1")];
        assert_eq!(misfits(&shut, false), Vec::<String>::new());
    }

    #[test]
    fn tiered_storage_is_looked_at_only_at_run_time() {
        let local = [("log.local.retention.ms", "-1")];
        assert_eq!(misfits(&local, false).len(), 0);
        assert_eq!(misfits(&local, true).len(), 1);
    }
}
