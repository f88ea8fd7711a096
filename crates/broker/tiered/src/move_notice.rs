//! The `moved` object, which `gofka storage move` leaves in the former store. It tells a restore
//! that the backups there are outdated.

use gofka_core::ids::Offset;
use serde::{Deserialize, Serialize};

use crate::bucket::Bucket;
use crate::error::StoreError;
use crate::layout;
use crate::store::Condition;

const BYTES_MAX: usize = 64 << 10;

/// The content of the object, as JSON.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MoveNotice {
    /// The new `remote.storage.url`.
    pub url: String,
    /// The offset of the metadata after the move. A later backup shows that the cluster is back.
    pub metadata_offset: Offset,
}

impl MoveNotice {
    /// Reads the object of `cluster`; `None` if it does not exist.
    pub async fn read(bucket: &Bucket, cluster: &str) -> Result<Option<Self>, StoreError> {
        let key = layout::move_notice(cluster);
        let Some((bytes, _)) = bucket.get(&key, BYTES_MAX).await? else { return Ok(None) };
        serde_json::from_slice(&bytes).map_err(|error| StoreError::corrupt(&key, error.to_string()))
    }

    /// Writes the object of `cluster` and reads it back.
    pub async fn write(&self, bucket: &Bucket, cluster: &str) -> Result<(), StoreError> {
        let bytes = serde_json::to_vec(self).expect("plain texts and numbers");
        let key = layout::move_notice(cluster);
        bucket.put_verified(&key, vec![bytes.into()], Condition::None, ()).await
    }
}
