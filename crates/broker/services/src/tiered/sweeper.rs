//! Has the keeper delete unused objects (see `gofka_tiered::sweep`).
//!
//! It remembers an image of the metadata that has reached the store, and waits for
//! `remote.storage.delete.delay.ms`. Then it deletes what was garbage in that image, or in the
//! oldest backup that retention keeps. So no object is deleted that a kept backup uses, or that a
//! read may still be downloading. If nothing changes or expires, the store is not listed again.

use std::sync::Arc;

use gofka_core::config::broker_setting;
use gofka_core::ids::Offset;
use gofka_core::time::{MonotonicMs, TimestampMs};
use gofka_node::log;
use gofka_raft::MetadataImage;
use gofka_tiered::backup::Cut;
use gofka_tiered::history::{self, Kept, Oldest};
use gofka_tiered::owner::Owner;
use gofka_tiered::sweep::{PartitionState, Sweep};
use gofka_tiered::{StoreError, layout};

use super::ownership::{self, DirectoryStatus};
use super::shared::Shared;
use super::snapshot::image_of;

/// After a sweep has deleted something, it is repeated until this many in a row find nothing. A
/// store may have omitted objects from a listing, or ignored a deletion.
const CLEAN_SWEEPS: u32 = 2;

pub(super) async fn run(shared: Arc<Shared>) {
    let mut marked: Option<(Arc<MetadataImage>, MonotonicMs)> = None;
    let (mut swept_offset, mut clean_sweeps, mut next_expiry) = (Offset::NONE, 0, None);
    loop {
        shared.pause(shared.options.clock.monotonic(), 1).await;
        // A broker with nothing to upload would otherwise report a solved problem for ever.
        if shared.ownership.lock().problem.is_some() {
            let _ = ownership::check_now(&shared).await;
        }
        let now = shared.options.clock.monotonic();
        let Some(published) = shared.keeping.lock().as_ref().and_then(|it| it.published.clone())
        else {
            marked = None;
            continue;
        };
        let delay = shared.cluster_millis(broker_setting::REMOTE_STORAGE_DELETE_DELAY_MS);
        if let Some((image, _)) = marked.take_if(|(_, since)| now.since(*since) >= delay) {
            let deleted = sweep(&shared, &image, &mut next_expiry).await;
            let is_repetition = std::mem::replace(&mut swept_offset, image.offset) == image.offset;
            let before = if is_repetition { clean_sweeps } else { 0 };
            clean_sweeps = if deleted == Ok(0) { before + 1 } else { 0 };
            report(&shared, deleted);
        }
        let has_expired = next_expiry.is_some_and(|time| time <= horizon(&shared));
        let is_due = published.offset != swept_offset || clean_sweeps < CLEAN_SWEEPS || has_expired;
        if marked.is_none() && is_due {
            marked = Some((published, now));
        }
    }
}

/// A restore can go back to this time.
pub(super) fn horizon(shared: &Shared) -> TimestampMs {
    let retention = u64::try_from(shared.backup_retention().as_millis()).unwrap_or(u64::MAX);
    TimestampMs(shared.options.clock.now().wall.0.saturating_sub_unsigned(retention))
}

fn report(shared: &Shared, deleted: Result<usize, String>) {
    match &deleted {
        Ok(0) => {}
        Ok(objects) => log::info!(objects, "deleted unused objects from the object store"),
        Err(error) => log::warn!("cannot delete unused objects from the object store: {error}"),
    }
    if let Some(keeping) = &mut *shared.keeping.lock() {
        keeping.status.sweep_error = deleted.err();
    }
}

/// Sets `next_expiry` to the time of the next backup that will pass its retention.
async fn sweep(
    shared: &Shared,
    marked: &MetadataImage,
    next_expiry: &mut Option<TimestampMs>,
) -> Result<usize, String> {
    let (found, live) = (ownership::check_now(shared).await?, shared.options.controller.image());
    // Objects of the former store may still be on their way.
    let is_settled = live.bucket.moved_at == marked.bucket.moved_at
        && live.bucket.history_since == marked.bucket.history_since;
    if found.owner.is_none()
        || !is_settled
        || ownership::standing(shared, &live) != DirectoryStatus::Accepted
    {
        return Ok(0);
    }
    let (bucket, since) = (shared.bucket(), horizon(shared));
    let failed = |error: StoreError| error.to_string();
    let entries = history::list(bucket, &live.cluster_id, found.backup()).await.map_err(failed)?;
    let times = entries.iter().map(|entry| entry.taken_at).chain(live.bucket.history_since);
    *next_expiry = times.filter(|time| *time > since).min();
    // `gofka topic restore` may be reading an older backup.
    let sources = live.topics.keys().filter_map(|name| live.restore_source(name.as_str()));
    let offsets = sources.filter_map(|(key, _)| layout::parse_backup(key));
    let kept = Kept {
        latest: found.backup(),
        since,
        from_offset: offsets.fold(marked.offset, Offset::min),
        history_since: live.bucket.history_since,
    };
    let mut deleted = 0;
    match kept.oldest(bucket, &entries).await.map_err(failed)? {
        Oldest::Unknown => return Ok(0),
        Oldest::None => deleted += sweep_directories(shared, marked, None).await.map_err(failed)?,
        Oldest::Backup(mut backup) => {
            let image = image_of(&mut backup).await?;
            deleted +=
                sweep_directories(shared, &image, backup.cut.as_ref()).await.map_err(failed)?;
        }
    }
    let foreign: Vec<String> =
        entries.into_iter().filter(|it| kept.is_foreign(it)).map(|it| it.key).collect();
    bucket.delete(&foreign).await.map_err(failed)?;
    Ok(deleted + foreign.len())
}

async fn sweep_directories(
    shared: &Shared,
    image: &MetadataImage,
    cut: Option<&Cut>,
) -> Result<usize, StoreError> {
    let partition = |id| {
        let epoch = image.partition_by_id(id)?.leader_epoch;
        Some(PartitionState { epoch, stored: image.stored_log(id).cloned().unwrap_or_default() })
    };
    let (bucket, own) = (shared.bucket(), &*image.cluster_id);
    let sweep =
        Sweep { bucket, lineage: &image.lineage(), offset: image.offset, partition: &partition };
    let mut deleted = sweep.directory(own, image.offset, cut).await?;
    for origin in image.bucket.origins.iter().filter(|_| image.bucket.has_taken_over) {
        // The original cluster may have taken its directory back.
        let owner = Owner::read(bucket, origin).await?;
        if owner.is_some_and(|(owner, _)| owner.taken_over_by.as_deref() == Some(own)) {
            deleted += sweep.directory(origin, Offset(i64::MAX), None).await?;
        }
    }
    Ok(deleted)
}
