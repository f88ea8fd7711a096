//! An outage in which one node's disk goes back in time, step by step: 100 records are written, a
//! node's disk is copied, another node stops, 100 more are written, the other nodes are killed, and
//! the disk is damaged. Whatever the order in which the nodes start, all 200 records must be there.

use std::fs;
use std::path::PathBuf;

use super::admin_client::AdminClient;
use super::damage::Damage;
use super::{kill_all, logs, partitions_at};
use crate::broker::{Broker, Kind, NodeAddress};
use crate::partition_files::has_extension;
use crate::process::eventually;
use crate::raw::{self, Client};
use crate::shell::{self, CommandOutput};
use crate::time_limits::HANG;
use crate::{batch, wire};

pub const TOPIC: &str = "orders";
/// Each of three brokers leads one.
pub const PARTITIONS: i32 = 3;
/// One call of [`Nodes::write`] adds this many records to each partition.
pub const RECORDS: i64 = 100;

/// A cluster whose nodes are started and stopped one by one. Dropping it kills them.
#[derive(Debug)]
pub struct Nodes {
    pub all: Vec<Broker>,
    /// This many nodes, from the first one on, are dedicated controllers.
    pub controllers: usize,
    /// The number of records in each partition.
    pub written: i64,
}

impl Nodes {
    /// Nodes that do not run yet.
    pub fn prepare(controllers: usize, brokers: usize, settings: &[(&str, &str)]) -> Self {
        let members: Vec<_> = (0..controllers + brokers).map(NodeAddress::on_loopback).collect();
        let node = |id| {
            let mut node = Broker::in_cluster(Kind::Gofka, settings, &members, id);
            if controllers > 0 {
                node.set("process.roles", if id < controllers { "controller" } else { "broker" });
            }
            node
        };
        Self { all: (0..members.len()).map(node).collect(), controllers, written: 0 }
    }

    /// Starts the cluster, creates the topic, and writes the first records.
    pub fn form(mut self) -> Self {
        for id in 0..self.all.len() {
            self.start(&[id]);
            self.until("a node is ready", || self.page(id, "/health/ready").contains(" 200 "));
        }
        let voters = if self.all.len() < 3 { 1 } else { 3 };
        self.until("all voters vote", || {
            let quorum =
                AdminClient::connect(self.serving().address()).and_then(|mut it| it.quorum());
            matches!(quorum, Ok(Some(quorum)) if quorum.voters == voters)
        });
        self.until_brokers_are_known();
        self.create(TOPIC);
        self.until_in_sync(TOPIC);
        self.write();
        self
    }

    /// Runs the outage up to the damage. The bystander misses the last records.
    pub fn strike(&mut self, damage: Damage, victim: usize, bystander: usize) {
        self.copy(damage, victim);
        self.all[bystander].stop();
        self.write();
        self.kill_all();
        damage.apply(&mut self.all[victim], TOPIC);
    }

    /// Takes the copy for `damage`, and waits until the node is back.
    pub fn copy(&mut self, damage: Damage, node: usize) {
        damage.prepare(&mut self.all[node]);
        self.until("the node is back", || self.page(node, "/health/ready").contains(" 200 "));
        self.until_in_sync(TOPIC);
    }

    pub fn kill_all(&mut self) {
        kill_all(&mut self.all);
    }

    /// Launches the nodes without waiting for them.
    pub fn start(&mut self, ids: &[usize]) {
        for id in ids {
            self.all[*id].launch();
        }
    }

    /// Starts the nodes, and waits until they serve, or say that they wait for a voter.
    pub fn start_and_settle(&mut self, ids: &[usize]) {
        let before: Vec<usize> = ids.iter().map(|id| self.all[*id].output().len()).collect();
        self.start(ids);
        let says_it_waits = |(id, from): (&usize, &usize)| {
            let output = self.all[*id].output().split_off(*from);
            output.contains("waits for node") || output.contains("waiting for a majority")
        };
        self.until("the nodes serve or wait", || {
            ids.iter().zip(&before).any(says_it_waits) || self.are_brokers_known()
        });
    }

    fn running(&self) -> impl Iterator<Item = &Broker> {
        self.all.iter().filter(|node| node.pid().is_some())
    }

    fn brokers(&self) -> impl Iterator<Item = &Broker> {
        self.running().filter(|node| node.id() >= self.controllers)
    }

    fn serving(&self) -> &Broker {
        self.brokers().next().expect("a broker that runs")
    }

    /// Whether each running broker lists exactly the running brokers.
    fn are_brokers_known(&self) -> bool {
        let ids: Vec<i32> = self.brokers().map(|node| node.id() as i32).collect();
        self.brokers().all(|node| {
            let view = AdminClient::connect(node.address()).and_then(|mut it| it.view(&[]));
            view.is_ok_and(|view| view.brokers == ids)
        })
    }

    pub fn until_brokers_are_known(&self) {
        self.until("the brokers know each other", || self.are_brokers_known());
    }

    /// Waits until each running broker says that all running brokers are in sync.
    pub fn until_in_sync(&self, topic: &str) {
        self.until(&format!("{topic} is in sync"), || {
            self.brokers().all(|node| {
                let partitions = partitions_at(node, topic);
                let in_sync = self.brokers().count();
                !partitions.is_empty() && partitions.iter().all(|it| it.in_sync.len() == in_sync)
            })
        });
    }

    /// Waits for `holds`, and fails with the output of all nodes.
    pub fn until(&self, what: &str, holds: impl FnMut() -> bool) {
        let outputs = || self.all.iter().map(|it| format!("node {}:\n{}", it.id(), it.output()));
        assert!(eventually(HANG, holds), "never: {what}\n{}", outputs().collect::<String>());
    }

    /// An HTTP page of a node; empty if the node does not respond.
    pub fn page(&self, node: usize, path: &str) -> String {
        wire::get(self.all[node].http_address(), path, HANG).unwrap_or_default()
    }

    /// Runs `gofka LINE` against a running broker.
    pub fn command(&self, line: &str) -> CommandOutput {
        shell::run(&format!("{line} -b {}", self.serving().bootstrap()), "")
    }

    /// Creates a topic on all running brokers.
    pub fn create(&self, topic: &str) {
        let replicas = self.brokers().count();
        let line = format!("topic create {topic} --partitions {PARTITIONS}");
        let done = self.command(&format!("{line} --replication-factor {replicas}"));
        assert!(done.status.success(), "{done:?}");
    }

    /// Writes [`RECORDS`] records with `acks=all` to each partition of [`TOPIC`].
    pub fn write(&mut self) {
        self.write_to(TOPIC, self.written);
        self.written += RECORDS;
    }

    /// The same for any topic whose partitions end at `end`.
    pub fn write_to(&self, topic: &str, end: i64) {
        self.until_in_sync(topic);
        let values: Vec<String> = (end..end + RECORDS).map(|it| format!("record {it}")).collect();
        let values: Vec<&[u8]> = values.iter().map(String::as_bytes).collect();
        for partition in 0..PARTITIONS {
            let sent = self.leader(topic, partition).send(topic, partition, &values);
            assert_eq!(sent, (raw::NONE, end), "{topic}-{partition}");
        }
    }

    /// A client of the broker that leads a partition, once that broker has opened its log.
    pub fn leader(&self, topic: &str, index: i32) -> Client {
        let mut leader = None;
        self.until("a partition has a leader", || {
            let leads = |node: &&Broker| {
                let partitions = partitions_at(node, topic);
                partitions.iter().any(|it| (it.index, it.leader) == (index, node.id() as i32))
            };
            leader = self.brokers().find(leads).map(|node| Client::connect(node.address()));
            leader.as_mut().is_some_and(|client| client.leads(topic, index))
        });
        leader.expect("it was found")
    }

    /// Asserts that clients read `records` records from each partition of `topic`, and that all
    /// running brokers have the same ones on their disks.
    pub fn assert_records(&self, topic: &str, records: i64) {
        self.until_brokers_are_known();
        self.until_in_sync(topic);
        for index in 0..PARTITIONS {
            let name = format!("{topic}-{index}");
            let logs = self.brokers().map(|node| logs::read(&node.data_dir().join(&name)));
            let logs: Vec<_> = logs.collect();
            let end = |log: &logs::Log| log.batches.last().map_or(0, |batch| batch.next_offset);
            let ends: Vec<i64> = logs.iter().map(end).collect();
            assert_eq!(ends, vec![records; logs.len()], "the log end offsets of {name}");
            assert_eq!(logs::differences(&name, &logs, records), Vec::<String>::new());
            self.until(&format!("clients read all of {name}"), || {
                let fetched = self.leader(topic, index).fetch(topic, index, 0, 1 << 20);
                batch::split(&fetched.records).last().is_some_and(|it| it.next_offset == records)
            });
        }
    }

    /// The files in which `node` has kept truncated records of a partition.
    pub fn truncated_files(&self, node: usize, partition: &str) -> Vec<PathBuf> {
        let files = fs::read_dir(self.all[node].data_dir().join(partition)).expect("a partition");
        let files = files.flatten().map(|entry| entry.path());
        files.filter(|path| has_extension(path, "truncated")).collect()
    }
}
