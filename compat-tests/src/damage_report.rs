//! What a running Gofka node reports about damaged replicas, in `/health` and in its metrics.

use std::ops::RangeInclusive;

use serde_json::Value;

use crate::broker::{Broker, Kind};
use crate::time_limits::HANG;
use crate::wire;

pub const DAMAGED_REPLICAS: &str = "gofka_damaged_replicas";
pub const REPAIRS: &str = "gofka_replica_repairs_total";
/// Follows the name of a damaged partition in each report.
pub const PHRASE: &str = "has missing or corrupt records at offset";

/// The body of `/health`.
pub fn health(node: &Broker) -> Value {
    serde_json::from_str(&page(node, "/health")).expect("/health returns JSON")
}

/// The value of a metric without labels, if the node has it.
pub fn metric(node: &Broker, name: &str) -> Option<u64> {
    let prefix = format!("{name} ");
    page(node, "/metrics").lines().find_map(|line| line.strip_prefix(&prefix)?.parse().ok())
}

/// The offsets that the metrics report as damaged, for a topic with one partition.
pub fn damaged_offsets(node: &Broker, topic: &str) -> Vec<RangeInclusive<i64>> {
    let mut ranges = Vec::new();
    for line in page(node, "/metrics").lines() {
        if line.starts_with("gofka_damaged_offsets{") && label(line, "topic") == topic {
            let first = label(line, "first_offset").parse().expect("an offset");
            let last = label(line, "last_offset").parse().expect("an offset");
            ranges.push(first..=last);
        }
    }
    ranges
}

/// Each sign that a node has found damage, for a run in which no file was damaged.
pub fn false_alarms(node: &Broker) -> Vec<String> {
    if node.kind() == Kind::Kafka {
        return Vec::new();
    }

    let id = node.id();
    let mut alarms = Vec::new();
    for name in [DAMAGED_REPLICAS, REPAIRS] {
        match metric(node, name) {
            Some(0) => {}
            Some(count) => alarms.push(format!("node {id} has {name} {count}: {}", health(node))),
            None => alarms.push(format!("node {id} lacks the metric {name}")),
        }
    }

    // Only the log shows what was repaired before the last start.
    if let Some(line) = node.output().lines().find(|line| line.contains(PHRASE)) {
        alarms.push(format!("node {id} has reported damage: {line}"));
    }
    alarms
}

fn label<'a>(line: &'a str, name: &str) -> &'a str {
    let (_, rest) = line.split_once(&format!("{name}=\"")).expect("the metric has the label");
    rest.split_once('"').expect("a closing quote").0
}

fn page(node: &Broker, path: &str) -> String {
    let response = wire::get(node.http_address(), path, HANG).expect("the node serves HTTP");
    response.split_once("\r\n\r\n").expect("a response with a body").1.to_owned()
}
