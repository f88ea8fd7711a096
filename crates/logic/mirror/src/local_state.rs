//! What this cluster has of a source: in its metadata, in its logs and in its groups.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use gofka_auth::authorizer::Acl;
use gofka_core::error::ErrorCode;
use gofka_core::ids::{Offset, ProducerId};
use gofka_core::topic_name::SCHEMAS;

use crate::cut_over::Reports;
use crate::source_state::{FoundTopic, Settings, SourceState, Unread};
use crate::{CutOver, Mirror, MirrorState, MirrorTopic, State};

/// What one image of the metadata says about a mirror.
#[derive(Clone, Debug, Default)]
pub struct View {
    pub name: String,
    pub mirror: Arc<Mirror>,
    /// False in a dry run.
    pub exists: bool,
    /// Whether all nodes support the readiness check.
    pub is_upgraded: bool,
    /// The copies that exist, and all that have had their cut-over.
    pub copies: BTreeMap<String, Arc<MirrorTopic>>,
    /// The partition count of each topic of this cluster.
    pub topics: BTreeMap<String, usize>,
    /// `None` if this cluster enforces no ACLs.
    pub acls: Option<BTreeSet<Acl>>,
    /// Whether only super users may use a resource that has no ACL.
    pub denies_without_acls: bool,
    pub group_settings: BTreeMap<String, Settings>,
}

impl View {
    pub fn has_moved(&self, topic: &str) -> bool {
        self.copies.get(topic).is_some_and(|copy| copy.state.is_final())
    }

    /// Whether a group's offsets on the source refer to the records that the copy of `topic` gets.
    pub fn follows(&self, topic: &str, source: &SourceState) -> bool {
        self.original(topic, source).is_some() && self.copies[topic].state.follows()
    }

    /// The source's topic of which this cluster has a copy, unless it was created again since.
    pub fn original<'a>(&self, topic: &str, source: &'a SourceState) -> Option<&'a FoundTopic> {
        let copy = self.copies.get(topic)?;
        source.topic(topic).filter(|found| copy.is_replaced_by(found.id) != Some(true))
    }

    /// Whether this cluster has a registry that is no running copy of the source's.
    pub fn has_other_schemas(&self) -> bool {
        self.topics.contains_key(SCHEMAS)
            && self.copies.get(SCHEMAS).is_none_or(|copy| copy.state.is_final())
    }

    /// The names of the copies whose state `wants` selects.
    pub fn names(&self, wants: impl Fn(&State) -> bool) -> Vec<String> {
        let copies = self.copies.iter().filter(|(_, copy)| wants(&copy.state));
        copies.map(|(name, _)| name.clone()).collect()
    }

    /// The cut-overs in their first step.
    pub fn cut_overs(&self) -> BTreeSet<CutOver> {
        let mut found = BTreeSet::new();
        found.extend(self.mirror.pending.iter().map(|pending| pending.cut_over));
        if let MirrorState::Stopping(cut_over) = self.mirror.state {
            found.insert(cut_over);
        }
        for copy in self.copies.values() {
            if let State::Draining(cut_over) = copy.state {
                found.insert(cut_over);
            }
        }
        found
    }
}

/// The offsets of one group here, by topic and partition.
pub type Offsets = BTreeMap<String, BTreeMap<i32, Offset>>;
/// By group. A group is absent if its coordinator has not responded.
pub type Groups = BTreeMap<String, Offsets>;

/// What the leaders and coordinators of this cluster have reported.
#[derive(Clone, Debug, Default)]
pub struct LocalState {
    pub reports: Reports,
    pub groups: Groups,
    /// Why some offsets of these groups were not stored.
    pub group_errors: BTreeMap<String, ErrorCode>,
    pub differences: Differences,
}

/// What only a comparison of records on both sides can show.
#[derive(Clone, Debug, Default)]
pub struct Differences {
    /// By topic: a partition, and the offsets that are deleted here but retained on the source.
    pub deleted: BTreeMap<String, Result<(i32, Range<Offset>), Unread>>,
    /// By topic: the transactions that its cut-over has aborted, and the source has ended since.
    pub aborted: BTreeMap<String, Vec<AbortedTransaction>>,
    /// Set if the source has schemas, and the registry here is no running copy of them.
    pub schemas: Option<Result<SchemaDifference, Unread>>,
}

#[derive(Clone, Debug)]
pub struct AbortedTransaction {
    pub partition: i32,
    pub producer: ProducerId,
    /// From its first record to the end of the copy.
    pub offsets: Range<Offset>,
    pub is_committed_at_source: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SchemaDifference {
    /// The source's IDs that this cluster's registry lacks.
    pub missing: Vec<i32>,
    /// The source's IDs that mean another schema here.
    pub conflicting: Vec<i32>,
}
