//! Every metric family of the broker, and their text form.
//!
//! Owned by `Broker`, which hands an `Arc<Metrics>` to all parts; shown by `http/`. Counters
//! are atomics behind handles that hot paths keep (`PartitionMetrics`, the request table);
//! gauges that mirror state are read from it at each scrape (`state`).

mod access;
mod damage;
mod gauges;
mod histogram;
mod labels;
mod mirrors;
mod old_clients;
mod process;
mod pushed;
mod remote;
mod requests;
mod rest;
mod schemas;
mod series;
mod shortages;
mod state;
mod totals;

use std::fmt::Write;
use std::sync::Arc;
use std::time::Duration;

use gofka_core::ids::{TopicName, TopicPartition};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

pub use access::{AccessMetrics, CERTIFICATE_LOGIN, HTTP_LOGIN, UNKNOWN_LOGIN};
pub use damage::DamageMetrics;
use histogram::AtomicHistogram;
use labels::{
    ConsumedLabels, PartitionLabels, RebalanceLabels, ResultLabels, TopicLabel, TopicLabels,
};
pub use mirrors::{MirrorMetrics, MirrorTopicMetrics};
pub use old_clients::OldClients;
pub use pushed::{PushedByClient, PushedMetrics, PushedSeries};
pub use remote::{RemoteMetrics, RemoteOperation, RemoteTopic};
pub use requests::RequestMetrics;
pub use rest::RestMetrics;
pub use schemas::SchemaMetrics;
use series::Series;
pub use shortages::{NOTABLE_DELAY, Resource, Shortages, clients_at};
use state::StateCollector;
pub use state::{
    DiskWait, Lag, LogDirSpace, PartitionSize, RaftMetrics, RaftRole, ReplicationMetrics,
    ShareMetrics, ShareRecords, StateMetrics, TransactionMetrics,
};
pub use totals::Totals;

/// Groups that one partition's consumption is split by; what others fetch counts as no group's.
const GROUPS_PER_PARTITION_MAX: usize = 256;

/// Series of rebalances, a few for each group; groups beyond count together, under no name.
const REBALANCE_SERIES_MAX: usize = 4_096;
/// Groups that a page names; it still counts all.
pub const GROUPS_SHOWN_MAX: usize = 1_000;
/// Partitions whose size a page shows, and pairs of a group and a partition with their lag.
pub const PARTITIONS_SHOWN_MAX: usize = 10_000;

const MESSAGE_SIZE_BOUNDS: &[u64] = &[
    16,
    64,
    256,
    1 << 10,
    4 << 10,
    16 << 10,
    64 << 10,
    256 << 10,
    1 << 20,
    4 << 20,
    16 << 20,
    64 << 20,
];

/// All families.
#[derive(Debug)]
pub struct Metrics {
    registry: Registry,
    /// Requests by API.
    pub requests: RequestMetrics,
    /// Requests in versions that Kafka 4 has removed.
    pub old_clients: OldClients,
    /// Logins and denials.
    pub access: AccessMetrics,
    /// Requests to the schema registry.
    pub schemas: SchemaMetrics,
    /// Requests to the REST API.
    pub rest: RestMetrics,
    /// Requests that were delayed or refused because of an overload.
    pub shortages: Shortages,
    /// Bytes read from client connections, frames' length fields included.
    pub bytes_received: Counter,
    /// Bytes written to client connections.
    pub bytes_sent: Counter,
    /// Bytes of records that leaders have streamed to this broker.
    pub streamed_bytes: Counter,
    /// Connections open now.
    pub active_connections: Gauge,
    /// Connections accepted.
    pub connections_accepted: Counter,
    /// Connections closed, by either side.
    pub connections_closed: Counter,
    /// Offsets committed, one per partition.
    pub offset_commits: Counter,
    /// 1 while the broker serves.
    pub broker_up: Gauge,
    isr_shrinks: Counter,
    isr_expands: Counter,
    message_size: AtomicHistogram,
    flush_duration: AtomicHistogram,
    topic_bytes_in: Series<TopicLabels, Counter>,
    topic_bytes_out: Series<TopicLabels, Counter>,
    /// What both had counted for topics that are deleted.
    bytes_of_deleted: parking_lot::Mutex<[u64; 2]>,
    produced: Series<PartitionLabels, Counter>,
    consumed: Series<ConsumedLabels, Counter>,
    rebalances: Series<RebalanceLabels, Counter>,
    transactions_ended: Series<ResultLabels, Counter>,
    state: StateCollector,
}

impl Metrics {
    /// All families, empty.
    pub fn new() -> Self {
        let mut registry = Registry::default();
        registry.register_collector(Box::new(process::ProcessCollector));
        let gofka = registry.sub_registry_with_prefix("gofka");
        let requests = RequestMetrics::register(gofka);
        let old_clients = OldClients::register(gofka);
        let access = AccessMetrics::register(gofka);
        let schemas = SchemaMetrics::register(gofka);
        let rest = RestMetrics::register(gofka);
        let shortages = Shortages::register(gofka);
        let bytes_received = counter(gofka, "bytes_received", "Bytes read from clients");
        let bytes_sent = counter(gofka, "bytes_sent", "Bytes written to clients");
        let help = "Bytes of record batches that leaders have streamed to this broker";
        let streamed_bytes = counter(gofka, "replication_streamed_bytes", help);
        let connections_accepted = counter(gofka, "connections_accepted", "Connections accepted");
        let connections_closed = counter(gofka, "connections_closed", "Connections closed");
        let help = "Offsets committed by groups, counting one for each partition in a commit";
        let offset_commits = counter(gofka, "offset_commits", help);
        let help = "ISR shrinks of partitions that this broker leads";
        let isr_shrinks = counter(gofka, "isr_shrinks", help);
        let help = "ISR expansions of partitions that this broker leads";
        let isr_expands = counter(gofka, "isr_expands", help);
        let active_connections = gauge(gofka, "active_connections", "Open connections");
        let broker_up = gauge(gofka, "broker_up", "1 while the broker is serving clients");
        let message_size = AtomicHistogram::new(MESSAGE_SIZE_BOUNDS, 1.0);
        let help = "Stored size of a record in bytes, averaged over its batch";
        gofka.register("message_size_bytes", help, message_size.clone());
        let flush_duration = AtomicHistogram::new(requests::DURATION_BOUNDS_US, 1e6);
        let help = "Time to flush one log to disk, or several logs that are flushed together";
        gofka.register("log_flush_duration_seconds", help, flush_duration.clone());
        let new_counter: fn() -> Counter = Counter::default;
        let topic_bytes_in = Series::new(new_counter);
        let help = "Bytes of record batches appended, by topic";
        gofka.register("topic_bytes_in", help, topic_bytes_in.clone());
        let topic_bytes_out = Series::new(new_counter);
        let help = "Bytes of record batches sent to consumers, by topic";
        gofka.register("topic_bytes_out", help, topic_bytes_out.clone());
        let produced = Series::new(new_counter);
        gofka.register("messages_produced", "Records appended", produced.clone());
        let consumed = Series::new(new_counter);
        let help = "Records fetched, counted from their offsets, by the group of the client";
        gofka.register("messages_consumed", help, consumed.clone());
        let rebalances = Series::new(new_counter);
        let help = "Rebalances, replaced static members and coordinator moves, by group and reason";
        gofka.register("consumer_group_rebalances", help, rebalances.clone());
        let transactions_ended = transactions_ended(gofka);
        let state = StateCollector::default();
        gofka.register_collector(Box::new(state.clone()));
        Self {
            registry,
            requests,
            old_clients,
            access,
            schemas,
            rest,
            shortages,
            bytes_received,
            bytes_sent,
            streamed_bytes,
            active_connections,
            connections_accepted,
            connections_closed,
            offset_commits,
            broker_up,
            isr_shrinks,
            isr_expands,
            message_size,
            flush_duration,
            topic_bytes_in,
            topic_bytes_out,
            bytes_of_deleted: parking_lot::Mutex::default(),
            produced,
            consumed,
            rebalances,
            transactions_ended,
            state,
        }
    }

    /// Where the families that mirror state read it, at each scrape.
    pub fn observe_state(&self, source: impl Fn() -> StateMetrics + Send + Sync + 'static) {
        self.state.set_source(Some(Box::new(source)));
    }

    /// The handles of one partition; its owner keeps them.
    pub fn partition(&self, partition: &TopicPartition) -> PartitionMetrics {
        let topic = TopicLabel(partition.topic.clone());
        let of_topic = TopicLabels { topic: topic.clone() };
        let labels = PartitionLabels { topic, partition: partition.partition.0 };
        PartitionMetrics {
            bytes_in: self.topic_bytes_in.with(of_topic.clone()),
            bytes_out: self.topic_bytes_out.with(of_topic),
            flush_duration: self.flush_duration.clone(),
            produced: self.produced.with(labels.clone()),
            message_size: self.message_size.clone(),
            consumed: self.consumed.clone(),
            isr_shrinks: self.isr_shrinks.clone(),
            isr_expands: self.isr_expands.clone(),
            by_group: parking_lot::RwLock::default(),
            labels,
        }
    }

    /// Counts a rebalance, or what spared the group one; `reason` is one of a fixed set, such as
    /// `member_joined`.
    pub fn rebalanced(&self, group: &str, reason: &'static str) {
        let labels = |group: &str| RebalanceLabels { group: group.into(), reason };
        self.rebalances.with_at_most(REBALANCE_SERIES_MAX, labels(group), || labels("")).inc();
    }

    /// Counts a transaction as `committed`, `aborted` or `timed_out`.
    pub fn transaction_ended(&self, result: &'static str) {
        self.transactions_ended.with(ResultLabels { result }).inc();
    }

    /// Drops the series of a deleted topic.
    pub fn remove_topic(&self, topic: &TopicName) {
        let labels = TopicLabels { topic: TopicLabel(topic.clone()) };
        let families = [&self.topic_bytes_in, &self.topic_bytes_out];
        for (deleted, family) in self.bytes_of_deleted.lock().iter_mut().zip(families) {
            *deleted += family.remove(&labels).map_or(0, |bytes| bytes.get());
        }
        self.produced.retain(|labels| labels.topic.0 != *topic);
        self.consumed.retain(|labels| labels.topic.0 != *topic);
    }

    /// Drops the series of a group that is gone.
    pub fn remove_group(&self, group: &str) {
        self.rebalances.retain(|labels| *labels.group != *group);
        self.consumed.retain(|labels| *labels.group != *group);
    }

    /// What all topics and APIs have counted since the start.
    pub fn totals(&self) -> Totals {
        let deleted = self.bytes_of_deleted.lock();
        Totals {
            bytes_in: deleted[0] + self.topic_bytes_in.sum(Counter::get),
            bytes_out: deleted[1] + self.topic_bytes_out.sum(Counter::get),
            stages: self.requests.stages_of_all(),
        }
    }

    /// The families as OpenMetrics text.
    pub fn open_metrics(&self) -> String {
        let mut text = String::new();
        prometheus_client::encoding::text::encode(&mut text, &self.registry)
            .expect("writing to a string does not fail");
        text
    }

    /// The families as Prometheus text (0.0.4), where a counter's family has its full name.
    pub fn prometheus_text(&self) -> String {
        let open_metrics = self.open_metrics();
        let mut text = String::with_capacity(open_metrics.len());
        let mut counter = None;
        for line in open_metrics.lines().filter(|line| *line != "# EOF") {
            // HELP comes before TYPE: held back until the type is known.
            if line.starts_with("# HELP ") {
                counter = Some(line);
                continue;
            }
            let described = line.strip_prefix("# TYPE ").and_then(|rest| rest.split_once(' '));
            if let (Some(help), Some((name, kind))) = (counter.take(), described) {
                let suffix = if kind == "counter" { "_total" } else { "" };
                let help = help.trim_start_matches("# HELP ").trim_start_matches(name);
                writeln!(text, "# HELP {name}{suffix}{help}").expect("strings take all");
                writeln!(text, "# TYPE {name}{suffix} {kind}").expect("strings take all");
                continue;
            }
            text.push_str(line);
            text.push('\n');
        }
        text
    }
}

fn counter(registry: &mut Registry, name: &str, help: &str) -> Counter {
    let counter = Counter::default();
    registry.register(name, help, counter.clone());
    counter
}

fn gauge(registry: &mut Registry, name: &str, help: &str) -> Gauge {
    let gauge = Gauge::default();
    registry.register(name, help, gauge.clone());
    gauge
}

/// Shows each result from the start: what begins with its first one has no rate for that.
fn transactions_ended(registry: &mut Registry) -> Series<ResultLabels, Counter> {
    let ended = Series::new(Counter::default as fn() -> Counter);
    for result in ["committed", "aborted", "timed_out"] {
        ended.with(ResultLabels { result });
    }
    let help = "Transactions that this broker ended as their coordinator, by result";
    registry.register("transactions_ended", help, ended.clone());
    ended
}

impl Default for Metrics {
    fn default() -> Self {
        Self::new()
    }
}

/// The handles of one partition.
#[derive(Debug)]
pub struct PartitionMetrics {
    labels: PartitionLabels,
    bytes_in: Arc<Counter>,
    bytes_out: Arc<Counter>,
    flush_duration: AtomicHistogram,
    produced: Arc<Counter>,
    message_size: AtomicHistogram,
    consumed: Series<ConsumedLabels, Counter>,
    isr_shrinks: Counter,
    isr_expands: Counter,
    /// The few groups that read this partition, in the order they were first seen.
    by_group: parking_lot::RwLock<Vec<(Arc<str>, Arc<Counter>)>>,
}

impl PartitionMetrics {
    /// Counts a batch of `records` in `bytes` as appended.
    pub fn produced(&self, records: u64, bytes: u64) {
        if records > 0 {
            self.bytes_in.inc_by(bytes);
            self.produced.inc_by(records);
            self.message_size.observe_many(bytes / records, records);
        }
    }

    /// Counts a change in how many replicas are in sync.
    pub fn isr_changed(&self, before: usize, after: usize) {
        match after.cmp(&before) {
            std::cmp::Ordering::Less => drop(self.isr_shrinks.inc()),
            std::cmp::Ordering::Equal => {}
            std::cmp::Ordering::Greater => drop(self.isr_expands.inc()),
        }
    }

    /// Counts `records` in `bytes` as fetched by a member of `group`; empty when none is known.
    pub fn consumed(&self, group: &str, records: u64, bytes: u64) {
        if records > 0 {
            self.bytes_out.inc_by(bytes);
            self.consumed_by(group).inc_by(records);
        }
    }

    /// Counts a sync of this partition's log, alone or with others.
    pub fn synced(&self, took: Duration) {
        self.flush_duration.observe(u64::try_from(took.as_micros()).unwrap_or(u64::MAX));
    }

    fn consumed_by(&self, group: &str) -> Arc<Counter> {
        // One that nobody else has is not shown any more: the group was deleted, and is back.
        let is_shown = |counter: &Arc<Counter>| Arc::strong_count(counter) > 1;
        let is_its = |(name, counter): &&(Arc<str>, _)| **name == *group && is_shown(counter);
        if let Some((_, counter)) = self.by_group.read().iter().find(is_its) {
            return counter.clone();
        }
        let mut by_group = self.by_group.write();
        by_group.retain(|(_, counter)| is_shown(counter));
        let group = if by_group.len() < GROUPS_PER_PARTITION_MAX { group } else { "" };
        let name: Arc<str> = group.into();
        let counter = self.consumed.with(ConsumedLabels {
            topic: self.labels.topic.clone(),
            partition: self.labels.partition,
            group: name.clone(),
        });
        if !by_group.iter().any(|(known, _)| *known == name) {
            by_group.push((name, counter.clone()));
        }
        counter
    }
}

#[cfg(test)]
mod tests;
