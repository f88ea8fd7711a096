//! Creates the log of every partition, downloads the records that must be on the disk, and aborts
//! the transactions that are open at the end.
//!
//! A tiered partition gets only the records that clients cannot read from the store: its tail,
//! which has the open transactions. A compacted partition gets all its records. One block of each
//! running download is in memory. Nothing is synced here.

use std::collections::HashMap;
use std::ops::Range;
use std::sync::Arc;

use futures_util::{StreamExt, TryStreamExt, stream};
use gofka_core::ids::{LeaderEpoch, Offset, PartitionIndex, TopicPartition};
use gofka_core::record::{Batch, split};
use gofka_core::tiered::{Extent, StoredKind, StoredLog};
use gofka_core::time::TimestampMs;
use gofka_node::tasks::blocking;
use gofka_raft::decisions::Environment;
use gofka_raft::{MetadataImage, TopicImage};
use gofka_services::tiered::{Snapshot, abort_markers, empty_batch};
use gofka_storage::{Log, LogDirs};
use gofka_tiered::layout::PartitionId;
use gofka_tiered::tail::Tail;
use gofka_tiered::{Block, Bucket, RemoteLog, StoreError};

use super::backups::{REPAIR, RETRY_PAUSES};

/// The partitions that are restored at the same time.
const DOWNLOADS_MAX: usize = 16;
/// A segment's offsets must stay within 2^31 of its first one.
const SEGMENT_OFFSETS_MAX: i64 = 1 << 30;
const SKIP: &str = "If the object is lost, restore without the topic's records: --skip-topic NAME";

/// All restored partitions.
pub(super) type RestoredLogs = HashMap<TopicPartition, RestoredLog>;

/// One restored partition.
pub(super) struct RestoredLog {
    pub(super) log: Arc<Log>,
    /// The leader epoch of the batches that the restore adds. The original never had it.
    epoch: LeaderEpoch,
    /// The offsets of the added abort markers, which begin where the backup ends.
    pub(super) markers: Range<Offset>,
}

impl RestoredLog {
    /// Adds `batch` at the end of the log.
    pub(super) fn append(&self, mut batch: Batch, now: TimestampMs) -> Result<(), String> {
        (batch.header.base_offset, batch.header.leader_epoch) =
            (self.log.log_end_offset(), self.epoch);
        self.log.append_as_follower(&[batch], now).map(drop).map_err(|error| error.to_string())
    }

    fn abort_open_transactions(&mut self, now: TimestampMs) -> Result<(), String> {
        for marker in abort_markers(&self.log, now) {
            self.append(marker, now)?;
        }
        self.markers.end = self.log.log_end_offset();
        Ok(())
    }
}

/// Why a download has ended early.
enum Failure {
    /// Another attempt may succeed.
    Store(StoreError),
    /// The local log has failed.
    Log(String),
}

impl From<StoreError> for Failure {
    fn from(error: StoreError) -> Self {
        Self::Store(error)
    }
}

/// The source and the destination of the records.
pub(super) struct Downloader<'a> {
    pub(super) bucket: &'a Bucket,
    pub(super) backup: &'a Snapshot,
    pub(super) dirs: &'a LogDirs,
    pub(super) now: TimestampMs,
    /// Is told the size of each downloaded block.
    pub(super) downloaded: &'a dyn Fn(u64),
}

impl Downloader<'_> {
    /// Restores all partitions of `image`, which is the new cluster's metadata.
    pub(super) async fn restore_all(
        &self,
        image: &MetadataImage,
        environment: Environment<'_>,
    ) -> Result<RestoredLogs, String> {
        let partitions = image.topics.values().flat_map(|topic| {
            let name = topic.name.as_str();
            let config = Arc::new(image.topic_config(name, environment.node, environment.fixed));
            (0..topic.partitions.len()).map(move |index| (topic, index, config.clone()))
        });
        let restore = partitions.map(|(topic, index, config)| async move {
            let name = TopicPartition::new(topic.name.as_str(), index as i32);
            let failed = |why: String| format!("cannot restore {name}: {why}");
            let log = self.dirs.create(&name, topic.id, config);
            let log = log.map_err(|error| failed(error.to_string()))?;
            let restored = self.restore(topic, index, log).await.map_err(failed)?;
            Ok((name, restored))
        });
        stream::iter(restore).buffer_unordered(DOWNLOADS_MAX).try_collect().await
    }

    async fn restore(
        &self,
        topic: &TopicImage,
        index: usize,
        log: Arc<Log>,
    ) -> Result<RestoredLog, String> {
        let partition = (topic.id, PartitionIndex(index as i32));
        if let Some(stored) = self.backup.image.stored_log(partition) {
            let (bucket, lineage) = (self.bucket.clone(), self.backup.image.lineage());
            self.fill(&log, &RemoteLog { bucket, lineage, partition }, stored).await?;
        }
        let (epoch, end) = (topic.partitions[index].leader_epoch, log.log_end_offset());
        let mut restored = RestoredLog { log, epoch, markers: end..end };
        restored.abort_open_transactions(self.now)?;
        Ok(restored)
    }

    /// Makes the empty `log` end where `stored` ends.
    async fn fill(
        &self,
        log: &Arc<Log>,
        remote: &RemoteLog,
        stored: &StoredLog,
    ) -> Result<(), String> {
        let (extents, start) = match stored.kind {
            StoredKind::None => return Ok(()),
            StoredKind::Tiered => (&stored.unstable, stored.end),
            StoredKind::Backup => {
                log.allow_restored_gaps();
                (&stored.extents, stored.start)
            }
        };
        let writer = LogWriter { log: log.clone(), start, now: self.now };
        let (mut from, mut pauses) = (start, RETRY_PAUSES.iter());
        let tail = self.backup.backup.tail(remote.partition);
        let tail_end = tail.and_then(Tail::offsets).map_or(from, |offsets| offsets.end);
        loop {
            let before = from;
            let copied = if extents.last().is_some_and(|last| last.end > from) {
                self.copy_object(&writer, remote, extents, &mut from).await
            } else if tail_end > from {
                self.copy_slice(&writer, remote.partition, &mut from).await
            } else {
                break;
            };
            if from > before {
                pauses = RETRY_PAUSES.iter();
            }
            match copied {
                Ok(()) => {}
                Err(Failure::Log(why)) => return Err(why),
                Err(Failure::Store(error)) => match pauses.next() {
                    Some(pause) => tokio::time::sleep(*pause).await,
                    None => return Err(format!("{error}. {REPAIR}. {SKIP}")),
                },
            }
        }
        writer.finish(stored.backup_end(), stored.backup_epoch)
    }

    /// Copies the rest of the slice that has the offset `from`, and advances `from`.
    async fn copy_slice(
        &self,
        writer: &LogWriter,
        partition: PartitionId,
        from: &mut Offset,
    ) -> Result<(), Failure> {
        for block in self.backup.blocks(self.bucket, partition, *from).await? {
            self.copy_block(writer, block, from).await?;
        }
        Ok(())
    }

    async fn copy_block(
        &self,
        writer: &LogWriter,
        block: Block,
        from: &mut Offset,
    ) -> Result<(), Failure> {
        let (writer, bytes, start) = (writer.clone(), block.bytes.len() as u64, *from);
        let end = block.offsets.end;
        blocking(move || writer.append(block, start)).await.map_err(Failure::Log)?;
        *from = end;
        (self.downloaded)(bytes);
        Ok(())
    }

    /// Copies the rest of the object that has the offset `from`, and advances `from`.
    async fn copy_object(
        &self,
        writer: &LogWriter,
        remote: &RemoteLog,
        extents: &[Extent],
        from: &mut Offset,
    ) -> Result<(), Failure> {
        let start = *from;
        let object = remote.first_object(extents, |extent| extent.end > start).await?;
        let object = object.ok_or_else(|| StoreError::NotFound(format!("with offset {start}")))?;
        let take = async |block: Block| self.copy_block(writer, block, from).await;
        match remote.for_each_block(&[object], start, take).await {
            // Only this kind of error does not name the object.
            Err(Failure::Store(StoreError::Failed(why))) => {
                Err(StoreError::Failed(format!("reading {}: {why}", remote.key(&object))).into())
            }
            copied => copied,
        }
    }
}

/// Appends downloaded batches to a new log that has to start at `start`.
#[derive(Clone)]
struct LogWriter {
    log: Arc<Log>,
    start: Offset,
    now: TimestampMs,
}

impl LogWriter {
    /// Appends the batches of `block` that end at or after `from`.
    fn append(&self, block: Block, from: Offset) -> Result<(), String> {
        let mut batches = split(block.bytes).map_err(|error| error.to_string())?;
        batches.retain(|batch| batch.header.last_offset() >= from);
        self.append_batches(batches)
    }

    fn append_batches(&self, mut batches: Vec<Batch>) -> Result<(), String> {
        let Some(first) = batches.first().map(|batch| batch.header) else { return Ok(()) };
        if self.log.segment_count() == 0 {
            // DeleteRecords can move the start into a batch.
            let begin = self.start.min(first.base_offset);
            self.log.begin_restore_at(begin).map_err(|error| error.to_string())?;
            // An empty segment never rolls.
            if first.base_offset > begin.plus(SEGMENT_OFFSETS_MAX) {
                self.write(&[empty_batch(begin, first.leader_epoch)])?;
            }
        }
        // The batches of one append go into one segment.
        while !batches.is_empty() {
            let limit = batches[0].header.base_offset.plus(SEGMENT_OFFSETS_MAX);
            let rest =
                batches.split_off(batches.partition_point(|it| it.header.base_offset < limit));
            self.write(&std::mem::replace(&mut batches, rest))?;
        }
        Ok(())
    }

    fn write(&self, batches: &[Batch]) -> Result<(), String> {
        let mut end = self.log.log_end_offset();
        for batch in batches {
            if batch.header.base_offset > end {
                self.log.allow_restored_gaps();
            }
            end = batch.header.next_offset();
        }
        self.log.append_as_follower(batches, self.now).map(drop).map_err(|error| error.to_string())
    }

    /// Makes the log cover the offsets up to `end`, whose last record had `epoch`.
    fn finish(&self, end: Offset, epoch: LeaderEpoch) -> Result<(), String> {
        if end > self.start.max(self.log.log_end_offset()) {
            // Compaction has removed the last records. A follower needs a batch to reach the end.
            self.append_batches(vec![empty_batch(end.plus(-1), epoch)])?;
        }
        let done = match self.log.segment_count() {
            0 => self.log.begin_restore_at(self.start),
            _ => self.log.set_log_start_offset(self.start),
        };
        done.map_err(|error| error.to_string())
    }
}
