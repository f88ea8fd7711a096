//! Gofka's own requests about mirrors, as JSON in a tagged field of DescribeCluster. No response
//! has a secret.

use std::collections::BTreeSet;

use gofka_core::error::ApiError;
use gofka_core::ids::Offset;
use serde::{Deserialize, Serialize};

use crate::readiness::Readiness;
pub use crate::report::PartitionReport;
use crate::{Command, CutOver, Definition, MirrorState, Patterns, PendingCutOver, State};

/// The tag of a [`Request`] and of its [`Response`]. `gofka_core::tagged_fields` has the others.
pub const MIRROR: i32 = 7_019;
/// The default timeout of [`Request::Plan`].
pub const CUT_OVER_TIMEOUT_MS: u64 = 10 * 60 * 1_000;

/// Each variant names the type of its response.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Request {
    /// What a mirror would copy. A [`Survey`].
    Survey(Box<Definition>),
    /// Changes the mirror of this name. The names of the affected topics.
    Command(String, Command),
    /// A [`Status`] for the mirror of this name, or for each mirror.
    Describe(Option<String>),
    /// The offsets of a partition at the source. A `Range<Offset>`.
    Offsets(SourcePartition),
    /// A [`crate::verify::Page`] of a partition at the source.
    Page(SourcePartition, Offset),
    /// Checks the mirror now. An urgent check hardly waits for the source, and then reports the
    /// earlier findings. A [`Readiness`].
    Check { mirror: String, is_urgent: bool },
    /// Begins a planned cut-over, which may wait for `timeout_ms` beyond its quiet period. The
    /// names of its topics.
    Plan { mirror: String, topics: Option<Patterns>, cut_over: CutOver, timeout_ms: u64 },
    /// For a mirror in the other direction: all ACLs but those that this cluster is copying from
    /// the cluster with this ID. A `BTreeSet<Acl>`.
    AclsFor(String),
}

impl Request {
    /// Whether Describe permission on the cluster is enough.
    pub fn only_reads(&self) -> bool {
        matches!(self, Self::Describe(_) | Self::Check { .. } | Self::AclsFor(_))
    }
}

pub type Response<T> = Result<T, ApiError>;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SourcePartition {
    pub mirror: String,
    pub topic: String,
    pub index: i32,
    /// Reads only committed records, and returns a digest for each.
    pub by_record: bool,
}

/// What a source has for a mirror.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Survey {
    pub cluster_id: String,
    pub topics: Vec<SurveyedTopic>,
    /// What will not be copied, and why.
    pub notes: Vec<String>,
    #[serde(default = "Readiness::before_upgrade")]
    pub readiness: Readiness,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SurveyedTopic {
    pub name: String,
    pub partitions: usize,
    /// End offsets minus start offsets, if the source reports them.
    pub records: Option<i64>,
    /// The size of one replica, if the source reports it.
    pub bytes: Option<i64>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Status {
    pub name: String,
    pub source: String,
    pub state: MirrorState,
    pub patterns: Patterns,
    /// Whether `topics` has had all that the source had at some time.
    pub has_followed: bool,
    /// Why new topics, settings and groups do not follow the source at present.
    pub problem: Option<String>,
    /// What is not copied, and why.
    pub notes: Vec<String>,
    pub topics: Vec<TopicStatus>,
    /// The [`Readiness::summary`] of the keeper's latest round.
    #[serde(default = "Readiness::before_upgrade")]
    pub readiness: Readiness,
    #[serde(default)]
    pub pending: Vec<PendingCutOver>,
    /// Why the last cut-over was cancelled.
    #[serde(default)]
    pub cancelled: Option<String>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct TopicStatus {
    pub name: String,
    pub state: State,
    /// `None` if no leader has responded, and after the cut-over.
    pub partitions: Vec<Option<PartitionReport>>,
    pub seen: SeenTopic,
    /// What the readiness check finds missing of its records.
    #[serde(default)]
    pub missing: Option<String>,
}

/// What the broker that follows the source's metadata has seen of a topic.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct SeenTopic {
    /// The source's end offsets, while no leader fetches them.
    pub source_ends: Option<Vec<Offset>>,
    /// The groups that have offsets for it and members at the source.
    pub active_groups: Vec<String>,
    /// Only a keeper of release 0.4.0 reports here the groups that it has left out.
    pub left_out_groups: BTreeSet<String>,
    /// What its cut-over is waiting for.
    pub waits_for: Option<String>,
}

impl TopicStatus {
    /// A topic that no leader reports. After the cut-over, it has the partitions of the source.
    pub fn without_reports(name: String, state: State, seen: SeenTopic) -> Self {
        let at_source = seen.source_ends.as_ref().map_or(0, Vec::len);
        let count = if let State::Stopped(ends) = &state { ends.len().max(at_source) } else { 0 };
        Self { name, state, partitions: vec![None; count], seen, missing: None }
    }

    /// The end of the copied records of a partition, and the source's end.
    pub fn ends(&self, index: usize) -> (Option<Offset>, Option<Offset>) {
        let report = self.partitions.get(index).and_then(Option::as_ref);
        let copied = match &self.state {
            // The source may have got more partitions since.
            State::Stopped(ends) => Some(ends.get(index).copied().unwrap_or(Offset::ZERO)),
            _ => report.map(|report| report.high_watermark),
        };
        let seen = self.seen.source_ends.as_ref().and_then(|ends| ends.get(index).copied());
        (copied, report.and_then(|report| report.source_end).or(seen))
    }

    /// The offsets of a partition that only the source has.
    pub fn lag_of(&self, index: usize) -> Option<i64> {
        let (copied, source) = self.ends(index);
        Some(source?.0.saturating_sub(copied?.0).max(0))
    }

    /// The same for all partitions. After the cut-over, those records stay behind.
    pub fn lag(&self) -> Option<i64> {
        let mut lags = (0..self.partitions.len()).map(|index| self.lag_of(index));
        lags.try_fold(0_i64, |sum, lag| Some(sum.saturating_add(lag?)))
    }

    pub fn lag_ms(&self) -> Option<u64> {
        let reports = self.partitions.iter().flatten().filter(|_| self.state.follows());
        reports.map(|report| report.lag_ms).max()
    }

    /// What an operator has to know about the topic.
    pub fn problem(&self) -> Option<String> {
        match &self.state {
            _ if self.missing.is_some() => self.missing.clone(),
            State::Failed(failure) => Some(failure.to_string()),
            State::Stopped(_) => None,
            _ => self.partitions.iter().enumerate().find_map(|(index, report)| match report {
                Some(report) => Some(format!("partition {index}: {}", report.problem.as_ref()?)),
                None => Some(format!("partition {index} has no leader here")),
            }),
        }
    }
}
