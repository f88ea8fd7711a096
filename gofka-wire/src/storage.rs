//! Gofka's own requests about a broker's object store, as JSON in a tagged field of
//! DescribeCluster.
//!
//! The commands and the console send them, and the server's `api/cluster/storage.rs` responds.

use serde::{Deserialize, Serialize};

/// The tag of a [`Request`] and of its [`Response`]. `gofka_core::tagged_fields` has the others.
pub const STORAGE: i32 = 7_017;

/// What a broker is asked. Each variant names the type of its response.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Request {
    /// A [`Status`]. The broker makes no request to the store.
    Status,
    /// The [`StoredSizes`] of those of these topics that are tiered.
    Sizes(Vec<String>),
    /// Tries each operation on the store, and checks who owns the objects. A list of [`Check`].
    Probe,
    /// Makes this cluster the owner of the objects that it uses. The [`Owners`] before that.
    TakeOver {
        /// Changes nothing.
        dry_run: bool,
    },
}

/// The response, which is `None` if the broker has no object store; or an error code and message.
pub type Response<T> = Result<Option<T>, (i16, Option<String>)>;

/// The bytes of records in the store, by topic and in the order of its partitions.
pub type StoredSizes = std::collections::BTreeMap<String, Vec<u64>>;

/// One broker's view of the store.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Status {
    /// `remote.storage.url`
    pub url: String,
    /// `remote.backup.interval.ms`; `None` if backups are off.
    pub backup_interval_ms: Option<u64>,
    /// The tiered and backed-up partitions that the broker leads.
    pub partitions: Vec<Partition>,
    /// Set on the one broker that writes the metadata backups and deletes unused objects.
    pub keeper: Option<Keeper>,
    /// Why the cluster may not write to the store, if this broker has found that.
    pub ownership_problem: Option<String>,
    /// The clusters that this one was restored from, the oldest first.
    pub restored_from: Vec<String>,
    /// Whether this cluster has taken over the objects of those clusters.
    pub has_taken_over: bool,
    /// The topics whose records are in no backup. Only the keeper lists them, if backups are on.
    pub topics_without_backup: Vec<String>,
}

/// A partition that has objects, or should have some.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Partition {
    /// The topic.
    pub topic: String,
    /// The number of the partition.
    pub partition: i32,
    /// Whether clients read the objects. Otherwise they are only a backup.
    pub is_tiered: bool,
    /// The first offset that clients can read.
    pub log_start_offset: i64,
    /// The first offset on the leader's disk.
    pub local_start_offset: i64,
    /// The first offset that is not in the store.
    pub next_upload_offset: i64,
    /// The size of the log on the leader's disk.
    pub local_bytes: u64,
    /// The size of the records in the store.
    pub stored_bytes: u64,
    /// The size of the records that are due for their upload.
    pub lag_bytes: u64,
    /// How long the oldest of them has been due.
    pub lag_ms: u64,
    /// Why the last upload has failed, if it has.
    pub error: Option<String>,
}

/// The state of the metadata backups and of the deletions.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Keeper {
    /// When this broker wrote a backup of the metadata last, in ms since 1970.
    pub last_backup_ms: Option<i64>,
    /// How long a change of the metadata has been waiting to reach the store.
    pub lag_ms: u64,
    /// Why the last attempt to write it has failed, if it has.
    pub error: Option<String>,
    /// Why the last deletion of unused objects has failed, if it has.
    pub sweep_error: Option<String>,
}

/// One operation that a probe has tried.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Check {
    /// Its name, such as `range read`.
    pub operation: String,
    /// What happened.
    pub result: CheckResult,
}

/// What the store did with one operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CheckResult {
    /// It did what Gofka needs.
    Passed,
    /// The store is a directory, which cannot do this.
    NotInDirectory,
    /// It made a write whose condition was false.
    ConditionIgnored,
    /// It failed for this reason.
    Failed(String),
}

/// Who else has a claim to the objects that this cluster uses.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Owners {
    /// The ids of the clusters that lose objects if this one takes over.
    pub others: Vec<String>,
    /// Why this cluster may not write to its own directory, if it may not.
    pub problem: Option<String>,
}
