//! The metrics of the schema registry: its HTTP responses, and how much it stores.
//!
//! Responses are counted by `http/registry.rs`. The size is read at each scrape, and only the
//! leader of `_schemas` reports it.

use std::fmt;

use gofka_registry::StoreSize;
use prometheus_client::encoding::{DescriptorEncoder, EncodeLabelSet, EncodeMetric};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Registry;

use super::series::Series;

/// `{status}`: the class of an HTTP status.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, EncodeLabelSet)]
struct StatusLabels {
    status: &'static str,
}

/// The requests to the schema registry on this node.
#[derive(Debug)]
pub struct SchemaMetrics {
    requests: Series<StatusLabels, Counter>,
}

impl SchemaMetrics {
    pub(super) fn register(registry: &mut Registry) -> Self {
        let requests = Series::new(Counter::default as fn() -> Counter);
        // A series that began with its first error would have no rate for that error.
        for status in ["2xx", "4xx", "5xx"] {
            requests.with(StatusLabels { status });
        }
        let help = "HTTP requests to the schema registry on this node, by status class";
        registry.register("registry_requests", help, requests.clone());
        Self { requests }
    }

    /// Counts a response with this HTTP status.
    pub fn responded(&self, status: u16) {
        let status = status_class(status);
        self.requests.with(StatusLabels { status }).inc();
    }
}

pub(super) fn status_class(status: u16) -> &'static str {
    match status {
        ..400 => "2xx",
        400..500 => "4xx",
        _ => "5xx",
    }
}

/// The gauges of the registry's size. Without a size, they have no samples.
pub(super) fn encode(encoder: &mut DescriptorEncoder, size: Option<StoreSize>) -> fmt::Result {
    let StoreSize { subjects, versions, bytes } = size.unwrap_or_default();
    for (name, what, value) in [
        ("registry_subjects", "Subjects", subjects),
        ("registry_versions", "Schema versions", versions),
        ("registry_schema_bytes", "Bytes of schema text", bytes),
    ] {
        let help = format!(
            "{what} in the schema registry, including what is soft-deleted. Only the leader of the \
             registry's topic reports this"
        );
        let metric = encoder.encode_descriptor(name, &help, None, MetricType::Gauge)?;
        if size.is_some() {
            ConstGauge::new(value as i64).encode(metric)?;
        }
    }
    Ok(())
}
