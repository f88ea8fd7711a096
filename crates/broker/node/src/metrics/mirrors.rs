//! The metrics of mirrors, read at each scrape. A cluster without a mirror has none of them.

use std::fmt;
use std::sync::Arc;

use gofka_core::ids::TopicName;
use prometheus_client::encoding::{DescriptorEncoder, EncodeLabelSet};

use super::gauges::gauges;
use super::labels::TopicLabel;

/// `{mirror,topic}`
#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct Labels {
    mirror: Arc<str>,
    topic: TopicLabel,
}

/// `{mirror,topic,state}`
#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct StateLabels {
    mirror: Arc<str>,
    topic: TopicLabel,
    state: &'static str,
}

/// `{mirror,state}`
#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ItemLabels {
    mirror: Arc<str>,
    state: &'static str,
}

/// What one broker knows of a mirror.
#[derive(Clone, Debug)]
pub struct MirrorMetrics {
    /// Its name.
    pub name: Arc<str>,
    /// Its topics.
    pub topics: Vec<MirrorTopicMetrics>,
    /// How many items of its readiness check have each state. Only one broker reports them.
    pub items: Vec<(&'static str, usize)>,
}

/// What one broker knows of a mirrored topic.
#[derive(Clone, Debug)]
pub struct MirrorTopicMetrics {
    /// Its name.
    pub topic: TopicName,
    /// In records and in milliseconds, for the partitions that the broker fetches. One broker
    /// reports it for a topic that is paused or has failed.
    pub lag: Option<(i64, u64)>,
    /// The offsets of those partitions that the source has deleted before their copy.
    pub missed: i64,
    /// Only one broker reports it.
    pub state: Option<&'static str>,
    /// The source's records past the cut-over. Only one broker reports them.
    pub left_behind: Option<i64>,
}

impl MirrorTopicMetrics {
    /// With no values.
    pub fn new(topic: TopicName) -> Self {
        Self { topic, lag: None, missed: 0, state: None, left_behind: None }
    }
}

pub(super) fn encode(encoder: &mut DescriptorEncoder, mirrors: &[MirrorMetrics]) -> fmt::Result {
    if mirrors.is_empty() {
        return Ok(());
    }
    let topics = || {
        mirrors.iter().flat_map(|mirror| {
            let labels = |topic| Labels { mirror: mirror.name.clone(), topic: TopicLabel(topic) };
            mirror.topics.iter().map(move |it| (labels(it.topic.clone()), it))
        })
    };
    let counts = |value: fn(&MirrorTopicMetrics) -> Option<i64>| {
        topics().filter_map(move |(labels, it)| Some((Some(labels), value(it)?)))
    };
    let help = "Records that only the source has, for the partitions that this broker fetches, \
                or for a whole topic that is paused or has failed";
    gauges(encoder, "mirror_lag_records", help, counts(|it| Some(it.lag?.0)))?;
    let help = "The age of the last copied record while the source has more, or how long the \
                source has been unreachable";
    let lags = topics().filter_map(|(labels, it)| Some((Some(labels), it.lag?.1 as f64 / 1e3)));
    gauges(encoder, "mirror_lag_seconds", help, lags)?;
    let help = "Records that the source deleted before this broker could copy them";
    gauges(encoder, "mirror_missed_records", help, counts(|it| it.lag.and(Some(it.missed))))?;
    let help = "Records that the source has past the cut-over of a topic";
    gauges(encoder, "mirror_left_behind_records", help, counts(|it| it.left_behind))?;
    let mut items = Vec::new();
    for mirror in mirrors {
        for (state, count) in &mirror.items {
            items.push((Some(ItemLabels { mirror: mirror.name.clone(), state }), *count as i64));
        }
    }
    let help = "Items of the source in each state of the readiness check";
    gauges(encoder, "mirror_readiness_items", help, items)?;
    let states = topics().filter_map(|(Labels { mirror, topic }, it)| {
        Some((Some(StateLabels { mirror, topic, state: it.state? }), 1_i64))
    });
    gauges(encoder, "mirror_topic_state", "1 for the state of each mirrored topic", states)
}
