//! What the tasks of tiered storage remember and report.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use gofka_core::ids::{LeaderEpoch, Offset, TopicPartition};
use gofka_core::tiered::{Extent, StoredKind};
use gofka_core::time::{MonotonicMs, TimestampMs};
use gofka_raft::MetadataImage;
use gofka_replicas::partition::Partition;
use gofka_tiered::StoreError;
use gofka_tiered::layout::PartitionId;
use gofka_tiered::verify::Damage;
use gofka_wire::storage::Job;
use serde_json::Value;
use tokio::sync::watch;

use super::snapshot::Snapshot;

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
    /// Whether the store has a backup although no command has turned backups on or off.
    pub has_stale_backup: bool,
}

impl PartitionStatus {
    pub(super) fn new(name: TopicPartition) -> Self {
        Self {
            name,
            kind: StoredKind::None,
            stored_bytes: 0,
            next_offset: Offset::ZERO,
            lag_bytes: 0,
            lag: Duration::ZERO,
            error: None,
        }
    }
}

/// What the keeper has done. It is reset when another broker becomes the keeper.
#[derive(Debug, Default)]
pub(super) struct Keeping {
    /// The last image for which the `owner` object, and the backup if there is one, were written.
    pub(super) published: Option<Arc<MetadataImage>>,
    /// Whether that included a backup.
    pub(super) has_backup: bool,
    pub(super) changed_since: Option<MonotonicMs>,
    pub(super) status: KeeperStatus,
}

impl Keeping {
    /// Notes that the store reflects `image`, and the time of its backup if there is one.
    pub(super) fn note_published(
        &mut self,
        image: Arc<MetadataImage>,
        backup: Option<TimestampMs>,
    ) {
        (self.published, self.changed_since) = (Some(image), None);
        (self.has_backup, self.status.last_backup) = (backup.is_some(), backup);
        self.status.has_stale_backup = false;
    }
}

/// The result of the last look at the `owner` object.
#[derive(Debug, Default)]
pub(super) struct Ownership {
    pub(super) confirmed_at: Option<MonotonicMs>,
    pub(super) problem: Option<String>,
}

/// The uploads of one partition that this broker leads.
#[derive(Debug)]
pub(super) struct Progress {
    pub(super) status: PartitionStatus,
    /// When the records before each offset were first found to be due, the oldest first.
    pub(super) due_since: VecDeque<(Offset, MonotonicMs)>,
    /// See [`gofka_tiered::plan::Backups::UpTo`].
    pub(super) backup_up_to: Offset,
    pub(super) backup_stable: Offset,
    /// The end of the partition in the latest cut.
    pub(super) backed_up: Offset,
    /// Whether a task is working on the partition.
    pub(super) is_running: bool,
}

/// The last check of one partition.
#[derive(Debug, Default)]
pub(super) struct Scrubbed {
    pub(super) epoch: LeaderEpoch,
    /// `None` if the next check is due at once.
    pub(super) at: Option<MonotonicMs>,
    pub(super) damage: Vec<Damage>,
    /// Objects that the next check reads, because `gofka storage verify` has reported them.
    pub(super) suspects: Vec<Extent>,
    /// Why the last check could not be completed, if it could not.
    pub(super) failure: Option<StoreError>,
}

/// What the keeper knows of the latest backup.
#[derive(Debug, Default)]
pub(super) struct Latest {
    /// `None` if the cluster has none, or until `is_loaded`.
    pub(super) snapshot: Option<Arc<Snapshot>>,
    pub(super) is_loaded: bool,
    /// Metadata that was found to have the same content.
    pub(super) same_as: Option<Arc<MetadataImage>>,
    /// Its slices that are missing or corrupt.
    pub(super) damage: Vec<Damage>,
    /// Whether its own object is.
    pub(super) is_lost: bool,
    pub(super) started_at: Option<MonotonicMs>,
    /// Why it is not a consistent cut, if this broker has written it.
    pub(super) inconsistency: Option<String>,
    /// Since when the cuts have not been consistent.
    pub(super) failing_since: Option<MonotonicMs>,
}

/// The cut that this broker takes part in.
#[derive(Debug)]
pub(super) struct OpenCut {
    pub(super) id: u64,
    pub(super) marks: HashMap<PartitionId, Mark>,
    pub(super) valid_until: MonotonicMs,
    pub(super) is_writing: bool,
}

/// Where one partition ends in the cut.
#[derive(Clone, Debug)]
pub(super) struct Mark {
    pub(super) partition: Arc<Partition>,
    pub(super) epoch: LeaderEpoch,
    pub(super) end: Offset,
    /// See [`gofka_tiered::plan::Backups::Cuts`].
    pub(super) ceiling: Offset,
}

pub(super) type Outcome = Result<Value, String>;

/// The jobs that are running, or whose result nobody has fetched.
pub(super) type Jobs = HashMap<(u64, Job), watch::Receiver<Option<Outcome>>>;
