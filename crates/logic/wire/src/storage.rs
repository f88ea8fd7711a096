//! Gofka's own requests about a broker's object store, as JSON in a tagged field of
//! DescribeCluster.
//!
//! The commands and the console send them, and the server's `api/src/cluster/storage.rs` responds.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::topic_restore::{FillReport, RestorePlan, TopicRestore};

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
    /// What the commands of release 0.3.0 send for [`Job::TakeOver`].
    TakeOver {
        /// Changes nothing.
        dry_run: bool,
    },
    /// A list of [`BackupTime`], the newest first.
    Backups,
    /// Starts a job, or waits for the one that was started with the same request. A [`JobState`].
    Job {
        /// A random number.
        id: u64,
        /// The work.
        job: Job,
    },
}

/// Work that may take longer than a request. Each variant names the type of its result.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Job {
    /// Checks all objects that the metadata or the latest backup names. A [`Verified`].
    Verify {
        /// Downloads them, instead of only looking for them.
        reads_content: bool,
        /// Also checks the earlier backups that retention keeps. Release 0.4.0 ignores this.
        #[serde(default)]
        all_backups: bool,
    },
    /// Makes this cluster the owner of the objects that it uses. The [`Owners`] before that.
    TakeOver {
        /// Changes nothing.
        dry_run: bool,
        /// Accepts the [`Owners::losses`].
        force: bool,
    },
    /// Moves the cluster to another store. A [`Moved`].
    Move {
        /// The URL, and other settings of its location.
        location: BTreeMap<String, String>,
        /// Accepts that the new store lacks objects.
        force: bool,
    },
    /// The topics that have had this name. A [`crate::topic_restore::TopicHistory`].
    TopicHistory(String),
    /// Creates a topic that its leaders then fill from a backup. A [`RestoredTopic`].
    Restore(TopicRestore),
    /// What the command of release 0.4.0 sends for [`Job::Restore`].
    RestoreTopic {
        /// Its name in the backup.
        topic: String,
        /// The latest time of the backup, in ms since 1970.
        at_ms: Option<i64>,
        /// The name of the new topic.
        name: String,
    },
}

/// How far a [`Job`] is.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum JobState<T> {
    /// The request has to be repeated.
    Running,
    /// Its result.
    Done(T),
}

/// The response, which is `None` if the broker has no object store; or an error code and message.
pub type Response<T> = Result<Option<T>, (i16, Option<String>)>;

/// The bytes of records in the store, by topic and in the order of its partitions.
pub type StoredSizes = BTreeMap<String, Vec<u64>>;

/// One broker's view of the store.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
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
    /// Why the broker cannot use the store, if it cannot.
    pub access_problem: Option<String>,
    /// A sentence for each setting that the broker was started with and that does not apply.
    pub ignored_settings: Vec<String>,
    /// The number of objects that the broker knows to be missing or corrupt.
    pub damaged_count: usize,
    /// The first of them.
    pub damaged: Vec<DamagedObject>,
    /// The topics that are being restored.
    pub restoring: Vec<Restoring>,
    /// By the ID of each topic that this broker has filled since its start.
    pub filled: BTreeMap<String, FillReport>,
}

/// An object that is missing or corrupt.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct DamagedObject {
    /// The topic of its records.
    pub topic: String,
    /// Their partition.
    pub partition: i32,
    /// Their first offset.
    pub start_offset: i64,
    /// The offset after them.
    pub end_offset: i64,
    /// What is wrong, with the object's key.
    pub problem: String,
}

/// A topic that `gofka topic restore` is filling.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Restoring {
    /// Its name.
    pub topic: String,
    /// Why the broker's last attempt has failed, if it has.
    pub error: Option<String>,
}

/// One backup.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct BackupTime {
    /// When it was made, in ms since 1970.
    pub time_ms: i64,
    /// Its object.
    pub key: String,
    /// Whether its name says that it is not a consistent cut.
    #[serde(default)]
    pub is_inconsistent: bool,
}

/// The result of [`Job::Verify`].
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Verified {
    /// The number of objects that were checked.
    pub objects: usize,
    /// The number of those that are missing or corrupt.
    pub damaged_count: usize,
    /// The first of them.
    pub damaged: Vec<DamagedObject>,
    /// The key of the latest backup, if there is one.
    pub backup: Option<String>,
    /// Why that object cannot be read, if it cannot.
    pub backup_problem: Option<String>,
    /// Why the `owner` object is not the cluster's, if it is not.
    pub ownership_problem: Option<String>,
}

/// The result of [`Job::Move`].
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Moved {
    /// The store that the cluster has left.
    pub former_url: String,
    /// The number of objects that were copied.
    pub copied_objects: usize,
    /// Their size.
    pub copied_bytes: u64,
    /// The number of needed objects that the new store lacks.
    pub missing_objects: usize,
    /// Why the former store could not be read, if it could not.
    pub source_error: Option<String>,
    /// Why the move could not be noted in the former store, if it could not.
    pub notice_error: Option<String>,
}

/// The result of [`Job::Restore`].
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct RestoredTopic {
    /// When the backup was made, in ms since 1970.
    pub time_ms: i64,
    /// What consumer groups had committed. Empty if the topic has got a new name. The command
    /// commits those that the `plan` does not list.
    pub group_offsets: Vec<GroupOffset>,
    /// `None` from release 0.4.0.
    pub plan: Option<RestorePlan>,
    /// The ID of the new topic.
    pub id: Option<String>,
}

/// The offset that a group had committed for one partition.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct GroupOffset {
    /// The group.
    pub group: String,
    /// The number of the partition.
    pub partition: i32,
    /// The offset.
    pub offset: i64,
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
#[serde(default)]
pub struct Keeper {
    /// When this broker wrote a backup of the metadata last, in ms since 1970.
    pub last_backup_ms: Option<i64>,
    /// How long a change of the metadata has been waiting to reach the store.
    pub lag_ms: u64,
    /// Why the last attempt to write it has failed, if it has.
    pub error: Option<String>,
    /// Why the last deletion of unused objects has failed, if it has.
    pub sweep_error: Option<String>,
    /// Whether the store has a backup although no command has turned backups on or off.
    pub has_stale_backup: bool,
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
#[serde(default)]
pub struct Owners {
    /// The ids of the clusters that lose objects if this one takes over.
    pub others: Vec<String>,
    /// Why this cluster may not write to its own directory, if it may not.
    pub problem: Option<String>,
    /// What a take-over would make impossible to restore, as clauses. It is then refused.
    pub losses: Vec<String>,
    /// The number of the other clusters' backups, which a take-over deletes.
    pub deleted_backups: usize,
    /// The number of their objects that this cluster does not use, which it deletes too.
    pub deleted_objects: usize,
    /// `remote.backup.retention.ms`: how long those stay.
    pub retention_ms: u64,
}
