//! What the commands and the console ask a broker about balancing, and how a plan is shown.
//!
//! These messages travel as JSON in a tagged field of AlterPartitionReassignments.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::cluster::{Cluster, NodeState, Obstacle, Plan};

/// How many partitions one sentence names.
const NAMES_SHOWN: usize = 10;

/// A request about balancing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Request {
    /// Changes nothing.
    Status,
    /// Starts balancing.
    Balance {
        /// Also moves the replicas that were placed manually, now and later.
        include_manual: bool,
        /// Only returns the plan.
        dry_run: bool,
    },
    /// Starts draining a node, which is then removed from the cluster.
    Decommission {
        /// The node ID.
        node: i32,
        /// Only returns the plan.
        dry_run: bool,
    },
    /// Stops draining a node.
    KeepNode(i32),
    /// Starts no further moves.
    Pause,
    /// Ends a pause.
    Resume,
    /// Reverts the moves in progress, and ends balancing and draining.
    Cancel,
}

impl Request {
    /// Whether the request changes the cluster.
    pub fn is_change(self) -> bool {
        match self {
            Self::Status => false,
            Self::Balance { dry_run, .. } | Self::Decommission { dry_run, .. } => !dry_run,
            Self::KeepNode(_) | Self::Pause | Self::Resume | Self::Cancel => true,
        }
    }
}

/// The response to a [`Request`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Response {
    /// The status after the request.
    pub status: Status,
    /// The plan, if the request was for balancing or decommissioning.
    pub preview: Option<Preview>,
}

/// What the balancer is doing.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Status {
    /// `replica.balancing`, with the value that applies.
    pub mode: String,
    /// Whether the balancer has work.
    pub state: RunState,
    /// The nodes that are being decommissioned.
    pub draining: Vec<i32>,
    /// All brokers and controllers.
    pub nodes: Vec<i32>,
    /// The balancer's moves that are in progress.
    pub ongoing_moves: usize,
    /// The moves that have not started.
    pub planned_moves: usize,
    /// The bytes that the planned moves will copy.
    pub planned_bytes: u64,
    /// One sentence for each thing that the balancer waits for.
    pub blocked: Vec<String>,
}

/// Whether the balancer has work.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum RunState {
    /// The balancer has nothing to do.
    Idle,
    /// The balancer is moving replicas, or waiting until it can.
    Running,
    /// An operator has paused the balancer.
    Paused,
}

/// A plan, as people and scripts see it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Preview {
    /// The load of each node before and after the moves.
    pub nodes: Vec<NodeLoad>,
    /// The moves, in the order in which they start.
    pub moves: Vec<PlannedMove>,
    /// One sentence for each reason why replicas cannot move.
    pub blocked: Vec<String>,
    /// One sentence for each way in which the cluster will tolerate fewer failures.
    #[serde(default)]
    pub warnings: Vec<String>,
}

/// The load of one node. Each pair has the values before and after the moves.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct NodeLoad {
    /// The node ID.
    pub node: i32,
    /// The number of replicas.
    pub replicas: [u64; 2],
    /// The number of partitions whose preferred leader the node is.
    pub leaders: [u64; 2],
    /// The size of the replicas.
    pub bytes: [u64; 2],
}

/// One move of a plan.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct PlannedMove {
    /// The topic.
    pub topic: String,
    /// The partition.
    pub partition: i32,
    /// The current replicas.
    pub from: Vec<i32>,
    /// The new replicas, the preferred leader first.
    pub to: Vec<i32>,
    /// The bytes that the move copies.
    pub bytes: u64,
}

impl Plan {
    /// The bytes that all moves copy.
    pub fn bytes(&self, cluster: &Cluster) -> u64 {
        self.moves.iter().map(|one| one.bytes(cluster)).sum()
    }

    /// Describes this plan, which was made for `cluster`.
    pub fn preview(&self, cluster: &Cluster) -> Preview {
        let empty = |node| NodeLoad { node, ..NodeLoad::default() };
        let mut nodes: BTreeMap<i32, NodeLoad> =
            cluster.nodes.iter().map(|node| (node.id, empty(node.id))).collect();
        let mut after: Vec<&[i32]> = cluster.partitions.iter().map(|it| &it.replicas[..]).collect();
        for one in &self.moves {
            after[one.partition] = &one.to;
        }
        for (partition, after) in cluster.partitions.iter().zip(after) {
            for (time, replicas) in [&partition.replicas[..], after].into_iter().enumerate() {
                for (position, node) in replicas.iter().enumerate() {
                    let load = nodes.entry(*node).or_insert_with(|| empty(*node));
                    load.replicas[time] += 1;
                    load.leaders[time] += u64::from(position == 0);
                    load.bytes[time] += partition.bytes;
                }
            }
        }
        let moves = self.moves.iter().map(|one| {
            let partition = &cluster.partitions[one.partition];
            PlannedMove {
                topic: cluster.topics[partition.topic].clone(),
                partition: partition.index,
                from: partition.replicas.clone(),
                to: one.to.clone(),
                bytes: one.bytes(cluster),
            }
        });
        let (blocked, warnings) = (self.obstacles(cluster), cluster.lost_racks());
        Preview { nodes: nodes.into_values().collect(), moves: moves.collect(), blocked, warnings }
    }

    /// One sentence for each kind of obstacle, which names the partitions and says what to do.
    pub fn obstacles(&self, cluster: &Cluster) -> Vec<String> {
        let mut by_obstacle: BTreeMap<Obstacle, Vec<usize>> = BTreeMap::new();
        for (partition, obstacle) in &self.blocked {
            by_obstacle.entry(*obstacle).or_default().push(*partition);
        }
        let sentence = |(obstacle, partitions): (Obstacle, Vec<usize>)| {
            let names = cluster.names(&partitions);
            match obstacle {
                Obstacle::Offline => format!(
                    "no online node has an in-sync replica of {names}: start the nodes that have \
                     one, or give up the records with gofka cluster recover or gofka topic delete"
                ),
                Obstacle::TooFewNodes => format!(
                    "too few nodes are left for the replication factor of {names}: add or start a \
                     node, or run gofka topic alter TOPIC --replication-factor N"
                ),
                Obstacle::NoSpace => format!(
                    "no other node accepts {names}, because its log directories are cordoned or \
                     would be over 80% full: add a node, or free disk space"
                ),
                Obstacle::Manual => format!(
                    "the replicas of {names} were placed manually and stay on a lost node: start \
                     or decommission that node"
                ),
            }
        };
        by_obstacle.into_iter().map(sentence).collect()
    }
}

impl Cluster {
    /// One sentence for each rack whose last nodes are being decommissioned.
    fn lost_racks(&self) -> Vec<String> {
        let racks = |is_leaving: bool| -> BTreeSet<&str> {
            let nodes = self.nodes.iter();
            let nodes = nodes.filter(|node| (node.state == NodeState::Draining) == is_leaving);
            nodes.filter_map(|node| node.rack.as_deref()).collect()
        };
        let staying = racks(false);
        let sentence = |rack| {
            format!(
                "no node will be left in rack {rack}, so more replicas will share a rack; racks \
                 that remain: {}",
                staying.len()
            )
        };
        racks(true).difference(&staying).map(sentence).collect()
    }

    /// Names `partitions`. Many of one topic are only counted, so that they hide no other topic.
    pub fn names(&self, partitions: &[usize]) -> String {
        let topic = |partition: &usize| &self.topics[self.partitions[*partition].topic];
        let name = |it: &usize| format!("{}-{}", topic(it), self.partitions[*it].index);
        let mut names: Vec<String> = Vec::new();
        for same in partitions.chunk_by(|one, other| topic(one) == topic(other)) {
            if same.len() > NAMES_SHOWN {
                names.push(format!("{} and {} more of its topic", name(&same[0]), same.len() - 1));
            } else {
                names.push(same.iter().map(name).collect::<Vec<_>>().join(", "));
            }
        }
        if names.len() > NAMES_SHOWN {
            let more = names.split_off(NAMES_SHOWN).len();
            names.push(format!("and partitions of {more} more topics"));
        }
        names.join(", ")
    }
}
