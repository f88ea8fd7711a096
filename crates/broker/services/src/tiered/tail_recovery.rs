//! Gives a replica that has lost its disk the tail of the latest backup, before it leads.
//!
//! `partition/lost_log.rs` decides which replicas wait. The batches keep their offsets, epochs and
//! producers, so clients continue where they were. Open transactions are aborted, because their
//! markers may have been lost.

use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt, stream};
use gofka_core::ids::Offset;
use gofka_core::record::{Batch, split};
use gofka_core::tiered::StoredKind;
use gofka_core::time::MonotonicMs;
use gofka_node::log;
use gofka_node::tasks::blocking;
use gofka_replicas::partition::{Partition, TailWait};
use gofka_storage::AppendError;
use gofka_tiered::upload::Runtime;
use gofka_tiered::{StoreError, history};

use super::ownership::{Denied, Found};
use super::planning::track;
use super::shared::Shared;
use super::snapshot::{Snapshot, abort_markers};

/// How long a replica waits if it has probably lost nothing, or if the backup is damaged.
const PATIENCE: Duration = Duration::from_secs(5);
const RETRY_PAUSE: Duration = Duration::from_millis(500);
/// The partitions that one broker recovers at the same time.
const RECOVERIES_MAX: usize = 8;

#[derive(Debug, thiserror::Error)]
enum RecoveryError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Denied(#[from] Denied),
    #[error("the object store has not responded in time")]
    TimedOut,
    #[error("the controller has not confirmed that this broker's metadata is current")]
    OldMetadata,
    #[error("the local log cannot be written: {0}")]
    Log(#[from] AppendError),
}

impl RecoveryError {
    /// Whether the replica should lead without its tail.
    fn ends(&self, wait: TailWait, now: MonotonicMs) -> bool {
        let is_damage = matches!(self, Self::Store(error) if error.is_damage());
        (is_damage || !wait.is_lost) && now.since(wait.since) >= PATIENCE
    }
}

pub(super) async fn run(shared: Arc<Shared>) {
    let partitions = &shared.options.partitions;
    let mut images = partitions.applied();
    loop {
        images.mark_unchanged();
        let waiting = waiting_replicas(&shared);
        if waiting.is_empty() {
            if images.changed().await.is_err() {
                return;
            }
            continue;
        }
        remember_losses(&shared, &waiting).await;
        recover_all(&shared, &waiting).await;
        partitions.apply(shared.options.controller.image()).await;
        if waiting.iter().any(|partition| partition.tail_wait().is_some()) {
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    }
}

fn waiting_replicas(shared: &Shared) -> Vec<Arc<Partition>> {
    let map = shared.options.partitions.snapshot();
    map.here().filter(|partition| partition.tail_wait().is_some()).cloned().collect()
}

/// Marks each lost log, so that a restart does not take it for the log of a new partition.
async fn remember_losses(shared: &Shared, waiting: &[Arc<Partition>]) {
    for partition in waiting {
        let Some(wait) = partition.tail_wait().filter(|wait| wait.is_lost) else { continue };

        let local = partition.clone();
        if let Err(error) = blocking(move || local.log().mark_incomplete(wait.epoch)).await {
            report(shared, partition, &AppendError::from(error).into());
        }
    }
}

async fn recover_all(shared: &Shared, waiting: &[Arc<Partition>]) {
    let are_lost =
        waiting.iter().filter_map(|partition| partition.tail_wait()).all(|wait| wait.is_lost);
    let limit = if are_lost { Duration::MAX } else { PATIENCE };
    let latest = tokio::time::timeout(limit, latest_backup(shared)).await;
    let latest = &latest.unwrap_or(Err(RecoveryError::TimedOut));
    let mut recoveries = Vec::new();
    for partition in waiting {
        recoveries.push(async move {
            match latest {
                Ok(Some(snapshot)) => {
                    let error = download(shared, partition, snapshot).await.err();
                    finish(shared, partition, error.as_ref()).await;
                }
                other => finish(shared, partition, other.as_ref().err()).await,
            }
        });
    }
    stream::iter(recoveries).buffer_unordered(RECOVERIES_MAX).count().await;
}

/// Reading it does not require that the cluster has accepted this broker's new directory.
async fn latest_backup(shared: &Shared) -> Result<Option<Snapshot>, RecoveryError> {
    let controller = &shared.options.controller;
    let cluster = controller.image().cluster_id.clone();
    let found =
        Found::read_to_replace(shared.bucket(), &cluster).await.map_err(Denied::Unusable)?;
    let image = controller.image();
    if let Some(denied) = found.problem(&image) {
        return Err(denied.into());
    }
    let Some(key) = found.backup() else { return Ok(None) };
    let snapshot = Snapshot::read(shared.bucket(), &cluster, key).await?;
    let is_own = history::is_own(snapshot.backup.taken_at, image.bucket.history_since);
    // The tail follows objects that older metadata may not list.
    controller.refresh().await.map_err(|_| RecoveryError::OldMetadata)?;
    shared.options.partitions.apply(controller.image()).await;
    Ok(is_own.then_some(snapshot))
}

async fn download(
    shared: &Shared,
    partition: &Arc<Partition>,
    snapshot: &Snapshot,
) -> Result<(), RecoveryError> {
    let id = partition.id();
    let was_tiered =
        snapshot.image.stored_log(id).is_some_and(|stored| stored.kind == StoredKind::Tiered);
    let tail = snapshot.backup.tail_after(id, &partition.stored().unwrap_or_default());
    let Some((start, tail)) = tail.filter(|_| was_tiered) else { return Ok(()) };
    partition.note_lost_log();
    let cluster = &snapshot.backup.cluster_id;
    for slice in &tail.slices {
        let from = start.max(partition.log().log_end_offset());
        if slice.extent.end <= from {
            continue;
        }
        let _memory = shared.reserve(slice.extent.record_bytes).await;
        let mut batches = Vec::new();
        for block in slice.read(shared.bucket(), cluster).await? {
            batches
                .extend(split(block.bytes).map_err(|error| {
                    StoreError::corrupt(&slice.key(cluster), error.to_string())
                })?);
        }
        batches.retain(|batch| batch.header.last_offset() >= from);
        append(shared, partition, start, batches).await?;
    }
    log::warn!(partition = %partition.name(), end = %partition.log().log_end_offset(),
        "this replica had lost its log, and continues after the records of the latest backup");
    Ok(())
}

async fn append(
    shared: &Shared,
    partition: &Arc<Partition>,
    start: Offset,
    batches: Vec<Batch>,
) -> Result<(), AppendError> {
    let partition = partition.clone();
    let dirs = shared.options.partitions.dirs().clone();
    let now = shared.options.clock.now();
    blocking(move || partition.append_tail(&dirs, start, &batches, now)).await
}

/// Ends the wait of `partition`, unless another attempt should follow after `error`.
async fn finish(shared: &Shared, partition: &Arc<Partition>, error: Option<&RecoveryError>) {
    let Some(wait) = partition.tail_wait() else { return };
    let now = shared.options.clock.now();
    match error {
        Some(error) if !error.ends(wait, now.monotonic) => return report(shared, partition, error),
        Some(error) if wait.is_lost => {
            log::error!(partition = %partition.name(),
                "this replica has lost its log, and continues without the newest records of its \
                 backup. `gofka topic restore --at` may find them in an earlier one: {error}");
        }
        _ => {}
    }
    let mut markers = abort_markers(partition.log(), now.wall);
    for marker in &mut markers {
        marker.header.leader_epoch = wait.epoch;
    }
    if let Err(error) = append(shared, partition, Offset::ZERO, markers).await {
        return report(shared, partition, &error.into());
    }
    let local = partition.clone();
    if let Err(error) = blocking(move || local.log().mark_complete()).await {
        return report(shared, partition, &AppendError::from(error).into());
    }
    track(shared, partition, |progress| progress.status.error = None);
    partition.end_tail_wait();
}

fn report(shared: &Shared, partition: &Partition, error: &RecoveryError) {
    let text = format!(
        "its log was lost, so it serves no clients until it has the records of the latest backup. \
         To give them up, set remote.backup.interval.ms to 0, which ends and deletes the backups \
         of all topics. The last attempt failed: {error}"
    );
    let earlier = track(shared, partition, |progress| progress.status.error.replace(text.clone()));
    if earlier.is_none() && partition.tail_wait().is_some_and(|wait| wait.is_lost) {
        log::warn!(partition = %partition.name(), "{text}");
    }
}

#[cfg(test)]
mod tests {
    use gofka_core::ids::LeaderEpoch;

    use super::*;

    const START: MonotonicMs = MonotonicMs(0);
    const LOST: TailWait = TailWait { epoch: LeaderEpoch(1), since: START, is_lost: true };

    #[test]
    fn only_a_lost_log_waits_for_the_end_of_an_outage() {
        let outage = RecoveryError::Store(StoreError::Failed("503".to_owned()));
        let empty = TailWait { is_lost: false, ..LOST };
        assert!(!outage.ends(LOST, START.after(1_000 * PATIENCE)));
        assert!(!outage.ends(empty, START));
        assert!(outage.ends(empty, START.after(PATIENCE)));
    }

    #[test]
    fn a_missing_object_is_tried_again_and_then_given_up() {
        let missing = RecoveryError::Store(StoreError::NotFound("key".to_owned()));
        assert!(!missing.ends(LOST, START));
        assert!(missing.ends(LOST, START.after(PATIENCE)));
    }
}
