//! Gives `gofka_tiered::plan` the state of a partition that this broker leads, and keeps the
//! partition's status up to date. Everything here waits for the disk, and makes no request.

use std::collections::VecDeque;
use std::sync::Arc;

use gofka_core::ids::{LeaderEpoch, Offset};
use gofka_core::tiered::{StoredKind, StoredLog};
use gofka_raft::MetadataImage;
use gofka_replicas::partition::Partition;
use gofka_storage::StorageError;
use gofka_tiered::plan::{Backups, Situation, Step};

use super::scrubber;
use super::shared::Shared;
use super::state::{PartitionStatus, Progress};

/// Beyond this many, newly due records share the time of the ones before them.
const DUE_MARKS_MAX: usize = 64;

/// Calls `change` with the progress of `partition`.
pub(super) fn track<T>(
    shared: &Shared,
    partition: &Partition,
    change: impl FnOnce(&mut Progress) -> T,
) -> T {
    let mut all = shared.progress.lock();
    change(all.entry(partition.id()).or_insert_with(|| Progress {
        status: PartitionStatus::new(partition.name().clone()),
        due_since: VecDeque::new(),
        backup_up_to: Offset::NONE,
        backup_stable: Offset::NONE,
        backed_up: Offset::NONE,
        is_running: false,
    }))
}

/// Notes that the latest backup has `partition` up to `end`. Does not wait for the disk.
pub(super) fn note_backed_up(shared: &Shared, partition: &Partition, end: Offset) {
    track(shared, partition, |progress| {
        progress.backed_up = end;
        progress.due_since.retain(|(due, _)| *due > end);
        progress.status.next_offset = progress.status.next_offset.max(end);
        if progress.due_since.is_empty() {
            progress.status.lag_bytes = 0;
        }
    });
}

/// What was found, with the metadata that it was found in.
pub(super) struct Seen<T> {
    pub(super) image: Arc<MetadataImage>,
    pub(super) epoch: LeaderEpoch,
    pub(super) found: T,
}

/// A step, and the state that it starts from.
pub(super) type Plan = Seen<(Step, StoredLog)>;

/// Why a partition has no next step.
#[derive(Debug, thiserror::Error)]
pub(super) enum PlanError {
    #[error("the local log cannot be read: {0}")]
    Log(#[from] StorageError),
    #[error(
        "the partition has lost the records that its backup has, so the backup is kept and no \
         longer updated. To get the records, run `gofka topic restore TOPIC --as NEW`. To give \
         them up, delete the topic, or set remote.backup.interval.ms to 0 for a minute"
    )]
    LostRecords,
}

/// What `find` says of `partition`; `None` if this broker does not lead it.
pub(super) fn look<T>(
    shared: &Shared,
    partition: &Partition,
    find: impl FnOnce(&Situation<'_>) -> T,
) -> Option<Seen<T>> {
    let (id, options) = (partition.id(), &shared.options);
    let image = options.partitions.applied().borrow().clone();
    let here = image.partition_by_id(id).filter(|it| it.leader == Some(options.partitions.node()));
    let epoch = here.map(|it| it.leader_epoch).filter(|it| partition.check_leader(*it).is_ok())?;
    let backups = match shared.backup_interval() {
        None => Backups::Off,
        Some(_) if image.bucket.has_location() => limits_of(shared, partition),
        Some(_) => track(shared, partition, |it| Backups::UpTo {
            due: it.backup_up_to,
            stable: it.backup_stable,
        }),
    };
    let found = find(&Situation {
        log: partition.log(),
        config: &partition.config(),
        stored: &image.stored_log(id).cloned().unwrap_or_default(),
        high_watermark: partition.high_watermark(),
        backups,
        object_bytes_max: shared.object_bytes_max(),
        now: options.clock.now().wall,
    });
    Some(Seen { image, epoch, found })
}

/// Updates the status of `partition` and finds its next step. Retention counts only if `expires`.
pub(super) fn plan(
    shared: &Shared,
    partition: &Partition,
    expires: bool,
) -> Result<Option<Plan>, PlanError> {
    plan_with(shared, partition, |situation| {
        note_backlog(shared, partition, situation)?;
        let step =
            if expires { situation.next_step() } else { situation.next_step_without_retention() };
        Ok(match step? {
            Some(step) if !step.writes_objects() => Some(step),
            upload => situation.next_repair(&scrubber::damaged(shared, partition.id())).or(upload),
        })
    })
}

/// The next step that a cut has to wait for.
pub(super) fn plan_upload(
    shared: &Shared,
    partition: &Partition,
) -> Result<Option<Plan>, PlanError> {
    plan_with(shared, partition, |situation| match situation.kind() {
        StoredKind::Tiered => situation.next_step_without_retention(),
        StoredKind::Backup | StoredKind::None => situation.next_step(),
    })
}

fn plan_with(
    shared: &Shared,
    partition: &Partition,
    next: impl FnOnce(&Situation<'_>) -> Result<Option<Step>, StorageError>,
) -> Result<Option<Plan>, PlanError> {
    let seen = look(shared, partition, |situation| {
        let (step, base) = (next(situation)?, situation.base());
        if situation.has_lost_backed_up_records() {
            return Err(PlanError::LostRecords);
        }
        // A backup must not be replaced by the part that a new leader knows to be committed so far.
        let may_run = base.kind != StoredKind::Backup || partition.is_established();
        Ok(step.filter(|_| may_run).map(|step| (step, base)))
    });
    let Some(Seen { image, epoch, found }) = seen else { return Ok(None) };
    Ok(found?.map(|found| Seen { image, epoch, found }))
}

fn note_backlog(
    shared: &Shared,
    partition: &Partition,
    situation: &Situation<'_>,
) -> Result<(), StorageError> {
    let has_cuts = matches!(situation.backups, Backups::Cuts { .. });
    let backed_up =
        if has_cuts { track(shared, partition, |it| it.backed_up) } else { Offset::NONE };
    let (stored, backlog) = (situation.base(), situation.backlog(backed_up)?);
    track(shared, partition, |Progress { status, due_since, .. }| {
        (status.kind, status.stored_bytes) = (stored.kind, stored.record_bytes);
        (status.next_offset, status.lag_bytes) =
            (stored.backup_end().max(backed_up), backlog.bytes);
        due_since.retain(|(end, _)| *end > backlog.offsets.start && backlog.bytes > 0);
        if backlog.bytes > 0 && due_since.back().is_none_or(|(end, _)| *end < backlog.offsets.end) {
            let earlier =
                (due_since.len() >= DUE_MARKS_MAX).then(|| due_since.pop_back()).flatten();
            let since =
                earlier.map_or_else(|| shared.options.clock.monotonic(), |(_, since)| since);
            due_since.push_back((backlog.offsets.end, since));
        }
    });
    Ok(())
}

/// How far `partition` may upload objects of its own now.
fn limits_of(shared: &Shared, partition: &Partition) -> Backups {
    // In this order: a mark that is made in between is not lower.
    let (ceiling, now) = (ceiling_of(partition), shared.options.clock.monotonic());
    let cut = shared.cut.lock();
    let cut = cut.as_ref().filter(|cut| now < cut.valid_until);
    match cut.and_then(|cut| Some((cut.marks.get(&partition.id())?, cut.is_writing))) {
        Some((mark, is_due)) => Backups::Cuts { ceiling: mark.ceiling.min(ceiling), is_due },
        None => Backups::Cuts { ceiling, is_due: false },
    }
}

/// A restore reads a tiered partition's own objects from the store, and cannot abort a transaction
/// that is open in them.
pub(super) fn ceiling_of(partition: &Partition) -> Offset {
    if partition.config().tiering.is_some() {
        partition.last_stable_offset()
    } else {
        partition.high_watermark()
    }
}
