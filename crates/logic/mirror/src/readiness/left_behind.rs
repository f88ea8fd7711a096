//! Judges what the source has of the topics that have had their cut-over. Schemas are compared by
//! their IDs instead.

use std::ops::Range;

use gofka_core::ids::Offset;
use gofka_core::topic_name::SCHEMAS;
use gofka_core::user_messages::short_list;

use super::item::{Item, Kind};
use crate::State;
use crate::local_state::{AbortedTransaction, LocalState, View};
use crate::source_state::{FoundTopic, SourceState};

const PARTITIONS_SHOWN: usize = 10;

pub(super) fn judge(view: &View, source: &SourceState, local: &LocalState, items: &mut Vec<Item>) {
    for (name, copy) in view.copies.iter().filter(|(name, _)| *name != SCHEMAS) {
        let State::Stopped(ends) = &copy.state else { continue };
        let item = Item::for_topic(Kind::LeftBehind, name, name);
        items.push(match source.topics.get(name) {
            None => Item { records: Some(0), ..item }.complete("the source has deleted the topic"),
            Some(Err(unread) | Ok(FoundTopic { offsets: Err(unread), .. })) => {
                item.unchecked(unread)
            }
            Some(Ok(FoundTopic { id, offsets: Ok(offsets), .. })) => {
                let has_shrunk = offsets.iter().zip(ends).any(|(theirs, end)| theirs.end < *end);
                if copy.is_replaced_by(*id).unwrap_or(has_shrunk) {
                    created_again(item, offsets)
                } else {
                    let aborted = local.differences.aborted.get(name);
                    past_the_end(item, offsets, ends, aborted.map_or(&[], Vec::as_slice))
                }
            }
        });
    }
}

/// The count is part of the name, so an operator who accepts it still learns of later records.
fn counted(item: Item, records: i64, detail: String) -> Item {
    let item = Item { records: Some(records), ..item };
    if records == 0 {
        return item.complete("the source has no record past the cut-over");
    }
    Item { name: format!("{}/{records}", item.name), ..item }.missing(detail)
}

fn created_again(item: Item, offsets: &[Range<Offset>]) -> Item {
    let records = offsets.iter().map(|offsets| offsets.end.0).fold(0, i64::saturating_add);
    let detail = format!(
        "the source has a new topic of that name with {records} records, which are not copied. \
         Point its producers at this cluster"
    );
    if records == 0 {
        return counted(item, 0, detail).with_warning("the source has a new topic of that name");
    }
    counted(item, records, detail)
}

fn past_the_end(
    item: Item,
    offsets: &[Range<Offset>],
    ends: &[Offset],
    aborted: &[AbortedTransaction],
) -> Item {
    let mut records = 0_i64;
    let mut places = Vec::new();
    for (index, offsets) in (0..).zip(offsets) {
        let end = ends.get(index as usize).copied().unwrap_or(Offset::ZERO);
        // Each of those transactions has ended with a marker, which is no record.
        let markers = aborted.iter().filter(|aborted| aborted.partition == index).count();
        let count = offsets.end.0 - end.0 - markers as i64;
        if count > 0 {
            records = records.saturating_add(count);
            places.push(format!("partition {index} from offset {end}"));
        }
    }
    let mut findings = Vec::new();
    if records > 0 {
        findings.push(format!(
            "the source has {records} records past the cut-over, which are not copied ({}). Point \
             its producers at this cluster",
            short_list(places, PARTITIONS_SHOWN)
        ));
    }
    let mut lost = 0_i64;
    let mut places = Vec::new();
    for transaction in aborted.iter().filter(|aborted| aborted.is_committed_at_source) {
        let AbortedTransaction { partition, producer, offsets, .. } = transaction;
        lost = lost.saturating_add(offsets.end.0 - offsets.start.0);
        places.push(format!(
            "producer {producer} in partition {partition} from offset {}",
            offsets.start
        ));
    }
    if lost > 0 {
        findings.push(format!(
            "the source has committed up to {lost} records in transactions that the cut-over has \
             aborted here ({})",
            short_list(places, PARTITIONS_SHOWN)
        ));
    }
    counted(item, records.saturating_add(lost), findings.join("; "))
}
