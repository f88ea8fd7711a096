//! Marks a broker whose network is too slow, so that leaders keep it out of ISRs that can do
//! without it. Called by `membership/slow_brokers.rs`.

use gofka_core::config::StaticConfig;
use gofka_core::ids::{BrokerEpoch, NodeId, PartitionIndex};

use super::brokers::registered;
use super::{Decision, Draft, Environment, step_aside};
use crate::image::{MetadataImage, PartitionId, PartitionImage, SLOW_NETWORK};
use crate::record::MetadataRecord;

/// Marks `broker` as slow and takes it out of the ISRs of `partitions`, or removes the mark.
pub fn set_slow(
    image: &MetadataImage,
    environment: Environment<'_>,
    broker: (NodeId, BrokerEpoch),
    partitions: Option<&[PartitionId]>,
) -> Decision<()> {
    let mut draft = Draft::of(image);
    let Ok(now) = registered(image, broker.0, broker.1) else { return draft.decide(false, ()) };
    let mut next = now.clone();
    match partitions {
        Some(_) => next.features.insert(SLOW_NETWORK.to_owned(), (0, 0)),
        None => next.features.remove(SLOW_NETWORK),
    };
    if next.is_slow() != now.is_slow() {
        draft.add(vec![MetadataRecord::RegisterBroker(next)]);
    }
    let left = step_aside(&draft.image, environment, broker, partitions.unwrap_or_default());
    draft.add(left.records);
    draft.decide(false, ())
}

/// The partitions that have enough in-sync replicas without `broker`, by the controller's settings.
pub fn partitions_that_can_spare(
    image: &MetadataImage,
    broker: NodeId,
    (node, fixed): (NodeId, &StaticConfig),
) -> Vec<PartitionId> {
    let mut partitions = Vec::new();
    for topic in image.topics.values() {
        let needed =
            image.topic_config(topic.name.as_str(), node, fixed).min_insync_replicas.max(2);
        let is_spared =
            |it: &PartitionImage| it.isr.contains(&broker) && it.isr.len() > needed as usize;
        let all = (0..).map(PartitionIndex).zip(&topic.partitions);
        partitions.extend(all.filter(|(_, it)| is_spared(it)).map(|(index, _)| (topic.id, index)));
    }
    partitions
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use gofka_core::ids::{TopicId, TopicName};

    use super::*;
    use crate::decisions::testing::{Cluster, registration};
    use crate::image::TopicImage;

    #[test]
    fn the_mark_comes_with_the_removal_and_ends_on_request_or_with_the_process() {
        for restarts in [false, true] {
            let mut cluster = Cluster::of_brokers(3);
            cluster.place("a", &[2, 1, 0]);
            let (slow, all) = (
                (NodeId(2), cluster.epoch(2)),
                [(cluster.image.topic("a").unwrap().id, PartitionIndex(0))],
            );
            let is_slow = |cluster: &Cluster| {
                cluster.partition("a").members(&cluster.image.brokers).replicas[0].is_slow
            };
            cluster.run(|image, env| set_slow(image, env, slow, Some(&all)));
            assert_eq!((cluster.state("a").as_str(), is_slow(&cluster)), ("1 in 1, isr 1 0", true));
            if restarts {
                cluster.register(&registration(2, 2)).unwrap();
            } else {
                cluster.run(|image, env| set_slow(image, env, slow, None));
            }
            assert!(!is_slow(&cluster));
        }
    }

    #[test]
    fn a_slow_broker_leaves_only_where_enough_in_sync_replicas_remain() {
        let partition = |isr: &[i32]| PartitionImage {
            replicas: [0, 1, 2].map(NodeId).into(),
            isr: isr.iter().copied().map(NodeId).collect(),
            ..PartitionImage::default()
        };
        let partitions =
            [&[2, 0][..], &[0, 1, 2], &[0, 1], &[2]].into_iter().map(partition).collect();
        let topic = TopicImage { id: TopicId::NONE, name: TopicName::new("a"), partitions };
        let topics = BTreeMap::from([(topic.name.clone(), topic.into())]).into();
        let image = MetadataImage { topics, ..MetadataImage::default() };
        for (min_insync, expected) in [("1", &[1][..]), ("2", &[1]), ("3", &[])] {
            let fixed =
                StaticConfig::new([("min.insync.replicas".into(), min_insync.into())].into());
            let found = partitions_that_can_spare(&image, NodeId(2), (NodeId(0), &fixed));
            let found: Vec<i32> = found.iter().map(|(_, index)| index.0).collect();
            assert_eq!(found, expected, "{min_insync}");
        }
    }
}
