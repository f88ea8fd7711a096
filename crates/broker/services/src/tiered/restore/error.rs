//! Why a topic cannot be restored, or cannot be filled at present.

use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::record::BatchError;
use gofka_storage::StorageError;
use gofka_tiered::StoreError;

/// Nothing was created.
#[derive(Debug, thiserror::Error)]
pub(in crate::tiered) enum PlanError {
    #[error("all nodes must run release 0.4.0 or later")]
    NotUpgraded,
    #[error("{0} is one of the cluster's own topics. Only gofka restore restores it")]
    Internal(String),
    #[error(
        "the topic {0} exists, and is never overwritten. Pass --as NEW. Groups get their offsets \
         back only under the old name: for that, stop the clients that create the topic again, and \
         delete it first"
    )]
    Exists(String),
    #[error("the topic {0} is being restored already; gofka doctor reports it until it is done")]
    UnderWay(String),
    #[error(
        "the backup from {time} lacks the offsets of groups: {cause}. Pass --as NEW to restore \
         only the records, or choose an earlier backup with --at TIME"
    )]
    NoGroups { time: String, cause: StoreError },
    #[error(
        "no backup {0}. gofka storage backups lists them, and remote.backup.retention.ms limits \
         their age"
    )]
    NoBackup(String),
    #[error(
        "{} topics in the backups have had the name {topic}: {}. Choose one with --id ID or \
         --at TIME; gofka storage backups --topic {topic} lists them",
        .choices.len(), .choices.join("; ")
    )]
    Ambiguous { topic: String, choices: Vec<String> },
    #[error(
        "in the backup from {time}, {topic} is a restore that had not finished. Choose another \
         time or ID from gofka storage backups --topic {topic}"
    )]
    Unfinished { topic: String, time: String },
    #[error("the backup from {time} has no topic {topic}. Choose another time")]
    Absent { topic: String, time: String },
    #[error(
        "the backup from {time} has no records of {topic}, which was neither tiered nor compacted, \
         or had not been uploaded yet"
    )]
    NoRecords { topic: String, time: String },
    #[error("the backup from {time} is incomplete: {cause}. Choose an earlier one with --at TIME")]
    Incomplete { time: String, cause: StoreError },
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Refused(#[from] ApiError),
}

/// The leaders try again.
#[derive(Debug, thiserror::Error)]
pub(super) enum FillError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("the backup has a corrupt batch: {0}")]
    Batch(#[from] BatchError),
    #[error(transparent)]
    Disk(#[from] StorageError),
    #[error("the records cannot be appended: {0}")]
    Append(String),
    #[error("the records are not committed: {0}")]
    Commit(ErrorCode),
    #[error("the restore waits for its own uploads, which fail: {0}")]
    Upload(String),
    #[error("the offsets of group {group:?} cannot be stored: {why}")]
    Group { group: String, why: String },
    #[error(transparent)]
    Controller(#[from] ApiError),
}
