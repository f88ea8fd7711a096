//! The last step of a member that has replaced its diverged metadata with the leader's: it asks the
//! leader to restore the topics that only the diverged metadata had, whose records are still here.
//!
//! Called by `Controller::start`, before the broker opens its logs.

use gofka_core::error::ApiError;
use gofka_core::ids::ProducerId;
use gofka_core::tiered::{StoredKind, StoredLog};

use super::feature;
use crate::image::{ConfigResource, MetadataImage, PartitionImage, TopicImage};
use crate::log::RemovedTopics;
use crate::node::Node;
use crate::propose::Proposer;
use crate::request_types::{LostPartition, LostTopic, TieringChange};
use crate::requests::{ChangeTiering, RestoreTopics, SkipProducerIds};

/// Restores the topics and partitions of `diverged` that `node` lacks and has not `removed`.
pub(crate) async fn restore(
    node: &Node,
    proposer: &Proposer,
    diverged: &MetadataImage,
    removed: &RemovedTopics,
) -> Result<(), ApiError> {
    // Restoring needs the feature, and a leader that was a single node raises it only now.
    if diverged.compares_logs() || !lost_topics(diverged, &node.image(), removed).is_empty() {
        feature::wait_until_finalized(node).await;
    }

    let current = &node.image();
    if diverged.next_producer_id > current.next_producer_id {
        let (broker, seen) = (proposer.node(), ProducerId(diverged.next_producer_id.0 - 1));
        proposer.request(SkipProducerIds { broker, seen }).await?;
    }

    let topics = lost_topics(diverged, current, removed);
    let restored = if current.compares_logs() && !topics.is_empty() {
        proposer.request(RestoreTopics { topics: topics.clone() }).await?
    } else {
        vec![false; topics.len()]
    };
    for (LostTopic { name: topic, .. }, is_restored) in topics.iter().zip(restored) {
        if is_restored {
            tracing::warn!(%topic, "restored a topic, or some of its partitions, that the cluster \
                                    had lost");
        } else {
            tracing::error!(%topic, "the cluster has lost this topic, and it cannot be restored. \
                Its logs are kept in directories whose names end in -stray");
        }
    }
    let changes = lost_uploads(diverged, current);
    if current.compares_logs() && !changes.is_empty() {
        proposer.request(ChangeTiering { changes }).await?;
    }
    Ok(())
}

fn lost_topics(
    diverged: &MetadataImage,
    current: &MetadataImage,
    removed: &RemovedTopics,
) -> Vec<LostTopic> {
    let is_lost = |topic: &&TopicImage| {
        let known = current.topic_by_id(topic.id).map_or(0, |known| known.partitions.len());
        known < topic.partitions.len() && !removed.contains(topic.id)
    };

    let lost = diverged.topics.values().map(AsRef::as_ref).filter(is_lost);
    lost.map(|topic| lost_topic(diverged, topic)).collect()
}

/// The uploads that only `diverged` knows. Their records may have left all disks.
fn lost_uploads(diverged: &MetadataImage, current: &MetadataImage) -> Vec<TieringChange> {
    let mut changes = Vec::new();
    for (topic, logs) in diverged.stored_logs.iter() {
        for (index, log) in logs.iter().filter(|(_, log)| log.kind == StoredKind::Tiered) {
            let partition = (*topic, *index);
            if current.stored_log(partition).is_none_or(|known| known.end < log.end) {
                changes
                    .push(TieringChange::Recover { partition, log: StoredLog::clone(log).into() });
            }
        }
    }
    // The `owner` object has one of the last two claims.
    if let [.., seen, next] = diverged.bucket.claims[..]
        && !current.bucket.claims.contains(&next)
    {
        changes.push(TieringChange::Claim { seen, next });
    }
    changes
}

fn lost_topic(image: &MetadataImage, topic: &TopicImage) -> LostTopic {
    let partition = |partition: &PartitionImage| LostPartition {
        replicas: partition.replicas.clone(),
        in_sync: [partition.last_in_sync(), partition.isr.clone()].concat(),
        leader_epoch: partition.leader_epoch,
    };
    LostTopic {
        name: topic.name.clone(),
        id: topic.id,
        configs: image.configs_of(&ConfigResource::topic(topic.name.as_str())).clone(),
        partitions: topic.partitions.iter().map(partition).collect(),
    }
}
