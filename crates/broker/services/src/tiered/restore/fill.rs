//! Fills the partitions that this broker leads of a topic that `gofka topic restore` has created.
//!
//! The leader appends the batches of the backup with their offsets, and its followers replicate
//! them as usual. So a new leader continues at the end of its own log.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt, stream};
use gofka_core::ids::{LeaderEpoch, Offset, PartitionIndex, ProducerId, TopicName, TopicPartition};
use gofka_core::record::{Batch, split, start_filler};
use gofka_node::log;
use gofka_node::tasks::blocking;
use gofka_raft::{MetadataImage, TieringChange};
use gofka_replicas::partition::Partition;
use gofka_tiered::layout::PartitionId;

use super::error::FillError;
use super::{groups, incarnations};
use crate::tiered::shared::Shared;
use crate::tiered::snapshot::{Snapshot, abort_markers, empty_batch};
use crate::tiered::state::PartitionStatus;
use crate::tiered::{commits, planning, uploads};

/// The partitions that one broker fills at the same time.
const FILLS_MAX: usize = 4;
/// The pause after a failure is at most this long.
const RETRY_PAUSE: Duration = Duration::from_secs(2);
const UPLOAD_POLL: Duration = Duration::from_millis(50);
/// The restored batches get producer IDs with this bit, which no producer has. Otherwise the log
/// could take the next batch of a running producer for a duplicate, or fence that producer.
const RESTORED_PRODUCER: i64 = 1 << 62;

pub(in crate::tiered) async fn run(shared: Arc<Shared>) {
    let mut images = shared.options.partitions.applied();
    let mut snapshots = HashMap::new();
    let mut idle_at: Option<Arc<MetadataImage>> = None;
    loop {
        let (started, image) =
            (shared.options.clock.monotonic(), images.borrow_and_update().clone());
        let (mut errors, mut is_restoring) = (BTreeMap::new(), false);
        let is_idle = idle_at.is_some_and(|idle| Arc::ptr_eq(&idle.configs, &image.configs));
        for name in image.topics.keys().take_while(|_| !is_idle) {
            is_restoring |= image.restore_source(name.as_str()).is_some();
            if let Err(why) = fill_topic(&shared, &image, name, &mut snapshots).await {
                if !shared.fill_errors.lock().contains_key(name) {
                    log::error!(topic = %name, "cannot restore the topic; retrying: {why}");
                }
                errors.insert(name.clone(), why.to_string());
            }
        }
        let has_failed = !errors.is_empty();
        *shared.fill_errors.lock() = errors;
        shared.filled.lock().retain(|id, _| image.topic_by_id(*id).is_some());
        snapshots.retain(|_, _| is_restoring);
        idle_at = (!is_restoring).then_some(image);
        if has_failed {
            drop(tokio::time::timeout(RETRY_PAUSE, shared.pause(started, 1)).await);
        } else if images.changed().await.is_err() {
            return;
        }
    }
}

async fn fill_topic(
    shared: &Arc<Shared>,
    image: &MetadataImage,
    name: &TopicName,
    snapshots: &mut HashMap<String, Snapshot>,
) -> Result<(), FillError> {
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
    if !snapshots.contains_key(key) {
        snapshots.insert(key.to_owned(), incarnations::read(shared, key).await?);
    }
    let snapshot = &snapshots[key];
    // The last report opens the topic. So the first partition waits for the others, and then
    // restores the groups.
    let is_last = filled.map_or(0, BTreeSet::len) + 1 == topic.partitions.len();
    let fills: Vec<_> = led
        .into_iter()
        .map(|partition| async move {
            let (epoch, from) = (partition.leader_epoch(), (source, partition.id().1));
            let fill = Fill { shared, partition: &partition, epoch };
            match fill.run(snapshot, from, is_last).await {
                // The next leader continues.
                Err(_) if partition.check_leader(epoch).is_err() => Ok(()),
                result => result,
            }
        })
        .collect();
    stream::iter(fills).buffer_unordered(FILLS_MAX).collect::<Vec<_>>().await.into_iter().collect()
}

/// One partition, in one leader epoch.
struct Fill<'a> {
    shared: &'a Arc<Shared>,
    partition: &'a Arc<Partition>,
    epoch: LeaderEpoch,
}

impl Fill<'_> {
    async fn run(
        &self,
        snapshot: &Snapshot,
        source: PartitionId,
        is_last: bool,
    ) -> Result<(), FillError> {
        let (log, end) = (self.partition.log(), snapshot.end(source));
        let start = snapshot.image.stored_log(source).map_or(Offset::ZERO, |stored| stored.start);
        let mut from = start.max(log.log_end_offset());
        loop {
            let blocks = snapshot.blocks(self.shared.bucket(), source, from).await?;
            if blocks.is_empty() {
                break;
            }
            for block in blocks {
                let mut batches = split(block.bytes)?;
                batches.retain(|batch| batch.header.last_offset() >= from);
                batches.iter_mut().for_each(disown);
                self.wait_for_uploads().await?;
                self.append(batches).await?;
                from = block.offsets.end;
            }
        }
        if log.log_end_offset() < end {
            let filler =
                if start < end { empty_batch(end.plus(-1), self.epoch) } else { start_filler(end) };
            self.append(vec![filler]).await?;
        }
        let (topic, index) = self.partition.id();
        let markers = abort_markers(log, self.shared.options.clock.now().wall);
        if !markers.is_empty() {
            self.shared.filled.lock().entry(topic).or_default().aborted.insert(index.0);
        }
        self.append(markers).await?;
        match (index, is_last) {
            (PartitionIndex(0), false) => return Ok(()),
            (PartitionIndex(0), true) => self.restore_groups(snapshot).await?,
            _ => {}
        }
        self.finish(start).await
    }

    async fn restore_groups(&self, snapshot: &Snapshot) -> Result<(), FillError> {
        let image = self.shared.options.controller.image();
        let name = self.partition.name().topic.as_str();
        let source = image.restore_source(name).map(|(_, source)| source);
        let old = snapshot.image.topic(name).filter(|old| Some(old.id) == source);
        let Some(old) = old.filter(|_| image.supports_backup_level_2()) else { return Ok(()) };
        let saved = groups::read(self.shared.bucket(), snapshot, old).await?;
        let (topic, _) = self.partition.id();
        for group in groups::store(self.shared, topic, saved).await? {
            log::warn!(topic = name, group, "the group has refused the offsets of the backup");
            self.shared.filled.lock().entry(topic).or_default().refused_groups.insert(group);
        }
        Ok(())
    }

    /// A tiered topic may be larger than the disk, so its uploads may be only two objects behind.
    async fn wait_for_uploads(&self) -> Result<(), FillError> {
        let config = self.partition.config();
        let limit = 2 * self.shared.object_bytes_max().min(config.segment_bytes.into());
        if config.tiering.is_none() {
            return Ok(());
        }
        wait_for_lag(limit, || self.start_uploads()).await
    }

    /// Returns the status of the uploads, or `None` if nothing can be uploaded now.
    async fn start_uploads(&self) -> Option<PartitionStatus> {
        let shared = self.shared.clone();
        let partition = self.partition.clone();
        blocking(move || planning::plan(&shared, &partition, false)).await.ok()??;
        let status =
            planning::track(self.shared, self.partition, |progress| progress.status.clone());
        uploads::start(self.shared, self.partition);
        Some(status)
    }

    /// Appends `batches`, and waits until they are committed.
    async fn append(&self, mut batches: Vec<Batch>) -> Result<(), FillError> {
        let (partition, epoch) = (self.partition.clone(), self.epoch);
        for batch in &mut batches {
            batch.header.leader_epoch = epoch;
        }
        let (dirs, now) =
            (self.shared.options.partitions.dirs().clone(), self.shared.options.clock.now());
        let appended =
            blocking(move || partition.append_numbered(&dirs, &batches, epoch, now.wall));
        let end = appended.await.map_err(|rejection| FillError::Append(rejection.message))?;
        self.partition.committed(end, epoch).await.map_err(FillError::Commit)
    }

    /// Sets the log start offset, and reports the partition as filled.
    async fn finish(&self, start: Offset) -> Result<(), FillError> {
        let (partition, epoch) = (self.partition.id(), self.epoch);
        if start > self.partition.log_start_offset() {
            if self.partition.config().tiering.is_some() {
                let raise = TieringChange::RaiseStart { partition, epoch, start };
                commits::commit(self.shared, raise).await?;
            }
            let local = self.partition.clone();
            let raised = blocking(move || local.trimming(|log| log.set_log_start_offset(start)));
            raised.await?;
        }
        let filled = commits::commit(self.shared, TieringChange::Filled { partition, epoch }).await;
        Ok(filled?)
    }
}

/// Waits until the uploads are at most `limit` bytes behind, or cannot go on.
async fn wait_for_lag<F: Future<Output = Option<PartitionStatus>>>(
    limit: u64,
    start_uploads: impl Fn() -> F,
) -> Result<(), FillError> {
    while let Some(status) = start_uploads().await.filter(|status| status.lag_bytes > limit) {
        if let Some(why) = status.error {
            return Err(FillError::Upload(why));
        }
        tokio::time::sleep(UPLOAD_POLL).await;
    }
    Ok(())
}

fn disown(batch: &mut Batch) {
    if batch.header.producer_id != ProducerId::NONE {
        batch.header.producer_id.0 |= RESTORED_PRODUCER;
        batch.header.crc = batch.header.compute_crc(batch.payload());
    }
}

#[cfg(test)]
mod tests {
    use std::future::ready;

    use gofka_node::clock::timer_now;

    use super::*;

    /// How many seconds a fill waits with a limit of 100 bytes, and whether it then continues.
    /// `uploads` gives the lag at each second, and whether the uploads fail.
    async fn wait(uploads: fn(u64) -> Option<(u64, bool)>) -> (u64, bool) {
        let started = timer_now();
        let result = wait_for_lag(100, || {
            ready(uploads(started.elapsed().as_secs()).map(|(lag_bytes, fails)| PartitionStatus {
                lag_bytes,
                error: fails.then(|| "503".to_owned()),
                ..PartitionStatus::new(TopicPartition::new("orders", 0))
            }))
        })
        .await;
        (started.elapsed().as_secs(), result.is_ok())
    }

    #[tokio::test(start_paused = true)]
    async fn a_fill_waits_for_slow_uploads_and_reports_those_that_fail() {
        assert_eq!(wait(|second| Some((700 - second, false))).await, (600, true));
        assert_eq!(wait(|second| Some((700, second >= 30))).await, (30, false));
        assert_eq!(wait(|_| Some((100, true))).await, (0, true));
    }

    #[tokio::test(start_paused = true)]
    async fn a_fill_does_not_wait_for_records_that_cannot_be_uploaded_yet() {
        assert_eq!(wait(|second| (second < 5).then_some((700, false))).await, (5, true));
    }
}
