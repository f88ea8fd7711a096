//! Judges the source's consumer groups and queues, topic by topic, and their settings.

use std::collections::{BTreeMap, BTreeSet};

use gofka_core::config::group_setting::{
    ERRORS_DEADLETTERQUEUE_TOPIC_NAME, SHARE_AUTO_OFFSET_RESET,
};
use gofka_core::error::ErrorCode;
use gofka_core::ids::Offset;
use gofka_core::user_messages::short_list;

use super::item::{Item, Kind};
use crate::advice::shell_word;
use crate::groups::{copied_end, settings_to_follow};
use crate::local_state::{LocalState, View};
use crate::source_state::{Position, Settings, SourceGroup, SourceState, Unread};
use crate::{Patterns, State};

const SHOWN: usize = 10;

pub(super) fn judge(view: &View, source: &SourceState, local: &LocalState, items: &mut Vec<Item>) {
    let groups = match &source.groups {
        Ok(groups) => groups,
        Err(unread) => return items.push(Item::new(Kind::Groups, "").unchecked(unread)),
    };
    for pattern in &groups.hidden {
        let why = "the user lacks Describe permission on the cluster or on groups that match, so \
                   their offsets may be missing. Grant it, or name the groups with --groups";
        items.push(Item::new(Kind::Groups, pattern).unchecked(&Unread::permanent(why)));
    }
    for pattern in &view.mirror.definition.groups.include {
        let one = Patterns::of([pattern]);
        let mut names = groups.found.keys().chain(groups.settings.keys()).chain(&groups.hidden);
        // The operator may have deleted a group on the source that has moved.
        let has_moved =
            !pattern.contains('*') && view.copies.values().any(|copy| copy.state.is_final());
        if pattern != "*" && !has_moved && !names.any(|name| one.matches(name)) {
            items.push(Item::new(Kind::Groups, pattern).missing(
                "no group of the source matches. A pattern is a name in which * stands for any \
                 text, not a regular expression",
            ));
        }
    }
    for (name, group) in &groups.found {
        for (topic, positions) in &group.positions {
            // Without a copy, the topic's own item says that all of it is missing.
            let state = view.copies.get(topic).map(|copy| &copy.state);
            let is_copied = state.is_some_and(|state| state.follows() || *state == State::Paused);
            if source.topic(topic).is_some() && (is_copied || !view.exists) {
                let subject = Subject { view, source, local, name, group, topic, positions };
                items.push(subject.judge());
                items.extend(subject.unknown_starts());
            }
        }
    }
    for (name, settings) in settings_to_follow(view, source) {
        if groups.hidden.contains(name) {
            continue;
        }
        let mut item = Item::new(Kind::GroupSettings, name);
        let positions = groups.found.get(name).into_iter().flat_map(|group| group.positions.keys());
        item.topics.extend(positions.cloned());
        items.push(match settings {
            Ok(settings) => judge_settings(view, source, item, settings),
            Err(unread) => item.unchecked(unread),
        });
    }
}

/// One topic of one group.
struct Subject<'a> {
    view: &'a View,
    source: &'a SourceState,
    local: &'a LocalState,
    name: &'a str,
    group: &'a SourceGroup,
    topic: &'a str,
    positions: &'a BTreeMap<i32, Position>,
}

impl Subject<'_> {
    fn judge(&self) -> Item {
        let Self { name, topic, group, .. } = *self;
        let kind = if group.is_share { Kind::Queue } else { Kind::Group };
        let mut item = Item::for_topic(kind, &format!("{name}/{topic}"), topic);
        if !self.view.exists {
            return item.behind("the mirror will copy its offsets");
        }
        item.warnings.extend(self.repeated_jobs());
        let Some(stored) = self.local.groups.get(name) else {
            return item.unchecked(&Unread::temporary("its coordinator here is not available"));
        };
        let follows = self.view.follows(topic, self.source);
        let mut is_behind = false;
        let mut places = Vec::new();
        for (index, position) in self.positions {
            let here = stored.get(topic).and_then(|offsets| offsets.get(index)).copied();
            places.extend(
                here.filter(|offset| *offset != Offset::NONE)
                    .map(|offset| format!("partition {index} at offset {offset}")),
            );
            // A consumer would be reset from an offset past the end.
            let wanted = self.source_end(*index).unwrap_or(position.offset).min(position.offset);
            if here.is_some_and(|here| {
                here == wanted || [here, Offset::NONE].contains(&position.offset)
            }) {
                continue;
            }
            let sent = copied_end(&self.local.reports, topic, *index);
            let sent = sent.map(|end| end.min(position.offset));
            let is_refused = follows && sent.is_some() && sent != here;
            match self.local.group_errors.get(name).filter(|_| is_refused) {
                Some(ErrorCode::NonEmptyGroup | ErrorCode::GroupIdNotFound) => {
                    return item.missing(self.conflict(*index, here, position.offset));
                }
                Some(code) => {
                    let why = format!("its offsets cannot be stored here ({})", code.name());
                    return item.unchecked(&Unread::temporary(why));
                }
                None => {}
            }
            is_behind = true;
        }
        let place = if places.is_empty() {
            "it has no offsets here yet".to_owned()
        } else {
            format!("it continues here in {}", short_list(places, SHOWN))
        };
        if group.unstable.contains(topic) {
            item.behind("the source withholds an offset, as it does until a transaction commits it")
        } else if is_behind {
            item.behind(place)
        } else {
            item.complete(place)
        }
    }

    /// Kafka keeps the start offset of a partition only in memory until a job is acknowledged.
    fn unknown_starts(&self) -> Option<Item> {
        let Self { name, topic, .. } = *self;
        let settings = self.view.group_settings.get(name);
        let reset = settings.and_then(|settings| settings.get(SHARE_AUTO_OFFSET_RESET.name()));
        let mut unknown = Vec::new();
        for (index, offsets) in (0..).zip(self.source.offsets(topic)?) {
            let position = self.positions.get(&index).filter(|_| !offsets.is_empty());
            if position.is_some_and(|position| position.offset == Offset::NONE) {
                unknown.push(index);
            }
        }
        if unknown.is_empty() || reset.is_some_and(|reset| reset == "earliest") {
            return None;
        }
        let why = format!(
            "the source reports no start offset for these partitions, so share.auto.offset.reset \
             applies here, and skips any jobs that wait in them: {}",
            short_list(unknown, SHOWN)
        );
        let item = Item::for_topic(Kind::Queue, &format!("{name}/{topic}/start"), topic);
        Some(item.unchecked(&Unread::permanent(why)))
    }

    fn source_end(&self, index: i32) -> Option<Offset> {
        Some(self.source.offsets(self.topic)?.get(index as usize)?.end)
    }

    fn conflict(&self, index: i32, here: Option<Offset>, there: Offset) -> String {
        let Self { name, topic, .. } = *self;
        let Some(here) = here else {
            return format!(
                "its offsets are not copied, because it has members that consume {topic} on this \
                 cluster, or is another type of group here"
            );
        };
        let separator = if name.starts_with('-') { "-- " } else { "" };
        format!(
            "it has consumed {topic} on this cluster, so its offsets are not copied: partition \
             {index} is at {here} here and at {there} on the source. To take the source's, stop \
             its members here, and run on this cluster: gofka group delete-offsets --topic={} \
             {separator}{}",
            shell_word(topic),
            shell_word(name)
        )
    }

    /// A source reveals only the start offset of a queue, and not which later jobs are finished.
    fn repeated_jobs(&self) -> Option<String> {
        let mut places = Vec::new();
        for (index, position) in self.positions.iter().filter(|_| self.group.is_share) {
            let Some(end) = self.source_end(*index) else { continue };
            let jobs = end.0 - position.offset.0;
            let finished = jobs.saturating_sub(position.unfinished.unwrap_or(0));
            if finished > 0 && position.offset != Offset::NONE {
                places.push(format!(
                    "up to {finished} of offsets {} to {} in partition {index}",
                    position.offset,
                    end.plus(-1)
                ));
            }
        }
        (!places.is_empty()).then(|| {
            format!(
                "jobs that are finished on the source may run again here: {}",
                short_list(places, SHOWN)
            )
        })
    }
}

fn judge_settings(view: &View, source: &SourceState, mut item: Item, settings: &Settings) -> Item {
    if let Some(topic) = dead_letter_topic(settings)
        && !item.topics.is_empty()
        && !view.topics.contains_key(topic)
        && !source.topics.contains_key(topic)
    {
        item = item.with_warning(format!("its dead-letter topic {topic} does not exist here"));
    }
    let here = view.group_settings.get(&item.name);
    let mut different = Vec::new();
    for (name, value) in settings {
        if here.and_then(|here| here.get(name)) != Some(value) {
            different.push(format!("{name}={value}"));
        }
    }
    if different.is_empty() {
        item
    } else if view.exists && view.mirror.follows() {
        item.missing(format!(
            "this cluster refuses these values, or its operator has chosen others: {}",
            different.join(", ")
        ))
    } else {
        item.behind(format!("these are not copied yet: {}", different.join(", ")))
    }
}

fn dead_letter_topic(settings: &Settings) -> Option<&String> {
    settings.get(ERRORS_DEADLETTERQUEUE_TOPIC_NAME.name()).filter(|topic| !topic.is_empty())
}

pub(super) fn topics_by_group(view: &View, source: &SourceState) -> BTreeMap<String, Vec<String>> {
    let mut found = BTreeMap::new();
    let Ok(groups) = &source.groups else { return found };
    for (name, group) in &groups.found {
        let mut topics = BTreeSet::new();
        topics.extend(group.positions.keys());
        if let Some(Ok(settings)) = groups.settings.get(name) {
            topics.extend(dead_letter_topic(settings));
        }
        topics.retain(|topic| !view.has_moved(topic));
        if topics.len() > 1 {
            found.insert(name.clone(), topics.into_iter().cloned().collect());
        }
    }
    found
}
