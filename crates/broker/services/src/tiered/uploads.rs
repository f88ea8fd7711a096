//! Uploads the partitions that this broker leads, and applies retention to their objects.
//!
//! One task checks all partitions regularly, without a request to the store, so it reports a
//! growing lag even while uploads hang. It starts a task for each partition that has work. That
//! task repeats the steps of `gofka_tiered::plan` until none is left or one fails.

use std::collections::HashSet;
use std::sync::Arc;

use futures_util::future::join_all;
use gofka_core::error::ErrorCode;
use gofka_core::ids::Offset;
use gofka_core::tiered::StoredKind;
use gofka_node::log;
use gofka_node::tasks::blocking;
use gofka_raft::TieringChange;
use gofka_replicas::partition::Partition;
use gofka_storage::StorageError;
use gofka_tiered::RemoteLog;
use gofka_tiered::layout::PartitionId;
use gofka_tiered::plan::{Step, wanted_kind};
use gofka_tiered::upload::{UploadError, Uploader};

use super::planning::{PlanError, Seen, look, plan, track};
use super::shared::Shared;
use super::{commits, ownership, scrubber};

/// A record waits for its upload at most this part of the backup interval. The rest is left for the
/// upload and for the backup of the metadata.
const BACKUP_INTERVAL_PARTS: u32 = 2;

pub(super) async fn run(shared: Arc<Shared>) {
    let mut backed_up_at = None;
    loop {
        let now = shared.options.clock.monotonic();
        // The next check would be too late for the backup.
        let is_due = |interval| {
            let wait = interval / BACKUP_INTERVAL_PARTS;
            let pause = shared.task_interval();
            backed_up_at.is_none_or(|at| now.since(at).saturating_add(pause) > wait)
        };
        let backs_up = shared.backup_interval().is_some_and(is_due);
        if backs_up {
            backed_up_at = Some(now);
        }
        let checking = shared.clone();
        let held_up = blocking(move || check_all(&checking, backs_up)).await;
        join_all(held_up.into_iter().map(|(partition, to)| expire(&shared, partition, to))).await;
        shared.pause(now, BACKUP_INTERVAL_PARTS).await;
    }
}

/// Updates the status of all partitions, and starts a task for those that have work. With
/// `backs_up`, their committed records become due. Returns the partitions whose task hangs or
/// fails, each with the change that applies its retention. Waits for the disk.
fn check_all(shared: &Arc<Shared>, backs_up: bool) -> Vec<(Arc<Partition>, TieringChange)> {
    let (image, has_backups) =
        (shared.options.controller.image(), shared.backup_interval().is_some());
    let (mut led, mut held_up) = (HashSet::new(), Vec::new());
    for partition in shared.options.partitions.snapshot().here() {
        if !partition.leads() {
            // Its status says why it cannot lead yet.
            led.extend(partition.tail_wait().map(|_| partition.id()));
            continue;
        }
        let (id, name) = (partition.id(), partition.name());
        let kind = wanted_kind(name.topic.as_str(), &partition.config(), has_backups);
        let has_objects = image.stored_log(id).is_some_and(|it| it.kind != StoredKind::None);
        if kind == StoredKind::None && !has_objects {
            continue;
        }
        led.insert(id);
        let is_held_up = track(shared, partition, |progress| {
            // A new leader does not wait for its turn: the last one may have missed its own.
            if backs_up || (progress.backup_up_to == Offset::NONE && partition.is_established()) {
                progress.backup_stable = partition.last_stable_offset();
                progress.backup_up_to = partition.high_watermark();
            }
            progress.is_running || progress.status.error.is_some()
        });
        #[expect(clippy::redundant_closure_for_method_calls, reason = "a path has one lifetime")]
        if is_held_up
            && let Some(Seen { epoch, found: Ok(Some(start)), .. }) =
                look(shared, partition, |situation| situation.expired_start())
        {
            let change = TieringChange::RaiseStart { partition: id, epoch, start };
            held_up.push((partition.clone(), change));
        }
        // The task reports an error of the local log.
        if matches!(plan(shared, partition, true), Ok(None))
            && partition.removable_offsets(shared.options.clock.now().wall).is_none()
        {
            track(shared, partition, |it| it.status.error.take_if(|_| !it.is_running));
        } else {
            start(shared, partition);
        }
    }
    shared.progress.lock().retain(|id, progress| led.contains(id) || progress.is_running);
    held_up
}

/// Applies retention beside a partition's task. It needs no request to the store, and does not make
/// the upload that is under way obsolete.
async fn expire(shared: &Shared, partition: Arc<Partition>, change: TieringChange) {
    if commits::commit(shared, change).await.is_ok() {
        // The partition's task reports a disk that fails.
        let _ = remove_segments(&partition, Partition::remove_segments_below_start).await;
    }
}

/// Starts the task of `partition`, unless it is running.
pub(super) fn start(shared: &Arc<Shared>, partition: &Arc<Partition>) {
    if !track(shared, partition, |progress| std::mem::replace(&mut progress.is_running, true)) {
        shared.spawn(work_on(shared.clone(), partition.clone()));
    }
}

/// Waits until no task is working on `partition`.
pub(super) async fn wait_until_idle(shared: &Shared, partition: PartitionId) {
    let is_idle = |(): &()| shared.progress.lock().get(&partition).is_none_or(|it| !it.is_running);
    let _ = shared.task_ended.subscribe().wait_for(is_idle).await;
}

/// Takes steps until none is left. After a failure, the next check starts this again.
async fn work_on(shared: Arc<Shared>, partition: Arc<Partition>) {
    let mut expiry_error = None;
    let error = loop {
        match take_step(&shared, &partition, &mut expiry_error).await {
            Ok(true) => {}
            Ok(false) => break expiry_error,
            Err(error) => break Some(error),
        }
    };
    let mut all = shared.progress.lock();
    // A store that is down would otherwise log a line for every partition.
    let is_first = all.values().all(|progress| progress.status.error.is_none());
    if let Some(error) = error.as_ref().filter(|_| is_first) {
        log::warn!(partition = %partition.name(),
            "cannot update the object store, so the records stay on the disk: {error}");
    }
    if let Some(progress) = all.get_mut(&partition.id()) {
        (progress.is_running, progress.status.error) = (false, error);
    }
    drop(all);
    shared.task_ended.send_replace(());
}

/// Takes the next step and commits it. False if there is none, or if it has become obsolete.
/// Once retention has failed with `expiry_error`, only uploads follow.
async fn take_step(
    shared: &Arc<Shared>,
    partition: &Arc<Partition>,
    expiry_error: &mut Option<String>,
) -> Result<bool, String> {
    let slot = shared.upload_slots.acquire().await;
    // This comes first, so that it also frees the disk while uploads fail.
    remove_uploaded_segments(shared, partition).await?;
    let (planning, planned, expires) = (shared.clone(), partition.clone(), expiry_error.is_none());
    let Seen { image, epoch, found: (step, base) } =
        match blocking(move || plan(&planning, &planned, expires)).await {
            Ok(Some(plan)) => plan,
            Ok(None) | Err(PlanError::Log(StorageError::Closed)) => return Ok(false),
            Err(error) => return Err(error.to_string()),
        };
    // Retention must free the disk even while the store is down.
    let (writes, is_expiry) = (step.writes_objects(), matches!(step, Step::Expire(_)));
    if writes && !ownership::confirm(shared).await? {
        return Ok(false);
    }
    let (id, planned_at, now) = (partition.id(), image.offset, shared.options.clock.now().wall);
    let uploader = Uploader {
        runtime: &**shared,
        remote: &RemoteLog {
            bucket: shared.bucket().clone(),
            lineage: image.lineage(),
            partition: id,
        },
        log: partition.log(),
        planned_at,
        epoch,
        object_bytes_max: shared.object_bytes_max(),
        now,
    };
    drop(image);
    let log = match uploader.run(step.clone(), base).await {
        Ok(log) => Box::new(log),
        Err(UploadError::Outdated) => {
            scrubber::note_step(shared, id, &step, false);
            return Ok(false);
        }
        Err(error) if is_expiry => {
            *expiry_error = Some(format!("retention cannot be applied: {error}"));
            return Ok(true);
        }
        Err(error) => return Err(explain(shared, partition, &error)),
    };
    drop(slot);
    if writes {
        // The upload may have taken long.
        ownership::confirm(shared).await?;
    }
    let change = TieringChange::Commit { partition: id, epoch, planned_at, log };
    match commits::commit(shared, change).await {
        Ok(()) => {
            scrubber::note_step(shared, id, &step, true);
            remove_segments(partition, Partition::remove_segments_below_start).await.map(|()| true)
        }
        Err(error) if is_obsolete(error.code) => Ok(false),
        Err(error) => Err(format!("the controller has not committed the change: {error}")),
    }
}

fn explain(shared: &Shared, partition: &Arc<Partition>, error: &UploadError) -> String {
    match error {
        UploadError::Store(error) => return shared.store_failure(error),
        // Other replicas may be able to repair the records.
        UploadError::Log(offset, cause) => {
            partition.read_failure(&cause.clone().into(), *offset);
        }
        UploadError::Outdated => {}
    }
    error.to_string()
}

fn is_obsolete(code: ErrorCode) -> bool {
    use ErrorCode::{InvalidUpdateVersion, NotLeaderOrFollower, UnknownTopicOrPartition};
    matches!(code, InvalidUpdateVersion | NotLeaderOrFollower | UnknownTopicOrPartition)
}

/// A segment may be the only readable copy of its records, so it leaves the disk only if the store
/// returns its objects now. The scrubber examines and reports an object that it does not return.
async fn remove_uploaded_segments(
    shared: &Shared,
    partition: &Arc<Partition>,
) -> Result<(), String> {
    let local = partition.clone();
    let now = shared.options.clock.now().wall;
    let offsets = blocking(move || local.removable_offsets(now)).await;
    let Some((offsets, stored)) = offsets.zip(partition.stored()) else { return Ok(()) };
    let remote = RemoteLog {
        bucket: shared.bucket().clone(),
        lineage: shared.options.controller.image().lineage(),
        partition: partition.id(),
    };
    let mut readable_end = offsets.end;
    if let Some(object) = remote.first_unreadable(&stored.extents, offsets).await {
        readable_end = object.start;
        partition.keep_segments_from(partition.leader_epoch(), readable_end);
        scrubber::suspect(shared, vec![(partition.id(), object)]);
    }
    remove_segments(partition, move |local| local.remove_uploaded_segments(readable_end, now)).await
}

async fn remove_segments(
    partition: &Arc<Partition>,
    remove: impl FnOnce(&Partition) -> Result<(), StorageError> + Send + 'static,
) -> Result<(), String> {
    if partition.config().tiering.is_none() {
        return Ok(());
    }
    let partition = partition.clone();
    match blocking(move || remove(&partition)).await {
        Ok(()) | Err(StorageError::Closed) => Ok(()),
        Err(error) => Err(format!("uploaded segments cannot be removed from the disk: {error}")),
    }
}
