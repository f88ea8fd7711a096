//! Leader epochs of logs that were copied from another cluster.

use gofka_core::ids::{LeaderEpoch, PartitionEpoch, PartitionIndex, TopicId};

use super::Decision;
use crate::image::{MetadataImage, PartitionImage};
use crate::record::MetadataRecord;

/// No cluster reaches this epoch. A higher one is invalid, and could overflow when it is raised.
const EPOCH_MAX: LeaderEpoch = LeaderEpoch(1 << 30);

/// Raises the leader epochs of partitions above those `seen` in their logs. Otherwise clients that
/// read such a record would reject the metadata as stale.
pub fn skip_leader_epochs(
    image: &MetadataImage,
    seen: &[(TopicId, PartitionIndex, LeaderEpoch)],
) -> Decision<()> {
    let mut records = Vec::new();
    for (topic, index, epoch) in seen.iter().filter(|(.., epoch)| *epoch <= EPOCH_MAX) {
        let partitions = image.topic_by_id(*topic).map(|topic| &topic.partitions);
        let now = partitions.and_then(|all| all.get(usize::try_from(index.0).ok()?));
        let Some(now) = now.filter(|now| now.leader_epoch < *epoch) else { continue };
        let partition = PartitionImage {
            leader_epoch: LeaderEpoch(epoch.0 + 1),
            partition_epoch: PartitionEpoch(now.partition_epoch.0 + 1),
            ..now.clone()
        };
        records.push(MetadataRecord::Partition { topic: *topic, index: *index, partition });
    }
    Decision { records, answer: () }
}

#[cfg(test)]
mod tests {
    use super::super::testing::Cluster;
    use super::*;

    #[test]
    fn epochs_continue_above_those_of_a_copied_log() {
        let mut cluster = Cluster::of_brokers(1);
        cluster.place("a", &[0]);
        let id = cluster.image.topic("a").unwrap().id;
        for (seen, epoch) in [(0, 0), (7, 8), (5, 8), (i32::MAX, 8), (8, 8), (9, 10)] {
            let seen = [(id, PartitionIndex(0), LeaderEpoch(seen))];
            cluster.run(|image, _| skip_leader_epochs(image, &seen));
            assert_eq!(cluster.partition("a").leader_epoch, LeaderEpoch(epoch));
        }
        let unknown = [(TopicId::NONE, PartitionIndex(0), LeaderEpoch(9))];
        assert!(skip_leader_epochs(&cluster.image, &unknown).records.is_empty());
    }
}
