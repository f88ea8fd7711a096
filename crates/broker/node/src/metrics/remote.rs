//! The metrics of tiered storage and backups, read at each scrape. A node without an object store
//! has none of these families.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use gofka_core::ids::TopicName;
use prometheus_client::encoding::{DescriptorEncoder, EncodeLabelSet, EncodeMetric};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;

use super::gauges::gauges;
use super::labels::{TopicLabel, TopicLabels};

/// `{operation}`: what a request to the object store is for.
#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct OperationLabels {
    operation: &'static str,
}

/// The requests of one kind since the start of the process.
#[derive(Clone, Copy, Debug)]
pub struct RemoteOperation {
    /// Such as `upload`.
    pub name: &'static str,
    /// The requests that were started.
    pub requests: u64,
    /// The requests that failed, or that returned corrupt data.
    pub errors: u64,
    /// The bytes that were transferred.
    pub bytes: u64,
}

/// The partitions of one topic that this broker leads.
#[derive(Clone, Copy, Debug, Default)]
pub struct RemoteTopic {
    /// The size of their records in the store.
    pub stored_bytes: u64,
    /// The size of the records that are due for their upload.
    pub lag_bytes: u64,
    /// How long the oldest of those records has been due.
    pub lag: Duration,
}

/// A broker's use of the object store.
#[derive(Clone, Debug, Default)]
pub struct RemoteMetrics {
    /// The requests, by their purpose.
    pub operations: Vec<RemoteOperation>,
    /// The tiered and backed-up topics.
    pub topics: BTreeMap<TopicName, RemoteTopic>,
    /// `remote.backup.interval.ms`; `None` if backups are off.
    pub backup_interval: Option<Duration>,
    /// How long a change of the metadata has been waiting for this broker to write its backup.
    pub metadata_lag: Duration,
    /// Whether the broker has found that the cluster does not own its objects.
    pub has_lost_ownership: bool,
    /// Whether the broker cannot use the store.
    pub is_unusable: bool,
    /// The objects that the broker knows to be missing or corrupt.
    pub damaged_objects: usize,
    /// The memory of uploads, downloads and cached records.
    pub memory_bytes: u64,
}

pub(super) fn encode(encoder: &mut DescriptorEncoder, metrics: &RemoteMetrics) -> fmt::Result {
    let help = "Requests to the object store, by operation";
    by_operation(encoder, "remote_requests", help, metrics, |it| it.requests)?;
    let help = "Requests to the object store that failed or returned corrupt data, by operation";
    by_operation(encoder, "remote_errors", help, metrics, |it| it.errors)?;
    let help = "Bytes sent to or received from the object store, by operation";
    by_operation(encoder, "remote_bytes", help, metrics, |it| it.bytes)?;

    let topics = || {
        let labels = |topic: &TopicName| Some(TopicLabels { topic: TopicLabel(topic.clone()) });
        metrics.topics.iter().map(move |(topic, it)| (labels(topic), it))
    };
    let help = "Bytes of records in the object store, for the partitions that this broker leads";
    let sizes = topics().map(|(labels, it)| (labels, it.stored_bytes as i64));
    gauges(encoder, "remote_log_size_bytes", help, sizes)?;
    let help = "Bytes of records that are due for their upload to the object store";
    let lags = topics().map(|(labels, it)| (labels, it.lag_bytes as i64));
    gauges(encoder, "remote_copy_lag_bytes", help, lags)?;
    let help = "How long the oldest byte that is not uploaded yet has been due for its upload";
    let lags = topics().map(|(labels, it)| (labels, it.lag.as_secs_f64()));
    gauges(encoder, "remote_copy_lag_seconds", help, lags)?;

    let help = "Memory in bytes of uploads, downloads and cached records of the object store";
    let memory = [(None::<TopicLabels>, metrics.memory_bytes as i64)];
    gauges(encoder, "remote_memory_bytes", help, memory)?;
    let help = "1 if this broker has found that the cluster does not own its objects";
    let lost = [(None::<TopicLabels>, i64::from(metrics.has_lost_ownership))];
    gauges(encoder, "remote_ownership_lost", help, lost)?;
    let help = "1 if this broker cannot use the object store";
    let unusable = [(None::<TopicLabels>, i64::from(metrics.is_unusable))];
    gauges(encoder, "remote_store_unusable", help, unusable)?;
    let help = "Missing or corrupt objects that this broker has found and has not replaced";
    let damaged = [(None::<TopicLabels>, metrics.damaged_objects as i64)];
    gauges(encoder, "remote_damaged_objects", help, damaged)?;

    let Some(interval) = metrics.backup_interval else { return Ok(()) };
    let seconds = |time: Duration| [(None::<TopicLabels>, time.as_secs_f64())];
    let help = "The value of remote.backup.interval.ms, in seconds";
    gauges(encoder, "remote_backup_interval_seconds", help, seconds(interval))?;
    let help = "How long the oldest record or metadata change has been waiting for this broker to \
                back it up";
    let lag = metrics.topics.values().map(|it| it.lag).fold(metrics.metadata_lag, Duration::max);
    gauges(encoder, "remote_backup_lag_seconds", help, seconds(lag))
}

fn by_operation(
    encoder: &mut DescriptorEncoder,
    name: &str,
    help: &str,
    metrics: &RemoteMetrics,
    value: fn(&RemoteOperation) -> u64,
) -> fmt::Result {
    let mut family = encoder.encode_descriptor(name, help, None, MetricType::Counter)?;
    for operation in &metrics.operations {
        let labels = OperationLabels { operation: operation.name };
        ConstCounter::new(value(operation)).encode(family.encode_family(&labels)?)?;
    }
    Ok(())
}
