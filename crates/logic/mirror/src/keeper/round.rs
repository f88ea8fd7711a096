//! One round of the keeper: reads the source, copies all but its records, and checks the result.

use std::collections::BTreeSet;

use gofka_core::error::ErrorCode;

use super::changes::changes;
use super::clusters::Clusters;
use crate::groups::{QueueStarts, offsets_to_store};
use crate::local_state::{LocalState, View};
use crate::readiness::{self, Readiness};
use crate::source_state::{SourceState, Unread};
use crate::{Change, Command, State};

/// The result of a round.
#[derive(Clone, Debug)]
pub struct Round {
    /// Its notes include the controller's.
    pub source: SourceState,
    pub readiness: Readiness,
    /// The metadata that the check has judged.
    pub view: View,
}

pub(super) async fn run(
    clusters: &mut dyn Clusters,
    queues: &mut QueueStarts,
) -> Result<Round, Unread> {
    if !clusters.view().is_upgraded {
        // The check reports it for as long as this fails.
        drop(clusters.change(Change::Upgrade).await);
    }
    let before = clusters.view();
    let is_stable = before.cut_overs().iter().any(|cut_over| !cut_over.is_forced);
    let mut source = clusters.read_source(is_stable).await?;
    let mut is_applied = true;
    for change in changes(&clusters.view(), &source, clusters.now().wall) {
        match clusters.change(change).await {
            Ok(notes) => source.notes.extend(notes),
            Err(unread) => {
                is_applied &= !unread.is_temporary;
                source.notes.push(unread.why);
            }
        }
    }
    let view = clusters.view();
    let reports = clusters.reports(view.names(|state| !state.is_final())).await;
    let mut local = LocalState { reports, ..LocalState::default() };
    copy_groups(clusters, &view, &source, queues, &mut local).await;
    if view.is_upgraded {
        local.groups = clusters.read_groups(groups_of_copies(&view, &source)).await;
        local.differences = clusters.compare(&source).await?;
    }
    let mut readiness = readiness::check(&view, &source, &local);
    // What a failover of the controller or a command has kept from this round, the next one copies.
    if !is_applied || before.mirror.state != view.mirror.state {
        for item in &mut readiness.items {
            item.is_temporary |= item.is_failure();
        }
    }
    withdraw_acceptances(clusters, &before, &readiness).await;
    Ok(Round { source, readiness, view })
}

fn groups_of_copies(view: &View, source: &SourceState) -> Vec<(String, bool)> {
    let mut groups = Vec::new();
    for (name, group) in source.groups() {
        let mut copies = group.positions.keys().filter_map(|topic| view.copies.get(topic));
        if copies.any(|copy| !copy.state.is_final()) {
            groups.push((name.clone(), group.is_share));
        }
    }
    groups
}

async fn copy_groups(
    clusters: &mut dyn Clusters,
    view: &View,
    source: &SourceState,
    starts: &mut QueueStarts,
    local: &mut LocalState,
) {
    let all = offsets_to_store(view, source, &local.reports);
    let (mut queues, mut groups): (Vec<_>, Vec<_>) =
        all.into_iter().partition(|group| group.is_share);
    if view.is_upgraded {
        let names = queues.iter().map(|queue| (queue.group.clone(), true)).collect();
        let stored = clusters.read_groups(names).await;
        starts.retain(source);
        for group in starts.select(&mut queues, &stored) {
            local.group_errors.insert(group, ErrorCode::NonEmptyGroup);
        }
    } else {
        // Release 0.4.0 stores a queue only once, so that has to be at its cut-over.
        for queue in &mut queues {
            queue
                .offsets
                .retain(|(topic, ..)| matches!(view.copies[topic].state, State::Draining(_)));
        }
    }
    groups.append(&mut queues);
    local.group_errors.extend(clusters.store_groups(groups).await);
}

/// An acceptance ends with its cause, so that it does not hide the next one.
async fn withdraw_acceptances(clusters: &mut dyn Clusters, view: &View, readiness: &Readiness) {
    let is_partial = readiness.items.iter().any(|item| item.is_temporary && !item.is_accepted);
    let mut unused = if is_partial { BTreeSet::new() } else { view.mirror.accepted.clone() };
    for item in readiness.items.iter().filter(|item| item.is_accepted) {
        unused.remove(&item.key());
    }
    if !unused.is_empty() {
        // The next round repeats it after a failure.
        let withdrawal = Command::Withdraw(unused.into_iter().collect());
        drop(clusters.change(Change::Command(withdrawal)).await);
    }
}
