//! The format of a `.backup` object: a cluster's metadata at one moment, which includes the objects
//! of every partition.
//!
//! ```text
//! format u8 (1) | a `Backup` in the postcard format | CRC-32C of all that, u32, big-endian
//! ```

use gofka_core::ids::Offset;
use gofka_core::time::TimestampMs;
use serde::{Deserialize, Serialize};

use crate::bucket::Bucket;
use crate::error::StoreError;
use crate::store::Condition;
use crate::{layout, object};

/// Far above the metadata of a million partitions.
const BYTES_MAX: usize = 4 << 30;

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
}

impl Backup {
    /// Writes the backup under a new name, reads it back, and returns its key.
    pub async fn write(&self, bucket: &Bucket, random: u64) -> Result<String, StoreError> {
        let key = layout::backup(&self.cluster_id, self.metadata_offset, random);
        let content = object::encode(self);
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
                object::decode(key, content)
            }
            _ => Err(StoreError::corrupt(key, "its checksum does not match")),
        }
    }
}
