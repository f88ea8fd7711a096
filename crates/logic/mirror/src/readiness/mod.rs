//! The readiness check: for each thing that the source has, whether this cluster has it too.
//!
//! The commands, the metrics, the console and the cut-over all use its result (ADR 39).

mod acls;
mod groups;
mod item;
mod left_behind;
mod schemas;
mod topics;

use std::collections::{BTreeMap, HashSet};

use gofka_core::user_messages::short_list;
use serde::{Deserialize, Serialize};

pub use self::item::{Item, Kind, Verdict};
use crate::local_state::{LocalState, View};
use crate::source_state::{SourceState, Unread};
use crate::{MirrorState, Patterns};

const NAMES_SHOWN: usize = 5;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Readiness {
    pub items: Vec<Item>,
    /// For each group that uses several of the source's topics: those without a cut-over.
    pub group_topics: BTreeMap<String, Vec<String>>,
}

/// Judges what the `source` has.
pub fn check(view: &View, source: &SourceState, local: &LocalState) -> Readiness {
    let mut items = Vec::new();
    if view.exists && !view.is_upgraded {
        return Readiness::before_upgrade();
    }
    topics::judge(view, source, local, &mut items);
    left_behind::judge(view, source, local, &mut items);
    let has_ended = view.mirror.state == MirrorState::Stopped
        && view.copies.values().all(|copy| copy.state.is_final());
    if !has_ended {
        topics::judge_patterns(view, source, &mut items);
        groups::judge(view, source, local, &mut items);
        acls::judge(view, source, &mut items);
    }
    items.extend(schemas::judge(view, source, local));
    for item in &mut items {
        item.is_accepted = item.is_failure() && view.mirror.accepted.contains(&item.key());
        item.is_comparable = item.topics.first().is_some_and(|topic| {
            view.original(topic, source).is_some_and(|found| found.is_readable)
        });
    }
    // The groups and transactions of a copy that is taken as it is would stay behind for ever.
    let accepted = items.iter().filter(|item| item.kind == Kind::Topic && item.is_accepted);
    let accepted: HashSet<_> = accepted.map(|item| item.topics.clone()).collect();
    items.retain(|item| item.verdict != Verdict::Behind || !accepted.contains(&item.topics));
    Readiness { items, group_topics: groups::topics_by_group(view, source) }
}

impl Readiness {
    /// The result of a check that could not run.
    pub fn unchecked(why: &str) -> Self {
        Self::default().outdated(why)
    }

    pub fn before_upgrade() -> Self {
        Self::unchecked("the check begins when all nodes are online and run release 0.5.0 or later")
    }

    /// How many items have each [`Item::state`].
    pub fn counts(&self) -> Vec<(&'static str, usize)> {
        let states = ["complete", "behind", "missing", "unchecked", "accepted"];
        states
            .map(|state| (state, self.items.iter().filter(|item| item.state() == state).count()))
            .into()
    }

    /// The result of a check that could not run, with the findings of this earlier one.
    #[must_use]
    pub fn outdated(&self, why: &str) -> Self {
        let mut result = self.summary();
        result.items.retain(|item| item.kind != Kind::Source);
        for item in result.items.iter_mut().filter(|item| item.verdict == Verdict::Complete) {
            item.verdict = Verdict::Unchecked;
            item.is_temporary = true;
            let detail = if item.detail.is_empty() { "it was complete" } else { &item.detail };
            item.detail = format!("at the last check, {detail}");
        }
        result.items.insert(0, Item::new(Kind::Source, "").unchecked(&Unread::temporary(why)));
        result
    }

    /// Without the items about which there is nothing to say. A failover names all queues.
    #[must_use]
    pub fn summary(&self) -> Self {
        let notable = self.items.iter().filter(|item| {
            item.verdict != Verdict::Complete
                || !item.warnings.is_empty()
                || item.kind == Kind::Queue
        });
        Self { items: notable.cloned().collect(), group_topics: self.group_topics.clone() }
    }

    /// The items of one kind, by the first topic that needs them.
    pub fn by_topic(&self, kind: Kind) -> BTreeMap<&str, &Item> {
        let mut found = BTreeMap::new();
        for item in self.items.iter().filter(|item| item.kind == kind) {
            found.extend(item.topics.first().map(|topic| (topic.as_str(), item)));
        }
        found
    }

    /// The keys of the items that an operator's `pattern` accepts. A `*` accepts nothing that may
    /// pass by itself.
    pub fn acceptable(&self, pattern: &str) -> Vec<String> {
        let patterns = Patterns::of([pattern]);
        let mut keys = Vec::new();
        for item in self.items.iter().filter(|item| item.is_failure() || item.is_accepted) {
            let key = item.key();
            if key == pattern && item.kind != Kind::Source {
                return vec![key];
            }
            if !item.is_temporary && patterns.matches(&key) {
                keys.push(key);
            }
        }
        keys
    }

    /// A warning for each group that would use both clusters once the topics for which `moves`
    /// holds have had their cut-over.
    pub fn divided_groups(&self, moves: &dyn Fn(&str) -> bool) -> Vec<String> {
        let mut warnings = Vec::new();
        for (group, topics) in &self.group_topics {
            let (moving, staying): (Vec<_>, Vec<_>) = topics.iter().partition(|topic| moves(topic));
            if !moving.is_empty() && !staying.is_empty() {
                warnings.push(format!(
                    "group {group} uses {}, but this cut-over leaves out {}. Move the topics of \
                     one group together",
                    short_list(moving, NAMES_SHOWN),
                    short_list(staying, NAMES_SHOWN)
                ));
            }
        }
        warnings
    }
}
