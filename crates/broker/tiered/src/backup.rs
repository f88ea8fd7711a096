//! The format of a `.backup` object: a cluster's metadata at one moment, which includes the objects
//! of every partition.
//!
//! ```text
//! format u8 (1) | a `Backup` in the postcard format           | CRC-32C of all that, big-endian
//! format u8 (2) | a `Backup` and a `Cut` in the postcard format | the same
//! ```

use std::collections::BTreeMap;

use gofka_core::ids::Offset;
use gofka_core::tiered::{StoredKind, StoredLog};
use gofka_core::time::TimestampMs;
use serde::{Deserialize, Serialize};

use crate::bucket::Bucket;
use crate::error::StoreError;
use crate::layout::PartitionId;
use crate::object::Block;
use crate::remote_log::RemoteLog;
use crate::store::Condition;
use crate::tail::Tail;
use crate::{layout, object};

/// Far above the metadata of a million partitions.
const BYTES_MAX: usize = 4 << 30;

/// Release 0.3.0 refuses this format. It would restore such a backup without its tails.
const WITH_CUT: u8 = 2;

/// The content of the object.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Backup {
    /// The cluster.
    pub cluster_id: String,
    /// The offset of its metadata.
    pub metadata_offset: Offset,
    /// When the backup was made.
    pub taken_at: TimestampMs,
    /// Whether the broker that wrote the backup had `authorizer.class.name`. The metadata does not
    /// say that.
    pub has_authorizer: bool,
    /// The metadata records, each as it is in the metadata log.
    pub records: Vec<Vec<u8>>,
    /// `None` in format 1, which is written while a broker runs release 0.3.0.
    #[serde(skip)]
    pub cut: Option<Cut>,
}

/// The state of all partitions at the time of a backup.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cut {
    /// The key of the backup that the `owner` object named before. No later backup needs an object
    /// that was garbage for that one.
    pub previous: Option<String>,
    /// The settings that the writing broker was started with, except for secrets.
    pub settings: BTreeMap<String, String>,
    /// The records after each partition's own objects.
    pub tails: BTreeMap<PartitionId, Tail>,
    /// The partitions that could not be backed up, each with the time of the state that it has.
    pub behind: BTreeMap<PartitionId, TimestampMs>,
    /// Whether each transaction is whole or absent, and each record has its schema.
    pub is_consistent: bool,
}

impl Backup {
    /// Writes the backup under a new name, reads it back, and returns its key.
    pub async fn write(&self, bucket: &Bucket, random: u64) -> Result<String, StoreError> {
        let mut key = layout::backup(&self.cluster_id, self.metadata_offset, random, self.taken_at);
        if self.cut.as_ref().is_some_and(|cut| !cut.is_consistent) {
            key = layout::inconsistent_backup(&key);
        }
        let content = match &self.cut {
            None => object::encode(self),
            Some(cut) => postcard::to_extend(&(self, cut), vec![WITH_CUT]).expect("plain").into(),
        };
        let checksum = crc32c::crc32c(&content).to_be_bytes().to_vec();
        bucket.put_verified(&key, vec![content, checksum.into()], Condition::None, ()).await?;
        Ok(key)
    }

    /// Reads the backup `key`.
    pub async fn read(bucket: &Bucket, key: &str) -> Result<Self, StoreError> {
        let found = bucket.get(key, BYTES_MAX).await?;
        let (bytes, _) = found.ok_or_else(|| StoreError::NotFound(key.to_owned()))?;
        match bytes.split_last_chunk() {
            Some((content, checksum)) if crc32c::crc32c(content).to_be_bytes() == *checksum => {
                Self::decode(key, content)
            }
            _ => Err(StoreError::corrupt(key, "its checksum does not match")),
        }
    }

    fn decode(key: &str, content: &[u8]) -> Result<Self, StoreError> {
        let Some((&WITH_CUT, rest)) = content.split_first() else {
            return object::decode(key, content);
        };
        let (backup, cut) = postcard::from_bytes(rest)
            .map_err(|error| StoreError::corrupt(key, error.to_string()))?;
        Ok(Self { cut: Some(cut), ..backup })
    }

    /// The tail of `partition`, if it has one.
    pub fn tail(&self, partition: PartitionId) -> Option<&Tail> {
        self.cut.as_ref()?.tails.get(&partition)
    }

    /// The next blocks that end after `from`, of the partition whose own objects in this backup are
    /// `stored`. Empty at its end.
    pub async fn blocks(
        &self,
        remote: &RemoteLog,
        stored: &StoredLog,
        from: Offset,
    ) -> Result<Vec<Block>, StoreError> {
        for extents in [&stored.extents, &stored.unstable] {
            if extents.last().is_some_and(|last| last.end > from) {
                return Ok(vec![remote.block(extents, from).await?]);
            }
        }
        let slices = self.tail(remote.partition).map(|tail| &tail.slices[..]).unwrap_or_default();
        let Some(slice) = slices.iter().find(|slice| slice.extent.end > from) else {
            return Ok(Vec::new());
        };
        let mut blocks = slice.read(&remote.bucket, &self.cluster_id).await?;
        blocks.retain(|block| block.offsets.end > from);
        Ok(blocks)
    }

    /// What a tiered `partition` that has lost its log can get back after its objects `stored`: the
    /// first offset, and the slices from there on.
    pub fn tail_after(&self, partition: PartitionId, stored: &StoredLog) -> Option<(Offset, Tail)> {
        let tail = self.tail(partition).filter(|tail| tail.epoch >= stored.last_epoch())?;
        let mut start = stored.end;
        if !stored.has_records() {
            // Before the first upload, only the lost log may have known where it starts.
            start = start.max(tail.offsets()?.start);
        }
        let tail = tail.clone().after(&StoredLog::empty(StoredKind::Tiered, start));
        (!tail.slices.is_empty()).then_some((start, tail))
    }
}
