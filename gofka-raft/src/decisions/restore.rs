//! Derives the metadata of a restored cluster from a backup. The new cluster is one node, which has
//! the only replica of every partition.

use std::collections::BTreeMap;
use std::sync::Arc;

use gofka_core::config::{MIRROR_STATE, RESTORE_SOURCE};
use gofka_core::ids::{LeaderEpoch, NodeId, Offset, ProducerId, TopicId, Uuid};
use gofka_core::tiered::{StoredKind, StoredLog};

use super::Environment;
use super::durability::SYNCED_SINCE;
use super::replication::{CHOSEN_CONFIG, factor_to_restore};
use crate::image::{
    BalancerState, BucketState, ConfigMap, ConfigResource, MetadataImage, PartitionImage,
    ResourceKind, StoredLogs, TopicImage,
};

/// The original may have run on after the backup, and its clients remember what they have seen
/// there. The restored cluster continues this far above the backup's numbers.
const SKIPPED_LEADER_EPOCHS: i32 = 1_000_000;
const SKIPPED_PRODUCER_IDS: i64 = 1 << 40;

/// The metadata of the cluster that `environment.node` begins from `backup`. It has no cluster id,
/// no broker and no CA yet. The partitions get their leader when the node registers. `digest` is
/// the backup's [`MetadataImage::digest`].
pub fn restored_metadata(
    backup: &MetadataImage,
    digest: u32,
    environment: Environment<'_>,
) -> MetadataImage {
    let topics = backup.topics.iter();
    let topics = topics.map(|(name, it)| (name.clone(), Arc::new(topic(it, environment.node))));
    let (origins, mut restored_digests) =
        (backup.lineage().to_vec(), backup.bucket.restored_digests.clone());
    restored_digests.insert(backup.cluster_id.to_string(), digest);
    MetadataImage {
        topics: Arc::new(topics.collect()),
        topic_names: backup.topic_names.clone(),
        configs: Arc::new(settings(backup, environment)),
        features: backup.features.clone(),
        next_producer_id: ProducerId(backup.next_producer_id.0 + SKIPPED_PRODUCER_IDS),
        users: backup.users.clone(),
        acls: backup.acls.clone(),
        quotas: backup.quotas.clone(),
        stored_logs: Arc::new(tiered_logs(backup)),
        bucket: Arc::new(BucketState { origins, restored_digests, ..BucketState::default() }),
        ..MetadataImage::default()
    }
}

fn topic(old: &TopicImage, node: NodeId) -> TopicImage {
    let partition = |old: &PartitionImage| PartitionImage {
        replicas: vec![node],
        isr: vec![node],
        directories: vec![Uuid::nil()],
        leader_epoch: LeaderEpoch(old.leader_epoch.0.saturating_add(SKIPPED_LEADER_EPOCHS)),
        ..PartitionImage::default()
    };
    let partitions = old.partitions.iter().map(partition).collect();
    TopicImage { id: old.id, name: old.name.clone(), partitions }
}

/// The settings that refer neither to the old nodes nor to offsets of the old metadata log.
fn settings(
    backup: &MetadataImage,
    environment: Environment<'_>,
) -> BTreeMap<ConfigResource, Arc<ConfigMap>> {
    let mut kept = BTreeMap::clone(&backup.configs);
    kept.retain(|resource, _| {
        let is_of_brokers = [ResourceKind::Broker, ResourceKind::BrokerLogger];
        !is_of_brokers.contains(&resource.kind) || *resource == ConfigResource::all_brokers()
    });
    for own in kept.values_mut() {
        Arc::make_mut(own).retain(|name, _| is_restored(name));
    }
    for name in backup.topics.keys() {
        if let Some(factor) = factor_to_restore(backup, environment, name.as_str()) {
            let own = kept.entry(ConfigResource::topic(name.as_str())).or_default();
            Arc::make_mut(own).insert(CHOSEN_CONFIG.to_owned(), factor.to_string());
        }
    }
    // Without this state, the cluster would count as upgraded, and would turn balancing off.
    kept.insert(ConfigResource::balancer().clone(), BalancerState::default().to_configs().into());
    kept
}

/// Whether a setting still means the same after a restore.
pub(super) fn is_restored(name: &str) -> bool {
    ![SYNCED_SINCE, RESTORE_SOURCE, MIRROR_STATE].contains(&name)
        && !name.contains(".replication.throttled.")
}

/// The objects that the new cluster keeps reading. The restore downloads all other objects.
fn tiered_logs(backup: &MetadataImage) -> BTreeMap<TopicId, Arc<StoredLogs>> {
    let restored = |old: &StoredLog| StoredLog {
        version: Offset::ZERO,
        generation: Offset::ZERO,
        unstable: Vec::new(),
        backup_epoch: old.last_epoch(),
        ..old.clone()
    };
    let of_topic = |logs: &StoredLogs| -> StoredLogs {
        let tiered = logs.iter().filter(|(_, log)| log.kind == StoredKind::Tiered);
        tiered.map(|(index, log)| (*index, Arc::new(restored(log)))).collect()
    };
    backup.stored_logs.iter().map(|(topic, logs)| (*topic, Arc::new(of_topic(logs)))).collect()
}
