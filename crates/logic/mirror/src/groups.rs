//! Decides which offsets and settings of the source's groups are stored here.

use std::collections::{BTreeMap, BTreeSet};

use gofka_core::ids::Offset;
use serde::{Deserialize, Serialize};

use crate::cut_over::Reports;
use crate::local_state::{Groups, View};
use crate::source_state::{Settings, SourceState, Unread};

/// The offsets to store for one group. Brokers exchange it in the postcard format.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct GroupOffsets {
    pub group: String,
    pub is_share: bool,
    /// Topic, partition, offset and metadata.
    pub offsets: Vec<(String, i32, Offset, String)>,
    /// For a share group: the topics whose state here these offsets may replace.
    pub replaces: BTreeSet<String>,
}

pub(crate) fn copied_end(reports: &Reports, topic: &str, index: i32) -> Option<Offset> {
    Some(reports.get(topic)?.get(index as usize)?.as_ref()?.high_watermark)
}

/// The source's offsets for the running copies. A consumer whose offset is past the end of the copy
/// would be reset, so they are limited to that end.
pub(crate) fn offsets_to_store(
    view: &View,
    source: &SourceState,
    reports: &Reports,
) -> Vec<GroupOffsets> {
    let mut all = Vec::new();
    for (name, group) in source.groups() {
        let mut offsets = Vec::new();
        for (topic, positions) in &group.positions {
            if !view.follows(topic, source) {
                continue;
            }
            for (index, position) in positions {
                let Some(end) = copied_end(reports, topic, *index) else { continue };
                let metadata = position.metadata.clone();
                offsets.push((topic.clone(), *index, position.offset.min(end), metadata));
            }
        }
        if !offsets.is_empty() {
            let is_share = group.is_share;
            all.push(GroupOffsets {
                group: name.clone(),
                is_share,
                offsets,
                replaces: BTreeSet::new(),
            });
        }
    }
    all
}

/// The highest start offset that the source's queues have had since they were last in step with
/// this cluster, by group, topic and partition.
///
/// The state of a queue does not say who wrote it. A start offset above this one is therefore the
/// work of this cluster's own workers, and is never moved back.
#[derive(Debug, Default)]
pub(crate) struct QueueStarts(BTreeMap<(String, String, i32), Offset>);

impl QueueStarts {
    /// Removes from `queues` what is `stored` already, or must not be replaced. Returns the groups
    /// that are ahead of the source.
    pub(crate) fn select(
        &mut self,
        queues: &mut Vec<GroupOffsets>,
        stored: &Groups,
    ) -> Vec<String> {
        let mut ahead = Vec::new();
        for GroupOffsets { group, offsets, replaces, .. } in queues.iter_mut() {
            offsets.retain(|(topic, index, offset, _)| {
                let Some(stored) = stored.get(group) else { return false };
                let here = stored.get(topic).and_then(|starts| starts.get(index)).copied();
                // A source also reports that while its coordinator fails.
                if *offset == Offset::NONE && here.is_some() {
                    return false;
                }
                let highest = self.0.entry((group.clone(), topic.clone(), *index)).or_default();
                if here == Some(*offset) {
                    *highest = *offset;
                    return false;
                }
                *highest = (*highest).max(*offset);
                if here > Some(*highest) {
                    ahead.push(group.clone());
                    return false;
                }
                replaces.insert(topic.clone());
                true
            });
        }
        queues.retain(|queue| !queue.offsets.is_empty());
        ahead
    }

    /// Forgets the groups that the source has deleted.
    pub(crate) fn retain(&mut self, source: &SourceState) {
        if let Ok(groups) = &source.groups {
            self.0.retain(|(group, ..), _| groups.found.contains_key(group));
        }
    }
}

/// Whether a group's settings still follow the source: it uses a topic that is about to move, or
/// has not used any topic yet.
pub(crate) fn follows_settings(view: &View, source: &SourceState, group: &str) -> bool {
    let found = source.groups.as_ref().ok().and_then(|groups| groups.found.get(group));
    let Some(found) = found.filter(|found| !found.positions.is_empty()) else { return true };
    found.positions.keys().any(|topic| source.topics.contains_key(topic) && !view.has_moved(topic))
}

pub(crate) fn settings_to_follow<'a>(
    view: &'a View,
    source: &'a SourceState,
) -> impl Iterator<Item = (&'a String, &'a Result<Settings, Unread>)> {
    let all = source.groups.iter().flat_map(|groups| &groups.settings);
    all.filter(|(group, _)| follows_settings(view, source, group))
}
