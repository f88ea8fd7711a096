//! Each broker's part of a backup: it notes where its partitions end in the cut, and uploads them
//! up to there.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use gofka_core::ids::{LeaderEpoch, Offset};
use gofka_core::tiered::{StoredKind, StoredLog};
use gofka_core::topic_name::{CONSUMER_OFFSETS, SCHEMAS, SHARE_GROUP_STATE, TRANSACTION_STATE};
use gofka_node::tasks::blocking;
use gofka_replicas::partition::Partition;
use gofka_tiered::layout::PartitionId;
use gofka_tiered::plan::{erases_in_time, wanted_kind};
use gofka_tiered::tail::{Source, Tail, TailWriter};
use tokio::sync::oneshot;

use super::messages::{BackupRequest, Part, Reply, Stage, Write};
use crate::tiered::shared::Shared;
use crate::tiered::state::{Mark, OpenCut};
use crate::tiered::{other_store, ownership, planning, restored_groups, scrubber, uploads};

/// The marks of a cut that the keeper has given up stop limiting uploads after this time.
const MARKS_VALID_FOR: Duration = Duration::from_secs(10);
/// How often a partition's uploads are started for one cut.
const ATTEMPTS: usize = 3;

/// Why a partition is not in a backup. The keeper gets the text.
#[derive(Debug, thiserror::Error)]
enum PartError {
    #[error(transparent)]
    Plan(#[from] planning::PlanError),
    /// With the last error of its uploads, if there is one.
    #[error("{}", .0.as_deref().unwrap_or("its uploads are behind"))]
    UploadsBehind(Option<String>),
    #[error("its leader has changed")]
    LeaderChanged,
    #[error("its log has changed during the backup")]
    LogChanged,
    #[error("it has uploaded records after the cut")]
    UploadedPastCut,
    #[error("a client has deleted records before the backup had them")]
    StartMoved,
}

pub(super) async fn respond(shared: &Arc<Shared>, ask: BackupRequest) -> Result<Reply, String> {
    let (mut reply, transactions) = (Reply::default(), &shared.options.transactions);
    match ask {
        BackupRequest::Compare(ends) => reply.is_true = compare(shared, &ends),
        BackupRequest::HoldStarts(cut) => hold_starts(shared, cut),
        BackupRequest::Hold(cut) => {
            hold_starts(shared, cut);
            let held = transactions.hold_commits(cut).await;
            let image = shared.options.controller.image();
            let topic = image.topic(TRANSACTION_STATE).map(|topic| topic.id);
            let led = held.into_iter().filter_map(|(index, epoch)| Some(((topic?, index), epoch)));
            reply.led = led.collect();
        }
        BackupRequest::Mark(cut, stage) => {
            hold_starts(shared, cut);
            reply.led = mark(shared, cut, stage);
        }
        BackupRequest::Release(cut) => reply.is_true = transactions.release_commits(cut),
        BackupRequest::Write(request) => {
            let id = request.cut;
            let written = write(shared, request).await;
            shared.cut.lock().take_if(|cut| cut.id == id);
            let deleted = shared.deletions.open(id);
            reply.parts = written?;
            let deleted = deleted.ok_or("another backup has begun")?;
            for (partition, part) in &mut reply.parts {
                if deleted.contains(partition) {
                    *part = Err(PartError::StartMoved.to_string());
                }
            }
        }
        BackupRequest::Scrub(objects) => scrubber::suspect(shared, objects),
        BackupRequest::Reach(location) => other_store::reach(shared, &location).await?,
        BackupRequest::RestoreGroup(group) => {
            let stored = restored_groups::store(shared, group).await;
            reply.is_true = stored.map_err(|code| code.to_string())?;
        }
        BackupRequest::BackUp(topics) => {
            let (sender, receiver) = oneshot::channel();
            shared
                .last_backups
                .try_send((topics, sender))
                .or(Err("too many deletions are waiting"))?;
            receiver.await.or(Err("the node is stopping"))??;
        }
    }
    Ok(reply)
}

/// The first request of a cut does this. Beside release 0.4.0, that is not `HoldStarts`.
fn hold_starts(shared: &Shared, cut: u64) {
    shared.deletions.close(cut, shared.options.clock.monotonic());
}

pub(in crate::tiered) fn is_backed_up(partition: &Partition) -> bool {
    wanted_kind(partition.name().topic.as_str(), &partition.config(), true) != StoredKind::None
}

fn is_copy_disabled(partition: &Partition) -> bool {
    partition.config().tiering.is_some_and(|tiering| tiering.is_copy_disabled)
}

fn compare(shared: &Shared, ends: &BTreeMap<PartitionId, Offset>) -> bool {
    let mut has_more = false;
    for partition in shared.options.partitions.snapshot().here().filter(|it| it.leads()) {
        if is_backed_up(partition) && !is_copy_disabled(partition) {
            let end = ends.get(&partition.id()).copied().unwrap_or_default();
            planning::note_backed_up(shared, partition, end);
            has_more |= partition.is_established() && partition.high_watermark() != end;
        }
    }
    has_more
}

fn mark(shared: &Shared, id: u64, stage: Stage) -> Vec<(PartitionId, LeaderEpoch)> {
    let stage_of = |partition: &Partition| match partition.name().topic.as_str() {
        CONSUMER_OFFSETS | SHARE_GROUP_STATE => Stage::Offsets,
        SCHEMAS => Stage::Schemas,
        _ => Stage::Records,
    };
    let valid_until = shared.options.clock.monotonic().after(MARKS_VALID_FOR);
    let mut cut = shared.cut.lock();
    cut.take_if(|cut| cut.id != id);
    let cut = cut.get_or_insert_with(|| OpenCut {
        id,
        marks: HashMap::new(),
        valid_until,
        is_writing: false,
    });
    let mut led = Vec::new();
    for partition in shared.options.partitions.snapshot().here().filter(|it| stage_of(it) == stage)
    {
        let epoch = partition.leader_epoch();
        // The high watermark of a new or an isolated leader may lack committed records.
        if !partition.leads() || !partition.is_established() || partition.may_be_outdated() {
            continue;
        }
        if is_backed_up(partition) {
            let (ceiling, end) = (planning::ceiling_of(partition), partition.high_watermark());
            cut.marks
                .insert(partition.id(), Mark { partition: partition.clone(), epoch, end, ceiling });
        }
        led.push((partition.id(), epoch));
    }
    led
}

type Parts = Vec<(PartitionId, Result<Part, String>)>;

async fn write(shared: &Arc<Shared>, request: Write) -> Result<Parts, String> {
    let Write { cut: id, planned_at, tails, patience } = request;
    let (controller, clock) = (&shared.options.controller, shared.options.clock);
    let marks: Vec<Mark> = {
        let mut cut = shared.cut.lock();
        let cut = cut.as_mut().filter(|cut| cut.id == id).ok_or("another backup has begun")?;
        cut.is_writing = true;
        cut.valid_until = clock.monotonic().after(patience.saturating_add(MARKS_VALID_FOR));
        cut.marks.values().cloned().collect()
    };
    if controller.image().offset < planned_at {
        controller.refresh().await.map_err(|error| error.to_string())?;
    }
    shared.options.partitions.apply(controller.image()).await;
    let partitions = marks.iter().map(|mark| mark.partition.clone()).collect();
    let _ = tokio::time::timeout(patience, finish_uploads(shared, partitions)).await;
    let preparing = shared.clone();
    let Prepared { mut parts, waiting, sources } =
        blocking(move || prepare(&preparing, marks, tails)).await;
    let has_more = |it: &Source| it.tail.offsets() != Some(it.offsets.clone());
    if sources.iter().any(has_more) && !ownership::confirm(shared).await? {
        return Err("the cluster has not accepted it yet".to_owned());
    }
    let image = controller.image();
    let writer = TailWriter {
        runtime: &**shared,
        bucket: shared.bucket(),
        cluster: &image.cluster_id,
        planned_at,
        object_bytes_max: shared.object_bytes_max(),
        now: clock.now().wall,
    };
    let sources = writer.write(sources).await.map_err(|error| shared.store_failure(&error))?;
    for ((mark, stored), Source { offsets, tail, error, .. }) in waiting.into_iter().zip(sources) {
        let is_whole = offsets.is_empty() || tail.offsets().is_some_and(|it| it.end == mark.end);
        let part = match error {
            Some(error) => Err(error.to_string()),
            None if is_whole && mark.partition.check_leader(mark.epoch).is_ok() => {
                Ok(Part { stored, tail })
            }
            None => Err(PartError::LogChanged.to_string()),
        };
        parts.push((mark.partition.id(), part));
    }
    Ok(parts)
}

/// Waits until `partitions` have uploaded the objects of their own that the cut needs.
async fn finish_uploads(shared: &Arc<Shared>, mut partitions: Vec<Arc<Partition>>) {
    for _ in 0..ATTEMPTS {
        let planning = shared.clone();
        partitions = blocking(move || {
            partitions.retain(|it| matches!(planning::plan_upload(&planning, it), Ok(Some(_))));
            partitions
        })
        .await;
        for partition in &partitions {
            uploads::start(shared, partition);
        }
        for partition in &partitions {
            uploads::wait_until_idle(shared, partition.id()).await;
        }
    }
}

/// The partitions that are done, and those whose tails are still to be written.
#[derive(Default)]
struct Prepared {
    parts: Parts,
    /// In the order of `sources`.
    waiting: Vec<(Mark, StoredLog)>,
    sources: Vec<Source>,
}

/// Waits for the disk.
fn prepare(shared: &Shared, marks: Vec<Mark>, mut tails: BTreeMap<PartitionId, Tail>) -> Prepared {
    let mut prepared = Prepared::default();
    for mark in marks {
        let (id, partition) = (mark.partition.id(), &mark.partition);
        let tail = tails.remove(&id).unwrap_or_default();
        match own_objects(shared, &mark) {
            Err(why) => prepared.parts.push((id, Err(why.to_string()))),
            Ok(stored) if is_copy_disabled(partition) || stored.end >= mark.end => {
                let tail =
                    if stored.end >= mark.end { Tail::default() } else { tail.after(&stored) };
                prepared.parts.push((id, Ok(Part { stored, tail })));
            }
            Ok(stored) => {
                let (log, is_private) =
                    (partition.log().clone(), erases_in_time(&partition.config()));
                let offsets = stored.end..mark.end;
                prepared.sources.push(Source { log, offsets, tail, is_private, error: None });
                prepared.waiting.push((mark, stored));
            }
        }
    }
    prepared
}

/// The objects of the partition, if they are ready for the cut. Waits for the disk.
fn own_objects(shared: &Shared, mark: &Mark) -> Result<StoredLog, PartError> {
    let partition = &mark.partition;
    if planning::plan_upload(shared, partition)?.is_some() {
        let error =
            shared.progress.lock().get(&partition.id()).and_then(|it| it.status.error.clone());
        return Err(PartError::UploadsBehind(error));
    }
    #[expect(clippy::redundant_closure_for_method_calls, reason = "a path has one lifetime")]
    let stored = planning::look(shared, partition, |situation| situation.base());
    let stored = stored.filter(|it| it.epoch == mark.epoch).ok_or(PartError::LeaderChanged)?.found;
    if stored.extents.last().is_some_and(|last| last.end > mark.ceiling.max(stored.start)) {
        return Err(PartError::UploadedPastCut);
    }
    Ok(stored)
}
