//! Encodes a family of gauges whose values were read at the time of the scrape.

use std::fmt;

use prometheus_client::encoding::{
    DescriptorEncoder, EncodeGaugeValue, EncodeLabelSet, EncodeMetric,
};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::gauge::ConstGauge;

/// One gauge family with a value for each label set, or a single value without labels.
pub(super) fn gauges<L: EncodeLabelSet, N: EncodeGaugeValue + Copy>(
    encoder: &mut DescriptorEncoder,
    name: &str,
    help: &str,
    values: impl IntoIterator<Item = (Option<L>, N)>,
) -> fmt::Result {
    let mut metric = encoder.encode_descriptor(name, help, None, MetricType::Gauge)?;
    for (labels, value) in values {
        let gauge = ConstGauge::new(value);
        match labels {
            Some(labels) => gauge.encode(metric.encode_family(&labels)?)?,
            None => metric.encode_gauge(&value)?,
        }
    }
    Ok(())
}
