//! Judges the source's topics that have had no cut-over.

use std::ops::Range;

use gofka_core::ids::Offset;
use gofka_core::topic_name::SCHEMAS;

use super::item::{Item, Kind};
use crate::local_state::{LocalState, View};
use crate::report::PartitionReport;
use crate::source_state::{FoundTopic, SourceState, Unread};
use crate::{Failure, MirrorState, Patterns, State};

pub(super) fn judge(view: &View, source: &SourceState, local: &LocalState, items: &mut Vec<Item>) {
    for (name, found) in &source.topics {
        let has_copy = view.copies.contains_key(name);
        if view.has_moved(name) || name == SCHEMAS && !has_copy {
            continue;
        }
        items.push(records(view, local, name, found));
        let Ok(found) = found else { continue };
        if has_copy || !view.exists {
            items.extend(history(local, name));
            items.extend(settings(view, name, found));
            for open in &found.transactions {
                let key = format!("{}/{name}-{}", open.name, open.partition);
                items.push(Item::for_topic(Kind::Transaction, &key, name).behind(format!(
                    "it is open on the source from offset {}. A cut-over waits until it ends, and \
                     a forced one aborts it here",
                    open.first_offset
                )));
            }
        }
    }
    for (name, copy) in &view.copies {
        if copy.state.is_final() || source.topics.contains_key(name) {
            continue;
        }
        let item = Item::for_topic(Kind::Topic, name, name);
        items.push(match &copy.state {
            State::Failed(failure) => item.missing(failure.with_advice(&view.name, name)),
            _ => item.with_warning("the source has deleted it, and the copy keeps its records"),
        });
    }
}

pub(super) fn judge_patterns(view: &View, source: &SourceState, items: &mut Vec<Item>) {
    for pattern in &source.hidden_topics {
        let why = "the user lacks Describe permission on the cluster or on names that match, so \
                   the source may have topics that the mirror cannot see";
        let item = Item::for_topic(Kind::Topics, pattern, pattern);
        items.push(item.unchecked(&Unread::permanent(why)));
    }
    for pattern in &view.mirror.definition.topics.include {
        let one = Patterns::of([pattern]);
        let is_used = pattern == "*"
            || source.topics.contains_key(pattern)
            || source.hidden_topics.contains(pattern)
            || source.topics.keys().chain(view.copies.keys()).any(|name| one.matches(name));
        if !is_used {
            items.push(Item::for_topic(Kind::Topics, pattern, pattern).missing(
                "no topic of the source matches. A pattern is a name in which * stands for any \
                 text, not a regular expression",
            ));
        }
    }
}

pub(super) fn records(
    view: &View,
    local: &LocalState,
    name: &str,
    found: &Result<FoundTopic, Unread>,
) -> Item {
    let mut item = Item::for_topic(Kind::Topic, name, name);
    let copy = view.copies.get(name);
    let reports = local.reports.get(name).map_or(&[][..], Vec::as_slice);
    if let Ok(FoundTopic { offsets: Ok(offsets), .. }) = found {
        item.records = Some(lag(offsets, reports));
    }
    if let Some(State::Failed(failure)) = copy.map(|copy| &copy.state) {
        return item.missing(failure.with_advice(&view.name, name));
    }
    let found = match found {
        Ok(found) => found,
        Err(unread) => return item.unchecked(unread),
    };
    if !found.is_readable {
        return item.missing(format!("the user lacks Read permission on {name} at the source"));
    }
    let Some(copy) = copy else { return without_copy(view, item) };
    if copy.is_replaced_by(found.id) == Some(true) {
        return item.missing(Failure::Replaced.with_advice(&view.name, name));
    }
    if let Err(unread) = &found.offsets {
        return item.unchecked(unread);
    }
    for (index, report) in reports.iter().enumerate() {
        let why = match report {
            None => format!("partition {index} has no leader here"),
            Some(PartitionReport { problem: Some(why), .. }) => format!("partition {index}: {why}"),
            Some(_) => continue,
        };
        return item.unchecked(&Unread::temporary(why));
    }
    let missed: i64 = reports.iter().flatten().map(|report| report.missed).sum();
    if missed > 0 {
        item =
            item.with_warning(format!("the source has deleted {missed} records before their copy"));
    }
    let pause = if copy.state == State::Paused { ", and the copy is paused" } else { "" };
    match item.records {
        Some(lag @ 1..) => item.behind(format!("{lag} records are not copied yet{pause}")),
        _ if reports.len() < found.epochs.len() => {
            item.behind(format!("the source has more partitions{pause}"))
        }
        _ => item,
    }
}

fn lag(source: &[Range<Offset>], reports: &[Option<PartitionReport>]) -> i64 {
    let mut lag = 0_i64;
    for (index, offsets) in source.iter().enumerate() {
        let report = reports.get(index).and_then(Option::as_ref);
        let copied = report.map_or(Offset::ZERO, |report| report.high_watermark);
        lag = lag.saturating_add((offsets.end.0 - copied.max(offsets.start).0).max(0));
    }
    lag
}

fn without_copy(view: &View, item: Item) -> Item {
    let mirror = &view.name;
    if view.topics.contains_key(&item.name) {
        return item.missing(
            "it is not copied, because this cluster has a topic of that name. Delete the topic \
             here if its records are not needed, or accept this item",
        );
    }
    match view.mirror.state {
        _ if !view.exists => item.behind("the mirror will copy it"),
        MirrorState::Paused => Item { is_temporary: true, ..item }.missing(format!(
            "a paused mirror creates no topic. Continue with: gofka mirror resume {mirror}"
        )),
        MirrorState::Stopped => {
            item.missing("the mirror has stopped without it. Copy it with a new mirror")
        }
        _ => item.missing(format!(
            "its copy could not be created. For the reason, run: gofka mirror describe {mirror}"
        )),
    }
}

fn history(local: &LocalState, name: &str) -> Option<Item> {
    let item = Item::for_topic(Kind::History, name, name);
    Some(match local.differences.deleted.get(name)? {
        Ok((partition, Range { start, end })) => item.missing(format!(
            "offsets {start} to {} of partition {partition} were deleted here, and the source \
             still has them. To copy the topic again, delete it on this cluster",
            end.plus(-1)
        )),
        Err(unread) => item.unchecked(unread),
    })
}

fn settings(view: &View, name: &str, found: &FoundTopic) -> Option<Item> {
    let item = Item::for_topic(Kind::TopicSettings, name, name);
    let settings = match &found.settings {
        Ok(settings) => settings,
        Err(unread) => {
            let why = format!("{unread}. A new copy therefore gets no retention and no compaction");
            return Some(item.unchecked(&Unread { why, is_temporary: unread.is_temporary }));
        }
    };
    let copy = view.copies.get(name).filter(|copy| copy.settings != *settings)?;
    if !copy.state.follows() {
        return None;
    }
    Some(item.missing(format!(
        "the source's changes could not be applied. For the reason, run: gofka mirror describe {}",
        view.name
    )))
}
