//! Judges the source's schemas. Any topic may have records with their IDs.

use gofka_core::topic_name::SCHEMAS;
use gofka_core::user_messages::short_list;

use super::item::{Item, Kind, Verdict};
use super::topics;
use crate::State;
use crate::local_state::{LocalState, View};
use crate::source_state::SourceState;

const IDS_SHOWN: usize = 10;

pub(super) fn judge(view: &View, source: &SourceState, local: &LocalState) -> Option<Item> {
    if !view.mirror.definition.copies_schemas {
        return None;
    }
    let item = Item::new(Kind::Schemas, "");
    let Some(found) = source.topics.get(SCHEMAS) else {
        return Some(item.complete(
            "the source has no topic _schemas. If its registry stores them elsewhere, use gofka \
             schema import",
        ));
    };
    Some(match &local.differences.schemas {
        Some(Err(unread)) => item.unchecked(unread),
        Some(Ok(difference)) if !difference.conflicting.is_empty() => item.missing(format!(
            "these IDs of the source mean other schemas in this cluster's registry: {}. Consumers \
             of the copies must keep using the source's registry",
            short_list(&difference.conflicting, IDS_SHOWN)
        )),
        Some(Ok(difference)) if !difference.missing.is_empty() => item.missing(format!(
            "this cluster's registry does not follow the source's, and lacks these IDs: {}. \
             Copy them with gofka schema import",
            short_list(&difference.missing, IDS_SHOWN)
        )),
        Some(Ok(_)) => item,
        None if view.has_moved(SCHEMAS) && !view.has_other_schemas() => {
            item.missing("this cluster's topic _schemas was deleted after its cut-over")
        }
        None => {
            let Item { verdict, detail, is_temporary, .. } =
                topics::records(view, local, SCHEMAS, found);
            let is_paused =
                view.copies.get(SCHEMAS).is_some_and(|copy| copy.state == State::Paused);
            if is_paused && verdict == Verdict::Behind {
                return Some(item.behind(format!(
                    "{detail}. Continue with: gofka mirror resume {} --topics {SCHEMAS}",
                    view.name
                )));
            }
            Item { verdict, detail, is_temporary, ..item }
        }
    })
}
