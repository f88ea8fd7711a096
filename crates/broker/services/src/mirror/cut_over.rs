//! The steps of cut-overs that must not wait for the source, on the keeper: forced cut-overs,
//! deadlines, and the last step. `gofka_mirror::cut_over` lists all steps.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use gofka_mirror::cut_over::copied_ends;
use gofka_mirror::local_state::View;
use gofka_mirror::readiness::Kind;
use gofka_mirror::{Change, Command, CutOver, State};
use gofka_node::log;
use gofka_raft::MetadataImage;
use tokio::time::{sleep, timeout};

use super::run::{Run, keeper_of};
use super::status;

const SEAL_POLL: Duration = Duration::from_millis(10);
const POLL: Duration = Duration::from_millis(100);
/// How long a forced cut-over tries to copy the groups.
const FORCED_GROUPS_TIMEOUT: Duration = Duration::from_secs(3);

/// Each step is repeated until the metadata shows its result.
pub(super) async fn run(run: Arc<Run>) {
    let mut images = run.options.controller.subscribe();
    let mut cancelled = run.view().mirror.cancelled.clone();
    let mut forced = BTreeSet::new();
    loop {
        let image = images.borrow_and_update().clone();
        let view = if keeper_of(&image) == Some(run.node()) { run.view() } else { View::default() };
        if view.exists && view.mirror.cancelled != cancelled {
            cancelled.clone_from(&view.mirror.cancelled);
            if let Some(why) = &cancelled {
                log::warn!(mirror = run.name, why, "a cut-over was cancelled");
            }
        }
        cancel_expired(&run, &view).await;
        let cut_overs = view.cut_overs();
        forced.retain(|cut_over| cut_overs.contains(cut_over));
        for cut_over in cut_overs.iter().copied() {
            if cut_over.is_forced {
                force(&run, cut_over, forced.insert(cut_over)).await;
            }
        }
        let mut sealing = view.names(|state| matches!(state, State::Sealing(_)));
        sealing.retain(|name| image.topic_by_id(view.copies[name].id).is_some());
        let has_changed = |new: &Arc<MetadataImage>| {
            !Arc::ptr_eq(&new.mirrors, &image.mirrors) || keeper_of(new) != keeper_of(&image)
        };
        if !sealing.is_empty() {
            open(&run, &sealing).await;
            sleep(SEAL_POLL).await;
            continue;
        }
        let limit = if cut_overs.is_empty() { Duration::MAX } else { POLL };
        if timeout(limit, images.wait_for(has_changed)).await.is_ok_and(|result| result.is_err()) {
            return;
        }
    }
}

async fn cancel_expired(run: &Run, view: &View) {
    for pending in &view.mirror.pending {
        let wait = run.waits.lock().get(&pending.cut_over).cloned();
        if let Some(why) = pending.expiry(run.now(), wait.as_deref()) {
            let cancellation = Command::Cancel { id: pending.cut_over.id, why };
            drop(run.change(Change::Command(cancellation)).await);
        }
    }
}

async fn force(run: &Run, cut_over: CutOver, is_first_attempt: bool) {
    let topics = run.view().names(|state| *state == State::Draining(cut_over));
    if is_first_attempt && !topics.is_empty() {
        let readiness = timeout(FORCED_GROUPS_TIMEOUT, run.checks.fresh()).await.ok().flatten();
        if readiness
            .is_none_or(|readiness| readiness.items.iter().any(|item| item.kind == Kind::Source))
        {
            log::warn!(mirror = run.name, "a forced cut-over keeps the groups of the last copy");
        }
    }
    if let Ok(ends) = copied_ends(&status::collect(run, &topics).await.0) {
        drop(run.change(Change::Seal(cut_over, ends)).await);
    }
}

/// Lets those of the `sealing` topics accept writes whose seals are committed.
async fn open(run: &Run, sealing: &[String]) {
    let (mut reports, _) = status::collect(run, sealing).await;
    reports.retain(|_, all| all.iter().all(|it| it.as_ref().is_some_and(|it| it.is_sealed)));
    let ends = copied_ends(&reports).expect("each partition has a report");
    let sealed: Vec<_> = reports.into_keys().collect();
    if !sealed.is_empty() && run.change(Change::Open(ends)).await.is_ok() {
        for topic in sealed {
            log::info!(mirror = run.name, topic, "the cut-over has finished; accepting writes");
        }
    }
}
