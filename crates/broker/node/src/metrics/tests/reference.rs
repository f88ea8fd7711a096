//! Generates `docs/reference/metrics.md` from a scrape in which every family has a sample.

use std::collections::BTreeMap;
use std::sync::Arc;

use gofka_pages::{assert_current, page, prose, table};

use super::moved;
use crate::metrics::{Metrics, PushedByClient, PushedMetrics, PushedSeries, StateMetrics};

const INTRODUCTION: &str = "\
# Metrics

This page lists every metric that a node serves at [`/metrics`](http-routes.md). The
[monitoring guide](../guides/monitoring.md) explains how to collect them, and which metric replaces
which MBean of Apache Kafka.

- A histogram has the usual series that end in `_bucket`, `_sum` and `_count`.
- Many metrics with labels have no series until there is something to report, such as a topic, a
  group or a request.
- `gofka_client_pushed_total` and `gofka_client_pushed_value` exist only while clients push metrics.
  Each attribute of a pushed metric becomes an additional label.
- The `gofka_remote_` metrics exist only on brokers with `remote.storage.url`, and the
  `gofka_remote_backup_` metrics only while backups are on.
- The `gofka_mirror_` metrics exist only while the cluster has a mirror.
- The `process_` metrics exist only on systems that have `/proc`.
";

const LABELS: &str = "\
## Labels

| Label | Value |
|---|---|
| `api_key` | The name of a Kafka API, such as `Produce`, or `unknown`. |
| `api_version` | The version of the request, or -1 if the API or the version is out of range. |
| `client_id`, `client_instance_id` | The client, as it identifies itself. |
| `dir` | The path of a log directory or of the metadata directory. |
| `error_code` | The name of a Kafka error, such as `NOT_LEADER_OR_FOLLOWER`. |
| `first_offset`, `last_offset` | The first and the last damaged offset of a replica. |
| `group` | A group ID. It is empty if the group is not known, or if there are too many groups. |
| `listener` | The name of a listener. |
| `log_dir` | The path of a log directory. |
| `mechanism` | A SASL mechanism, or `certificate`, `http` or `unknown`. |
| `mirror` | The name of a [mirror](../guides/mirrors.md). |
| `name` | The name of a metric that a client pushed. |
| `operation` | The purpose of a request to the object store: `upload`, `verify` (reading an \
upload back), `download`, `list` or `delete`. |
| `quota` | The quota that the client exceeded, such as `producer_byte_rate`. |
| `reason` | The cause of a rebalance, such as `member_joined`. |
| `replica` | The ID of another node. |
| `resource` | The type of the resource, such as `Topic`. |
| `result` | For authentication: `accepted`, `renewed` or `refused`. For transactions: \
`committed`, `aborted` or `timed_out`. |
| `stage` | A [stage of request processing](../guides/slow-requests.md), such as `sync`. |
| `state` | The state of a transaction, such as `Ongoing`, or of a mirror's topic or item. |
| `status` | The class of an HTTP status: `2xx`, `4xx` or `5xx`. |
| `topic`, `partition` | The name of a topic, and the number of a partition. |
| `version` | The version of Gofka. |
";

/// What a scrape shows about one metric family.
#[derive(Default)]
struct Family<'a> {
    kind: &'a str,
    help: &'a str,
    /// The label names of a sample. `None` if the family has no sample.
    labels: Option<Vec<&'a str>>,
}

/// Metrics with the families that exist only after a client has pushed values.
fn with_pushed_values() -> Metrics {
    let metrics = Metrics::new();
    metrics.observe_state(|| {
        let series = |is_total| PushedSeries { labels: "name=a\0".into(), is_total, value: 1.0 };
        let client = PushedByClient {
            client_id: "a".to_owned(),
            instance_id: "a".to_owned(),
            series: vec![series(false), series(true)],
        };
        let pushed = PushedMetrics { clients: vec![Arc::new(client)], dropped: 0 };
        StateMetrics { pushed, ..StateMetrics::default() }
    });
    metrics
}

/// The families in Prometheus text, by name. Each begins with its `HELP` line.
fn families(text: &str) -> BTreeMap<&str, Family<'_>> {
    let mut found: BTreeMap<&str, Family<'_>> = BTreeMap::new();
    let mut current = "";
    for line in text.lines() {
        if let Some(rest) = line.strip_prefix("# HELP ") {
            let (name, help) = rest.split_once(' ').expect(line);
            current = name;
            found.entry(name).or_default().help = help;
        } else if let Some(rest) = line.strip_prefix("# TYPE ") {
            found.entry(current).or_default().kind = rest.split_once(' ').expect(line).1;
        } else if !line.starts_with('#') {
            found.entry(current).or_default().labels = Some(label_names(line));
        }
    }
    found
}

/// The label names of a sample whose label values contain no commas, without a histogram's `le`.
fn label_names(sample: &str) -> Vec<&str> {
    let pairs = sample.split_once('{').map_or("", |(_, rest)| rest).split(',');
    let names = pairs.filter_map(|pair| pair.split_once('=')).map(|(name, _)| name);
    names.filter(|name| *name != "le").collect()
}

fn row(name: &str, family: &Family<'_>) -> [String; 4] {
    let Some(labels) = &family.labels else {
        panic!("the labels of {name} are not known: give it a sample in `moved`");
    };
    let labels: Vec<String> = labels.iter().map(|label| format!("`{label}`")).collect();
    for label in &labels {
        assert!(LABELS.contains(label.as_str()), "describe the label {label} of {name} in LABELS");
    }
    [format!("`{name}`"), family.kind.to_owned(), labels.join(", "), prose(family.help)]
}

#[test]
fn generated_metrics_page_is_current() {
    let text = [moved().prometheus_text(), with_pushed_values().prometheus_text()].concat();
    let families = families(&text);
    let rows = families.iter().map(|(name, family)| row(name, family));
    let list = table(["Metric", "Type", "Labels", "Description"], rows);
    let blocks = [INTRODUCTION.to_owned(), list, LABELS.to_owned()];
    assert_current("docs/reference/metrics.md", &page(&blocks));
}
