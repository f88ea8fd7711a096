//! The `owner` object of a cluster's directory: who may write there, and which backup is the
//! latest.
//!
//! A cluster replaces the claim in it whenever its metadata has changed, and records each claim in
//! its metadata first. So a copy of the cluster, or a cluster whose metadata was rolled back, finds
//! a claim that it does not know. It then neither commits nor deletes objects.

use gofka_core::ids::{Offset, Uuid};
use serde::{Deserialize, Serialize};

use crate::bucket::Bucket;
use crate::error::StoreError;
use crate::layout;
use crate::store::{Condition, Version};

const BYTES_MAX: usize = 64 << 10;
/// A checksum cannot tell a changed response from a changed object, but a second read can.
const ATTEMPTS: usize = 3;

/// The content of the object.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Owner {
    /// A random id from the metadata of the cluster that owns the directory.
    pub claim: Uuid,
    /// The offset of that metadata when the object was written.
    pub metadata_offset: Offset,
    /// The key of the latest backup, if the cluster makes backups.
    pub backup: Option<String>,
    /// The restored cluster that has taken the directory over, if one has.
    pub taken_over_by: Option<String>,
}

/// One line of JSON. The object has it twice: it is the only object that is overwritten, so a byte
/// that changes on the way to the store must not lock the cluster out.
#[derive(Serialize, Deserialize)]
struct Document {
    owner: Owner,
    /// The CRC-32C of `owner` as compact JSON.
    checksum: u32,
}

impl Owner {
    /// Reads the object of `cluster`; `None` if it does not exist.
    pub async fn read(
        bucket: &Bucket,
        cluster: &str,
    ) -> Result<Option<(Self, Version)>, StoreError> {
        let key = layout::owner(cluster);
        for _ in 0..ATTEMPTS {
            let Some((bytes, version)) = bucket.get(&key, BYTES_MAX).await? else {
                return Ok(None);
            };
            // A line feed may be the changed byte, so the copies are found by their equal sizes.
            let (first, second) = bytes.split_at(bytes.len() / 2);
            let copies = [&bytes[..], first, second].map(serde_json::from_slice::<Document>);
            let valid = copies.into_iter().flatten().find(|it| it.owner.checksum() == it.checksum);
            if let Some(Document { owner, .. }) = valid {
                return Ok(Some((owner, version)));
            }
        }
        Err(StoreError::corrupt(&key, "it is not valid JSON with a matching checksum"))
    }

    /// Writes the object of `cluster` and reads it back.
    pub async fn write(
        self,
        bucket: &Bucket,
        cluster: &str,
        when: Condition,
    ) -> Result<(), StoreError> {
        let document = Document { checksum: self.checksum(), owner: self };
        let line = serde_json::to_string(&document).expect("plain texts and numbers") + "\n";
        let bytes = line.repeat(2);
        bucket.put_verified(&layout::owner(cluster), vec![bytes.into()], when, ()).await
    }

    fn checksum(&self) -> u32 {
        crc32c::crc32c(&serde_json::to_vec(self).expect("plain texts and numbers"))
    }
}
