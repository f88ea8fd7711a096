//! Generates the two pages about settings in `docs/reference` from the tables of settings.

use gofka_core::config::{
    BROKER_CONFIGS, CLIENT_METRICS_CONFIGS, ConfigKey, Dynamic, GROUP_CONFIGS, TOPIC_CONFIGS,
    any_broker_key, ignored_broker_names, run_time_keys,
};
use gofka_pages::{assert_current, page, prose, table};

use super::allowed_values;
use crate::unsupported::refusal;

/// The heading for each table of `BROKER_CONFIGS`, and one setting that identifies the table.
const SECTIONS: &[(&str, &str)] = &[
    ("Addresses, cluster membership and logging", "cluster.secret"),
    ("Nodes, topics and groups", "node.id"),
    ("Listeners, connections and requests", "listeners"),
    ("Storage and topic defaults", "log.dir"),
    ("Replication", "num.replica.fetchers"),
    ("TLS and authentication", "sasl.enabled.mechanisms"),
    ("Authorization", "super.users"),
    ("Transactions", "transaction.max.timeout.ms"),
    ("Consumer groups", "group.consumer.assignors"),
    ("Share groups", "group.share.delivery.count.limit"),
    ("Tiered storage and backups", "remote.storage.url"),
    ("Streams groups", "group.streams.heartbeat.interval.ms"),
];

const BROKER: &str = "\
# Broker settings

This page lists every setting of a Gofka node, and the settings of Apache Kafka that Gofka
[ignores](#ignored-settings) or [does not support](#unsupported-settings).
[Topics and groups](topic-and-group-settings.md) have settings of their own.

You can give a setting in three places. Each place overrides the ones before it:

1. A file in TOML or in the format of Kafka's `server.properties`: `--config gofka.toml`.
   [config/gofka.toml](../../config/gofka.toml) is a template.
2. An environment variable: `GOFKA_NUM_PARTITIONS=3` sets `num.partitions`.
3. An option on the command line: `--num.partitions=3`.

The update mode says whether you can change a setting while the node runs:

- **read-only**: a change requires a restart.
- **per-broker**: you can change it for one broker, with `gofka config set --broker 1 KEY=VALUE`.
- **cluster-wide**: you can also change it for all brokers, with
  `gofka config set --brokers KEY=VALUE`.
";

const THROTTLES: &str = "\
## Throttles

These settings take effect only when you set them while the broker runs. In a configuration file
they have no effect.
";

const UNSUPPORTED: &str = "\
## Unsupported settings

These settings of Apache Kafka turn on features that Gofka does not have. If one of them asks for
such a feature, the node does not start.
";

const IGNORED: &str = "\
## Ignored settings

Gofka accepts these settings so that it can start with a `server.properties` that was written for
Apache Kafka. It checks their values, and names them in a warning at startup.

There are two exceptions. Gofka reads `controller.quorum.voters` and
`controller.quorum.bootstrap.servers` to find the other nodes. And if the settings ask for TLS or
authentication between nodes, the nodes use
[mutual TLS with their own certificates](differences-from-kafka.md#security).
";

const TOPICS: &str = "\
# Topic and group settings

This page lists the settings that you can give to one topic, one [group](#group-settings) or one
[client metrics subscription](#client-metrics-subscriptions). You can change all of them while the
cluster runs. If a setting is not set, its value comes from the
[broker setting](broker-settings.md) in the same row. If that is not set either, the default
applies.

## Topic settings

To change a setting, run `gofka config set --topic orders retention.ms=86400000`. To return to the
default, run `gofka config delete --topic orders retention.ms`.

The `local.` and `remote.` settings apply to [tiered storage](../guides/tiered-storage.md).
";

const GROUPS: &str = "\
## Group settings

To change a setting, run `gofka config set --group mailers share.auto.offset.reset=earliest`. The
group does not have to exist yet.
";

const SUBSCRIPTIONS: &str = "\
## Client metrics subscriptions

A subscription asks clients to push their own metrics to the brokers (KIP-714). Create one with
`gofka telemetry`, as the [monitoring guide](../guides/monitoring.md) shows.
";

fn broker_page() -> String {
    assert_eq!(SECTIONS.len(), BROKER_CONFIGS.len(), "each table needs a heading in SECTIONS");
    let mut blocks = vec![BROKER.to_owned()];
    let mut listed = Vec::new();
    for &(heading, example) in SECTIONS {
        let has_example = |keys: &&[ConfigKey]| keys.iter().any(|key| key.name == example);
        let index = BROKER_CONFIGS.iter().position(has_example).expect(example);
        assert!(!listed.contains(&index), "{example} is in the table of an earlier section");
        listed.push(index);
        blocks.push(format!("## {heading}"));
        blocks.push(broker_table(BROKER_CONFIGS[index].iter()));
    }
    blocks.extend([THROTTLES.to_owned(), broker_table(run_time_keys())]);
    let (unsupported, ignored): (Vec<&ConfigKey>, Vec<&ConfigKey>) = ignored_broker_names()
        .filter_map(any_broker_key)
        .partition(|key| refusal(key.name, "true").is_some());

    let rows = unsupported.into_iter().map(|key| [name(key), prose(key.doc), default_value(key)]);
    blocks
        .extend([UNSUPPORTED.to_owned(), table(["Setting", "Meaning in Kafka", "Default"], rows)]);

    let names: Vec<String> = ignored.into_iter().map(name).collect();
    blocks.extend([IGNORED.to_owned(), names.join(",\n")]);
    page(&blocks)
}

fn broker_table(keys: impl Iterator<Item = &'static ConfigKey>) -> String {
    let mut keys: Vec<&ConfigKey> = keys.collect();
    keys.sort_by_key(|key| key.name);
    let rows = keys.into_iter().map(|key| {
        let mode = match key.dynamic {
            Dynamic::ReadOnly => "read-only",
            Dynamic::PerBroker => "per-broker",
            Dynamic::ClusterWide => "cluster-wide",
        };
        [name(key), prose(key.doc), allowed_values(key), default_value(key), mode.to_owned()]
    });
    table(["Setting", "Description", "Values", "Default", "Update mode"], rows)
}

fn topic_and_group_page() -> String {
    let mut blocks = Vec::new();
    for (introduction, keys) in [(TOPICS, TOPIC_CONFIGS), (GROUPS, GROUP_CONFIGS)] {
        let rows = keys.iter().map(|key| {
            let inherited: Vec<String> =
                key.synonyms.iter().map(|(synonym, _)| format!("`{synonym}`")).collect();
            let inherited = inherited.join(", ");
            [name(key), prose(key.doc), allowed_values(key), default_value(key), inherited]
        });
        blocks.push(introduction.to_owned());
        blocks.push(table(["Setting", "Description", "Values", "Default", "Broker setting"], rows));
    }
    let rows = CLIENT_METRICS_CONFIGS
        .iter()
        .map(|key| [name(key), prose(key.doc), allowed_values(key), default_value(key)]);
    blocks.push(SUBSCRIPTIONS.to_owned());
    blocks.push(table(["Setting", "Description", "Values", "Default"], rows));
    page(&blocks)
}

fn name(key: &ConfigKey) -> String {
    format!("`{}`", key.name)
}

fn default_value(key: &ConfigKey) -> String {
    match key.default {
        None => "not set".to_owned(),
        Some("") => "empty".to_owned(),
        Some(value) => format!("`{value}`"),
    }
}

#[test]
fn generated_broker_settings_page_is_current() {
    assert_current("docs/reference/broker-settings.md", &broker_page());
}

#[test]
fn generated_topic_and_group_settings_page_is_current() {
    assert_current("docs/reference/topic-and-group-settings.md", &topic_and_group_page());
}
