//! Turns a reading of the source into changes of the metadata.

use std::collections::{BTreeMap, BTreeSet};

use gofka_core::config::topic_setting::{CLEANUP_POLICY, RETENTION_BYTES, RETENTION_MS};
use gofka_core::time::TimestampMs;
use gofka_core::topic_name::SCHEMAS;

use crate::groups::{follows_settings, settings_to_follow};
use crate::local_state::View;
use crate::source_state::{Settings, SourceState};
use crate::{Change, SourceTopic};

/// The partitions of one change of the metadata.
const PARTITIONS_AT_ONCE: usize = 2_000;

pub(super) fn changes(view: &View, source: &SourceState, now: TimestampMs) -> Vec<Change> {
    let mut changes = Vec::new();
    let mut names = BTreeSet::new();
    let mut topics = Vec::new();
    let mut partitions = 0;
    for (name, found) in &source.topics {
        let copy = view.copies.get(name);
        // Unreadable schemas must not take this cluster's registry out of service.
        let is_readable = found.as_ref().is_ok_and(|found| found.is_readable);
        if view.has_moved(name) || name == SCHEMAS && !is_readable {
            continue;
        }
        names.insert(name.clone());
        let Ok(found) = found else { continue };
        let settings = match (&found.settings, copy) {
            // The readiness check reports a topic of this cluster that has the name.
            (_, None) if view.topics.contains_key(name) => continue,
            (Ok(settings), _) => settings.clone(),
            (Err(_), Some(copy)) => copy.settings.clone(),
            (Err(_), None) => settings_that_delete_nothing(name),
        };
        let epochs = found.epochs.clone();
        partitions += epochs.len();
        topics.push(SourceTopic { name: name.clone(), id: found.id, epochs, settings });
        if partitions >= PARTITIONS_AT_ONCE {
            changes.push(Change::Follow(std::mem::take(&mut topics), now));
            partitions = 0;
        }
    }
    changes.push(Change::Follow(topics, now));
    if view.is_upgraded {
        changes.insert(0, Change::Reserve(names));
        changes.extend(group_settings(view, source));
    }
    // An empty list may come from a source that has lost its ACLs, or has not loaded them yet.
    if let Ok(Some(acls)) = &source.acls
        && !acls.is_empty
        && view.acls.is_some()
    {
        changes.push(Change::Acls(acls.own.clone()));
    }
    changes.extend(source.quotas.clone().map(Change::Quotas));
    changes
}

/// The log start offset still follows the source's.
fn settings_that_delete_nothing(topic: &str) -> Settings {
    let policy = if topic == SCHEMAS { "compact" } else { "delete" };
    let mut settings = Settings::new();
    settings.insert(CLEANUP_POLICY.name().to_owned(), policy.to_owned());
    settings.insert(RETENTION_MS.name().to_owned(), "-1".to_owned());
    settings.insert(RETENTION_BYTES.name().to_owned(), "-1".to_owned());
    settings
}

fn group_settings(view: &View, source: &SourceState) -> Option<Change> {
    let groups = source.groups.as_ref().ok()?;
    let mut all = BTreeMap::new();
    for (name, copied) in &view.mirror.group_settings {
        // A group that has no offsets on the source any more may have moved.
        let is_in_use = groups.found.get(name).is_some_and(|group| !group.positions.is_empty());
        if groups.settings.contains_key(name) {
            all.insert(name.clone(), copied.clone());
        } else if is_in_use && follows_settings(view, source, name) {
            all.insert(name.clone(), Settings::new());
        }
    }
    for (name, settings) in settings_to_follow(view, source) {
        if let Ok(settings) = settings {
            all.insert(name.clone(), settings.clone());
        }
    }
    Some(Change::GroupSettings(all))
}
