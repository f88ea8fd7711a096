//! The work that one broker does for the whole cluster: it applies `log.remote.storage.enable`, and
//! it writes the `owner` object and a backup of the metadata whenever the metadata has changed.
//!
//! The keeper is the live broker with the lowest id that has an object store. Two brokers may both
//! believe that for a moment, which is safe: the `owner` object is replaced conditionally.

use std::sync::Arc;

use gofka_core::config::{broker_setting, topic_setting};
use gofka_core::ids::TopicName;
use gofka_core::topic_name;
use gofka_raft::{AlterOp, ConfigAlteration, ConfigResource, MetadataImage};

use super::ownership;
use super::shared::{Keeping, Shared};

/// A change of the metadata waits for its backup at most this part of the backup interval.
const BACKUP_INTERVAL_PARTS: u32 = 4;

pub(super) async fn run(shared: Arc<Shared>) {
    let mut images = shared.options.partitions.applied();
    loop {
        let (started, image) =
            (shared.options.clock.monotonic(), images.borrow_and_update().clone());
        let keeper = image.live_brokers().find(|broker| broker.has_object_store());
        if keeper.is_none_or(|keeper| keeper.id != shared.options.partitions.node()) {
            *shared.keeping.lock() = None;
            if images.changed().await.is_err() {
                return;
            }
            continue;
        }
        opt_in_topics(&shared, &image).await;
        publish_changes(&shared).await;
        shared.pause(started, BACKUP_INTERVAL_PARTS).await;
    }
}

/// Whether anything differs that a backup has, or that decides which objects are garbage. Claims do
/// not count, or every backup would cause the next one.
fn has_changed(old: &MetadataImage, new: &MetadataImage) -> bool {
    let is_same = Arc::ptr_eq(&old.stored_logs, &new.stored_logs)
        && Arc::ptr_eq(&old.topics, &new.topics)
        && Arc::ptr_eq(&old.configs, &new.configs)
        && Arc::ptr_eq(&old.users, &new.users)
        && Arc::ptr_eq(&old.acls, &new.acls)
        && Arc::ptr_eq(&old.quotas, &new.quotas)
        && old.trust.policy == new.trust.policy
        && old.features == new.features
        && old.next_producer_id == new.next_producer_id
        && old.bucket.has_taken_over == new.bucket.has_taken_over;
    !is_same
}

async fn publish_changes(shared: &Shared) {
    let (image, with_backup) =
        (shared.options.controller.image(), shared.backup_interval().is_some());
    {
        let mut keeping = shared.keeping.lock();
        let keeping = keeping.get_or_insert_with(Keeping::default);
        let is_current = keeping.published.as_ref().is_some_and(|old| !has_changed(old, &image));
        if is_current && keeping.has_backup == with_backup && keeping.status.error.is_none() {
            return;
        }
        keeping.changed_since.get_or_insert(shared.options.clock.monotonic());
    }
    let published = ownership::publish(shared, with_backup).await;
    let mut keeping = shared.keeping.lock();
    let Some(keeping) = &mut *keeping else { return };
    if let (Err(error), None) = (&published, &keeping.status.error) {
        tracing::warn!("cannot write the cluster's metadata to the object store: {error}");
    }
    keeping.status.error = published.as_ref().err().cloned();
    if let Ok(image) = published {
        (keeping.published, keeping.has_backup, keeping.changed_since) =
            (Some(image), with_backup, None);
        keeping.status.last_backup = with_backup.then(|| shared.options.clock.now().wall);
    }
}

/// Sets `remote.storage.enable=true` on the topics that `log.remote.storage.enable` applies to. A
/// topic's own setting is the only thing that makes it tiered, so all brokers agree, and a change
/// of the default never cuts a topic off from its records.
async fn opt_in_topics(shared: &Shared, image: &MetadataImage) {
    let (node, fixed) = (shared.options.partitions.node(), &shared.options.config.fixed);
    if !image.broker_layers(node, fixed).is_on(broker_setting::LOG_REMOTE_STORAGE_ENABLE) {
        return;
    }
    let setting = topic_setting::REMOTE_STORAGE_ENABLE.name();
    let is_eligible = |name: &&str| {
        !topic_name::is_internal(name)
            && !image.configs_of(&ConfigResource::topic(name)).contains_key(setting)
            && !image.topic_config(name, node, fixed).cleanup_policy.compact
    };
    let names: Vec<&str> = image.topics.keys().map(TopicName::as_str).filter(is_eligible).collect();
    if names.is_empty() {
        return;
    }
    let alterations = names.iter().map(|name| ConfigAlteration::Incremental {
        resource: ConfigResource::topic(name),
        changes: vec![(setting.to_owned(), AlterOp::Set, Some("true".to_owned()))],
    });
    let results = shared.options.controller.alter_configs(alterations.collect(), false).await;
    let mut failures = names.iter().zip(results).filter_map(|(name, it)| Some((name, it.err()?)));
    if let Some((topic, error)) = failures.next() {
        let others = failures.count();
        tracing::warn!(topic, others, "cannot apply log.remote.storage.enable to a topic: {error}");
    }
}
