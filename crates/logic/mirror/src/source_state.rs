//! What the source has, as one reading found it. The readiness check starts from this.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use gofka_auth::authorizer::Acl;
use gofka_core::ids::{LeaderEpoch, Offset, TopicId};

use crate::Quota;

/// Names and values.
pub type Settings = BTreeMap<String, String>;

/// Why something could not be read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{why}")]
pub struct Unread {
    pub why: String,
    /// Whether it may pass without an operator, as a leader election does.
    pub is_temporary: bool,
}

impl Unread {
    pub fn temporary(why: impl Into<String>) -> Self {
        Self { why: why.into(), is_temporary: true }
    }

    pub fn permanent(why: impl Into<String>) -> Self {
        Self { why: why.into(), is_temporary: false }
    }
}

/// The groups must be read before the topics. Their offsets are then within the topics' offsets,
/// and the topic IDs show whether they may refer to a topic that was created again.
#[derive(Clone, Debug)]
pub struct SourceState {
    /// The topics that the mirror selects or has copied. A topic is absent only if the source has
    /// confirmed that it does not exist.
    pub topics: BTreeMap<String, Result<FoundTopic, Unread>>,
    /// The patterns that may match topics which the user cannot see.
    pub hidden_topics: BTreeSet<String>,
    pub groups: Result<SourceGroups, Unread>,
    /// `None` if the source has no authorizer, or the mirror copies no ACLs.
    pub acls: Result<Option<SourceAcls>, Unread>,
    pub quotas: Option<Vec<Quota>>,
    /// What is left out, but is no item of the readiness check.
    pub notes: Vec<String>,
}

impl SourceState {
    pub fn topic(&self, name: &str) -> Option<&FoundTopic> {
        self.topics.get(name)?.as_ref().ok()
    }

    /// The log start offset and the high watermark of each partition.
    pub fn offsets(&self, topic: &str) -> Option<&[Range<Offset>]> {
        self.topic(topic)?.offsets.as_deref().ok()
    }

    /// The groups that could be read.
    pub fn groups(&self) -> impl Iterator<Item = (&String, &SourceGroup)> {
        self.groups.iter().flat_map(|groups| &groups.found)
    }
}

#[derive(Clone, Debug)]
pub struct FoundTopic {
    pub id: TopicId,
    /// The leader epoch of each partition.
    pub epochs: Vec<LeaderEpoch>,
    /// The settings to copy.
    pub settings: Result<Settings, Unread>,
    /// Whether the user has Read permission.
    pub is_readable: bool,
    pub offsets: Result<Vec<Range<Offset>>, Unread>,
    pub transactions: Vec<OpenTransaction>,
}

#[derive(Clone, Debug)]
pub struct OpenTransaction {
    /// The transactional ID, or else what the source reveals of the producer.
    pub name: String,
    pub partition: i32,
    pub first_offset: Offset,
}

#[derive(Clone, Debug, Default)]
pub struct SourceGroups {
    pub found: BTreeMap<String, SourceGroup>,
    /// The groups that have settings of their own. They need not exist.
    pub settings: BTreeMap<String, Result<Settings, Unread>>,
    /// The names and patterns for which the user lacks Describe permission.
    pub hidden: BTreeSet<String>,
}

#[derive(Clone, Debug, Default)]
pub struct SourceGroup {
    pub is_share: bool,
    pub has_members: bool,
    /// By topic and partition.
    pub positions: BTreeMap<String, BTreeMap<i32, Position>>,
    /// The topics for which the source has withheld an offset, as while a transaction commits one.
    pub unstable: BTreeSet<String>,
}

/// A committed offset, or the start offset of a share group.
#[derive(Clone, Debug, Default)]
pub struct Position {
    /// [`Offset::NONE`] if a share group has not stored one yet. That is copied too, because a
    /// partition without any state would count as new, and be read from its start.
    pub offset: Offset,
    pub metadata: String,
    /// The jobs of a share group that are not finished, if the source reports them (KIP-1226).
    pub unfinished: Option<i64>,
}

#[derive(Clone, Debug, Default)]
pub struct SourceAcls {
    /// Without those that the source has itself copied from this cluster.
    pub own: BTreeSet<Acl>,
    /// The response had no ACL at all.
    pub is_empty: bool,
    /// The principal and the resource of those with a type or an operation that Gofka lacks.
    pub unsupported: BTreeSet<(String, String)>,
}
