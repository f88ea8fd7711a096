//! The plan that a seed generates: the nodes, the topics with their guarantees, and the faults.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use gofka_core::config::StaticConfig;
use gofka_core::ids::NodeId;
use gofka_core::topic_name::{
    CONSUMER_OFFSETS, SCHEMAS, SHARE_GROUP_STATE, TRANSACTION_STATE, is_internal,
};
use gofka_tiered::store::MemoryStore;

use crate::Mutation;
use crate::absence::{self, Absence};
use crate::network::NetworkConditions;
use crate::outage::{Damage, Outage};
use crate::random::Random;
use crate::tiering::TieringPlan;

/// Where the copies of a plain topic go.
pub(crate) const COPIES_TOPIC: &str = "copies";
/// The share group, and its dead-letter topic.
pub(crate) const QUEUE: &str = "queue";
pub(crate) const DEAD_LETTERS_TOPIC: &str = "dlq.queue";
/// What the application of the streams group reads, and the topics that the broker creates for it.
pub(crate) const SOURCE_TOPIC: &str = "topic-0";
pub(crate) const CHANGELOG_TOPIC: &str = "app-changelog";
pub(crate) const REPARTITION_TOPIC: &str = "app-repartition";
/// Its subtopologies, each with the topic that it reads. The first one has state.
pub(crate) const SUBTOPOLOGIES: [(&str, &str); 2] = [("0", SOURCE_TOPIC), ("1", REPARTITION_TOPIC)];

#[derive(Clone, Debug)]
pub(crate) struct Plan {
    pub(crate) seed: u64,
    /// The directory of the machines' disks.
    pub(crate) dir: PathBuf,
    /// The object store, without faults.
    pub(crate) store: MemoryStore,
    pub(crate) node_count: i32,
    pub(crate) layout: Layout,
    /// Whether all brokers support the comparison of logs. If not, the cluster is half upgraded.
    pub(crate) is_upgraded: bool,
    pub(crate) outage: Option<Outage>,
    pub(crate) absence: Option<Absence>,
    pub(crate) topics: Vec<TopicPlan>,
    /// Settings of all brokers.
    pub(crate) fixed: StaticConfig,
    /// In `page-cache` mode.
    pub(crate) in_memory: bool,
    pub(crate) network: NetworkConditions,
    pub(crate) faults: Vec<FaultKind>,
    /// The longest time between two faults.
    pub(crate) fault_interval: Duration,
    /// How long the phase with faults lasts.
    pub(crate) fault_phase: Duration,
    /// How far apart the voters stand for election that miss a leader, at most.
    pub(crate) election_spread: Duration,
    /// How long a sync takes at most.
    pub(crate) sync: Duration,
    pub(crate) protocol: GroupProtocol,
    /// Where the group of [`SOURCE_TOPIC`] is a streams group.
    pub(crate) streams: Option<StreamsPlan>,
    /// Set if the topics of plain and transactional producers use tiered storage.
    pub(crate) tiering: Option<TieringPlan>,
    pub(crate) mutation: Option<Mutation>,
    /// The faults have ended.
    pub(crate) is_healed: bool,
}

/// Which nodes vote, and which are brokers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Layout {
    /// All nodes are brokers, and the first three vote.
    Combined,
    /// The first three nodes vote, and the others are brokers.
    DedicatedControllers,
    /// All nodes are brokers, and the first one votes.
    OneVoter,
}

/// A Kafka Streams application, and the settings of its group.
#[derive(Clone, Copy, Debug)]
pub(crate) struct StreamsPlan {
    /// When its first process begins: its topics are created before the faults, or under them.
    pub(crate) begins: Duration,
    /// Its threads have instance ids.
    pub(crate) is_static: bool,
    pub(crate) standbys: usize,
    pub(crate) warmups: usize,
    /// Before the group's first assignment, and between two.
    pub(crate) pause_ms: u64,
}

/// The protocol of the groups' members.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum GroupProtocol {
    Classic,
    Consumer,
    /// Each chooses whenever it comes, so that its group changes from one to the other.
    Either,
}

impl GroupProtocol {
    /// With how many of a thousand requests a member leaves.
    pub(crate) fn leaves(self) -> u64 {
        if self == Self::Classic { 10 } else { 60 }
    }
}

impl TopicPlan {
    /// Whether plain clients write to it.
    pub(crate) fn is_plain(&self) -> bool {
        !is_internal(&self.name)
            && ![COPIES_TOPIC, DEAD_LETTERS_TOPIC, SCHEMAS].contains(&self.name.as_str())
    }
}

#[derive(Clone, Debug)]
pub(crate) struct TopicPlan {
    pub(crate) name: String,
    pub(crate) partitions: i32,
    pub(crate) configs: Vec<(String, Option<String>)>,
}

/// A kind of fault; each plan has some of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FaultKind {
    Kill,
    Power,
    Blackout,
    Freeze,
    Restart,
    Cut,
    Isolate,
    OneWay,
    Clock,
    Reject,
}

impl FaultKind {
    /// Without the firewall, which [`Plan::add_rollbacks`] adds.
    pub(crate) const ALL: [Self; 9] = [
        Self::Kill,
        Self::Power,
        Self::Blackout,
        Self::Freeze,
        Self::Restart,
        Self::Cut,
        Self::Isolate,
        Self::OneWay,
        Self::Clock,
    ];
}

impl Plan {
    pub(crate) fn new(
        seed: u64,
        dir: PathBuf,
        mutation: Option<Mutation>,
        absence: Option<Absence>,
    ) -> Self {
        // Not the sequence of the world itself, so that one can change without the other.
        let mut random = Random::new(seed ^ 0x5eed);
        let in_memory = random.below(2) == 0;
        let min_insync = if in_memory { 2 } else { random.between(1, 3) };
        let mut fixed = BTreeMap::new();
        let mut set = |name: &str, value: &str| fixed.insert(name.to_owned(), value.to_owned());
        set("min.insync.replicas", &min_insync.to_string());
        set("durability", if in_memory { "page-cache" } else { "fsync" });
        let faults = FaultKind::ALL.into_iter().filter(|_| random.below(2) == 0);
        let faults = faults.collect();
        let bad = |random: &mut Random, most: u64| {
            if random.below(2) == 0 { 0 } else { random.below(most) }
        };
        let mut plan = Self {
            seed,
            dir,
            store: MemoryStore::default(),
            node_count: random.between(3, 6) as i32,
            layout: Layout::Combined,
            is_upgraded: true,
            outage: None,
            absence: None,
            topics: topics(&mut random),
            fixed: StaticConfig(fixed),
            in_memory,
            network: NetworkConditions {
                lost: bad(&mut random, 50),
                doubled: bad(&mut random, 50),
                slow: bad(&mut random, 100),
            },
            faults,
            fault_interval: Duration::from_millis(if random.below(2) == 0 { 400 } else { 1_500 }),
            fault_phase: Duration::from_secs(random.between(5, 15)),
            election_spread: Duration::from_millis(if random.below(2) == 0 { 10 } else { 700 }),
            sync: Duration::from_millis(if random.below(3) == 0 { 100 } else { 4 }),
            protocol: [GroupProtocol::Classic, GroupProtocol::Consumer, GroupProtocol::Either]
                [random.below(3) as usize],
            streams: None,
            tiering: None,
            mutation,
            is_healed: false,
        };
        if random.below(3) == 0 {
            plan.add_queue();
        }
        if seed % 4 == 3 {
            plan.add_streams(&mut random);
        }
        let unlimited =
            (mutation == Some(Mutation::WaitsAreUnlimited)).then_some(Absence::AllKilled);
        if let Some(absence) = absence.or(unlimited) {
            plan.add_absence(absence);
            return plan;
        }
        plan.add_rollbacks(&mut Random::new(seed ^ 0xbac));
        if plan.outage.is_none() && !in_memory && mutation.is_none() {
            // No disk loses a record here, so even a short wait must lose nothing.
            plan.set("recovery.replica.wait.ms", "300");
        }
        if plan.is_upgraded && plan.includes(Mutation::FullDisksAreNotReported, seed % 4 == 1) {
            plan.add_balancer();
        }
        if plan.is_upgraded && mutation.map_or(seed % 4 == 2, Mutation::is_in_registry) {
            plan.add_registry(&mut random);
        }
        if plan.is_upgraded && mutation.map_or(seed % 5 == 4, Mutation::is_in_tiering) {
            plan.add_tiering(&mut random);
        }
        plan
    }

    fn set(&mut self, name: &str, value: &str) {
        self.fixed.0.insert(name.to_owned(), value.to_owned());
    }

    /// Whether the world has the situation in which `mutation` shows. Without any mutation, the
    /// seed decides.
    fn includes(&self, mutation: Mutation, by_seed: bool) -> bool {
        self.absence.is_none() && self.mutation.map_or(by_seed, |it| it == mutation)
    }

    /// Whether the metadata forgets some blocks of producer ids, as restored metadata does.
    pub(crate) fn forgets_producer_ids(&self) -> bool {
        self.includes(Mutation::ProducerIdsHaveNoGaps, self.outage.is_some())
    }

    /// Whether the admin switches a topic between `page-cache` and `fsync`.
    pub(crate) fn switches_durability(&self) -> bool {
        self.in_memory && self.includes(Mutation::SwitchesToFsyncKeepTheEpoch, self.seed % 7 < 3)
    }

    /// Whether the controller marks brokers as slow. `min.insync.replicas` stays 2 then.
    pub(crate) fn has_slow_brokers(&self) -> bool {
        self.in_memory && self.includes(Mutation::SlowBrokersRejoin, self.seed % 7 > 4)
    }

    /// The broker that has no space for new replicas until the faults end.
    pub(crate) fn full_disk(&self) -> Option<NodeId> {
        let fills = self.includes(Mutation::FullDisksAreNotReported, self.seed % 8 == 1);
        (fills && self.has_balancer() && !self.is_healed).then_some(NodeId(self.node_count - 1))
    }

    fn add_absence(&mut self, absence: Absence) {
        (self.absence, self.node_count, self.fault_phase) = (Some(absence), 3, absence::DURATION);
        (self.faults, self.network) =
            (Vec::new(), NetworkConditions { lost: 0, doubled: 0, slow: 0 });
        let is_unlimited = self.mutation == Some(Mutation::WaitsAreUnlimited);
        self.set("recovery.replica.wait.ms", if is_unlimited { "-1" } else { absence::WAIT_MS });
        self.set("min.insync.replicas", if absence == Absence::LastWriter { "1" } else { "2" });
        match absence {
            Absence::LastWriter => self.layout = Layout::OneVoter,
            Absence::OnlyOneBackWithLimit => self.set("recovery.max.wait.ms", absence::WAIT_MS),
            _ => {}
        }
    }

    /// Whether in-sync followers subscribe. Otherwise all of them fetch, as during an upgrade.
    pub(crate) fn streams_appends(&self) -> bool {
        self.is_upgraded && !self.seed.is_multiple_of(3)
    }

    fn add_queue(&mut self) {
        for (name, partitions) in [(SHARE_GROUP_STATE, 2), (DEAD_LETTERS_TOPIC, 1)] {
            self.topics.push(TopicPlan { name: name.to_owned(), partitions, configs: Vec::new() });
        }
    }

    fn add_tiering(&mut self, random: &mut Random) {
        let tiering = *self.tiering.insert(TieringPlan::new(random));
        let names = self.tiered_topics();
        let configs = [("remote.storage.enable", "true"), tiering.local_retention];
        let configs = configs.map(|(name, value)| (name.to_owned(), Some(value.to_owned())));
        for topic in self.topics.iter_mut().filter(|topic| names.contains(&topic.name)) {
            topic.configs.extend_from_slice(&configs);
        }
    }

    /// The names of the topics that use tiered storage.
    pub(crate) fn tiered_topics(&self) -> Vec<String> {
        let topics = self.topics.iter().filter(|it| it.is_plain() || it.name == COPIES_TOPIC);
        topics.filter(|_| self.tiering.is_some()).map(|topic| topic.name.clone()).collect()
    }

    fn add_registry(&mut self, random: &mut Random) {
        if self.mutation == Some(Mutation::IsolatedRegistriesAnswer) {
            self.faults = vec![FaultKind::Isolate];
        }
        let configs = [
            ("registry.store", "true"),
            ("cleanup.policy", "compact"),
            ("min.cleanable.dirty.ratio", "0.01"),
            ("internal.segment.bytes", &random.between(1_500, 6_000).to_string()),
        ];
        let configs = configs.map(|(name, value)| (name.to_owned(), Some(value.to_owned()))).into();
        self.topics.push(TopicPlan { name: SCHEMAS.to_owned(), partitions: 1, configs });
        // A new leader changes nothing at first, and frequent faults would replace it before that.
        if self.mutation == Some(Mutation::IsolatedRegistriesAnswer) || random.below(3) == 0 {
            self.fault_interval = Duration::from_secs(5);
        }
    }

    /// Whether clients use the schema registry.
    pub(crate) fn has_registry(&self) -> bool {
        self.topics.iter().any(|topic| topic.name == SCHEMAS)
    }

    fn add_balancer(&mut self) {
        let settings = [
            ("replica.balancing", "continuous"),
            ("replica.balancing.interval.ms", "1000"),
            ("replica.balancing.node.timeout.ms", "1000"),
            ("replica.balancing.tolerance.bytes", "0"),
        ];
        self.fixed.0.extend(settings.map(|(name, value)| (name.to_owned(), value.to_owned())));
    }

    /// Whether the balancer moves replicas during the faults.
    pub(crate) fn has_balancer(&self) -> bool {
        self.fixed.0.contains_key("replica.balancing")
    }

    /// Chooses the layout, the firewall and the outage, or those in which the mutation shows.
    fn add_rollbacks(&mut self, random: &mut Random) {
        let layouts = [Layout::DedicatedControllers, Layout::OneVoter];
        self.layout = layouts.get(random.below(5) as usize).copied().unwrap_or(Layout::Combined);
        let mut damage = Damage::ALL.get(random.below(8) as usize).copied();
        self.is_upgraded = damage.is_some() || random.below(4) > 0;
        if random.below(3) == 0 || self.mutation == Some(Mutation::RefusalsExtendTheLease) {
            self.faults.push(FaultKind::Reject);
        }
        let (trusted, voters) = match self.mutation {
            Some(Mutation::SnapshotsAreTrusted) => (Some(Damage::RunningSnapshot), None),
            Some(Mutation::StoppedCopiesAreTrusted) => (Some(Damage::StoppedCopy), None),
            Some(Mutation::CorruptTailsAreTrusted) => (Some(Damage::CorruptTail), None),
            Some(Mutation::RestoredVotersVote) => (None, Some(Layout::Combined)),
            Some(Mutation::TheOnlyVoterIsTrusted) => (None, Some(Layout::OneVoter)),
            _ => (None, None),
        };
        if trusted.is_some() {
            (damage, self.is_upgraded) = (trusted, false);
        }
        if let Some(layout) = voters {
            (damage, self.layout, self.is_upgraded) = (Some(Damage::StoppedCopy), layout, true);
        }
        if self.layout == Layout::DedicatedControllers {
            self.node_count = 6;
        }
        let Some(damage) = damage else { return };
        let mut nodes: Vec<NodeId> = self.nodes().collect();
        let victim = nodes.swap_remove(match voters {
            Some(_) => 0,
            None => random.below(nodes.len() as u64) as usize,
        });
        let bystander = nodes[random.below(nodes.len() as u64) as usize];
        self.outage = Some(Outage { damage, victim, bystander });
        // A record that only one replica has cannot survive the damage.
        self.fixed.0.insert("min.insync.replicas".to_owned(), "2".to_owned());
        self.fault_phase = self.fault_phase.max(Duration::from_secs(7));
        self.fault_interval *= 2;
    }

    pub(crate) fn is_voter(&self, node: NodeId) -> bool {
        node.0 < if self.layout == Layout::OneVoter { 1 } else { 3 }
    }

    pub(crate) fn is_broker(&self, node: NodeId) -> bool {
        self.layout != Layout::DedicatedControllers || !self.is_voter(node)
    }

    fn add_streams(&mut self, random: &mut Random) {
        self.streams = Some(StreamsPlan {
            begins: Duration::from_secs(random.below(5)),
            is_static: random.below(3) == 0,
            standbys: [0, 0, 1, 2][random.below(4) as usize],
            warmups: [0, 1, 1, 2][random.below(4) as usize],
            pause_ms: random.below(2) * 300,
        });
        // A single task would never move to a thread that joins.
        for topic in self.topics.iter_mut().filter(|topic| topic.name == SOURCE_TOPIC) {
            topic.partitions += 1;
        }
    }

    /// Whether a share group reads the first plain topic.
    pub(crate) fn has_queue(&self) -> bool {
        self.topics.iter().any(|topic| topic.name == SHARE_GROUP_STATE)
    }

    pub(crate) fn nodes(&self) -> impl Iterator<Item = NodeId> + use<> {
        (0..self.node_count).map(NodeId)
    }
}

/// Those of coordinators, one that is written in transactions, and one or two plain ones.
fn topics(random: &mut Random) -> Vec<TopicPlan> {
    let mut names = [CONSUMER_OFFSETS, TRANSACTION_STATE, COPIES_TOPIC].map(str::to_owned).to_vec();
    names.extend((0..random.between(1, 3)).map(|number| format!("topic-{number}")));
    let plan = |name: String| {
        let is_compacted = is_internal(&name);
        // Only whole segments are compacted.
        let segment = random.between(2_500, 20_000) / if is_compacted { 2 } else { 1 };
        let set = |name: &str, value: &str| (name.to_owned(), Some(value.to_owned()));
        let mut configs = vec![set("internal.segment.bytes", &segment.to_string())];
        if name == COPIES_TOPIC && random.below(2) == 0 {
            configs.push(set("compression.type", "lz4"));
        }
        if is_compacted {
            configs.push(set("cleanup.policy", "compact"));
            configs.push(set("min.cleanable.dirty.ratio", "0.01"));
        }
        TopicPlan { name, partitions: random.between(1, 4) as i32, configs }
    };
    names.into_iter().map(plan).collect()
}
