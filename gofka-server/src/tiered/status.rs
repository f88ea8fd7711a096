//! What a broker reports about tiered storage and backups, for metrics, the console and
//! `gofka doctor`.

use std::time::Duration;

use gofka_core::ids::{Offset, TopicPartition};
use gofka_core::tiered::StoredKind;
use gofka_core::time::TimestampMs;

/// One broker's view.
#[derive(Clone, Debug, Default)]
pub struct TieringStatus {
    /// `remote.storage.url`
    pub url: String,
    /// `remote.backup.interval.ms`; `None` if backups are off.
    pub backup_interval: Option<Duration>,
    /// The tiered and backed-up partitions that this broker leads, as of its last check.
    pub partitions: Vec<PartitionStatus>,
    /// The keeper's state, if this broker is the keeper.
    pub keeper: Option<KeeperStatus>,
    /// Why this cluster may not write to the store, if this broker has found that.
    pub ownership_problem: Option<String>,
    /// The memory that uploads, downloads and cached records take.
    pub memory_bytes: u64,
}

/// One partition.
#[derive(Clone, Debug)]
pub struct PartitionStatus {
    /// Its name.
    pub name: TopicPartition,
    /// Why it has objects.
    pub kind: StoredKind,
    /// The size of its records in the store.
    pub stored_bytes: u64,
    /// The first offset that is not in the store.
    pub next_offset: Offset,
    /// The size of the records that are due for their upload.
    pub lag_bytes: u64,
    /// How long the oldest of them has been due, counted from when this broker began to lead.
    pub lag: Duration,
    /// Why the last attempt has failed, if it has.
    pub error: Option<String>,
}

/// The state of the `owner` object, the metadata backups and the deletions.
#[derive(Clone, Debug, Default)]
pub struct KeeperStatus {
    /// When this broker wrote a backup last.
    pub last_backup: Option<TimestampMs>,
    /// How long a change of the metadata has been waiting to reach the store.
    pub lag: Duration,
    /// Why the last attempt to write it has failed, if it has.
    pub error: Option<String>,
    /// Why the last deletion of unused objects has failed, if it has.
    pub sweep_error: Option<String>,
}
