//! The changes that brokers request for the metadata of tiered storage.

use gofka_core::ids::{LeaderEpoch, Offset, Uuid};
use gofka_core::tiered::StoredLog;
use serde::{Deserialize, Serialize};

use crate::image::PartitionId;

/// One change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TieringChange {
    /// A leader has uploaded and verified objects, or has applied retention.
    Commit {
        /// The partition.
        partition: PartitionId,
        /// The leader's epoch.
        epoch: LeaderEpoch,
        /// The offset of the metadata from which the leader derived `log`.
        planned_at: Offset,
        /// The partition's new state.
        log: Box<StoredLog>,
    },
    /// A leader deletes the records of a tiered partition below `start` (DeleteRecords).
    RaiseStart {
        /// The partition.
        partition: PartitionId,
        /// The leader's epoch.
        epoch: LeaderEpoch,
        /// The new log start offset.
        start: Offset,
    },
    /// A broker is about to replace the claim `seen` in the `owner` object with `next`.
    Claim {
        /// The claim that the object has now; the nil id if the object is missing.
        seen: Uuid,
        /// A new random id.
        next: Uuid,
    },
    /// The cluster has marked the directories of its origins as taken over.
    TakeOver,
    /// A member has a later state of a tiered partition, which a rollback of the metadata has lost.
    Recover {
        /// The partition.
        partition: PartitionId,
        /// Its state before the rollback.
        log: Box<StoredLog>,
    },
}
