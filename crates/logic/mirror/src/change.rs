//! The changes of a mirror that the controller decides.

use std::collections::{BTreeMap, BTreeSet};

use gofka_auth::authorizer::Acl;
use gofka_core::ids::{LeaderEpoch, TopicId};
use gofka_core::time::TimestampMs;
use serde::{Deserialize, Serialize};

use crate::cut_over::Ends;
use crate::source_state::Settings;
use crate::{CutOver, Definition, Failure, Patterns, PendingCutOver, Quota, Source};

/// Nodes exchange this in the postcard format, so it can only get new variants at its end.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Change {
    Command(Command),
    /// Creates these topics, or applies their changes.
    Follow(Vec<SourceTopic>, TimestampMs),
    /// All ACLs of the source.
    Acls(BTreeSet<Acl>),
    /// All quotas of the source.
    Quotas(Vec<Quota>),
    Fail(TopicId, Failure),
    /// Ends the first step of a cut-over, with the end offsets of all its topics.
    Seal(CutOver, Ends),
    /// Lets these sealed topics accept writes, with the end offsets of their copies.
    Open(Ends),
    /// Raises the feature to the level that all later variants require.
    Upgrade,
    /// Begins a planned cut-over.
    Plan(PendingCutOver),
    /// The names of all topics that the mirror has yet to move.
    Reserve(BTreeSet<String>),
    /// The settings of the source's groups. Other groups keep what they have here.
    GroupSettings(BTreeMap<String, Settings>),
}

/// What an operator asks for. Without patterns, a command applies to the whole mirror.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Command {
    Create(Box<Definition>),
    Alter(Box<Alteration>),
    Pause(Option<Patterns>),
    Resume(Option<Patterns>),
    Stop(Option<Patterns>, CutOver),
    /// Requires that all topics are stopped, unless it deletes the others.
    Delete {
        deletes_topics: bool,
    },
    /// Cancels the cut-over with this ID, if it is in its first step.
    Cancel {
        id: u64,
        why: String,
    },
    /// Lets cut-overs go ahead without the items of the readiness check that have these keys.
    Accept(Vec<String>),
    /// Undoes that.
    Withdraw(Vec<String>),
}

/// The parts of a [`Definition`] that change.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Alteration {
    pub servers: Option<String>,
    /// Its `servers` are not used.
    pub security: Option<Source>,
    pub topics: Option<Patterns>,
    pub groups: Option<Patterns>,
    /// 0 removes the limit.
    pub rate: Option<u64>,
    pub memory: Option<u64>,
}

impl Alteration {
    pub fn applied_to(&self, before: &Definition) -> Definition {
        let Self { servers, security, topics, groups, rate, memory } = self.clone();
        let before = before.clone();
        let servers = servers.unwrap_or_else(|| before.source.servers.clone());
        Definition {
            source: Source { servers, ..security.unwrap_or(before.source) },
            topics: topics.unwrap_or(before.topics),
            groups: groups.unwrap_or(before.groups),
            rate: rate.or(before.rate).filter(|rate| *rate > 0),
            memory: memory.unwrap_or(before.memory),
            ..before
        }
    }
}

/// A topic as the source describes it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SourceTopic {
    pub name: String,
    pub id: TopicId,
    /// The leader epoch of each partition.
    pub epochs: Vec<LeaderEpoch>,
    /// The settings to copy.
    pub settings: BTreeMap<String, String>,
}
