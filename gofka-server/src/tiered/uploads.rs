//! Uploads the partitions that this broker leads, and applies retention to their objects.
//!
//! One task checks all partitions regularly, without a request to the store, so it reports a
//! growing lag even while uploads hang. It starts a task for each partition that has work. That
//! task repeats the steps of `gofka_tiered::plan` until none is left or one fails.

use std::collections::{HashSet, VecDeque};
use std::sync::Arc;

use gofka_core::config::broker_setting;
use gofka_core::error::ErrorCode;
use gofka_core::ids::{LeaderEpoch, Offset};
use gofka_core::tiered::{StoredKind, StoredLog};
use gofka_raft::{MetadataImage, TieringChange};
use gofka_storage::StorageError;
use gofka_tiered::RemoteLog;
use gofka_tiered::layout::PartitionId;
use gofka_tiered::plan::{Backlog, Backups, Situation, Step, wanted_kind};
use gofka_tiered::upload::{UploadError, Uploader};

use super::shared::{Progress, Shared};
use super::status::PartitionStatus;
use super::{commits, ownership};
use crate::partition::{Partition, blocking};

/// A record waits for its upload at most this part of the backup interval. The rest is left for the
/// upload and for the backup of the metadata.
const BACKUP_INTERVAL_PARTS: u32 = 2;
/// Beyond this many, newly due records share the time of the ones before them.
const DUE_MARKS_MAX: usize = 64;

/// A step with the metadata that it was planned from.
struct Plan {
    image: Arc<MetadataImage>,
    epoch: LeaderEpoch,
    base: StoredLog,
    step: Step,
}

/// Why a partition has no next step.
#[derive(Debug, thiserror::Error)]
enum PlanError {
    #[error("the local log cannot be read: {0}")]
    Log(#[from] StorageError),
    #[error(
        "the partition has lost the records that its backup has, so the backup is kept and no \
         longer updated. To get the records, run `gofka restore`. To give them up, set \
         remote.backup.interval.ms to 0 for a minute"
    )]
    LostRecords,
}

pub(super) async fn run(shared: Arc<Shared>) {
    let mut backed_up_at = None;
    loop {
        let now = shared.options.clock.monotonic();
        // The next check would be too late for the backup.
        let is_due = |interval| {
            let wait = interval / BACKUP_INTERVAL_PARTS;
            let pause = shared.millis(broker_setting::REMOTE_LOG_MANAGER_TASK_INTERVAL_MS);
            backed_up_at.is_none_or(|at| now.since(at).saturating_add(pause) > wait)
        };
        let backs_up = shared.backup_interval().is_some_and(is_due);
        if backs_up {
            backed_up_at = Some(now);
        }
        let checking = shared.clone();
        for partition in blocking(move || check_all(&checking, backs_up)).await {
            shared.spawn(work_on(shared.clone(), partition));
        }
        shared.pause(now, BACKUP_INTERVAL_PARTS).await;
    }
}

/// Updates the status of all partitions, and returns those that need a task. With `backs_up`, their
/// committed records become due. Waits for the disk.
fn check_all(shared: &Shared, backs_up: bool) -> Vec<Arc<Partition>> {
    let (image, has_backups) =
        (shared.options.controller.image(), shared.backup_interval().is_some());
    let (mut led, mut due) = (HashSet::new(), Vec::new());
    for partition in shared.options.partitions.snapshot().here().filter(|it| it.leads()) {
        let (id, name) = (partition.id(), partition.name());
        let kind = wanted_kind(name.topic.as_str(), &partition.config(), has_backups);
        let has_objects = image.stored_log(id).is_some_and(|it| it.kind != StoredKind::None);
        if kind == StoredKind::None && !has_objects {
            continue;
        }
        led.insert(id);
        let mut all = shared.progress.lock();
        let progress = all.entry(id).or_insert_with(|| new_progress(partition));
        // A new leader does not wait for its turn, because the last one may have missed its own.
        if backs_up || (progress.backup_up_to == Offset::NONE && partition.is_established()) {
            progress.backup_stable = partition.last_stable_offset();
            progress.backup_up_to = partition.high_watermark();
        }
        drop(all);
        let planned = plan(shared, partition, true);
        let mut all = shared.progress.lock();
        let Some(progress) = all.get_mut(&id).filter(|it| !it.is_running) else { continue };
        // The task reports an error of the local log.
        progress.is_running = !matches!(planned, Ok(None));
        if progress.is_running {
            due.push(partition.clone());
        } else {
            progress.status.error = None;
        }
    }
    shared.progress.lock().retain(|id, progress| led.contains(id) || progress.is_running);
    due
}

fn new_progress(partition: &Partition) -> Progress {
    let status = PartitionStatus {
        name: partition.name().clone(),
        kind: StoredKind::None,
        stored_bytes: 0,
        next_offset: Offset::ZERO,
        lag_bytes: 0,
        lag: std::time::Duration::ZERO,
        error: None,
    };
    Progress {
        status,
        due_since: VecDeque::new(),
        backup_up_to: Offset::NONE,
        backup_stable: Offset::NONE,
        is_running: false,
    }
}

/// Updates the status of `partition` and finds its next step. Waits for the disk.
fn plan(shared: &Shared, partition: &Partition, expires: bool) -> Result<Option<Plan>, PlanError> {
    let (id, options) = (partition.id(), &shared.options);
    let image = options.partitions.applied().borrow().clone();
    let here = image.partition_by_id(id).filter(|it| it.leader == Some(options.partitions.node()));
    let epoch = here.map(|it| it.leader_epoch).filter(|it| partition.check_leader(*it).is_ok());
    let up_to = shared
        .progress
        .lock()
        .get(&id)
        .map(|progress| (progress.backup_up_to, progress.backup_stable));
    let (Some(epoch), Some((due, stable))) = (epoch, up_to) else { return Ok(None) };
    let stored = image.stored_log(id).cloned().unwrap_or_default();
    let situation = Situation {
        log: partition.log(),
        config: &partition.config(),
        stored: &stored,
        high_watermark: partition.high_watermark(),
        backups: shared.backup_interval().map_or(Backups::Off, |_| Backups::UpTo { due, stable }),
        object_bytes_max: shared.object_bytes_max(),
        now: options.clock.now().wall,
    };
    let base = situation.base();
    note_backlog(shared, id, &base, &situation.backlog()?);
    // A backup must not be replaced by the part that a new leader knows to be committed so far.
    let may_run = base.kind != StoredKind::Backup || partition.is_established();
    if situation.has_lost_backed_up_records() {
        return Err(PlanError::LostRecords);
    }
    let step =
        if expires { situation.next_step() } else { situation.next_step_without_retention() };
    Ok(step?.filter(|_| may_run).map(|step| Plan { image, epoch, base, step }))
}

fn note_backlog(shared: &Shared, id: PartitionId, stored: &StoredLog, backlog: &Backlog) {
    let mut all = shared.progress.lock();
    let Some(Progress { status, due_since, .. }) = all.get_mut(&id) else { return };
    (status.kind, status.stored_bytes) = (stored.kind, stored.record_bytes);
    (status.next_offset, status.lag_bytes) = (stored.backup_end(), backlog.bytes);
    due_since.retain(|(end, _)| *end > backlog.offsets.start && backlog.bytes > 0);
    if backlog.bytes > 0 && due_since.back().is_none_or(|(end, _)| *end < backlog.offsets.end) {
        let earlier = (due_since.len() >= DUE_MARKS_MAX).then(|| due_since.pop_back()).flatten();
        let since = earlier.map_or_else(|| shared.options.clock.monotonic(), |(_, since)| since);
        due_since.push_back((backlog.offsets.end, since));
    }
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
        tracing::warn!(partition = %partition.name(),
            "cannot update the object store, so the records stay on the disk: {error}");
    }
    if let Some(progress) = all.get_mut(&partition.id()) {
        (progress.is_running, progress.status.error) = (false, error);
    }
}

/// Takes the next step and commits it. False if there is none, or if it has become obsolete.
/// Once retention has failed with `expiry_error`, only uploads follow.
async fn take_step(
    shared: &Arc<Shared>,
    partition: &Arc<Partition>,
    expiry_error: &mut Option<String>,
) -> Result<bool, String> {
    let slot = shared.upload_slots.acquire().await;
    let (planning, planned, expires) = (shared.clone(), partition.clone(), expiry_error.is_none());
    let Plan { image, epoch, base, step } =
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
    let log = match uploader.run(step, base).await {
        Ok(log) => Box::new(log),
        Err(UploadError::Outdated) => return Ok(false),
        Err(error) if is_expiry => {
            *expiry_error = Some(format!("retention cannot be applied: {error}"));
            return Ok(true);
        }
        Err(error) => {
            if let UploadError::Log(offset, cause) = &error {
                // Other replicas may be able to repair the records.
                partition.read_failure(&cause.clone().into(), *offset);
            }
            return Err(error.to_string());
        }
    };
    drop(slot);
    if writes {
        // The upload may have taken long.
        ownership::confirm(shared).await?;
    }
    let change = TieringChange::Commit { partition: id, epoch, planned_at, log };
    match commits::commit(shared, change).await {
        Ok(()) => remove_uploaded_segments(shared, partition).await.map(|()| true),
        Err(error) if is_obsolete(error.code) => Ok(false),
        Err(error) => Err(format!("the controller has not committed the change: {error}")),
    }
}

fn is_obsolete(code: ErrorCode) -> bool {
    use ErrorCode::{InvalidUpdateVersion, NotLeaderOrFollower, UnknownTopicOrPartition};
    matches!(code, InvalidUpdateVersion | NotLeaderOrFollower | UnknownTopicOrPartition)
}

async fn remove_uploaded_segments(
    shared: &Shared,
    partition: &Arc<Partition>,
) -> Result<(), String> {
    let Some(tiering) = partition.config().tiering else { return Ok(()) };
    let (partition, now) = (partition.clone(), shared.options.clock.now().wall);
    match blocking(move || partition.remove_uploaded_segments(&tiering, now)).await {
        Ok(()) | Err(StorageError::Closed) => Ok(()),
        Err(error) => Err(format!("uploaded segments cannot be removed from the disk: {error}")),
    }
}
