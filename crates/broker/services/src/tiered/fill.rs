//! Fills the partitions that this broker leads of a topic that `gofka topic restore` has created.
//!
//! The leader appends the batches of the backup with their offsets, and its followers replicate
//! them as usual. So a new leader continues at the end of its own log.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::{StreamExt, stream};
use gofka_core::ids::{LeaderEpoch, Offset, PartitionIndex, ProducerId, TopicName, TopicPartition};
use gofka_core::record::{Batch, split, start_filler};
use gofka_node::log;
use gofka_node::tasks::blocking;
use gofka_raft::{MetadataImage, TieringChange};
use gofka_replicas::partition::Partition;
use gofka_tiered::layout::PartitionId;

use super::commits;
use super::shared::Shared;
use super::snapshot::{Snapshot, abort_markers, empty_batch};

/// The partitions that one broker fills at the same time.
const FILLS_MAX: usize = 4;
/// The restored batches get producer IDs with this bit, which no producer has. Otherwise the log
/// could take the next batch of a running producer for a duplicate, or fence that producer.
const RESTORED_PRODUCER: i64 = 1 << 62;

pub(super) async fn run(shared: Arc<Shared>) {
    let mut images = shared.options.partitions.applied();
    let mut idle_at: Option<Arc<MetadataImage>> = None;
    loop {
        let (started, image) =
            (shared.options.clock.monotonic(), images.borrow_and_update().clone());
        let (mut errors, mut is_restoring) = (BTreeMap::new(), false);
        let is_idle = idle_at.is_some_and(|idle| Arc::ptr_eq(&idle.configs, &image.configs));
        for name in image.topics.keys().take_while(|_| !is_idle) {
            is_restoring |= image.restore_source(name.as_str()).is_some();
            if let Err(why) = fill_topic(&shared, &image, name).await {
                if !shared.fill_errors.lock().contains_key(name) {
                    log::error!(topic = %name, "cannot restore the topic; retrying: {why}");
                }
                errors.insert(name.clone(), why);
            }
        }
        let has_failed = !errors.is_empty();
        *shared.fill_errors.lock() = errors;
        idle_at = (!is_restoring).then_some(image);
        if has_failed {
            shared.pause(started, 1).await;
        } else if images.changed().await.is_err() {
            return;
        }
    }
}

async fn fill_topic(
    shared: &Shared,
    image: &MetadataImage,
    name: &TopicName,
) -> Result<(), String> {
    let Some(((key, source), topic)) =
        image.restore_source(name.as_str()).zip(image.topic(name.as_str()))
    else {
        return Ok(());
    };
    let filled = image.bucket.filled.get(&topic.id);
    let indexes = (0..).map(PartitionIndex).take(topic.partitions.len());
    let open = indexes.filter(|index| filled.is_none_or(|filled| !filled.contains(index)));
    let partitions = open.map(|partition| TopicPartition { topic: name.clone(), partition });
    let led: Vec<Arc<Partition>> = partitions
        .filter_map(|it| shared.options.partitions.get(&it).ok())
        .filter(|it| it.leads())
        .collect();
    if led.is_empty() {
        return Ok(());
    }
    let snapshot = Snapshot::read(shared.bucket(), &image.cluster_id, key).await;
    let snapshot = &snapshot.map_err(|error| error.to_string())?;
    let fills: Vec<_> = led
        .into_iter()
        .map(|partition| async move {
            let (epoch, from) = (partition.leader_epoch(), (source, partition.id().1));
            let fill = Fill { shared, partition: &partition, epoch };
            match fill.run(snapshot, from).await {
                // The next leader continues.
                Err(_) if partition.check_leader(epoch).is_err() => Ok(()),
                result => result.map_err(|why| format!("{}: {why}", partition.name())),
            }
        })
        .collect();
    stream::iter(fills).buffer_unordered(FILLS_MAX).collect::<Vec<_>>().await.into_iter().collect()
}

/// One partition, in one leader epoch.
struct Fill<'a> {
    shared: &'a Shared,
    partition: &'a Arc<Partition>,
    epoch: LeaderEpoch,
}

impl Fill<'_> {
    async fn run(&self, snapshot: &Snapshot, source: PartitionId) -> Result<(), String> {
        let (log, end) = (self.partition.log(), snapshot.end(source));
        let start = snapshot.image.stored_log(source).map_or(Offset::ZERO, |stored| stored.start);
        let mut from = start.max(log.log_end_offset());
        loop {
            let blocks = snapshot.blocks(self.shared.bucket(), source, from).await;
            let blocks = blocks.map_err(|error| error.to_string())?;
            if blocks.is_empty() {
                break;
            }
            for block in blocks {
                let mut batches = split(block.bytes).map_err(|error| error.to_string())?;
                batches.retain(|batch| batch.header.last_offset() >= from);
                batches.iter_mut().for_each(disown);
                self.append(batches).await?;
                from = block.offsets.end;
            }
        }
        if log.log_end_offset() < end {
            let filler =
                if start < end { empty_batch(end.plus(-1), self.epoch) } else { start_filler(end) };
            self.append(vec![filler]).await?;
        }
        self.append(abort_markers(log, self.shared.options.clock.now().wall)).await?;
        self.finish(start).await
    }

    /// Appends `batches`, and waits until they are committed.
    async fn append(&self, mut batches: Vec<Batch>) -> Result<(), String> {
        let (partition, epoch) = (self.partition.clone(), self.epoch);
        for batch in &mut batches {
            batch.header.leader_epoch = epoch;
        }
        let (dirs, now) =
            (self.shared.options.partitions.dirs().clone(), self.shared.options.clock.now());
        let appended =
            blocking(move || partition.append_numbered(&dirs, &batches, epoch, now.wall));
        let end = appended.await.map_err(|rejection| rejection.message)?;
        self.partition.committed(end, epoch).await.map_err(|code| code.to_string())
    }

    /// Sets the log start offset, and reports the partition as filled.
    async fn finish(&self, start: Offset) -> Result<(), String> {
        let (partition, epoch) = (self.partition.id(), self.epoch);
        if start > self.partition.log_start_offset() {
            if self.partition.config().tiering.is_some() {
                let raise = TieringChange::RaiseStart { partition, epoch, start };
                commits::commit(self.shared, raise).await.map_err(|error| error.to_string())?;
            }
            let local = self.partition.clone();
            let raised = blocking(move || local.trimming(|log| log.set_log_start_offset(start)));
            raised.await.map_err(|error| error.to_string())?;
        }
        let filled = commits::commit(self.shared, TieringChange::Filled { partition, epoch }).await;
        filled.map_err(|error| error.to_string())
    }
}

fn disown(batch: &mut Batch) {
    if batch.header.producer_id != ProducerId::NONE {
        batch.header.producer_id.0 |= RESTORED_PRODUCER;
        batch.header.crc = batch.header.compute_crc(batch.payload());
    }
}
