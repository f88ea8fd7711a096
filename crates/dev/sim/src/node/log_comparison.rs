//! Collects the logs of partitions without a leader, as `cluster/src/log_comparison.rs`
//! does. The summaries and the election are production code.

use std::collections::BTreeMap;
use std::time::Duration;

use gofka_core::ids::{BrokerEpoch, LeaderEpoch, NodeId};
use gofka_core::replica::LogSummary;
use gofka_core::time::MonotonicMs;
use gofka_raft::image::RecoveryWaits;
use gofka_raft::rollback::Due;
use gofka_raft::{LogComparison, ReplicaSummary};

use super::Node;
use super::asking::Purpose;
use super::cx::Cx;
use crate::messages::{Address, Call, Message, PartitionId, Request};

const CALL_TIMEOUT: Duration = Duration::from_millis(300);

/// The summaries that one broker is collecting.
pub(super) struct Round {
    call: Call,
    until: MonotonicMs,
    comparisons: BTreeMap<PartitionId, LogComparison>,
    /// The brokers that have not responded, each with its registration when it was asked.
    asked: BTreeMap<NodeId, BrokerEpoch>,
}

impl Node {
    /// Begins a round for the partitions that are due, or ends the one that is complete.
    pub(super) fn compare_logs(&mut self, cx: &mut Cx<'_>) {
        let now = cx.now.monotonic;
        self.outages.note(&self.image, now);
        let is_over = |round: &mut Round| round.asked.is_empty() || round.until <= now;
        if let Some(round) = self.round.take_if(is_over) {
            for kind in [Due::Election, Due::ForcedElection] {
                let is_due = |(id, comparison): &(&PartitionId, &LogComparison)| {
                    let responded = |node| comparison.logs.iter().any(|log| log.node == node);
                    self.due(**id, responded, now) == Some(kind)
                };
                let due = round.comparisons.iter().filter(is_due);
                let due: Vec<_> = due.map(|(_, comparison)| comparison.clone()).collect();
                if !due.is_empty() {
                    self.ask(cx, Purpose::Comparison, Request::ElectByLogs(due, kind));
                }
            }
        } else if self.round.is_none() && self.broker.epoch.is_some() {
            self.round = self.begin_round(cx);
        }
    }

    fn due(
        &self,
        PartitionId { topic, index }: PartitionId,
        present: impl Fn(NodeId) -> bool,
        now: MonotonicMs,
    ) -> Option<Due> {
        let partition = self.image.topic_by_id(topic)?.partitions.get(index.0 as usize)?;
        let waits = RecoveryWaits::of(&self.image.broker_layers(self.id, &self.around.fixed));
        Due::of(partition, present, self.outages.waited((topic, index), now), waits)
    }

    fn begin_round(&self, cx: &mut Cx<'_>) -> Option<Round> {
        let image = &self.image;
        let mut comparisons = BTreeMap::new();
        let mut queries: BTreeMap<NodeId, Vec<(PartitionId, LeaderEpoch)>> = BTreeMap::new();
        for (topic, index, partition) in image.leaderless() {
            let (topic, leader_epoch) = (topic.id, partition.leader_epoch);
            let id = PartitionId { topic, index };
            let is_usable = |node| image.usable_replicas(partition).any(|usable| usable == node);
            if image.collector_of(partition) != Some(self.id)
                || self.due(id, is_usable, cx.now.monotonic).is_none()
            {
                continue;
            }
            comparisons.insert(id, LogComparison { topic, index, leader_epoch, logs: Vec::new() });
            for node in image.usable_replicas(partition) {
                queries.entry(node).or_default().push((id, leader_epoch));
            }
        }
        if comparisons.is_empty() {
            return None;
        }
        let (call, until) = (cx.call(), cx.now.monotonic.after(CALL_TIMEOUT));
        let asked = queries.keys().map(|node| (*node, BrokerEpoch(image.brokers[node].epoch)));
        let asked = asked.collect();
        for (node, queries) in queries {
            cx.send(Address::Node(node), Message::Summarize(call, queries));
        }
        Some(Round { call, until, comparisons, asked })
    }

    pub(super) fn summarize(
        &self,
        queries: &[(PartitionId, LeaderEpoch)],
    ) -> Vec<(PartitionId, LogSummary)> {
        let summary = |(id, epoch): &(PartitionId, LeaderEpoch)| {
            let replica = self.broker.replicas.get(id)?;
            Some((*id, replica.runner.summarize(&*replica.log, *epoch)?))
        };
        queries.iter().filter_map(summary).collect()
    }

    pub(super) fn take_summaries(
        &mut self,
        (node, call): (NodeId, Call),
        summaries: Vec<(PartitionId, LogSummary)>,
    ) {
        let Some(round) = self.round.as_mut().filter(|round| round.call == call) else { return };
        let Some(broker_epoch) = round.asked.remove(&node) else { return };
        for (id, summary) in summaries {
            if let Some(comparison) = round.comparisons.get_mut(&id) {
                comparison.logs.push(ReplicaSummary { node, broker_epoch, summary });
            }
        }
    }
}
