//! The state of a mirror, from the reports of all brokers.

use std::collections::BTreeSet;

use futures_util::future::join_all;
use gofka_core::ids::PartitionIndex;
use gofka_mirror::State;
use gofka_mirror::api::{Status, TopicStatus};
use gofka_mirror::cut_over::Reports;
use gofka_mirror::readiness::{Kind, Readiness, Verdict};
use gofka_node::metrics::{MirrorMetrics, MirrorTopicMetrics};

use super::peers::{self, Ask, Reply};
use super::reports::of_led;
use super::run::{KeeperReport, Run, keeper_of};

const NO_KEEPER: &str = "the broker that follows the source does not respond";

/// Asks the leaders of `topics`, and the keeper.
pub(super) async fn collect(run: &Run, topics: &[String]) -> (Reports, Option<KeeperReport>) {
    let image = run.image();
    let found: Vec<_> = topics.iter().filter_map(|name| image.topic(name)).collect();
    let leaders = found.iter().flat_map(|topic| &topic.partitions).filter_map(|it| it.leader);
    let nodes: BTreeSet<_> = leaders.chain(keeper_of(&image)).collect();
    let asks: Vec<_> = nodes
        .iter()
        .map(|node| peers::call::<Reply>(run, *node, Ask::Report(topics.to_vec())))
        .collect();
    let replies = join_all(asks).await;
    let mut reports: Reports =
        found.iter().map(|it| (it.name.to_string(), vec![None; it.partitions.len()])).collect();
    let mut keeper = None;
    for (node, reply) in nodes.into_iter().zip(replies) {
        let Some(reply) = reply else { continue };
        for (id @ (topic, PartitionIndex(index)), report) in reply.partitions {
            let is_leader = image.partition_by_id(id).is_some_and(|it| it.leader == Some(node));
            let name = image.topic_names.get(&topic).filter(|_| is_leader);
            if let Some(all) = name.and_then(|name| reports.get_mut(name.as_str())) {
                all[index as usize] = Some(report);
            }
        }
        if keeper_of(&image) == Some(node) {
            keeper = Some(reply.keeper);
        }
    }
    (reports, keeper)
}

pub(super) async fn describe(run: &Run) -> Option<Status> {
    let image = run.image();
    let mirror = &image.mirrors.get(&run.name)?.mirror;
    let copies =
        image.mirrored_topics(&run.name).filter(|(_, it)| !matches!(it.state, State::Stopped(_)));
    let names: Vec<_> = copies.map(|(topic, _)| topic.name.to_string()).collect();
    let (mut reports, keeper) = collect(run, &names).await;
    let mut keeper = keeper.unwrap_or_else(|| KeeperReport {
        problem: Some(NO_KEEPER.to_owned()),
        ..KeeperReport::default()
    });
    let readiness = readiness(run, Ask::Summary).await;
    let before_cut_over = readiness.by_topic(Kind::Topic);
    let left_behind = readiness.by_topic(Kind::LeftBehind);
    let mut topics = Vec::new();
    for (topic, copy) in image.mirrored_topics(&run.name) {
        let name = topic.name.as_str();
        let seen = keeper.topics.remove(name).unwrap_or_default();
        let mut status = TopicStatus::without_reports(name.to_owned(), copy.state.clone(), seen);
        if let Some(partitions) = reports.remove(name) {
            status.partitions = partitions;
        }
        let item = if copy.state.is_final() { &left_behind } else { &before_cut_over }.get(name);
        status.missing = match (&copy.state, item) {
            (State::Failed(failure), _) => Some(failure.with_advice(&run.name, name)),
            (_, Some(item)) if item.verdict == Verdict::Missing && !item.is_accepted => {
                Some(item.detail.clone())
            }
            _ => None,
        };
        topics.push(status);
    }
    Some(Status {
        name: run.name.clone(),
        source: mirror.definition.source.servers.clone(),
        state: mirror.state,
        patterns: mirror.definition.topics.clone(),
        topics,
        // Its topics may be newer than this image.
        has_followed: keeper.followed_at.is_some_and(|offset| offset <= image.offset),
        problem: keeper.problem,
        notes: keeper.notes,
        readiness,
        pending: mirror.pending.clone(),
        cancelled: mirror.cancelled.clone(),
    })
}

/// Sends the keeper [`Ask::Summary`] or [`Ask::Check`].
pub(super) async fn readiness(run: &Run, ask: Ask) -> Readiness {
    let image = run.image();
    if !image.has_checked_mirrors() {
        return Readiness::before_upgrade();
    }
    let Some(keeper) = keeper_of(&image) else { return Readiness::unchecked(NO_KEEPER) };
    peers::call(run, keeper, ask).await.unwrap_or_else(|| Readiness::unchecked(NO_KEEPER))
}

/// The leaders report the lag of the partitions that they fetch, and the keeper reports the rest.
pub(super) fn metrics(run: &Run) -> MirrorMetrics {
    let image = run.image();
    let is_keeper = keeper_of(&image) == Some(run.node());
    let readiness = run.checks.latest();
    let before_cut_over = readiness.by_topic(Kind::Topic);
    let left_behind = readiness.by_topic(Kind::LeftBehind);
    let mut topics = Vec::new();
    for (topic, copy) in image.mirrored_topics(&run.name) {
        let name = topic.name.as_str();
        let mut metrics = MirrorTopicMetrics::new(topic.name.clone());
        metrics.state = is_keeper.then(|| copy.state.name());
        if copy.state.follows() {
            for (_, report) in of_led(run, &[name.to_owned()]) {
                let behind = report.source_end.map_or(0, |end| end.0 - report.high_watermark.0);
                let (records, ms) = metrics.lag.get_or_insert_default();
                (*records, *ms) = (records.saturating_add(behind.max(0)), report.lag_ms.max(*ms));
                metrics.missed += report.missed;
            }
        } else if copy.state.is_final() {
            metrics.left_behind = left_behind
                .get(name)
                .and_then(|item| if item.is_accepted { Some(0) } else { item.records });
        } else if is_keeper {
            let records = before_cut_over.get(name).and_then(|item| item.records).unwrap_or(0);
            let since = run.behind_since.lock().get(name).copied();
            metrics.lag = Some((records, since.map_or(0, |since| run.now().0.abs_diff(since.0))));
        }
        topics.push(metrics);
    }
    let items = if is_keeper { readiness.counts() } else { Vec::new() };
    MirrorMetrics { name: run.name.as_str().into(), topics, items }
}
