//! Has the keeper delete unused objects (see `gofka_tiered::sweep`).
//!
//! It remembers an image of the metadata that has reached the store, waits for
//! `remote.storage.delete.delay.ms`, and deletes what was garbage in that image. So no object is
//! deleted that the latest backup uses, or that a read may still be downloading. If the metadata
//! does not change, the store is not listed again.

use std::sync::Arc;

use gofka_core::config::broker_setting;
use gofka_core::ids::Offset;
use gofka_core::time::MonotonicMs;
use gofka_raft::MetadataImage;
use gofka_tiered::StoreError;
use gofka_tiered::owner::Owner;
use gofka_tiered::sweep::{PartitionState, Sweep};

use super::ownership;
use super::shared::Shared;

/// After a sweep has deleted something, it is repeated until this many in a row find nothing. A
/// store may have omitted objects from a listing, or ignored a deletion.
const CLEAN_SWEEPS: u32 = 2;

pub(super) async fn run(shared: Arc<Shared>) {
    let mut marked: Option<(Arc<MetadataImage>, MonotonicMs)> = None;
    let (mut swept_offset, mut clean_sweeps) = (Offset::NONE, 0);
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
        let delay = shared.millis(broker_setting::REMOTE_STORAGE_DELETE_DELAY_MS);
        if let Some((image, _)) = marked.take_if(|(_, since)| now.since(*since) >= delay) {
            let deleted = sweep(&shared, &image).await;
            let is_repetition = std::mem::replace(&mut swept_offset, image.offset) == image.offset;
            let before = if is_repetition { clean_sweeps } else { 0 };
            clean_sweeps = if deleted == Ok(0) { before + 1 } else { 0 };
            report(&shared, deleted);
        }
        if marked.is_none() && (published.offset != swept_offset || clean_sweeps < CLEAN_SWEEPS) {
            marked = Some((published, now));
        }
    }
}

fn report(shared: &Shared, deleted: Result<usize, String>) {
    match &deleted {
        Ok(0) => {}
        Ok(objects) => tracing::info!(objects, "deleted unused objects from the object store"),
        Err(error) => tracing::warn!("cannot delete unused objects from the object store: {error}"),
    }
    if let Some(keeping) = &mut *shared.keeping.lock() {
        keeping.status.sweep_error = deleted.err();
    }
}

async fn sweep(shared: &Shared, image: &MetadataImage) -> Result<usize, String> {
    if !ownership::confirm(shared).await? {
        return Ok(0);
    }
    sweep_directories(shared, image).await.map_err(|error| error.to_string())
}

async fn sweep_directories(shared: &Shared, image: &MetadataImage) -> Result<usize, StoreError> {
    let partition = |id| {
        let epoch = image.partition_by_id(id)?.leader_epoch;
        Some(PartitionState { epoch, stored: image.stored_log(id).cloned().unwrap_or_default() })
    };
    let (bucket, own) = (shared.bucket(), &*image.cluster_id);
    let sweep =
        Sweep { bucket, lineage: &image.lineage(), offset: image.offset, partition: &partition };
    let mut deleted = sweep.backups(own, image.offset).await? + sweep.logs(own).await?;
    for origin in image.bucket.origins.iter().filter(|_| image.bucket.has_taken_over) {
        // The original cluster may have taken its directory back.
        let owner = Owner::read(bucket, origin).await?;
        if owner.is_some_and(|(owner, _)| owner.taken_over_by.as_deref() == Some(own)) {
            deleted += sweep.backups(origin, Offset(i64::MAX)).await? + sweep.logs(origin).await?;
        }
    }
    Ok(deleted)
}
