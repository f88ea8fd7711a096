//! The balancer's state in the metadata (ADR 22).
//!
//! The state is stored as settings of resources that no client can name, because a broker's name
//! has to be a number. Every release can replay these records.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use gofka_core::ids::{NodeId, PartitionIndex, TopicId, Uuid};

use super::{BrokerImage, ConfigMap, ConfigResource, MetadataImage, ResourceKind};

static RESOURCE: LazyLock<ConfigResource> = LazyLock::new(|| resource(NAME.to_owned()));
const NAME: &str = "balancer";
const GENERATION: &str = "generation";
const RUNNING: &str = "running";
const REQUESTED: &str = "requested";
const PAUSED: &str = "paused";
const JOINING: &str = "joining";
const DRAINING: &str = "draining";
const RETIRING: &str = "retiring";
/// Followed by a topic ID and a partition.
const MOVING: &str = "moving/";
/// Followed by a directory ID.
const RETIRED: &str = "retired/";

/// A partition, in a form that outlasts a topic of the same name.
pub type PartitionId = (TopicId, PartitionIndex);

/// What the balancer has been asked to do, and what it has begun.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BalancerState {
    /// Raised whenever the goal changes. Steps of a plan for an earlier goal are refused.
    pub generation: u64,
    /// The balancer works until its plan is empty.
    pub is_running: bool,
    /// An operator has started this run, so it applies with `replica.balancing=off` too.
    pub is_requested: bool,
    /// No move may start.
    pub is_paused: bool,
    /// New brokers that have not caught up yet.
    pub joining: BTreeSet<NodeId>,
    /// The nodes that are being decommissioned.
    pub draining: BTreeSet<NodeId>,
    /// The draining nodes that have no replicas and no vote, and have been told to stop.
    pub retiring: BTreeSet<NodeId>,
    /// The reassignments that the balancer has started.
    pub moving: BTreeSet<PartitionId>,
    /// The metadata directories of decommissioned nodes, which may not join again.
    pub retired: BTreeSet<Uuid>,
}

fn resource(name: String) -> ConfigResource {
    ConfigResource { kind: ResourceKind::Broker, name }
}

impl ConfigResource {
    /// Stores [`BalancerState`].
    pub(crate) fn balancer() -> &'static Self {
        &RESOURCE
    }

    /// Has one setting for each partition of `topic` whose replicas an operator has placed.
    pub(crate) fn manual_partitions(topic: TopicId) -> Self {
        resource(format!("{NAME}/{topic}"))
    }
}

fn nodes(list: Option<&String>) -> impl Iterator<Item = NodeId> {
    list.into_iter().flat_map(|list| list.split(',')).filter_map(|id| id.parse().ok()).map(NodeId)
}

impl BalancerState {
    /// The state as settings.
    pub(crate) fn to_configs(&self) -> ConfigMap {
        let mut configs = ConfigMap::from([(GENERATION.to_owned(), self.generation.to_string())]);
        let flags =
            [(RUNNING, self.is_running), (REQUESTED, self.is_requested), (PAUSED, self.is_paused)];
        let flags = flags.into_iter().filter(|(_, is_set)| *is_set).map(|(it, _)| it.to_owned());
        let moving = self.moving.iter().map(|(topic, index)| format!("{MOVING}{topic}/{index}"));
        let retired = self.retired.iter().map(|directory| format!("{RETIRED}{directory}"));
        configs.extend(flags.chain(moving).chain(retired).map(|name| (name, "true".to_owned())));
        let lists =
            [(JOINING, &self.joining), (DRAINING, &self.draining), (RETIRING, &self.retiring)];
        for (name, nodes) in lists.into_iter().filter(|(_, nodes)| !nodes.is_empty()) {
            let ids: Vec<String> = nodes.iter().map(NodeId::to_string).collect();
            configs.insert(name.to_owned(), ids.join(","));
        }
        configs
    }
}

impl MetadataImage {
    /// Whether a controller of a release with the balancer has led this cluster.
    pub fn has_balancer(&self) -> bool {
        self.configs.contains_key(ConfigResource::balancer())
    }

    /// Whether the balancer can work. It came with the same release as the comparison of logs, so
    /// that feature shows that all members of a cluster support it.
    pub fn can_balance(&self) -> bool {
        self.has_balancer() && self.compares_logs()
    }

    /// The balancer's state.
    pub fn balancer(&self) -> BalancerState {
        let configs = self.configs_of(ConfigResource::balancer());
        let named =
            |prefix| configs.keys().filter_map(move |name| name.strip_prefix::<&str>(prefix));
        let partition = |name: &str| {
            let (topic, index) = name.split_once('/')?;
            Some((TopicId(topic.parse().ok()?), PartitionIndex(index.parse().ok()?)))
        };
        BalancerState {
            generation: configs.get(GENERATION).and_then(|it| it.parse().ok()).unwrap_or(0),
            is_running: configs.contains_key(RUNNING),
            is_requested: configs.contains_key(REQUESTED),
            is_paused: configs.contains_key(PAUSED),
            joining: nodes(configs.get(JOINING)).collect(),
            draining: nodes(configs.get(DRAINING)).collect(),
            retiring: nodes(configs.get(RETIRING)).collect(),
            moving: named(MOVING).filter_map(partition).collect(),
            retired: named(RETIRED).filter_map(|directory| directory.parse().ok()).collect(),
        }
    }

    /// Whether the node with this metadata directory has been decommissioned.
    pub(crate) fn is_retired(&self, directory: Uuid) -> bool {
        self.configs_of(ConfigResource::balancer()).contains_key(&format!("{RETIRED}{directory}"))
    }

    /// Whether `node` is being decommissioned.
    pub fn is_draining(&self, node: NodeId) -> bool {
        nodes(self.configs_of(ConfigResource::balancer()).get(DRAINING)).any(|it| it == node)
    }

    /// The live brokers that are not being decommissioned.
    pub fn staying_brokers(&self) -> impl Iterator<Item = &BrokerImage> {
        let draining = self.configs_of(ConfigResource::balancer()).get(DRAINING);
        let live = self.live_brokers().map(AsRef::<BrokerImage>::as_ref);
        live.filter(move |broker| nodes(draining).all(|node| node != broker.id))
    }

    /// The partitions of `topic` whose replicas an operator has placed.
    pub fn manual_partitions(&self, topic: TopicId) -> BTreeSet<PartitionIndex> {
        let names = self.configs_of(&ConfigResource::manual_partitions(topic)).keys();
        names.filter_map(|index| index.parse().ok()).map(PartitionIndex).collect()
    }

    /// Whether any partition has a replica on `node`.
    pub fn has_replicas_on(&self, node: NodeId) -> bool {
        self.topics.values().any(|topic| topic.partitions.brokers().any(|it| it == node))
    }
}
