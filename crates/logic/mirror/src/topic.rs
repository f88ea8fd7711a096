//! One mirrored topic as the metadata stores it.

use std::collections::BTreeMap;

use gofka_core::ids::{LeaderEpoch, Offset, TopicId};
use gofka_core::time::TimestampMs;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MirrorTopic {
    /// The ID of the copy. That topic may have been deleted since.
    pub id: TopicId,
    /// [`TopicId::NONE`] if the source has no topic IDs.
    pub source_id: TopicId,
    pub state: State,
    /// The source's settings when they were last copied.
    pub settings: BTreeMap<String, String>,
    pub created_at: TimestampMs,
    /// The operator has resumed the topic after [`Failure::MissedTombstones`].
    pub ignores_tombstones: bool,
}

impl MirrorTopic {
    /// Whether the source's topic with this ID is another one than was copied, if both have IDs.
    pub fn is_replaced_by(&self, source_id: TopicId) -> Option<bool> {
        let has_ids = ![source_id, self.source_id].contains(&TopicId::NONE);
        has_ids.then_some(source_id != self.source_id)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum State {
    Mirroring,
    Paused,
    Failed(Failure),
    /// The first step of a cut-over: the leaders still fetch.
    Draining(CutOver),
    /// The second step: the leaders abort open transactions. Has the last leader epoch in
    /// which each partition was copied.
    Sealing(Vec<LeaderEpoch>),
    /// The topic accepts writes. Has the copied end offsets.
    Stopped(Vec<Offset>),
}

impl State {
    /// The name in KIP-1279.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Mirroring => "MIRRORING",
            Self::Paused => "PAUSED",
            Self::Failed(_) => "FAILED",
            Self::Draining(_) | Self::Sealing(_) => "STOPPING",
            Self::Stopped(_) => "STOPPED",
        }
    }

    /// Whether records, settings and group offsets follow the source.
    pub fn follows(&self) -> bool {
        matches!(self, Self::Mirroring | Self::Draining(_))
    }

    /// Whether the cut-over cannot be cancelled any more.
    pub fn is_final(&self) -> bool {
        matches!(self, Self::Sealing(_) | Self::Stopped(_))
    }
}

/// One `gofka mirror stop`. Its topics end their first step together.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct CutOver {
    /// A random number.
    pub id: u64,
    /// How long the source must get no record.
    pub quiet_ms: u64,
    /// Does not wait for the source.
    pub is_forced: bool,
}

/// Why a topic is not copied any more. Only the operator can decide how to continue.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Failure {
    #[error(
        "partition {partition} has records below offset {end} that the source has lost, as after \
         an unclean leader election. Delete the topic here to copy it again, or keep these records \
         with gofka mirror stop --force"
    )]
    Diverged { partition: i32, end: Offset },
    #[error(
        "partition {partition} has lagged for longer than delete.retention.ms, so it may keep keys \
         that the source has deleted. Delete the topic here to copy it again, or accept that with \
         gofka mirror resume --topics"
    )]
    MissedTombstones { partition: i32 },
    #[error(
        "partition {partition} has open transactions whose ends the source may have deleted before \
         their copy. Delete the topic here to copy it again"
    )]
    MissedTransactions { partition: i32 },
    #[error(
        "the source's topic was deleted and created again. Delete the topic here to copy the new \
         one, or keep the old records with gofka mirror stop --force"
    )]
    Replaced,
}
