//! Takes a broker whose network has turned slow out of its ISRs, so that producers need not wait
//! for it.
//!
//! Such a broker still responds to the active controller, so it is not fenced. A late response
//! makes the controller time some TCP handshakes with it. The kernel completes those, so a busy
//! process or a slow disk does not count. Neither does a broker that was always far away, nor one
//! that is cut off: its lease has to end first. One task, owned by the controller.

use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::FuturesUnordered;
use futures_util::{StreamExt, future};
use gofka_core::config::StaticConfig;
use gofka_core::ids::{BrokerEpoch, NodeId, PartitionIndex};

use crate::image::{MetadataImage, PartitionId, PartitionImage};
use crate::network::{QUICK_ROUND_TRIP, SLOW_ROUND_TRIP};
use crate::node::Node;
use crate::propose::Proposer;
use crate::requests::StepAside;

/// Handshakes at once, because a congested link drops some.
const HANDSHAKES: usize = 6;
/// A handshake that takes longer was sent again, and may have waited for the end of an outage.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_millis(950);
/// After each check.
const CHECK_PAUSE: Duration = Duration::from_millis(200);

/// Checks the brokers whose responses are late, while this member is the active controller.
pub(crate) async fn run(node: Arc<Node>, proposer: Arc<Proposer>) {
    loop {
        let late = node.peers.contacts.take_late().await;
        future::join_all(late.into_iter().map(|broker| check(&node, &proposer, broker))).await;
        tokio::time::sleep(CHECK_PAUSE).await;
    }
}

async fn check(node: &Node, proposer: &Proposer, broker: NodeId) {
    let image = node.image();
    let Some(registered) = image.brokers.get(&broker).filter(|it| it.is_live()) else { return };
    if !is_slow(node, broker).await || node.leading_term().await.is_none() {
        return;
    }
    let partitions = spared(&node.image(), broker, (node.id, &proposer.fixed));
    if partitions.is_empty() {
        return;
    }
    tracing::warn!(%broker, partitions = partitions.len(),
        "the network of a broker has become too slow: removing it from the in-sync replicas, and \
         moving its leaderships to other brokers");
    let request = StepAside { broker, epoch: BrokerEpoch(registered.epoch), partitions };
    if let Err(error) = proposer.request(request).await.flatten() {
        tracing::warn!(%broker, %error, "could not remove the slow broker from the ISRs");
    }
}

/// Whether `broker` was quick before, and is slow now while another member is quick.
pub(crate) async fn is_slow(node: &Node, broker: NodeId) -> bool {
    if !node.peers.contacts.was_quick(broker) {
        return false;
    }
    let mut others: Vec<NodeId> = node.members().into_keys().collect();
    others.retain(|id| ![node.id, broker].contains(id));
    others.sort_by_cached_key(|id| node.peers.silence_of(*id));
    let (own, best) = future::join(
        first_handshake(node, [broker; HANDSHAKES].into_iter()),
        first_handshake(node, others.into_iter().take(HANDSHAKES)),
    )
    .await;
    own.is_some_and(|time| time > SLOW_ROUND_TRIP)
        && best.is_some_and(|time| time <= QUICK_ROUND_TRIP)
}

/// The time until the first of these members has accepted a connection.
async fn first_handshake(node: &Node, members: impl Iterator<Item = NodeId>) -> Option<Duration> {
    let begun = node.now();
    let handshakes = members.filter_map(|id| node.member(id)).map(|member| async move {
        node.peers.peers.accepts(&node.peers.relocations.address_of(&member)).await
    });
    let any = handshakes.collect::<FuturesUnordered<_>>().any(future::ready);
    let is_accepted = tokio::time::timeout(HANDSHAKE_TIMEOUT, any).await == Ok(true);
    is_accepted.then(|| node.now().since(begun))
}

/// The partitions that have enough in-sync replicas without `broker`, by the controller's settings.
fn spared(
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
    use crate::image::TopicImage;

    #[test]
    fn a_slow_broker_leaves_only_where_enough_in_sync_replicas_remain() {
        let partition = |isr: &[i32]| PartitionImage {
            replicas: [0, 1, 2].map(NodeId).into(),
            isr: isr.iter().copied().map(NodeId).collect(),
            ..PartitionImage::default()
        };
        let partitions = [&[2, 0][..], &[0, 1, 2], &[0, 1], &[2]].map(partition).into();
        let topic = TopicImage { id: TopicId::NONE, name: TopicName::new("a"), partitions };
        let topics = BTreeMap::from([(topic.name.clone(), topic.into())]).into();
        let image = MetadataImage { topics, ..MetadataImage::default() };
        for (min_insync, expected) in [("1", &[1][..]), ("2", &[1]), ("3", &[])] {
            let fixed = StaticConfig([("min.insync.replicas".into(), min_insync.into())].into());
            let found = spared(&image, NodeId(2), (NodeId(0), &fixed));
            let found: Vec<i32> = found.iter().map(|(_, index)| index.0).collect();
            assert_eq!(found, expected, "{min_insync}");
        }
    }
}
