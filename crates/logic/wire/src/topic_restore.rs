//! The parts of [`crate::storage`] that are about the restore of one topic. Times are in ms since
//! 1970.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

/// Which topic to restore, and how.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct TopicRestore {
    /// Its name in the backup.
    pub topic: String,
    /// Its ID, in case several topics have had that name.
    pub id: Option<String>,
    /// The latest time of the backup.
    pub at_ms: Option<i64>,
    /// The name of the new topic.
    pub name: String,
    /// Settings in place of those in the backup.
    pub settings: BTreeMap<String, String>,
    /// Creates nothing.
    pub dry_run: bool,
}

/// The topics that have had one name.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct TopicHistory {
    /// The newest first.
    pub topics: Vec<Incarnation>,
    /// The times of the backups that could not be read.
    pub damaged_ms: BTreeSet<i64>,
}

/// One topic, as its last backup has it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Incarnation {
    /// Its topic ID.
    pub id: String,
    /// What has become of it.
    pub state: TopicState,
    /// Its partition count.
    pub partitions: usize,
    /// End offsets minus start offsets.
    pub records: i64,
    /// The size of its records.
    pub bytes: u64,
    /// The time of the first backup that has it.
    pub first_ms: i64,
    /// The time of the last one.
    pub last_ms: i64,
    /// That backup has all records up to this time. `None` if that time is unknown.
    pub complete_until_ms: Option<i64>,
    /// The object of that backup.
    pub key: String,
}

/// What has become of a topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum TopicState {
    /// The cluster has it.
    Current,
    /// The cluster does not have it.
    Deleted,
    /// It was still being restored.
    Unfinished,
}

/// What a restore brings back.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RestorePlan {
    /// The topic in the chosen backup.
    pub original: Incarnation,
    /// The consumer groups whose offsets the cluster restores.
    pub groups: Vec<String>,
    /// The share groups whose state it restores.
    pub queues: Vec<String>,
    /// A clause for each way in which the result differs from the original.
    pub differences: Vec<String>,
}

/// What a broker has found while it filled a topic.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct FillReport {
    /// The partitions in which it has aborted open transactions.
    pub aborted: BTreeSet<i32>,
    /// The groups that have kept offsets of their own, or have another type by now.
    pub refused_groups: BTreeSet<String>,
}
