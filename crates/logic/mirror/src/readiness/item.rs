//! One thing that the source has, and whether this cluster has it too.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::Patterns;
use crate::source_state::Unread;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Kind {
    /// The check as a whole.
    Source,
    /// The topics that a pattern matches.
    Topics,
    Topic,
    /// The oldest records of a topic.
    History,
    TopicSettings,
    Transaction,
    /// The records that only the source has after the cut-over of a topic.
    LeftBehind,
    /// The groups that a pattern matches.
    Groups,
    Group,
    Queue,
    GroupSettings,
    Schemas,
    Acls,
    /// The permissions on a topic that the source has taken away.
    Revoked,
}

impl Kind {
    pub fn name(self) -> &'static str {
        match self {
            Self::Source => "source",
            Self::Topics => "topics",
            Self::Topic => "topic",
            Self::History => "history",
            Self::TopicSettings => "topic-settings",
            Self::Transaction => "transaction",
            Self::LeftBehind => "left-behind",
            Self::Groups => "groups",
            Self::Group => "group",
            Self::Queue => "queue",
            Self::GroupSettings => "group-settings",
            Self::Schemas => "schemas",
            Self::Acls => "acls",
            Self::Revoked => "revoked",
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Verdict {
    Complete,
    /// A running mirror will complete it.
    Behind,
    /// The mirror will not complete it without an operator.
    Missing,
    Unchecked,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Item {
    pub kind: Kind,
    /// Empty if the kind has only one item.
    pub name: String,
    /// The topics whose cut-over needs it. All topics need an item that lists none.
    pub topics: Vec<String>,
    pub verdict: Verdict,
    pub detail: String,
    /// What the operator should know before a cut-over, although it is not in the way.
    pub warnings: Vec<String>,
    /// The offsets that only the source has.
    pub records: Option<i64>,
    /// For the records of a topic: whether the source still has the original, and lets it be read.
    pub is_comparable: bool,
    /// A cut-over waits for such an item, and is not refused.
    pub is_temporary: bool,
    /// The operator has accepted that it is missing, or cannot be checked.
    pub is_accepted: bool,
}

impl Item {
    /// A complete item that all topics need.
    pub fn new(kind: Kind, name: &str) -> Self {
        Self {
            kind,
            name: name.to_owned(),
            topics: Vec::new(),
            verdict: Verdict::Complete,
            detail: String::new(),
            warnings: Vec::new(),
            records: None,
            is_comparable: false,
            is_temporary: false,
            is_accepted: false,
        }
    }

    pub(super) fn for_topic(kind: Kind, name: &str, topic: &str) -> Self {
        Self { topics: vec![topic.to_owned()], ..Self::new(kind, name) }
    }

    pub(super) fn complete(self, detail: impl Into<String>) -> Self {
        Self { detail: detail.into(), ..self }
    }

    pub(super) fn behind(self, detail: impl Into<String>) -> Self {
        Self { verdict: Verdict::Behind, detail: detail.into(), ..self }
    }

    pub(super) fn missing(self, detail: impl Into<String>) -> Self {
        Self { verdict: Verdict::Missing, detail: detail.into(), ..self }
    }

    pub(super) fn unchecked(self, unread: &Unread) -> Self {
        let Unread { why, is_temporary } = unread.clone();
        Self { verdict: Verdict::Unchecked, detail: why, is_temporary, ..self }
    }

    pub(super) fn with_warning(mut self, warning: impl Into<String>) -> Self {
        self.warnings.push(warning.into());
        self
    }

    /// The name by which an operator accepts it.
    pub fn key(&self) -> String {
        let separator = if self.name.is_empty() { "" } else { ":" };
        format!("{}{separator}{}", self.kind.name(), self.name.replace(char::is_control, " "))
    }

    /// Its state in lists and metrics.
    pub fn state(&self) -> &'static str {
        match self.verdict {
            _ if self.is_accepted => "accepted",
            Verdict::Complete => "complete",
            Verdict::Behind => "behind",
            Verdict::Missing => "missing",
            Verdict::Unchecked => "unchecked",
        }
    }

    /// For the records of a topic: whether the source has deleted it.
    pub fn is_deleted(&self) -> bool {
        self.verdict == Verdict::Complete && !self.is_comparable
    }

    /// Whether it fails a check.
    pub fn is_failure(&self) -> bool {
        matches!(self.verdict, Verdict::Missing | Verdict::Unchecked) && !self.is_accepted
    }

    /// Whether a cut-over cannot finish yet. What an earlier one has left behind stops no other.
    pub fn delays_cut_over(&self) -> bool {
        self.verdict != Verdict::Complete && !self.is_accepted && self.kind != Kind::LeftBehind
    }

    /// Whether a cut-over would wait for it in vain.
    pub fn prevents_cut_over(&self) -> bool {
        self.delays_cut_over() && self.is_failure() && !self.is_temporary
    }

    /// `None` stands for the whole mirror.
    pub fn is_needed_by(&self, topics: Option<&Patterns>) -> bool {
        let Some(patterns) = topics else { return true };
        self.topics.is_empty() || self.topics.iter().any(|topic| patterns.matches(topic))
    }
}

impl fmt::Display for Item {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({}): {}", self.key(), self.state(), self.detail)
    }
}
