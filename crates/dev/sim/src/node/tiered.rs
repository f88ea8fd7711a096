//! What a broker does with the object store, as the server's `tiered/` does it: leaders upload and
//! commit their partitions and download records for consumers, and one broker sweeps.
//!
//! The steps, the objects and the sweep are production code. The `owner` object and the backups of
//! the metadata are left out.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;

use gofka_core::error::ErrorCode;
use gofka_core::ids::{LeaderEpoch, NodeId, Offset};
use gofka_core::tiered::{StoredKind, StoredLog};
use gofka_raft::{MetadataImage, TieringChange};
use gofka_tiered::plan::{Backups, Situation};
use gofka_tiered::store::MemoryStore;
use gofka_tiered::sweep::{PartitionState, Sweep};
use gofka_tiered::upload::Uploader;
use gofka_tiered::{Block, Bucket};

use super::Node;
use super::asking::Purpose;
use super::cx::Cx;
use super::tasks::Tasks;
use crate::Mutation;
use crate::messages::{Address, Call, Find, Found, Message, OffsetQuery, PartitionId, Request};
use crate::tiering::{CLUSTER, remote_log};

/// A download continues with the next block until it has this many bytes.
const READ_AHEAD_BYTES: usize = 8_000;

/// The result of a task.
enum Outcome {
    Uploaded(Upload, Option<StoredLog>),
    Downloaded((PartitionId, Offset), Vec<Block>),
    Found((Address, Call), Result<Found, ErrorCode>),
    /// The offset of the sweep's metadata, unless it has failed.
    Swept(Option<Offset>),
}

#[derive(Clone, Copy)]
struct Upload {
    partition: PartitionId,
    epoch: LeaderEpoch,
    planned_at: Offset,
}

/// One process's work with the object store.
pub(super) struct Tiered {
    tasks: Tasks<Outcome>,
    /// The partitions with an upload or a commit under way, each with the end of its due backup.
    uploading: BTreeMap<PartitionId, Offset>,
    downloading: BTreeSet<(PartitionId, Offset)>,
    /// The metadata for the next sweep. It ages until then, as with a delay before deletions.
    marked: Option<Rc<MetadataImage>>,
    is_sweeping: bool,
    swept: Option<Offset>,
}

impl Tiered {
    pub(super) fn new(node: NodeId, store: &MemoryStore) -> Self {
        Self {
            tasks: Tasks::new(node, store),
            uploading: BTreeMap::new(),
            downloading: BTreeSet::new(),
            marked: None,
            is_sweeping: false,
            swept: None,
        }
    }
}

impl Node {
    /// Starts uploads and sweeps from time to time.
    pub(super) fn tick_tiered(&mut self, cx: &mut Cx<'_>) {
        let chance = if cx.plan.is_healed { 1_000 } else { 150 };
        let led = self.broker.replicas.values().filter(|replica| replica.leads());
        let led: Vec<_> = led.map(|replica| (replica.id, replica.high_watermark())).collect();
        for (partition, due) in led {
            if !self.tiered.uploading.contains_key(&partition) && cx.random.permille(chance) {
                self.start_upload(cx, partition, due);
            }
        }
        if self.is_keeper() && !self.tiered.is_sweeping && cx.random.permille(chance) {
            let Some(image) = self.tiered.marked.replace(Rc::clone(&self.image)) else { return };
            let task = sweep(self.tiered.tasks.bucket.clone(), image, cx.plan.mutation);
            self.tiered.tasks.spawn(cx, task);
            self.tiered.is_sweeping = true;
        }
    }

    fn is_keeper(&self) -> bool {
        self.image.brokers.values().find(|it| it.is_live()).is_some_and(|it| it.id == self.id)
    }

    /// What this process still has to do with the object store, if anything.
    pub(crate) fn unfinished_tiering(&self) -> Option<String> {
        if let Some(partition) = self.tiered.uploading.keys().next() {
            return Some(format!("node {} uploads {partition}", self.id));
        }
        let must_sweep = self.is_keeper() && self.tiered.swept != Some(self.image.offset);
        must_sweep.then(|| format!("node {} has not swept the store", self.id))
    }

    /// Starts the next step for `partition`, if there is one. `due` is the end of its backup.
    fn start_upload(&mut self, cx: &mut Cx<'_>, partition: PartitionId, due: Offset) {
        let replica = self.broker.replicas.get(&partition).filter(|replica| replica.leads());
        let (Some(replica), Some(plan)) = (replica, cx.plan.tiering) else { return };
        let stored = self.image.stored_log((partition.topic, partition.index));
        let (object_bytes_max, now) = (plan.object_bytes_max, cx.now.wall);
        let situation = Situation {
            log: &replica.log,
            config: &replica.log.config(),
            stored: &stored.cloned().unwrap_or_default(),
            high_watermark: replica.high_watermark(),
            backups: if plan.has_backups {
                Backups::UpTo { due, stable: due }
            } else {
                Backups::Off
            },
            object_bytes_max,
            now,
        };
        let base = situation.base();
        let may_run = base.kind != StoredKind::Backup || replica.runner.is_established();
        let step = situation.next_step().expect("the disk works").filter(|_| may_run);
        let Some(step) = step else { return };
        let (epoch, planned_at) = (replica.image.leader_epoch, self.image.offset);
        let (runtime, log) = (self.tiered.tasks.upload_runtime(cx), Arc::clone(&replica.log));
        let remote = remote_log(&self.tiered.tasks.bucket, partition);
        self.tiered.uploading.insert(partition, due);
        self.tiered.tasks.spawn(cx, async move {
            let (runtime, remote, log) = (&runtime, &remote, &log);
            let uploader =
                Uploader { runtime, remote, log, planned_at, epoch, object_bytes_max, now };
            let stored = uploader.run(step, base).await.ok();
            Outcome::Uploaded(Upload { partition, epoch, planned_at }, stored)
        });
    }

    fn commit_upload(&mut self, cx: &mut Cx<'_>, upload: Upload, log: StoredLog) {
        let Upload { partition, mut epoch, mut planned_at } = upload;
        let id = (partition.topic, partition.index);
        if cx.has(Mutation::CommitsIgnoreTheEpoch) {
            epoch = self.image.partition_by_id(id).map_or(epoch, |now| now.leader_epoch);
        }
        if cx.has(Mutation::CommitsIgnoreTheVersion) {
            planned_at = Offset(i64::MAX);
        }
        if cx.has(Mutation::SegmentsAreRemovedBeforeTheCommit)
            && let Some(replica) = self.broker.replicas.get(&partition)
        {
            replica.remove_segments_below(cx, log.end);
        }
        let change = TieringChange::Commit { partition: id, epoch, planned_at, log: Box::new(log) };
        // The connection may break after the request is sent. The leader then plans again, before
        // its metadata shows whether the commit has happened.
        let is_broken = !cx.plan.is_healed && cx.random.permille(50);
        self.ask(
            cx,
            Purpose::Upload((!is_broken).then_some(partition)),
            Request::ChangeTiering(change),
        );
        if is_broken {
            self.continue_upload(cx, partition);
        }
    }

    /// Takes the next step for `partition`, whose commit has ended in any way.
    pub(super) fn continue_upload(&mut self, cx: &mut Cx<'_>, partition: PartitionId) {
        if let Some(due) = self.tiered.uploading.remove(&partition) {
            self.start_upload(cx, partition, due);
        }
    }

    /// Starts the downloads that reads have asked for.
    pub(super) fn start_downloads(&mut self, cx: &mut Cx<'_>) {
        for (partition, from, stored) in std::mem::take(&mut cx.downloads) {
            if !self.tiered.downloading.insert((partition, from)) {
                continue;
            }
            let remote = remote_log(&self.tiered.tasks.bucket, partition);
            self.tiered.tasks.spawn(cx, async move {
                let (mut blocks, mut next, mut bytes) = (Vec::new(), from, 0);
                while next < stored.end
                    && bytes < READ_AHEAD_BYTES
                    && let Ok(block) = remote.block(&stored.extents, next).await
                {
                    (next, bytes) = (block.offsets.end, bytes + block.bytes.len());
                    blocks.push(block);
                }
                Outcome::Downloaded((partition, from), blocks)
            });
        }
    }

    /// Responds with `local`, the result from the disk, unless the store has an earlier record.
    pub(super) fn finish_find(
        &mut self,
        cx: &mut Cx<'_>,
        to: (Address, Call),
        asked: Find,
        local: Result<Found, ErrorCode>,
    ) {
        let replica = self.broker.replicas.get(&asked.partition);
        let tier = replica.and_then(|it| Some((it.stored.clone()?, it.log.log_start_offset())));
        let (Ok(local), OffsetQuery::Time(timestamp), Some((stored, local_start))) =
            (local, asked.sought, tier)
        else {
            return cx.send(to.0, Message::Found(to.1, local));
        };
        let remote = remote_log(&self.tiered.tasks.bucket, asked.partition);
        self.tiered.tasks.spawn(cx, async move {
            let found = remote.offset_for_timestamp(&stored, timestamp, local_start).await;
            let found = found.map_err(|_| ErrorCode::UnknownServerError).map(|found| {
                let offset = found.map(|(offset, _)| offset).or(local.offset);
                Found { offset: offset.filter(|offset| *offset < local.high_watermark), ..local }
            });
            Outcome::Found(to, found)
        });
    }

    /// Resumes a task, and uses its result if it has ended.
    pub(super) fn resume_task(&mut self, cx: &mut Cx<'_>, task: Call) {
        match self.tiered.tasks.resume(cx, task) {
            None => {}
            Some(Outcome::Uploaded(upload, Some(log))) => self.commit_upload(cx, upload, log),
            Some(Outcome::Uploaded(upload, None)) => {
                self.tiered.uploading.remove(&upload.partition);
            }
            Some(Outcome::Downloaded(place, blocks)) => {
                self.tiered.downloading.remove(&place);
                if let Some(replica) = self.broker.replicas.get_mut(&place.0) {
                    replica.cache_blocks(cx, blocks);
                }
            }
            Some(Outcome::Found((to, call), found)) => cx.send(to, Message::Found(call, found)),
            Some(Outcome::Swept(offset)) => {
                (self.tiered.is_sweeping, self.tiered.swept) = (false, offset);
            }
        }
    }
}

async fn sweep(bucket: Bucket, image: Rc<MetadataImage>, mutation: Option<Mutation>) -> Outcome {
    let image = &*image;
    let (offset, epoch) = match mutation {
        Some(Mutation::SweepsIgnoreUploads) => (image.offset, Some(LeaderEpoch(i32::MAX))),
        Some(Mutation::SweepsKeepEverything) => (Offset::NONE, None),
        _ => (image.offset, None),
    };
    let partition = |id| {
        let epoch = epoch.unwrap_or(image.partition_by_id(id)?.leader_epoch);
        Some(PartitionState { epoch, stored: image.stored_log(id).cloned().unwrap_or_default() })
    };
    let lineage: Arc<[String]> = [CLUSTER.to_owned()].into();
    let sweep = Sweep { bucket: &bucket, lineage: &lineage, offset, partition: &partition };
    Outcome::Swept(sweep.logs(CLUSTER).await.ok().map(|_| image.offset))
}
