//! Incremental fetch sessions (KIP-227), without IO: a request omits unchanged partitions, and so
//! does its response.
//!
//! Called by the Fetch handler: `begin` when a request arrives, `finish` when its response is
//! built. One instance holds all sessions behind the caller's lock; time and random ids are
//! arguments. Rules follow Kafka's `FetchSession.scala`.

mod cache;
mod session;

pub use cache::{FetchSessions, SessionLimits};
pub use session::{PartitionKey, TargetState, TopicKey};

use crate::ids::{LeaderEpoch, Offset};

/// The id that stands for no session.
pub const NO_SESSION: i32 = 0;
/// The epoch that asks for a new session.
pub const INITIAL_EPOCH: i32 = 0;
/// The epoch that closes the session.
pub const FINAL_EPOCH: i32 = -1;

/// What a client requests from one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FetchTarget {
    /// The first offset.
    pub offset: Offset,
    /// Bytes at most.
    pub max_bytes: i32,
    /// The leader epoch that the client believes in, or -1.
    pub current_leader_epoch: LeaderEpoch,
    /// The epoch of the last record that the client has, or -1 (KIP-595).
    pub last_fetched_epoch: LeaderEpoch,
    /// A follower's log start offset, or -1.
    pub log_start: Offset,
    /// The high watermark that a follower knows. A change must be reported to it (KIP-1166).
    pub known_high_watermark: Option<Offset>,
}

/// The part of a request that concerns its session.
#[derive(Clone, Debug, Default)]
pub struct SessionRequest {
    /// The session, or [`NO_SESSION`].
    pub id: i32,
    /// Its epoch, [`INITIAL_EPOCH`] or [`FINAL_EPOCH`].
    pub epoch: i32,
    /// Topics are named by id.
    pub uses_topic_ids: bool,
    /// New and changed partitions.
    pub targets: Vec<(PartitionKey, FetchTarget)>,
    /// Partitions to remove from the session.
    pub forgotten: Vec<PartitionKey>,
}

/// The kind of response that a request gets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FetchKind {
    /// All partitions, no session.
    Sessionless,
    /// All partitions. A session is created if the cache has space.
    Full {
        /// Topics are named by id.
        uses_topic_ids: bool,
    },
    /// The partitions with news.
    Incremental {
        /// The session.
        id: i32,
    },
}

/// A request with its session's memory filled in.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FetchPlan {
    /// The kind of response that a request gets.
    pub kind: FetchKind,
    /// Every partition to fetch, in this order.
    pub targets: Vec<(PartitionKey, FetchTarget)>,
}

/// The part of a partition's response that the session remembers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SessionPartitionState {
    /// The high watermark in the response.
    pub high_watermark: Offset,
    /// The log start offset in the response.
    pub log_start_offset: Offset,
    /// It carries records.
    pub has_records: bool,
    /// It has an error or something else that is always reported.
    pub always: bool,
    /// It has an error, so the next response includes the partition again.
    pub is_error: bool,
}

impl SessionPartitionState {
    /// Whether it is reported regardless of earlier responses.
    const fn is_told_anyway(&self) -> bool {
        self.has_records || self.always || self.is_error
    }
}

/// The session's part of the response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SessionResponse {
    /// The session to name.
    pub session_id: i32,
    /// For each partition of the plan, whether it is in the response.
    pub included: Vec<bool>,
}

/// The epoch after `epoch`: 1 follows the initial one and the largest.
const fn next_epoch(epoch: i32) -> i32 {
    match epoch {
        FINAL_EPOCH => FINAL_EPOCH,
        i32::MAX => 1,
        _ => epoch + 1,
    }
}

#[cfg(test)]
mod tests;
