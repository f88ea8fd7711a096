//! One backup with its decoded metadata: what it has of each partition, and whether the store still
//! has all of that.

use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use gofka_core::ids::{LeaderEpoch, Offset, ProducerEpoch, ProducerIdAndEpoch};
use gofka_core::record::{Batch, BatchBuilder, Compression, EndTransactionMarker, TimestampType};
use gofka_core::tiered::StoredKind;
use gofka_core::time::TimestampMs;
use gofka_node::tasks::blocking;
use gofka_raft::MetadataImage;
use gofka_storage::{Log, ProducerStatus};
use gofka_tiered::backup::Backup;
use gofka_tiered::history::Entry;
use gofka_tiered::layout::{PartitionId, parse_backup_time};
use gofka_tiered::tail::restored_end;
use gofka_tiered::verify::Verifier;
use gofka_tiered::{Block, Bucket, RemoteLog, StoreError};

/// A backup that was read or written.
#[derive(Clone, Debug)]
pub struct Snapshot {
    /// Its object.
    pub key: String,
    /// Its content, without the metadata records.
    pub backup: Backup,
    /// What those records say.
    pub image: Arc<MetadataImage>,
}

impl Snapshot {
    /// Reads the backup `key` of `cluster`.
    pub async fn read(bucket: &Bucket, cluster: &str, key: &str) -> Result<Self, StoreError> {
        let mut backup = Backup::read(bucket, key).await?;
        if backup.cluster_id != cluster {
            let why = format!("it belongs to cluster {:?}", backup.cluster_id);
            return Err(StoreError::corrupt(key, why));
        }
        let image = image_of(&mut backup).await.map_err(|why| StoreError::corrupt(key, why))?;
        Ok(Self { key: key.to_owned(), backup, image })
    }

    /// The log end offset of `partition` after a restore.
    pub fn end(&self, partition: PartitionId) -> Offset {
        let stored = self.image.stored_log(partition);
        stored.map_or(Offset::ZERO, |stored| restored_end(stored, self.backup.tail(partition)))
    }

    /// See [`MetadataImage::digest`].
    pub fn digest(&self) -> u32 {
        self.image.digest(self.image.all_stored_logs().map(|(id, _)| (id, self.end(id))))
    }

    /// Whether each transaction is whole or absent, and each record has its schema.
    pub fn is_consistent(&self) -> bool {
        self.backup.cut.as_ref().is_some_and(|cut| cut.is_consistent)
    }

    /// The time of the state that the backup has of `partition`.
    pub fn time_of(&self, partition: PartitionId) -> TimestampMs {
        let behind = self.backup.cut.as_ref().and_then(|cut| cut.behind.get(&partition));
        behind.copied().unwrap_or(self.backup.taken_at)
    }

    /// The key and the time of the backup before this one, if `entries` lack it but have an earlier
    /// one. Retention deletes the oldest backups first.
    pub fn lost_predecessor(&self, entries: &[Entry]) -> Option<(&str, TimestampMs)> {
        let key = self.backup.cut.as_ref()?.previous.as_deref()?;
        let time = parse_backup_time(key)?;
        let is_lost =
            entries.last()?.taken_at < time && entries.iter().all(|entry| entry.key != key);
        is_lost.then_some((key, time))
    }

    /// Checks the objects of the partitions for which `is_wanted` is true.
    pub async fn verify(
        &self,
        verifier: &mut Verifier,
        is_wanted: impl Fn(PartitionId) -> bool,
    ) -> Result<(), StoreError> {
        let logs: Vec<_> = self.image.all_stored_logs().filter(|(id, _)| is_wanted(*id)).collect();
        for (partition, stored) in logs {
            verifier.log(partition, stored).await?;
            if let Some(tail) = self.backup.tail(partition) {
                verifier.tail(partition, tail).await?;
            }
        }
        Ok(())
    }

    /// The next blocks of `partition` that end after `from`; empty at its end.
    pub async fn blocks(
        &self,
        bucket: &Bucket,
        partition: PartitionId,
        from: Offset,
    ) -> Result<Vec<Block>, StoreError> {
        let stored = self.image.stored_log(partition).filter(|it| it.kind != StoredKind::None);
        let Some(stored) = stored else { return Ok(Vec::new()) };
        let remote = RemoteLog { bucket: bucket.clone(), lineage: self.image.lineage(), partition };
        self.backup.blocks(&remote, stored, from).await
    }
}

/// Takes the records out of `backup`, and decodes them.
pub(super) async fn image_of(backup: &mut Backup) -> Result<Arc<MetadataImage>, String> {
    let (cluster, offset) = (backup.cluster_id.clone(), backup.metadata_offset);
    let records = std::mem::take(&mut backup.records);
    blocking(move || MetadataImage::from_backup(&cluster, offset, &records).map(Arc::new)).await
}

/// The name of a partition of `image`, for a message.
pub fn name_of(image: &MetadataImage, (topic, index): PartitionId) -> String {
    let name = image.topic_names.get(&topic).map_or_else(|| topic.to_string(), ToString::to_string);
    format!("{name}-{index}")
}

/// `time` as `--at` takes it.
pub fn shown_time(time: TimestampMs) -> String {
    const YEAR_9999_MS: i64 = 253_402_300_799_000;
    let since = Duration::from_millis(time.0.clamp(0, YEAR_9999_MS) as u64);
    humantime::format_rfc3339_millis(UNIX_EPOCH + since).to_string()
}

/// A batch without records, such as compaction leaves.
pub fn empty_batch(offset: Offset, epoch: LeaderEpoch) -> Batch {
    let builder = BatchBuilder::new(offset, Compression::None, TimestampType::CreateTime);
    builder.leader_epoch(epoch).build_batch()
}

/// The batches that abort the transactions that are open at the end of a restored `log`.
pub fn abort_markers(log: &Log, now: TimestampMs) -> Vec<Batch> {
    let open = log.active_producers().into_iter().filter(|it| it.current_txn_start.is_some());
    let marker = |(offset, open): (i64, ProducerStatus)| {
        // The higher epoch fences the producer, in case it is still running.
        let epoch = ProducerEpoch(open.epoch.0.saturating_add(1));
        let coordinator_epoch = open.coordinator_epoch.max(0);
        let marker = EndTransactionMarker { commits: false, coordinator_epoch };
        let mut batch = marker.batch(ProducerIdAndEpoch { id: open.producer_id, epoch }, now);
        batch.header.base_offset = Offset(offset);
        batch
    };
    (log.log_end_offset().0..).zip(open).map(marker).collect()
}
