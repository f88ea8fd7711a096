//! The planner's input and output.

/// A snapshot of a cluster.
#[derive(Clone, Debug, Default)]
pub struct Cluster {
    /// The brokers. A replica on any other node counts as [`NodeState::Lost`].
    pub nodes: Vec<Node>,
    /// The names of the topics.
    pub topics: Vec<String>,
    /// The partitions, with those of one topic next to each other.
    pub partitions: Vec<Partition>,
    /// Which replicas may move.
    pub scope: Scope,
    /// Disk use alone causes no move while each node is within this many bytes of the average.
    pub tolerance_bytes: u64,
}

/// Which replicas a plan may move.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Scope {
    /// All replicas that their [`Mobility`] allows.
    #[default]
    AllNodes,
    /// Only the replicas of draining and lost nodes.
    LeavingNodes,
}

/// A broker.
#[derive(Clone, Debug)]
pub struct Node {
    /// The node ID.
    pub id: i32,
    /// `broker.rack`
    pub rack: Option<String>,
    /// What the node can do.
    pub state: NodeState,
    /// The node's disk space.
    pub space: DiskSpace,
}

/// What a node can do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeState {
    /// The node is online and accepts replicas.
    Open,
    /// The node is online, but its log directories are cordoned or full.
    Closed,
    /// The node is down and is expected back. Its partitions are not balanced.
    Down,
    /// The node has been down for too long. Its replicas are rebuilt on other nodes.
    Lost,
    /// The node is being decommissioned.
    Draining,
}

impl NodeState {
    /// Whether the node is online and stays in the cluster.
    pub fn is_serving(self) -> bool {
        matches!(self, Self::Open | Self::Closed)
    }
}

/// How many bytes a node can receive, or has to give up.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct DiskSpace {
    /// The bytes that the node can receive.
    pub free_bytes: u64,
    /// The bytes that the fullest log directory can receive.
    pub directory_free_bytes: u64,
    /// The bytes that should leave the node, because its disks are nearly full.
    pub excess_bytes: u64,
}

impl DiskSpace {
    /// The space of a node whose disks are not known, or have no limit.
    pub const UNLIMITED: Self =
        Self { free_bytes: u64::MAX / 2, directory_free_bytes: u64::MAX, excess_bytes: 0 };

    /// The space of one log directory with `stored` bytes of replicas and `usable` free bytes.
    ///
    /// Their sum is what the broker can use, whatever else is on the disk. Moves fill up to 80 % of
    /// it. Above 90 %, replicas leave until 80 % is reached. The gap keeps them from coming back.
    pub fn of_directory(stored: u64, usable: u64) -> Self {
        let capacity = stored.saturating_add(usable);
        let limit = capacity / 10 * 8;
        let is_nearly_full = usable < capacity / 10;
        Self {
            free_bytes: limit.saturating_sub(stored),
            directory_free_bytes: limit.saturating_sub(stored),
            excess_bytes: if is_nearly_full { stored.saturating_sub(limit) } else { 0 },
        }
    }

    /// The space of a node with these directories; `None` if there are none. The broker spreads
    /// new replicas over all of them, so the fullest one decides.
    pub fn of_node(directories: &[Self]) -> Option<Self> {
        let directory_free_bytes = directories.iter().map(|it| it.free_bytes).min()?;
        let free_bytes = directory_free_bytes.saturating_mul(directories.len() as u64);
        let are_all_full = directories.iter().all(|it| it.excess_bytes > 0);
        let excess: u64 = directories.iter().map(|it| it.excess_bytes).sum();
        let excess_bytes = if are_all_full { excess } else { 0 };
        Some(Self { free_bytes: free_bytes.min(u64::MAX / 2), directory_free_bytes, excess_bytes })
    }

    /// The size of the largest replica that the node can receive.
    pub(crate) fn largest_replica(self) -> u64 {
        self.free_bytes.min(self.directory_free_bytes)
    }
}

/// A partition.
#[derive(Clone, Debug)]
pub struct Partition {
    /// The position of its topic in [`Cluster::topics`].
    pub topic: usize,
    /// Its number within the topic.
    pub index: i32,
    /// Its replicas, the preferred leader first. During a reassignment, these are the target.
    pub replicas: Vec<i32>,
    /// The size of one replica.
    pub bytes: u64,
    /// When its replicas may move.
    pub mobility: Mobility,
}

/// When the replicas of a partition may move.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mobility {
    /// Always.
    Free,
    /// The partition is being reassigned. Only replicas on draining or lost nodes move.
    Reassigning,
    /// An operator has placed the replicas. Only replicas on draining nodes move.
    Manual,
    /// Never, because the partition has no leader to copy from.
    Offline,
}

/// The result of planning.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Plan {
    /// At most one move for each partition, the most urgent first.
    pub moves: Vec<Move>,
    /// The partitions that cannot leave a draining or lost node, as positions in
    /// [`Cluster::partitions`].
    pub blocked: Vec<(usize, Obstacle)>,
}

/// New replicas or a new preferred leader for one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Move {
    /// The position of the partition in [`Cluster::partitions`].
    pub partition: usize,
    /// The new replicas, the preferred leader first.
    pub to: Vec<i32>,
}

impl Move {
    /// The bytes that this move copies.
    pub fn bytes(&self, cluster: &Cluster) -> u64 {
        let partition = &cluster.partitions[self.partition];
        let added = self.to.iter().filter(|node| !partition.replicas.contains(node));
        partition.bytes * added.count() as u64
    }
}

/// Why a replica cannot leave its node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Obstacle {
    /// The partition has no leader.
    Offline,
    /// Every other online node has a replica of the partition already.
    TooFewNodes,
    /// The other nodes are cordoned, or lack the disk space.
    NoSpace,
    /// An operator has placed the replica.
    Manual,
}
