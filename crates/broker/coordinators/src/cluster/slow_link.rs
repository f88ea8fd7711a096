//! Detects that this broker's network is too slow for it to lead partitions.
//!
//! Such a broker still responds to the controller, so it is not fenced, and its followers keep up
//! because its producers get nothing through. The symptom is that it falls behind other leaders
//! whose other followers do not. `lifecycle.rs` checks this only if the broker's lease has expired
//! recently, because a slow or full disk also causes lag, but does not affect the other disks.

use std::collections::BTreeSet;

use gofka_core::ids::{NodeId, PartitionIndex, TopicId};
use gofka_raft::{MetadataImage, PartitionImage};

/// One leader that has dropped this broker may be the slow one itself.
const LEADERS_MIN: usize = 2;

/// Whether other leaders do not wait for `node` any more.
pub(super) fn is_left_behind(image: &MetadataImage, node: NodeId) -> bool {
    let has_dropped = |it: &&PartitionImage| {
        let is_expected =
            it.replicas.contains(&node) && !it.adding.contains(&node) && !it.is_lost(node);
        is_expected && !it.isr.contains(&node) && it.isr.len() > 1
    };
    let all = image.unsteady_topics().flat_map(|topic| &topic.partitions);
    let leaders: BTreeSet<NodeId> = all.filter(has_dropped).filter_map(|it| it.leader).collect();
    leaders.len() >= LEADERS_MIN
}

/// The partitions that `node` leads and others can, where it is left behind.
pub(super) fn to_hand_over(image: &MetadataImage, node: NodeId) -> Vec<(TopicId, PartitionIndex)> {
    if !is_left_behind(image, node) {
        return Vec::new();
    }
    let all = image.topics.values().flat_map(|topic| {
        (0..).zip(&topic.partitions).map(|(index, it)| ((topic.id, PartitionIndex(index)), it))
    });
    let led = all.filter(|(_, it)| it.leader == Some(node) && it.isr.len() > 1);
    led.map(|(partition, _)| partition).collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use gofka_core::ids::TopicName;
    use gofka_raft::TopicImage;

    use super::*;

    /// Partitions on three nodes, by their in-sync replicas, the first of which leads.
    fn image(in_sync: &[&[i32]]) -> MetadataImage {
        let partition = |isr: &&[i32]| PartitionImage {
            replicas: [0, 1, 2].map(NodeId).into(),
            isr: isr.iter().copied().map(NodeId).collect(),
            leader: Some(NodeId(isr[0])),
            ..PartitionImage::default()
        };
        let (name, partitions) = (TopicName::new("a"), in_sync.iter().map(partition).collect());
        let topic = TopicImage { id: TopicId::NONE, name: name.clone(), partitions };
        let topics = BTreeMap::from([(name, topic.into())]).into();
        MetadataImage { topics, ..MetadataImage::default() }
    }

    #[test]
    fn a_broker_hands_over_once_two_leaders_go_on_without_it() {
        let cases: [(&[&[i32]], &[i32]); 4] = [
            (&[&[0, 1], &[1, 0], &[2, 0, 1], &[2]], &[2]),
            (&[&[0, 1], &[0, 1], &[1, 0, 2], &[2, 0, 1]], &[]),
            // These two have lost all followers.
            (&[&[0], &[1], &[2, 0, 1]], &[]),
            (&[&[0, 1, 2], &[1, 0, 2], &[2, 0, 1]], &[]),
        ];
        for (in_sync, expected) in cases {
            let found = to_hand_over(&image(in_sync), NodeId(2));
            let found: Vec<i32> = found.iter().map(|(_, index)| index.0).collect();
            assert_eq!(found, expected, "{in_sync:?}");
        }
    }
}
