//! The state of a mirror, from the reports of all brokers.

use std::collections::BTreeSet;

use futures_util::future::join_all;
use gofka_core::ids::PartitionIndex;
use gofka_mirror::State;
use gofka_mirror::api::{Status, TopicStatus};
use gofka_mirror::cut_over::Reports;
use gofka_node::metrics::{MirrorMetrics, MirrorTopicMetrics};

use super::keeper::NOTES_MAX;
use super::peers::{self, Ask};
use super::reports::of_led;
use super::run::{KeeperReport, Run, keeper_of};

/// Asks the leaders of `topics`, and the keeper.
pub(super) async fn collect(run: &Run, topics: &[String]) -> (Reports, Option<KeeperReport>) {
    let image = run.image();
    let found: Vec<_> = topics.iter().filter_map(|name| image.topic(name)).collect();
    let leaders = found.iter().flat_map(|topic| &topic.partitions).filter_map(|it| it.leader);
    let nodes: BTreeSet<_> = leaders.chain(keeper_of(&image)).collect();
    let asks: Vec<_> =
        nodes.iter().map(|node| peers::ask(run, *node, Ask::Report(topics.to_vec()))).collect();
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
        problem: Some("the broker that follows the source does not respond".to_owned()),
        ..KeeperReport::default()
    });
    let topics = image.mirrored_topics(&run.name).map(|(topic, it)| {
        let name = topic.name.to_string();
        let (state, seen) = (it.state.clone(), keeper.topics.remove(&name).unwrap_or_default());
        match reports.remove(&name) {
            Some(partitions) => TopicStatus { name, state, partitions, seen },
            None => TopicStatus::without_reports(name, state, seen),
        }
    });
    let topics: Vec<_> = topics.collect();
    keeper.notes.extend(left_out_groups(&topics));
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
    })
}

/// A note for each group whose offsets are not copied.
fn left_out_groups(topics: &[TopicStatus]) -> impl Iterator<Item = String> {
    let mut groups = BTreeSet::new();
    for topic in topics {
        groups.extend(topic.seen.left_out_groups.iter().map(|it| (it, topic.state.is_final())));
    }
    groups.into_iter().take(NOTES_MAX).map(|(group, is_final)| {
        let outcome = if is_final {
            "the cut-over has not copied its offsets. Check them with gofka group lag"
        } else {
            "its offsets are not copied. To copy them again, run gofka group delete"
        };
        format!("group {group}: it has run on this cluster, so {outcome}")
    })
}

/// The leaders report the lag, and the keeper reports the rest.
pub(super) fn metrics(run: &Run) -> MirrorMetrics {
    let (image, kept) = (run.image(), run.kept.lock().clone());
    let is_keeper = keeper_of(&image) == Some(run.node());
    let mut topics = Vec::new();
    for (topic, it) in image.mirrored_topics(&run.name) {
        let name = topic.name.to_string();
        let mut metrics = MirrorTopicMetrics::new(topic.name.clone());
        metrics.state = is_keeper.then(|| it.state.name());
        if it.state.follows() {
            for (_, report) in of_led(run, &[name]) {
                let behind = report.source_end.map_or(0, |end| end.0 - report.high_watermark.0);
                let (records, ms) = metrics.lag.get_or_insert_default();
                (*records, *ms) = (records.saturating_add(behind.max(0)), report.lag_ms.max(*ms));
                metrics.missed += report.missed;
            }
        } else if let Some(seen) = kept.topics.get(&name).filter(|_| is_keeper).cloned() {
            metrics.left_behind = TopicStatus::without_reports(name, it.state.clone(), seen)
                .lag()
                .filter(|_| matches!(it.state, State::Stopped(_)));
        }
        topics.push(metrics);
    }
    MirrorMetrics { name: run.name.as_str().into(), topics }
}
