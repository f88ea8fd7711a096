//! The work that one broker does for the whole cluster: it applies `log.remote.storage.enable`, and
//! it writes a backup or at least the `owner` object whenever something has changed.
//!
//! `MetadataImage::keeper` says which broker that is. Two brokers may both believe it for a moment,
//! which is safe: the `owner` object is replaced conditionally.

use std::sync::Arc;
use std::time::Duration;

use gofka_core::config::{broker_setting, topic_setting};
use gofka_core::error::ErrorCode;
use gofka_core::ids::TopicName;
use gofka_core::topic_name;
use gofka_node::log;
use gofka_raft::{AlterOp, ConfigAlteration, ConfigResource, MetadataImage};

use super::access;
use super::backup;
use super::ownership::{self, Claim, DirectoryStatus};
use super::shared::Shared;
use super::state::{Keeping, Latest};

/// The keeper looks for changes at least this many times in a backup interval.
pub(super) const BACKUP_INTERVAL_PARTS: u32 = 4;
/// A backup that has failed is tried again after at most this time.
const RETRY_PAUSE: Duration = Duration::from_secs(2);

pub(super) async fn run(shared: Arc<Shared>) {
    let mut images = shared.options.partitions.applied();
    loop {
        images.mark_unchanged();
        let (started, image) =
            (shared.options.clock.monotonic(), shared.options.controller.image());
        // A claim before the location would make a new cluster look like an upgraded one.
        let is_starting = !image.bucket.has_location()
            && image.bucket.claims.is_empty()
            && access::is_upgraded(&image);
        if is_starting
            || image.keeper() != Some(shared.options.partitions.node())
            || ownership::standing(&shared, &image) == DirectoryStatus::Pending
        {
            *shared.keeping.lock() = None;
            *shared.latest.lock() = Latest::default();
            if images.changed().await.is_err() {
                return;
            }
            continue;
        }
        shared.keeping.lock().get_or_insert_with(Keeping::default);
        opt_in_topics(&shared, &image).await;
        let published = match shared.backup_interval().filter(|_| image.bucket.has_location()) {
            Some(interval) => backup::back_up_if_due(&shared, interval).await,
            None => publish_changes(&shared).await,
        };
        let pause = shared.pause(started, BACKUP_INTERVAL_PARTS);
        if note_result(&shared, &published) {
            pause.await;
        } else {
            let _ = tokio::time::timeout(RETRY_PAUSE, pause).await;
        }
    }
}

/// Returns whether the store has all changes.
fn note_result(shared: &Shared, published: &Result<(), backup::Failure>) -> bool {
    let mut keeping = shared.keeping.lock();
    let Some(Keeping { status, .. }) = &mut *keeping else { return true };
    match published {
        Ok(()) => status.error = None,
        Err(backup::Failure::Unsettled(why)) => log::debug!("a backup is repeated: {why}"),
        Err(backup::Failure::Failed(why)) => {
            if status.error.replace(why.clone()).is_none() {
                log::warn!("cannot write the cluster's metadata to the object store: {why}");
            }
        }
    }
    published.is_ok()
}

/// Whether anything differs that a backup has, or that decides which objects are garbage. Claims do
/// not count, or every backup would cause the next one.
pub(super) fn has_changed(old: &MetadataImage, new: &MetadataImage) -> bool {
    let is_same = Arc::ptr_eq(&old.stored_logs, &new.stored_logs)
        && Arc::ptr_eq(&old.topics, &new.topics)
        && Arc::ptr_eq(&old.configs, &new.configs)
        && Arc::ptr_eq(&old.users, &new.users)
        && Arc::ptr_eq(&old.acls, &new.acls)
        && Arc::ptr_eq(&old.quotas, &new.quotas)
        && old.trust.policy == new.trust.policy
        && old.features == new.features
        && old.next_producer_id == new.next_producer_id
        && old.bucket.has_taken_over == new.bucket.has_taken_over
        && old.bucket.history_since == new.bucket.history_since
        && old.bucket.moved_at == new.bucket.moved_at;
    !is_same
}

/// The keeper's work without backups, or while a broker runs release 0.3.0.
async fn publish_changes(shared: &Shared) -> Result<(), backup::Failure> {
    let (image, with_backup) =
        (shared.options.controller.image(), shared.backup_interval().is_some());
    *shared.latest.lock() = Latest::default();
    if let Some(keeping) = &mut *shared.keeping.lock() {
        let is_current = keeping.published.as_ref().is_some_and(|old| !has_changed(old, &image));
        if is_current && keeping.has_backup == with_backup && keeping.status.error.is_none() {
            return Ok(());
        }
        keeping.changed_since.get_or_insert(shared.options.clock.monotonic());
    }
    let _turn = shared.publish_turn.lock().await;
    Ok(publish(shared).await?)
}

/// Writes a new claim, and a backup in format 1 if backups are on. The caller has the
/// `publish_turn`.
pub(super) async fn publish(shared: &Shared) -> Result<(), String> {
    let found = ownership::check_now(shared).await?;
    let claim = Claim::announce(shared, found.claim()).await?;
    let (image, with_backup) = (&claim.image, shared.backup_interval().is_some());
    // Only a command turns backups off. A start without the setting does not.
    let interval = broker_setting::REMOTE_BACKUP_INTERVAL_MS.name();
    let layers =
        image.broker_layers(shared.options.partitions.node(), &shared.options.config.fixed);
    let is_off = layers.cluster.contains_key(interval) || layers.broker.contains_key(interval);
    let kept = found.backup().filter(|_| !with_backup && !is_off).map(str::to_owned);
    let has_stale_backup = kept.is_some();
    let now = shared.options.clock.now().wall;
    let mut key = kept;
    if with_backup {
        key = Some(backup::write(shared, image.clone(), now, None).await?.0);
    }
    claim.publish(shared, &found, key).await?;
    if let Some(keeping) = &mut *shared.keeping.lock() {
        keeping.note_published(claim.image, with_backup.then_some(now));
        keeping.status.has_stale_backup = has_stale_backup;
    }
    Ok(())
}

/// Has the controller apply `log.remote.storage.enable` to the topics that lack a value.
async fn opt_in_topics(shared: &Shared, image: &MetadataImage) {
    let (node, fixed) = (shared.options.partitions.node(), &shared.options.config.fixed);
    let layers = image.broker_layers(node, fixed);
    if !layers.is_on(broker_setting::LOG_REMOTE_STORAGE_ENABLE) {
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
    // Any change makes the controller apply the default, unless the controller may run release
    // 0.3.0, or the value is for this broker only.
    let is_known = image.bucket.has_location()
        && !layers.broker.contains_key(broker_setting::LOG_REMOTE_STORAGE_ENABLE.name());
    let set = (setting.to_owned(), AlterOp::Set, Some("true".to_owned()));
    let changes = if is_known { Vec::new() } else { vec![set] };
    let alterations = names.iter().map(|name| ConfigAlteration::Incremental {
        resource: ConfigResource::topic(name),
        changes: changes.clone(),
    });
    let results = shared.options.controller.alter_configs(alterations.collect(), false).await;
    let mut failures = names
        .iter()
        .zip(results)
        .filter_map(|(name, it)| Some((name, it.err()?)))
        // The topic has been deleted meanwhile.
        .filter(|(_, error)| error.code != ErrorCode::UnknownTopicOrPartition);
    if let Some((topic, error)) = failures.next() {
        let others = failures.count();
        log::warn!(topic, others, "cannot apply log.remote.storage.enable to a topic: {error}");
    }
}
