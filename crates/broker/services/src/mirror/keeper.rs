//! Runs the keeper of `gofka-mirror` on one broker of the cluster, and publishes what it finds.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use gofka_mirror::api::SeenTopic;
use gofka_mirror::keeper::{Call, INTERVAL, Keeper, Round};
use gofka_mirror::readiness::{Item, Kind, Readiness};
use gofka_node::log;
use gofka_raft::MetadataImage;
use tokio::time::{sleep, timeout};

use super::clusters::Connections;
use super::run::{KeeperReport, Run, keeper_of};

const SLOW_STEP: Duration = Duration::from_secs(10);
const NOTES_MAX: usize = 200;

pub(super) async fn run(run: Arc<Run>) {
    let mut images = run.options.controller.subscribe();
    let mut requests = run.checks.requests();
    let mut keeper = Keeper::default();
    let mut connections = Connections::new(&run);
    let mut served = 0;
    let mut has_changed = true;
    loop {
        let image = images.borrow_and_update().clone();
        let requested = *requests.borrow_and_update();
        let mut pause = INTERVAL;
        if keeper_of(&image) == Some(run.node()) {
            let rounds = keeper.rounds;
            pause = watched_step(
                &run,
                keeper.step(&mut connections, has_changed || requested > served),
            )
            .await;
            run.waits.lock().clone_from(&keeper.waits);
            if keeper.rounds > rounds {
                publish(&run, &keeper, requested);
            }
        } else {
            keeper = Keeper::default();
            connections = Connections::new(&run);
            *run.kept.lock() = KeeperReport::default();
            run.checks.publish(keeper.readiness(), requested);
        }
        served = requested;
        let before = watched(&run, &image);
        tokio::select! {
            result = images.wait_for(|new| watched(&run, new) != before) => {
                if result.is_err() {
                    return;
                }
            }
            _ = requests.changed() => {}
            () = sleep(pause) => {}
        }
        has_changed = watched(&run, &images.borrow()) != before;
    }
}

/// A request to a frozen source fails only after a long time.
async fn watched_step(run: &Run, mut step: Call<'_, Duration>) -> Duration {
    if let Ok(pause) = timeout(SLOW_STEP, &mut step).await {
        return pause;
    }
    run.checks.outdate(&format!("the check has been running for over {} s", SLOW_STEP.as_secs()));
    step.await
}

/// Changes with each command, with a new keeper, and when a copy is created or deleted.
fn watched(run: &Run, image: &MetadataImage) -> impl PartialEq + use<> {
    let mirror = image.mirrors.get(&run.name).map(|mirror| Arc::as_ptr(mirror).addr());
    (mirror, keeper_of(image), image.mirrored_topics(&run.name).count())
}

fn publish(run: &Run, keeper: &Keeper, requests: u64) {
    let mirror = &run.name;
    let readiness = keeper.readiness();
    log_new_failures(run, &readiness);
    let mut kept = run.kept.lock();
    match (&keeper.problem, &kept.problem) {
        (Some(why), None) => log::warn!(mirror, why, "cannot follow the source; retrying"),
        (None, Some(_)) => log::info!(mirror, "following the source again"),
        _ => {}
    }
    kept.problem.clone_from(&keeper.problem);
    if let Some(round) = &keeper.last {
        let notes: Vec<_> = round.source.notes.iter().take(NOTES_MAX).cloned().collect();
        for note in notes.iter().filter(|note| !kept.notes.contains(note)) {
            log::info!(mirror, note, "the mirror leaves something out");
        }
        kept.notes = notes;
        kept.followed_at.get_or_insert(run.image().offset);
        kept.topics = seen_topics(round);
        note_lags(run, round, keeper.problem.is_none());
    }
    drop(kept);
    run.checks.publish(readiness, requests);
}

fn log_new_failures(run: &Run, readiness: &Readiness) {
    let mut known = BTreeSet::new();
    known.extend(
        run.checks.latest().items.iter().filter(|item| item.prevents_cut_over()).map(Item::key),
    );
    let failures = readiness.items.iter().filter(|item| item.prevents_cut_over());
    for item in failures.filter(|item| !known.contains(&item.key())).take(NOTES_MAX) {
        log::warn!(mirror = run.name, item = item.to_string(), "the mirror is incomplete");
    }
}

fn seen_topics(Round { source, view, .. }: &Round) -> BTreeMap<String, SeenTopic> {
    let mut topics: BTreeMap<String, SeenTopic> = BTreeMap::new();
    for name in view.names(|state| !state.follows()) {
        let ends = source.offsets(&name).map(|all| all.iter().map(|offsets| offsets.end).collect());
        topics.entry(name).or_default().source_ends = ends;
    }
    for (name, group) in source.groups().filter(|(_, group)| group.has_members) {
        for topic in group.positions.keys().filter(|topic| view.copies.contains_key(*topic)) {
            topics.entry(topic.clone()).or_default().active_groups.push(name.clone());
        }
    }
    topics
}

/// A topic that no leader fetches is behind unless the latest round has found all its records.
fn note_lags(run: &Run, round: &Round, is_latest: bool) {
    let items = round.readiness.by_topic(Kind::Topic);
    let mut behind_since = run.behind_since.lock();
    let before = std::mem::take(&mut *behind_since);
    for name in round.view.names(|state| !state.follows() && !state.is_final()) {
        if !is_latest || items.get(name.as_str()).is_some_and(|item| item.delays_cut_over()) {
            let since = before.get(&name).copied().unwrap_or(run.now());
            behind_since.insert(name, since);
        }
    }
}
