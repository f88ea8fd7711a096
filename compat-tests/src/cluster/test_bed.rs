//! The test bed of a run: a cluster for fault injection, the times at which each fault began and
//! ended, and the files in which the clients write down what they observe.

use std::fs;
use std::path::PathBuf;

use super::network::Network;
use super::users::Users;
use super::{Cluster, NODES, metadata};
use crate::broker::within;
use crate::faults::disk::{Cut, Disk, PowerSwitch};
use crate::faults::history::{History, Nanos, now};
use crate::faults::load::{Client, Load, Workload, other_clients, read_everything};

/// The topic that is written to all the time.
pub(super) const TOPIC: &str = "load";
pub(super) const PARTITIONS: usize = 6;
/// The lowest number of a producer that runs on the host of a node.
const BESIDE: usize = 100;
/// The records a second of each producer that is not franz-go's.
const OTHERS_RATE: usize = 100;

/// What franz-go's clients do, unless a run asks for something else.
pub const WORKLOAD: Workload = Workload {
    partitions: PARTITIONS,
    producers: 3,
    first: 0,
    rate: 200,
    size: 400,
    keys: 0,
    every: 10,
    recreated: 0,
    tombstones: false,
    removals: false,
    admin: true,
    replicas: NODES,
    configs: "segment.bytes=1048576",
};

/// A cluster for fault injection, and what the run knows of it.
#[derive(Debug)]
pub(super) struct TestBed {
    pub(super) cluster: Cluster,
    /// Its users, if it has any.
    pub(super) users: Option<Users>,
    traces: PathBuf,
    /// The names of the faults that were injected.
    pub(super) injected: Vec<String>,
    /// What is wrong, apart from what the checks find in the clients' files.
    pub(super) complaints: Vec<String>,
    /// When each fault began.
    pub(super) faults: Vec<Nanos>,
    /// When each fault ended.
    pub(super) healed: Vec<Nanos>,
    /// The periods in which the cluster had to serve clients as fast as ever beside a slow node.
    pub(super) steady: Vec<(Nanos, Nanos)>,
    workload: Workload,
    /// The files of the clients that have ended.
    lines: Vec<PathBuf>,
    /// The periods in which all nodes ran without power. Responses from that time do not count.
    powerless: Vec<(Nanos, Nanos)>,
    readings: usize,
}

impl TestBed {
    pub(super) fn new(cluster: Cluster, traces: PathBuf, workload: Workload) -> Self {
        Self {
            cluster,
            users: None,
            workload,
            traces,
            injected: Vec::new(),
            complaints: Vec::new(),
            faults: Vec::new(),
            healed: Vec::new(),
            steady: Vec::new(),
            lines: Vec::new(),
            powerless: Vec::new(),
            readings: 0,
        }
    }

    /// Notes that a fault begins now.
    pub(super) fn fault_begins(&mut self) {
        self.faults.push(now());
    }

    /// Notes that the fault has ended.
    pub(super) fn fault_ends(&mut self) {
        self.healed.push(now());
    }

    /// Starts all nodes that are not running. The fault ends with that.
    pub(super) fn start_again(&mut self) {
        self.cluster.start_again();
        self.fault_ends();
    }

    pub(super) fn network(&self) -> &Network {
        self.cluster.network.as_ref().expect("a fault for nodes with hosts")
    }

    /// Connects all nodes with each other again. The fault ends with that.
    pub(super) fn heal(&mut self) {
        self.network().heal();
        self.fault_ends();
    }

    /// Cuts the power of the disks of some nodes at the same time, and kills the nodes. Then the
    /// power returns, and the disks are mounted with what a machine finds on them after a power
    /// loss.
    pub(super) fn lose_power(&mut self, nodes: &[usize]) -> Result<Cut, String> {
        let disks = || nodes.iter().map(|node| &self.cluster.disks[*node]);
        let plugs: Result<Vec<PowerSwitch>, _> = disks().map(PowerSwitch::of).collect();
        let mut cuts = Vec::new();
        // A node without power sends nothing. If the node went on, other nodes would believe that
        // its records are on its disk.
        for node in nodes {
            self.cluster.nodes[*node].pause();
        }
        for plug in plugs.map_err(|error| error.to_string())? {
            cuts.push(plug.pull().map_err(|error| error.to_string())?);
        }
        for node in nodes {
            self.cluster.nodes[*node].kill();
        }
        let (first, last) = (cuts[0], cuts[cuts.len() - 1]);
        if nodes.len() == self.cluster.nodes.len() {
            self.powerless.push((first.before, now()));
        }
        let disks = || nodes.iter().map(|node| &self.cluster.disks[*node]);
        disks().try_for_each(Disk::remount).map_err(|error| error.to_string())?;
        Ok(Cut { before: first.before, after: last.after })
    }

    /// Lets the second disk of a node fail, while the node continues.
    pub(super) fn lose_second_disk(&mut self, node: usize) -> Result<(), String> {
        let plug = PowerSwitch::of(&self.cluster.second_disks[node]);
        plug.and_then(PowerSwitch::pull).map(|_| ()).map_err(|error| error.to_string())
    }

    /// Restarts the node with what is left on its second disk.
    pub(super) fn exchange_second_disk(&mut self, node: usize) -> Result<(), String> {
        self.cluster.nodes[node].kill();
        self.cluster.second_disks[node].remount().map_err(|error| error.to_string())?;
        self.start_again();
        Ok(())
    }

    pub(super) fn in_sync(&self) -> Result<(), String> {
        let in_sync = self.cluster.has_in_sync(TOPIC, self.workload.replicas);
        if in_sync { Ok(()) } else { Err("the replicas do not come in sync".to_owned()) }
    }

    /// Removes a user, where the cluster has users.
    pub(super) fn remove_a_user(&mut self) {
        if let Some(users) = &mut self.users {
            users.remove_one(&self.cluster);
        }
    }

    /// Fails unless each node has the expected users and ACLs, if any.
    pub(super) fn check_users(&self) -> Result<(), String> {
        self.users.as_ref().map_or(Ok(()), Users::check)
    }

    /// Starts franz-go's clients. Their first producer has the number `first`, which no other
    /// producer of the run may have.
    pub(super) fn load(&self, first: usize) -> Load {
        let mut command = Workload { first, ..self.workload }.command(&self.cluster.bootstrap());
        Load::start(&mut command, &self.trace(&format!("load-{first}")))
    }

    /// Starts a client that is not franz-go, whose producer has this number.
    pub(super) fn other(&self, (client, number): (Client, usize), delays_responses: bool) -> Load {
        let workload = Workload { rate: OTHERS_RATE, ..self.workload };
        let mut command = other_clients(client, &self.cluster.bootstrap(), number, &workload);
        if delays_responses && client == Client::Java {
            // With more, it may repeat a batch that no broker remembers: clients.md.
            command.args(["--in-flight", "1"]);
        }
        Load::start(&mut command, &self.trace(&format!("load-{number}")))
    }

    /// Starts clients that change topics at all nodes. If the cluster has users, they authenticate.
    pub(super) fn changes(&self) -> Load {
        let without_login = || metadata::changes(&self.cluster.bootstrap());
        let mut command = self.users.as_ref().map_or_else(without_login, Users::changes);
        Load::start(&mut command, &self.trace("metadata"))
    }

    /// Starts clients on the host of a node, which lose their connection with the node's cable.
    pub(super) fn load_beside(&self, node: usize) -> Load {
        let first = BESIDE * (1 + self.faults.len());
        let workload = Workload { first, producers: 1, admin: false, ..self.workload };
        let command = workload.command(&self.cluster.bootstrap());
        let mut command = within(&Network::namespace(node), &command);
        Load::start(&mut command, &self.trace(&format!("load-{first}")))
    }

    pub(super) fn trace(&self, name: &str) -> PathBuf {
        self.traces.join(name)
    }

    /// Adds the file of clients that have ended.
    pub(super) fn add(&mut self, lines: PathBuf) {
        self.lines.push(lines);
    }

    /// Everything that the clients observed that have ended.
    pub(super) fn history(&self) -> History {
        let mut history = History::default();
        for lines in &self.lines {
            history.add_load(lines);
        }
        for (from, to) in &self.powerless {
            history.forget_between(*from, *to, None);
        }
        history
    }

    /// Reads all topics and committed offsets, and adds them to `history`.
    pub(super) fn read_into(&mut self, history: &mut History) -> Result<(), String> {
        let lines = self.trace(&format!("read-{}", self.readings));
        self.readings += 1;
        read_everything(&self.cluster.bootstrap(), &lines)?;
        history.add_reading(&lines);
        Ok(())
    }
}

impl Drop for TestBed {
    /// Writes the output of each node to the traces of the run.
    fn drop(&mut self) {
        for node in &self.cluster.nodes {
            let name = format!("node-{}", node.id());
            fs::write(self.trace(&name), node.output()).ok();
        }
    }
}
