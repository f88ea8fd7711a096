//! Three nodes of either kind that are one cluster, started, stopped, killed, halted and cut off.
//! Driven by `cargo xtask faults cluster`, and a bounded part by `tests/cluster/faults.rs`.
//!
//! Each node is a `broker`; `network` gives each a host of its own; `admin_client` and `watch`
//! observe the nodes' view of the cluster; `fault` is the table of faults, which a `run` injects
//! into a `test_bed` with clients from `faults::load`, judged by `faults::checks`; `lag`,
//! `all_down` and `compacted_copy` have the longer faults; `logs` reads what the replicas have on
//! disk, `metadata_log` what the controllers have; `metadata` changes topics at all nodes and
//! checks the responses; `upgrade` moves nodes from one release to another; `users` checks that
//! users and their ACLs survive; `outage` takes a cluster through one outage in which a disk
//! suffers `damage`; `tiering` has the runs with an object store; `revocation` unregisters a node;
//! `relay` delays a request between nodes.

pub mod admin_client;
mod all_down;
mod compacted_copy;
pub mod damage;
pub mod fault;
pub mod gap;
mod lag;
pub mod logs;
pub mod metadata;
mod metadata_log;
pub mod network;
pub mod outage;
pub mod relay;
pub mod revocation;
pub mod run;
mod test_bed;
pub mod tiering;
pub mod upgrade;
mod users;
pub mod watch;

use std::io;
use std::path::PathBuf;
use std::thread;
use std::time::Duration;

use crate::broker::{Broker, Kind, NodeAddress};
use crate::faults::disk::Disk;
use crate::process::eventually;
use crate::time_limits::HANG;
use admin_client::{AdminClient, Partition, Quorum, View};
use network::Network;

/// How many nodes there are.
pub const NODES: usize = 3;
/// Until all nodes know of each other, or all replicas are in sync again.
const WHOLE_LIMIT: Duration = Duration::from_secs(120);
const DISK_BYTES: u64 = 2 << 30;
/// Small, since there are three, and started soon.
const NODE_JVM: &[&str] = &crate::jvm::quick("-Xmx300m");

/// Where the nodes run, and what each of them has of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Environment {
    /// All on loopback.
    Loopback,
    /// Each on a host of its own, so that its cable can be pulled. Takes a network namespace.
    Hosts,
    /// All on loopback, each with a disk of its own that can lose its power. Takes a mount
    /// namespace.
    Disks,
    /// Each on a host of its own, with a disk of its own.
    Machines,
    /// All on loopback, each with two disks, and a log directory on each.
    TwoDisks,
}

impl Environment {
    fn has_hosts(self) -> bool {
        matches!(self, Self::Hosts | Self::Machines)
    }

    fn has_disks(self) -> bool {
        matches!(self, Self::Disks | Self::Machines | Self::TwoDisks)
    }
}

/// A cluster. Dropping it kills its nodes and removes their directories.
#[derive(Debug)]
pub struct Cluster {
    // Unmounted before the nodes' directories are removed.
    pub disks: Vec<Disk>,
    /// The second disk of each, if it has one.
    pub second_disks: Vec<Disk>,
    pub nodes: Vec<Broker>,
    pub network: Option<Network>,
}

impl Cluster {
    /// Starts a new cluster, and waits until its nodes know of each other.
    pub fn start(kind: Kind, settings: &[(&str, &str)], environment: Environment) -> Self {
        let mut cluster = Self::prepare(kind, settings, environment, NODE_JVM);
        cluster.form();
        cluster
    }

    /// Starts the nodes of a new cluster, and waits until they know of each other.
    pub fn form(&mut self) {
        let first = &mut self.nodes[0];
        if first.kind() == Kind::Gofka {
            // The others join it.
            first.resume();
        }
        self.grow();
    }

    /// Starts all nodes that do not run, and waits until all are voters.
    pub fn grow(&mut self) {
        self.start_again();
        let all_vote = || self.quorum().is_some_and(|quorum| quorum.voters == NODES);
        assert!(eventually(WHOLE_LIMIT, all_vote), "not all nodes vote:\n{}", self.output());
    }

    /// Nodes that do not run yet. Kafka's will, in a JVM with these flags.
    pub fn prepare(
        kind: Kind,
        settings: &[(&str, &str)],
        environment: Environment,
        jvm: &'static [&'static str],
    ) -> Self {
        let network = environment.has_hosts().then(|| Network::of(NODES));
        let members: Vec<NodeAddress> =
            (0..NODES).map(|id| node_address(id, environment)).collect();
        let mut nodes: Vec<Broker> = thread::scope(|scope| {
            let prepare = |id| Broker::in_cluster(kind, settings, &members, id).in_jvm(jvm);
            let nodes: Vec<_> = (0..NODES).map(|id| scope.spawn(move || prepare(id))).collect();
            nodes.into_iter().map(|node| node.join().expect("a prepared node")).collect()
        });
        let disk = |node| Disk::below(node, DISK_BYTES).unwrap_or_else(|error| panic!("{error}"));
        let with_disks = nodes.iter().filter(|_| environment.has_disks());
        let disks = with_disks.map(disk).collect();
        let with_two = nodes.iter_mut().filter(|_| environment == Environment::TwoDisks);
        let second_disks = with_two.map(second_disk).collect();
        Self { disks, second_disks, nodes, network }
    }

    /// Starts all nodes that do not run, and waits until they are one cluster.
    pub fn start_again(&mut self) {
        let stopped = self.nodes.iter_mut().filter(|node| node.pid().is_none());
        let mut started: Vec<&mut Broker> = stopped.collect();
        // No node of Kafka responds on its own.
        for node in &mut started {
            node.launch();
        }
        for node in started {
            node.wait_until_it_answers();
        }
        self.wait_until_whole();
    }

    /// Ends all nodes, so that their files are at rest.
    pub fn stop(&mut self) {
        thread::scope(|scope| {
            for node in &mut self.nodes {
                scope.spawn(move || match node.kind() {
                    // The last of them would wait for a controller.
                    Kind::Kafka => node.kill(),
                    Kind::Gofka => node.stop(),
                });
            }
        });
    }

    /// Where a node has its replica of a partition, which has a name such as `load-0`.
    pub fn folder(&self, node: usize, partition: &str) -> PathBuf {
        let first = self.nodes[node].data_dir().join(partition);
        match self.second_disks.get(node) {
            Some(disk) if !first.exists() => disk.path().join(partition),
            _ => first,
        }
    }

    /// All nodes that run, for clients: franz-go may give up on one that does not.
    pub fn bootstrap(&self) -> String {
        let running = self.nodes.iter().filter(|node| node.pid().is_some());
        running.map(Broker::bootstrap).collect::<Vec<_>>().join(",")
    }

    /// Asks one node after the other until one responds. While all of them time out, the machine is
    /// only slow, and they are asked again.
    fn ask<T>(&self, question: impl Fn(&mut AdminClient) -> io::Result<T>) -> Option<T> {
        let mut answer = None;
        eventually(HANG, || {
            let mut errors = Vec::new();
            let running = self.nodes.iter().filter(|node| node.pid().is_some());
            let mut results = running.map(|it| question(&mut AdminClient::connect(it.address())?));
            answer = results.find_map(|result| result.map_err(|it| errors.push(it.kind())).ok());
            let is_late =
                |kind| matches!(kind, io::ErrorKind::TimedOut | io::ErrorKind::WouldBlock);
            answer.is_some() || errors.is_empty() || !errors.into_iter().all(is_late)
        });
        answer
    }

    /// The cluster and a topic, as the first responding node sees them.
    pub fn view(&self, topic: &str) -> Option<View> {
        self.ask(|client| client.view(&[topic]))
    }

    /// The node that leads the controllers.
    pub fn controller(&self) -> Option<usize> {
        self.quorum().and_then(|quorum| usize::try_from(quorum.leader).ok())
    }

    /// The controllers, as the first responding node sees them.
    pub(super) fn quorum(&self) -> Option<Quorum> {
        self.ask(|client| client.quorum()?.ok_or(io::ErrorKind::NotFound.into()))
    }

    /// Waits until every node has what is committed of the metadata; the offset after that.
    pub(super) fn metadata_end(&self) -> Option<i64> {
        let mut end = None;
        eventually(WHOLE_LIMIT, || {
            let quorum = self.quorum();
            let all_have = |quorum: &Quorum| quorum.ends.iter().all(|end| *end >= quorum.committed);
            end = quorum.filter(all_have).map(|quorum| quorum.committed);
            end.is_some()
        });
        end
    }

    /// The node that leads most partitions of `topic`.
    pub fn leader(&self, topic: &str) -> Option<usize> {
        let view = self.view(topic)?;
        let leads = |node: &usize| {
            view.partitions.iter().filter(|partition| partition.leader == *node as i32).count()
        };
        (0..NODES).max_by_key(leads).filter(|node| leads(node) > 0)
    }

    /// Waits until every node knows of every other.
    pub fn wait_until_whole(&self) {
        let all: Vec<i32> = (0..NODES as i32).collect();
        let knows_all = |node: &Broker| {
            let view = AdminClient::connect(node.address()).and_then(|mut client| client.view(&[]));
            view.is_ok_and(|view| view.brokers == all)
        };
        let whole = eventually(WHOLE_LIMIT, || self.nodes.iter().all(knows_all));
        assert!(whole, "the nodes do not find each other:\n{}", self.output());
    }

    /// Waits until the other nodes know that one is away.
    pub fn wait_until_missed(&self, away: usize) {
        let misses = |node: &Broker| {
            let view = AdminClient::connect(node.address()).and_then(|mut client| client.view(&[]));
            view.is_ok_and(|view| !view.brokers.contains(&(away as i32)))
        };
        let others = || self.nodes.iter().filter(|node| node.id() != away);
        let missed = eventually(WHOLE_LIMIT, || others().all(misses));
        assert!(missed, "node {away} is not missed:\n{}", self.output());
    }

    /// Waits until every replica of `topic` is in sync, and returns whether that was in time. Each
    /// node must report it, because one that was cut off still reports its old metadata.
    pub fn is_in_sync(&self, topic: &str) -> bool {
        self.has_in_sync(topic, NODES)
    }

    /// The same for a topic with this many `replicas`.
    fn has_in_sync(&self, topic: &str, replicas: usize) -> bool {
        let says_so = |node: &Broker| {
            let partitions = partitions_at(node, topic);
            !partitions.is_empty() && partitions.iter().all(|it| it.in_sync.len() == replicas)
        };
        eventually(WHOLE_LIMIT, || self.nodes.iter().all(says_so))
    }

    /// What the nodes have printed last, and why they have panicked.
    pub fn output(&self) -> String {
        let tail = |node: &Broker| {
            let output = node.output();
            let lines: Vec<&str> = output.lines().collect();
            let panics = lines.windows(4).filter(|lines| lines[0].contains("panicked at"));
            let panics: String = panics.map(|lines| lines.join("\n") + "\n").collect();
            let last = &lines[lines.len().saturating_sub(20)..];
            format!("node {}:\n{panics}{}\n", node.id(), last.join("\n"))
        };
        self.nodes.iter().map(tail).collect()
    }
}

/// Gives a node that does not run yet another log directory, on a disk of its own.
fn second_disk(node: &mut Broker) -> Disk {
    let disk = Disk::beside(node, DISK_BYTES).unwrap_or_else(|error| panic!("{error}"));
    let dirs = format!("{},{}", node.data_dir().display(), disk.path().display());
    node.set("log.dirs", &dirs);
    disk
}

pub(crate) fn node_address(id: usize, environment: Environment) -> NodeAddress {
    if !environment.has_hosts() {
        return NodeAddress::on_loopback(id);
    }
    // No other process is on these hosts. The directories in `fixtures/` have these addresses.
    let [port, side_port, raft_port] = [9092, 8080, 19093];
    let (host, namespace) = (Network::address(id), Some(Network::namespace(id)));
    NodeAddress { id, host, port, side_port, raft_port, namespace }
}

/// Kills the running nodes. No node gets the time to notice that another one is gone.
pub fn kill_all(nodes: &mut [Broker]) {
    let is_running = |node: &Broker| node.pid().is_some();
    nodes.iter().filter(|node| is_running(node)).for_each(Broker::pause);
    nodes.iter_mut().filter(|node| is_running(node)).for_each(Broker::kill);
}

/// The partitions of `topic` as one node sees them; none if it does not respond.
fn partitions_at(node: &Broker, topic: &str) -> Vec<Partition> {
    let view = AdminClient::connect(node.address()).and_then(|mut client| client.view(&[topic]));
    view.map(|view| view.partitions).unwrap_or_default()
}
