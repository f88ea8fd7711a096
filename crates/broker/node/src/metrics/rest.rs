//! The metrics of the REST API. Its records count in the metrics of their topics.

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

use super::schemas::status_class;
use super::series::Series;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, EncodeLabelSet)]
struct ResponseLabels {
    operation: &'static str,
    status: &'static str,
}

/// The requests below `/rest` on this node.
#[derive(Debug)]
pub struct RestMetrics {
    requests: Series<ResponseLabels, Counter>,
    /// Open event streams and long polls.
    pub waiting: Gauge,
}

impl RestMetrics {
    pub(super) fn register(registry: &mut Registry) -> Self {
        let requests = Series::new(Counter::default as fn() -> Counter);
        let help = "HTTP requests to the REST API on this node, by operation and status class";
        registry.register("rest_requests", help, requests.clone());
        let waiting = Gauge::default();
        let help = "Open event streams and long polls of the REST API";
        registry.register("rest_waiting_requests", help, waiting.clone());
        Self { requests, waiting }
    }

    /// Counts a response with this HTTP status.
    pub fn responded(&self, operation: &'static str, status: u16) {
        let status = status_class(status);
        if self.requests.with(ResponseLabels { operation, status }).inc() == 0 {
            // A series that began with its first error would have no rate for that error.
            for status in ["4xx", "5xx"] {
                self.requests.with(ResponseLabels { operation, status });
            }
        }
    }
}
