//! The families that show what clients have pushed of their own metrics.
//!
//! Filled by `telemetry/`, which bounds them; written at each scrape, by `state.rs`.

use std::fmt;
use std::sync::Arc;

use prometheus_client::encoding::{DescriptorEncoder, NoLabelSet};
use prometheus_client::metrics::MetricType;

/// One value.
#[derive(Debug)]
pub struct PushedSeries {
    /// Each label as `name=value` and a NUL.
    pub labels: Box<str>,
    /// It is a counter.
    pub is_total: bool,
    /// As it was pushed last.
    pub value: f64,
}

/// What one client has pushed last.
#[derive(Debug, Default)]
pub struct PushedByClient {
    /// What it calls itself.
    pub client_id: String,
    /// The id of its process.
    pub instance_id: String,
    /// No two have the same labels.
    pub series: Vec<PushedSeries>,
}

/// What all clients have pushed.
#[derive(Clone, Debug, Default)]
pub struct PushedMetrics {
    /// Those that have any series.
    pub clients: Vec<Arc<PushedByClient>>,
    /// Values that were beyond a limit, since the start.
    pub dropped: u64,
}

pub(super) fn encode(encoder: &mut DescriptorEncoder, pushed: &PushedMetrics) -> fmt::Result {
    let help = "Client telemetry values that were dropped because they exceeded a limit or were \
                invalid";
    let mut dropped =
        encoder.encode_descriptor("client_values_dropped", help, None, MetricType::Counter)?;
    dropped.encode_counter::<NoLabelSet, _, u64>(&pushed.dropped, None)?;
    if pushed.clients.is_empty() {
        return Ok(());
    }
    for (is_total, name, help, kind) in [
        (
            false,
            "client_pushed_value",
            "Client telemetry values other than counters, by name",
            MetricType::Gauge,
        ),
        (true, "client_pushed", "Client telemetry counters, by name", MetricType::Counter),
    ] {
        let mut family = encoder.encode_descriptor(name, help, None, kind)?;
        for client in &pushed.clients {
            let whose =
                [("client_id", &*client.client_id), ("client_instance_id", &client.instance_id)];
            for series in client.series.iter().filter(|series| series.is_total == is_total) {
                let own = series.labels.split('\0').filter_map(|label| label.split_once('='));
                let labels: Vec<(&str, &str)> = whose.into_iter().chain(own).collect();
                let mut line = family.encode_family(&labels)?;
                if is_total {
                    line.encode_counter::<NoLabelSet, _, u64>(&series.value, None)?;
                } else {
                    line.encode_gauge(&series.value)?;
                }
            }
        }
    }
    Ok(())
}
