//! Collects the log summaries of partitions without a leader, so that the controller can elect the
//! longest log (ADR 29).
//!
//! One task, owned by `lifecycle.rs`, does that for the partitions whose first usable replica is on
//! this broker. ElectLeaders does it for an unclean election, and DescribeCluster to show what such
//! an election may lose.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use gofka_core::config::StaticConfig;
use gofka_core::error::ApiError;
use gofka_core::ids::{
    BrokerEpoch, LeaderEpoch, NodeId, Offset, PartitionIndex, TopicId, TopicPartition,
};
use gofka_core::replica::LogSummary;
use gofka_core::tagged_fields::WaitingPartition;
use gofka_node::clock::Clock;
use gofka_node::log;
use gofka_raft::image::RecoveryWaits;
use gofka_raft::rollback::{Due, OutageClock};
use gofka_raft::{
    Controller, LogComparison, MetadataImage, PartitionImage, ReplicaSummary, TopicImage,
};
use gofka_replicas::partition::Partitions;
use gofka_replicas::replication::Links;

use super::internal::keys::LOG_SUMMARIES;

const CALL_TIMEOUT: Duration = Duration::from_secs(2);
/// A broker that has just been unfenced responds a moment later. The pause doubles up to its limit.
const FIRST_PAUSE: Duration = Duration::from_millis(10);
const PAUSE_MAX: Duration = Duration::from_secs(1);
/// A shorter wait is part of an ordinary restart, and is not logged.
const QUIET_WAIT: Duration = Duration::from_secs(4);

/// A partition, and the leader epoch in which it has no leader.
type Query = (TopicId, PartitionIndex, LeaderEpoch);
type Leaderless<'a> = (&'a TopicImage, PartitionIndex, &'a PartitionImage);

/// Asks replicas for their logs, and the controller for elections.
#[derive(Clone, Debug)]
pub struct LogCollector {
    /// The metadata quorum.
    pub controller: Controller,
    /// The replicas on this broker.
    pub partitions: Partitions,
    /// The connections to other brokers.
    pub links: Arc<dyn Links>,
    /// The settings that this process was started with.
    pub fixed: Arc<StaticConfig>,
    /// Times the waits.
    pub clock: Clock,
}

impl LogCollector {
    /// Starts the election of each partition as soon as it is due, and logs what the others wait
    /// for.
    pub(super) async fn run(self) {
        let mut images = self.partitions.applied();
        let (mut outages, mut pause, mut logged) = (OutageClock::default(), FIRST_PAUSE, None);
        loop {
            let image = images.borrow_and_update().clone();
            outages.note(&image, self.clock.monotonic());
            let here = Some(self.partitions.node());
            let is_own = |(_, _, partition): &Leaderless<'_>| image.collector_of(partition) == here;
            let own: Vec<_> = image.leaderless().filter(is_own).collect();
            if own.is_empty() {
                (pause, logged) = (FIRST_PAUSE, None);
                if images.changed().await.is_err() {
                    return;
                }
                continue;
            }
            self.log_wait(&image, &own, &outages, &mut logged);
            if let Err(error) = self.elect_due(&image, own, &outages).await {
                log::warn!(
                    %error,
                    "the controller could not elect leaders by comparing the replicas' logs"
                );
            }
            let has_changed = tokio::time::timeout(pause, images.changed()).await.is_ok();
            pause = if has_changed { FIRST_PAUSE } else { PAUSE_MAX.min(pause * 2) };
        }
    }

    fn waits(&self, image: &MetadataImage) -> RecoveryWaits {
        RecoveryWaits::of(&image.broker_layers(self.partitions.node(), &self.fixed))
    }

    /// Logs the nodes that `partitions` wait for, unless they are those that were `logged`.
    fn log_wait(
        &self,
        image: &MetadataImage,
        partitions: &[Leaderless<'_>],
        outages: &OutageClock,
        logged: &mut Option<BTreeSet<NodeId>>,
    ) {
        let now = self.clock.monotonic();
        let late = partitions
            .iter()
            .filter(|(topic, index, _)| outages.waited((topic.id, *index), now) >= QUIET_WAIT);
        let awaited: Vec<_> = late.map(|(.., it)| image.awaited_replicas(it)).collect();
        let nodes: BTreeSet<NodeId> = awaited.iter().flatten().copied().collect();
        if nodes.is_empty() || logged.as_ref() == Some(&nodes) {
            return;
        }
        let names: Vec<String> = nodes.iter().map(|node| format!("node {node}")).collect();
        log::warn!(
            partitions = awaited.iter().filter(|nodes| !nodes.is_empty()).count(),
            "partitions have no leader, and are waiting for {}, which may have records that no \
             available replica has. Start the missing nodes, or run `gofka cluster recover` if \
             they cannot come back",
            names.join(" and ")
        );
        *logged = Some(nodes);
    }

    /// Elects the leaders of those `partitions` that need not wait any longer.
    async fn elect_due(
        &self,
        image: &MetadataImage,
        mut partitions: Vec<Leaderless<'_>>,
        outages: &OutageClock,
    ) -> Result<(), ApiError> {
        let (waits, now) = (self.waits(image), self.clock.monotonic());
        let due = |(topic, index, partition): &Leaderless<'_>, present: &dyn Fn(NodeId) -> bool| {
            Due::of(partition, present, outages.waited((topic.id, *index), now), waits)
        };
        partitions.retain(|one| {
            due(one, &|node| image.usable_replicas(one.2).any(|usable| usable == node)).is_some()
        });
        let comparisons = self.collect(image, &partitions).await;
        for kind in [Due::Election, Due::ForcedElection] {
            // A replica that has not responded is absent.
            let is_due = |(one, comparison): &(&Leaderless<'_>, &LogComparison)| {
                due(one, &|node| comparison.logs.iter().any(|log| log.node == node)) == Some(kind)
            };
            let chosen = partitions.iter().zip(&comparisons).filter(is_due);
            let (chosen, logs): (Vec<_>, Vec<_>) =
                chosen.map(|(one, logs)| (*one, logs.clone())).unzip();
            if !chosen.is_empty() {
                self.elect(&chosen, logs, kind == Due::ForcedElection).await?;
            }
        }
        Ok(())
    }

    /// Elects the longest available log in those of `named` that have no leader, or in all such
    /// partitions. Returns the partitions that have got a leader.
    pub async fn force(
        &self,
        named: Option<&[TopicPartition]>,
    ) -> Result<Vec<TopicPartition>, ApiError> {
        let image = self.controller.image();
        let named = named.map(|named| named.iter().collect::<HashSet<_>>());
        let is_named =
            |one: &Leaderless<'_>| named.as_ref().is_none_or(|it| it.contains(&name(one)));
        let wanted: Vec<_> = image.leaderless().filter(is_named).collect();
        if wanted.is_empty() || !image.compares_logs() {
            return Ok(Vec::new());
        }
        self.elect(&wanted, self.collect(&image, &wanted).await, true).await
    }

    /// All partitions without a leader, with what they wait for.
    pub async fn describe(&self) -> Vec<WaitingPartition> {
        let image = self.controller.image();
        let all: Vec<_> = image.leaderless().collect();
        let comparisons = self.collect(&image, &all).await;
        let ids = |nodes: Vec<NodeId>| nodes.into_iter().map(|node| node.0).collect();
        let describe =
            |((topic, index, partition), logs): (Leaderless<'_>, LogComparison)| WaitingPartition {
                topic: topic.name.to_string(),
                partition: index.0,
                waiting_for: ids(image.awaited_replicas(partition)),
                available: ids(image.usable_replicas(partition).collect()),
                end_offset: logs.logs.iter().map(|log| log.summary.end.0).max(),
                is_empty: logs.logs.iter().all(|log| log.summary.end == Offset::ZERO)
                    && logs.logs.iter().any(|log| partition.last_in_sync().contains(&log.node)),
            };
        all.into_iter().zip(comparisons).map(describe).collect()
    }

    async fn elect(
        &self,
        partitions: &[Leaderless<'_>],
        comparisons: Vec<LogComparison>,
        is_forced: bool,
    ) -> Result<Vec<TopicPartition>, ApiError> {
        let results = self.controller.elect_by_logs(comparisons, is_forced).await?;
        let elected = partitions.iter().zip(results).filter(|(_, is_elected)| *is_elected);
        let elected: Vec<_> = elected.map(|(partition, _)| name(partition)).collect();
        if !elected.is_empty() {
            let partitions = elected.len();
            log::info!(
                partitions,
                is_forced,
                "elected the replicas with the longest logs as leaders"
            );
        }
        Ok(elected)
    }

    /// One comparison for each of `partitions`, with the logs of the replicas that respond.
    async fn collect(
        &self,
        image: &MetadataImage,
        partitions: &[Leaderless<'_>],
    ) -> Vec<LogComparison> {
        let mut comparisons = Vec::with_capacity(partitions.len());
        let mut queries: BTreeMap<NodeId, (Vec<usize>, Vec<Query>)> = BTreeMap::new();
        for (position, (topic, index, partition)) in partitions.iter().enumerate() {
            let (topic, index, leader_epoch) = (topic.id, *index, partition.leader_epoch);
            comparisons.push(LogComparison { topic, index, leader_epoch, logs: Vec::new() });
            for node in image.usable_replicas(partition).filter(|_| image.compares_logs()) {
                let (positions, queries) = queries.entry(node).or_default();
                positions.push(position);
                queries.push((topic, index, leader_epoch));
            }
        }
        let calls = queries.iter().map(|(node, (_, queries))| self.ask(*node, queries));
        for (summaries, (node, (positions, _))) in join_all(calls).await.into_iter().zip(&queries) {
            let (node, broker_epoch) = (*node, BrokerEpoch(image.brokers[node].epoch));
            for (position, summary) in positions.iter().zip(summaries) {
                let log = summary.map(|summary| ReplicaSummary { node, broker_epoch, summary });
                comparisons[*position].logs.extend(log);
            }
        }
        comparisons
    }

    /// The summaries of one broker, in order. The list is empty if the broker does not respond.
    async fn ask(&self, node: NodeId, queries: &[Query]) -> Vec<Option<LogSummary>> {
        if node == self.partitions.node() {
            return summarize(&self.partitions, queries);
        }
        let body = serde_json::to_vec(queries).expect("ids and numbers");
        let response = self.links.call(node, (LOG_SUMMARIES, 0), body, CALL_TIMEOUT).await;
        response.ok().and_then(|json| serde_json::from_slice(&json).ok()).unwrap_or_default()
    }
}

/// Responds to another broker's [`LOG_SUMMARIES`] request. `partitions` is `None` during the start.
pub fn respond(partitions: Option<&Partitions>, request: &[u8]) -> Vec<u8> {
    let queries: Vec<Query> = serde_json::from_slice(request).unwrap_or_default();
    let summaries = partitions.map(|partitions| summarize(partitions, &queries));
    serde_json::to_vec(&summaries.unwrap_or_default()).expect("numbers")
}

fn summarize(partitions: &Partitions, queries: &[Query]) -> Vec<Option<LogSummary>> {
    let summary = |(topic, index, epoch): &Query| {
        partitions.get_by_id(*topic, *index).ok()?.summarize(*epoch)
    };
    queries.iter().map(summary).collect()
}

fn name((topic, index, _): &Leaderless<'_>) -> TopicPartition {
    TopicPartition { topic: topic.name.clone(), partition: *index }
}
