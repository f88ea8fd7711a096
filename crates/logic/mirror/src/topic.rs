//! One mirrored topic as the metadata stores it.

use std::collections::BTreeMap;

use gofka_core::ids::{LeaderEpoch, Offset, TopicId};
use gofka_core::time::TimestampMs;
use serde::{Deserialize, Serialize};

use crate::Patterns;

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

/// A planned cut-over in its first step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PendingCutOver {
    pub cut_over: CutOver,
    /// `None` stands for the whole mirror.
    pub topics: Option<Patterns>,
    /// It is cancelled at this time, so that it does not happen at some later lull.
    pub deadline: TimestampMs,
}

impl PendingCutOver {
    pub fn includes(&self, topic: &str) -> bool {
        self.topics.as_ref().is_none_or(|patterns| patterns.matches(topic))
    }

    /// Why it is cancelled, if its time is up. `wait` is what it is waiting for.
    pub fn expiry(&self, now: TimestampMs, wait: Option<&str>) -> Option<String> {
        let wait = wait.unwrap_or("the source does not respond");
        (now >= self.deadline).then(|| format!("its time was up while it was waiting: {wait}"))
    }
}

/// Why a topic is not copied any more. Only the operator can decide how to continue.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Failure {
    #[error(
        "partition {partition} has records below offset {end} that the source has lost, as after \
         an unclean leader election"
    )]
    Diverged { partition: i32, end: Offset },
    #[error(
        "partition {partition} has lagged for longer than delete.retention.ms, so it may keep keys \
         that the source has deleted"
    )]
    MissedTombstones { partition: i32 },
    #[error(
        "partition {partition} has open transactions whose ends the source may have deleted before \
         their copy"
    )]
    MissedTransactions { partition: i32 },
    #[error("the source's topic was deleted and created again")]
    Replaced,
}

impl Failure {
    /// The cause, and the ways to continue. The command affects no other topic.
    pub fn with_advice(&self, mirror: &str, topic: &str) -> String {
        let keep = match self {
            Self::MissedTombstones { .. } => {
                format!("To continue anyway, run: gofka mirror resume {mirror} --topics={topic}")
            }
            _ => format!(
                "To keep the copy and let it accept writes, run: gofka mirror stop {mirror} \
                 --topics={topic} --force"
            ),
        };
        format!("{self}. To copy the topic again, delete it on this cluster. {keep}")
    }
}
