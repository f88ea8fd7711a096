//! Turns the metadata and the brokers' disk reports into the planner's input.

use std::collections::{BTreeMap, BTreeSet};

use gofka_balance::{
    Cluster, DiskSpace, Mobility, Node, NodeState, Partition, Plan, Preview, Scope,
};
use gofka_core::ids::{NodeId, PartitionIndex, TopicId};
use serde::{Deserialize, Serialize};

use super::settings::{Mode, Settings};
use crate::decisions::is_cordoned;
use crate::image::{BalancerState, BrokerImage, MetadataImage, PartitionId, PartitionImage};
use crate::request_types::BalancerMove;

/// What one broker has on its disks.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct DiskReport {
    /// The broker's disk space.
    pub space: DiskSpace,
    /// The partition and the size of each replica, by topic.
    pub sizes: BTreeMap<String, Vec<(i32, u64)>>,
    /// The partitions, by topic, whose log directory is too full to take more records.
    #[serde(default)]
    pub without_space: BTreeMap<String, BTreeSet<i32>>,
}

/// What a plan is made for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Goal {
    /// What the balancer has been asked for so far.
    Current,
    /// That, and a run that an operator requests.
    Balance {
        /// Manually placed partitions may move too.
        include_manual: bool,
    },
    /// That, and the decommissioning of a node.
    Decommission(NodeId),
}

/// What the balancer knows without asking other brokers.
#[derive(Debug)]
pub struct Situation<'a> {
    /// The metadata.
    pub image: &'a MetadataImage,
    /// The balancer's state in that metadata.
    pub state: BalancerState,
    /// The settings.
    pub settings: Settings,
    /// The brokers that have been down for too long.
    pub lost: BTreeSet<NodeId>,
}

/// A snapshot of the cluster, and the plan for it.
#[derive(Debug)]
pub struct Survey {
    /// The planner's input.
    pub cluster: Cluster,
    /// The planner's output.
    pub plan: Plan,
    /// One sentence for each reason why only leaving nodes are emptied for now.
    pub waits: Vec<String>,
    /// The partitions whose reassignments cannot proceed.
    stalled: Vec<usize>,
    /// The partitions that cannot be copied to a node, because its disk is full.
    without_space: BTreeMap<NodeId, Vec<usize>>,
    /// The ID of each topic of `cluster`.
    topics: Vec<TopicId>,
    /// The brokers whose reports it has, and those that are down.
    reporters: BTreeSet<NodeId>,
}

impl Situation<'_> {
    /// Whether reassignments are copying that the balancer has not started.
    pub(super) fn has_other_moves(&self) -> bool {
        self.image.unsteady_topics().any(|topic| {
            (0..).map(PartitionIndex).zip(&topic.partitions).any(|(index, partition)| {
                self.image.is_copying(partition) && !self.state.moving.contains(&(topic.id, index))
            })
        })
    }

    /// Plans for `goal`. `reports` has an entry for each broker that has responded.
    pub fn survey(&self, goal: Goal, reports: &BTreeMap<NodeId, DiskReport>) -> Survey {
        let nodes = self.image.brokers.values().map(|it| self.node(it, goal, reports.get(&it.id)));
        let tolerance_bytes = self.settings.tolerance_bytes;
        let mut cluster = Cluster { nodes: nodes.collect(), tolerance_bytes, ..Cluster::default() };
        self.add_partitions(&mut cluster, goal, reports);
        let evens_out = self.settings.mode != Mode::Off
            || self.state.is_requested
            || matches!(goal, Goal::Balance { .. });
        let waits = if evens_out { self.waits(&cluster) } else { Vec::new() };
        if !evens_out || !waits.is_empty() {
            cluster.scope = Scope::LeavingNodes;
        }
        let is_draining = cluster.nodes.iter().any(|node| node.state == NodeState::Draining);
        let plan =
            if evens_out || is_draining { gofka_balance::plan(&cluster) } else { Plan::default() };
        let topics = self.image.topics.values().map(|topic| topic.id).collect();
        let all = self.image.topics.values().flat_map(|topic| &topic.partitions).enumerate();
        let stalled = all.filter(|(_, it)| it.is_reassigning() && !self.image.is_copying(it));
        let stalled = stalled.map(|(position, _)| position).collect();
        let mut without_space: BTreeMap<NodeId, Vec<usize>> = BTreeMap::new();
        let all = self.image.topics.values().flat_map(|topic| {
            (0..).zip(&topic.partitions).map(move |(index, now)| (topic, index, now))
        });
        for (position, (topic, index, now)) in all.enumerate() {
            if let Some(node) = full_target(now, (topic.name.as_str(), index), reports) {
                without_space.entry(node).or_default().push(position);
            }
        }
        let down = self.image.brokers.keys().filter(|node| !self.image.is_live(**node));
        let reporters = reports.keys().chain(down).copied().collect();
        Survey { cluster, plan, waits, stalled, without_space, topics, reporters }
    }

    /// The nodes that the balancer's moves copy to.
    pub fn targets(&self) -> BTreeSet<NodeId> {
        let moving = self.state.moving.iter().filter_map(|id| self.image.partition_by_id(*id));
        moving.flat_map(|now| &now.adding).copied().collect()
    }

    /// The reversal of each of the balancer's moves whose target has a full disk.
    pub(super) fn reversals(&self, reports: &BTreeMap<NodeId, DiskReport>) -> Vec<BalancerMove> {
        let reversal = |partition: &PartitionId| {
            let topic = self.image.topic_by_id(partition.0)?;
            let now = self.image.partition_by_id(*partition)?;
            full_target(now, (topic.name.as_str(), partition.1.0), reports)?;
            let (from, to) = (now.target_replicas().collect(), now.original_replicas().collect());
            Some(BalancerMove { partition: *partition, from, to })
        };
        self.state.moving.iter().filter_map(reversal).collect()
    }

    fn node(&self, broker: &BrokerImage, goal: Goal, report: Option<&DiskReport>) -> Node {
        let id = broker.id;
        let state = match report.filter(|_| broker.is_live()) {
            _ if self.state.draining.contains(&id) || goal == Goal::Decommission(id) => {
                NodeState::Draining
            }
            None if self.lost.contains(&id) => NodeState::Lost,
            None => NodeState::Down,
            Some(it) if it.space.free_bytes == 0 || is_cordoned(self.image, broker) => {
                NodeState::Closed
            }
            Some(_) => NodeState::Open,
        };
        let space = report.map(|it| it.space).unwrap_or_default();
        Node { id: id.0, rack: broker.rack.clone(), state, space }
    }

    fn add_partitions(
        &self,
        cluster: &mut Cluster,
        goal: Goal,
        reports: &BTreeMap<NodeId, DiskReport>,
    ) {
        let sizes = sizes(self.image, reports);
        let keeps_manual = goal != Goal::Balance { include_manual: true };
        for (position, topic) in self.image.topics.values().enumerate() {
            cluster.topics.push(topic.name.to_string());
            let (manual, sizes) =
                (self.image.manual_partitions(topic.id), sizes.get(topic.name.as_str()));
            for (index, now) in (0..).zip(&topic.partitions) {
                let bytes = sizes.map_or(0, |sizes| sizes[index as usize]);
                let mobility = match now.leader {
                    None => Mobility::Offline,
                    _ if keeps_manual && manual.contains(&PartitionIndex(index)) => {
                        Mobility::Manual
                    }
                    _ if now.is_reassigning() => Mobility::Reassigning,
                    _ => Mobility::Free,
                };
                // A copy in progress will still need space.
                for node in &now.adding {
                    if let Some(node) = cluster.nodes.iter_mut().find(|it| it.id == node.0) {
                        node.space.free_bytes = node.space.free_bytes.saturating_sub(bytes);
                    }
                }
                let replicas = now.target_replicas().map(|node| node.0).collect();
                cluster.partitions.push(Partition {
                    topic: position,
                    index,
                    replicas,
                    bytes,
                    mobility,
                });
            }
        }
    }

    /// A plan that was made without a node, or during other moves, would have to be undone.
    fn waits(&self, cluster: &Cluster) -> Vec<String> {
        let down = cluster.nodes.iter().filter(|node| node.state == NodeState::Down);
        let sentence = |Node { id, .. }: &Node| {
            format!(
                "balancing waits for node {id}, which is down: start it, or run gofka cluster \
                 decommission {id}"
            )
        };
        let others = "balancing waits for other reassignments; gofka partition list --moving shows \
                      them";
        down.map(sentence).chain(self.has_other_moves().then(|| others.to_owned())).collect()
    }
}

/// A node that a reassignment of `partition` still copies to, although its disk is full.
fn full_target(
    partition: &PartitionImage,
    (topic, index): (&str, i32),
    reports: &BTreeMap<NodeId, DiskReport>,
) -> Option<NodeId> {
    let is_full = |node: &NodeId| {
        let full = reports.get(node).and_then(|report| report.without_space.get(topic));
        full.is_some_and(|full| full.contains(&index))
    };
    partition.adding.iter().copied().filter(|node| !partition.isr.contains(node)).find(is_full)
}

/// The size of each partition, by topic. The largest replica is the one that a copy will reach.
fn sizes<'a>(
    image: &MetadataImage,
    reports: &'a BTreeMap<NodeId, DiskReport>,
) -> BTreeMap<&'a str, Vec<u64>> {
    let mut sizes: BTreeMap<&str, Vec<u64>> = BTreeMap::new();
    for (name, replicas) in reports.values().flat_map(|report| &report.sizes) {
        let Some(topic) = image.topic(name) else { continue };
        let sizes = sizes.entry(name).or_insert_with(|| vec![0; topic.partitions.len()]);
        for (index, bytes) in replicas {
            if let Some(size) = usize::try_from(*index).ok().and_then(|it| sizes.get_mut(it)) {
                *size = (*size).max(*bytes);
            }
        }
    }
    sizes
}

impl Survey {
    /// The moves of the plan, for the controller, each with the size of its partition if all its
    /// live brokers have reported.
    pub(super) fn moves(&self) -> impl Iterator<Item = (BalancerMove, Option<u64>)> {
        let ids = |nodes: &[i32]| nodes.iter().copied().map(NodeId).collect();
        self.plan.moves.iter().map(move |one| {
            let Partition { topic, index, replicas, bytes, .. } =
                &self.cluster.partitions[one.partition];
            let partition = (self.topics[*topic], PartitionIndex(*index));
            (
                BalancerMove { partition, from: ids(replicas), to: ids(&one.to) },
                replicas
                    .iter()
                    .all(|node| self.reporters.contains(&NodeId(*node)))
                    .then_some(*bytes),
            )
        })
    }

    /// The plan as people see it.
    pub fn preview(&self) -> Preview {
        Preview { blocked: self.blocked(), ..self.plan.preview(&self.cluster) }
    }

    /// One sentence for each thing that keeps the balancer from finishing.
    pub fn blocked(&self) -> Vec<String> {
        let mut sentences = [self.plan.obstacles(&self.cluster), self.waits.clone()].concat();
        if !self.stalled.is_empty() {
            sentences.push(format!(
                "the moves of {} wait for replicas that are offline or out of sync: start or \
                 decommission their nodes",
                self.cluster.names(&self.stalled)
            ));
        }
        for (node, partitions) in &self.without_space {
            sentences.push(format!(
                "the moves of {} cannot proceed, because the disk of node {node} is full: free \
                 space on that node, or move them to another one",
                self.cluster.names(partitions)
            ));
        }
        sentences
    }
}
