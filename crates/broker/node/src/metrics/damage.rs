//! The families about damaged replicas, their repairs and the background check.

use std::fmt;

use gofka_core::ids::TopicName;
use gofka_core::tagged_fields::DamagedReplica;
use prometheus_client::encoding::{DescriptorEncoder, EncodeLabelSet, EncodeMetric};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;

use super::gauges::gauges;
use super::labels::TopicLabel;

/// The damage of this broker's replicas.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DamageMetrics {
    /// The replicas with missing or corrupt records.
    pub replicas: Vec<DamagedReplica>,
    /// The repairs that have succeeded.
    pub repairs: u64,
    /// The finished passes of the background check, over all log directories.
    pub scrub_passes: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct DamageLabels {
    topic: TopicLabel,
    partition: i32,
    first_offset: i64,
    last_offset: i64,
}

pub(super) fn encode(encoder: &mut DescriptorEncoder, metrics: &DamageMetrics) -> fmt::Result {
    let help = "Replicas on this broker that have missing or corrupt records";
    let count = metrics.replicas.len() as i64;
    gauges(encoder, "damaged_replicas", help, [(None::<DamageLabels>, count)])?;

    let help = "Offsets of a replica whose records are missing or corrupt, with the first and the \
                last of them";
    gauges(encoder, "damaged_offsets", help, metrics.replicas.iter().filter_map(series))?;

    let repairs = "Damaged replicas that this broker has repaired";
    let passes = "Finished passes of the background check over a log directory";
    for (name, help, count) in [
        ("replica_repairs", repairs, metrics.repairs),
        ("scrub_passes", passes, metrics.scrub_passes),
    ] {
        let metric = encoder.encode_descriptor(name, help, None, MetricType::Counter)?;
        ConstCounter::new(count).encode(metric)?;
    }
    Ok(())
}

fn series(replica: &DamagedReplica) -> Option<(Option<DamageLabels>, i64)> {
    let labels = DamageLabels {
        topic: TopicLabel(TopicName::new(replica.topic.as_str())),
        partition: replica.partition,
        first_offset: replica.offsets.first()?.0,
        last_offset: replica.offsets.last()?.1,
    };

    Some((Some(labels), replica.offsets.iter().map(|(first, last)| last - first + 1).sum()))
}
