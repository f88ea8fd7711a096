//! Benchmarks of failover: how long a partition takes no writes, or the cluster no metadata
//! changes, when a node is lost.
//!
//! librdkafka writes to all partitions all the time, with its default time-outs.

use std::io::{self, Write};
use std::net::SocketAddr;
use std::process::Command;
use std::thread;
use std::time::Duration;

use compat_tests::broker::{Broker, Kind};
use compat_tests::cluster::admin_client::{AdminClient, Partition, View};
use compat_tests::cluster::fault::known;
use compat_tests::cluster::gap::gaps;
use compat_tests::cluster::network::Network;
use compat_tests::cluster::{Cluster, Environment};
use compat_tests::faults::history::{History, Nanos, now};
use compat_tests::faults::load::Load as Writer;
use compat_tests::process::eventually;
use compat_tests::raw::{self, Client};
use compat_tests::wire::{self, Body, Reader};
use compat_tests::{paths, setup};
use tempfile::TempDir;

use super::{PARTITIONS, start};
use crate::process::monotonic_seconds;
use crate::run::Run;

/// The topic that the clients write to.
pub(super) const TOPIC: &str = "load";
/// Records a second to all partitions together: one record every 10 ms to each partition.
const RATE: usize = 600;
/// How many records each partition has to acknowledge before clients count as served.
const SERVED: usize = 10;
/// The time-out of a question about the cluster, with all its requests.
const ANSWER: Duration = Duration::from_secs(60);
/// The time-out of one request. A node without a controller answers a CreateTopics late.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// Kafka loses a node once where Gofka loses this many nodes: a failover of Kafka takes ten
/// seconds.
const OF_KAFKA: u32 = 10;

/// A cluster for fault injection, and a client that writes to the cluster.
struct TestBed {
    cluster: Cluster,
    writer: Writer,
    /// The beginning of each period of the run, and whether the period counts as a failover.
    moments: Vec<(Nanos, bool)>,
    dir: TempDir,
}

impl TestBed {
    fn start(run: &Run<'_>, environment: Environment) -> Result<Self, String> {
        let cluster = start(run, environment);
        let dir = tempfile::tempdir().map_err(|error| error.to_string())?;
        let mut command = Command::new(setup::python());
        command.arg("-B").arg(paths::clients().join("python/load.py")).arg("--as-shipped");
        command.args(["--bootstrap", &cluster.bootstrap(), "--topic", TOPIC, "--first", "0"]);
        command.args(["--partitions", &PARTITIONS.to_string(), "--rate", &RATE.to_string()]);
        let writer = Writer::start(&mut command, &dir.path().join("lines"));
        Ok(Self { cluster, writer, moments: Vec::new(), dir })
    }

    fn is_served(&mut self) -> Result<(), String> {
        let served = self.writer.goes_on_in_each(PARTITIONS, SERVED);
        if served { Ok(()) } else { Err("nothing is acknowledged any more".to_owned()) }
    }

    fn is_whole(&mut self) -> Result<(), String> {
        self.is_served()?;
        let in_sync = self.cluster.is_in_sync(TOPIC);
        if in_sync { Ok(()) } else { Err("the replicas do not come in sync".to_owned()) }
    }

    /// Injects a fault, and waits until each partition takes writes again.
    fn inject(&mut self, fault: impl FnOnce(&mut Cluster)) -> Result<(), String> {
        self.moments.push((now(), true));
        fault(&mut self.cluster);
        self.is_served()
    }

    /// Ends the period of a fault: what happens from now on does not count as a failover.
    fn fault_ends(&mut self) {
        self.moments.push((now(), false));
    }

    fn leader(&self) -> Result<usize, String> {
        known("a leader", || self.cluster.leader(TOPIC))
    }

    /// Adds the results to the run: the longest time in which a partition took no writes, for each
    /// fault, and how many writes failed or were lost.
    fn end(self, run: &mut Run<'_>) -> Result<(), String> {
        let lines = self.writer.finish()?;
        let mut history = History::default();
        history.add_load(&lines);
        drop(self.dir);
        let (moments, counts): (Vec<Nanos>, Vec<bool>) = self.moments.into_iter().unzip();
        let gaps = gaps(history.acks.iter(), &moments);
        for (gap, _) in gaps.iter().zip(counts).filter(|(_, counts)| *counts) {
            run.add("gap", gap.as_secs_f64());
        }
        let acknowledged = history.acks.len();
        let failed = history.sent.len() - acknowledged;
        run.add("failed", (failed + missing(&self.cluster, acknowledged)) as f64);
        Ok(())
    }
}

/// How many acknowledged records are lost: the topic has fewer records than were acknowledged.
/// There is no other producer.
fn missing(cluster: &Cluster, acknowledged: usize) -> usize {
    let mut there = 0;
    // A new leader knows the high watermark only after its followers have fetched.
    eventually(ANSWER, || {
        let view = cluster.view(TOPIC);
        there = view.and_then(|view| records(&cluster.nodes, &view)).unwrap_or(there);
        there >= acknowledged
    });
    acknowledged.saturating_sub(there)
}

/// The sum of the latest offsets of all partitions.
pub(super) fn records(nodes: &[Broker], view: &View) -> Option<usize> {
    let end = |partition: &Partition| {
        let leader = nodes.get(usize::try_from(partition.leader).ok()?)?;
        let led = [(partition.index, partition.epoch)];
        let ends = AdminClient::connect(leader.address()).and_then(|mut it| it.ends(TOPIC, &led));
        usize::try_from(ends.ok()?.first()?.1).ok()
    };
    view.partitions.iter().map(end).sum()
}

/// How often this run loses a node. There are two runs of each kind, which share the number.
fn times(run: &Run<'_>) -> u32 {
    let both = match run.kind {
        Kind::Gofka => run.options.kills,
        Kind::Kafka => run.options.kills.div_ceil(OF_KAFKA),
    };
    both.div_ceil(2)
}

pub(super) fn leader_killed(run: &mut Run<'_>) -> Result<(), String> {
    let mut test_bed = TestBed::start(run, Environment::Loopback)?;
    for _ in 0..times(run) {
        test_bed.is_whole()?;
        let leader = test_bed.leader()?;
        test_bed.inject(|cluster| cluster.nodes[leader].kill())?;
        test_bed.fault_ends();
        test_bed.cluster.start_again();
    }
    test_bed.end(run)
}

fn network(cluster: &Cluster) -> &Network {
    cluster.network.as_ref().expect("nodes on hosts of their own")
}

/// Unplugs a leader, which neither clients nor nodes reach then. The clients that write after that
/// have sent no request to the leader: other clients would wait for their own time-out first.
pub(super) fn leader_unplugged(run: &mut Run<'_>) -> Result<(), String> {
    let cluster = start(run, Environment::Hosts);
    let made = Client::connect(cluster.nodes[0].address()).create(TOPIC, PARTITIONS as i32, &[]);
    if made != raw::NONE {
        return Err(format!("no topic is made: error {made}"));
    }
    for _ in 0..times(run) {
        if !cluster.is_in_sync(TOPIC) {
            return Err("the replicas do not come in sync".to_owned());
        }
        let leader = known("a leader", || cluster.leader(TOPIC))?;
        let others = cluster.nodes.iter().filter(|node| node.id() != leader);
        let others: &[SocketAddr] = &others.map(Broker::address).collect::<Vec<_>>();
        let begin = monotonic_seconds();
        network(&cluster).pull(leader);
        let served = thread::scope(|scope| {
            let write = |partition| scope.spawn(move || is_written(others, partition));
            let writers: Vec<_> = (0..PARTITIONS as i32).map(write).collect();
            writers.into_iter().all(|writer| writer.join().is_ok_and(|written| written))
        });
        if !served {
            return Err("nothing is acknowledged without the leader".to_owned());
        }
        run.add("gap", monotonic_seconds() - begin);
        network(&cluster).heal();
        cluster.wait_until_whole();
    }
    Ok(())
}

/// Whether one of these nodes acknowledges a record, each asked in turn.
fn is_written(nodes: &[SocketAddr], partition: i32) -> bool {
    let mut clients: Vec<Client> = nodes.iter().map(|node| Client::connect(*node)).collect();
    let takes = |client: &mut Client| client.send(TOPIC, partition, &[b"next"]).0 == raw::NONE;
    eventually(ANSWER, || clients.iter_mut().any(takes))
}

pub(super) fn rolling_restart(run: &mut Run<'_>) -> Result<(), String> {
    let mut test_bed = TestBed::start(run, Environment::Loopback)?;
    for node in 0..test_bed.cluster.nodes.len() {
        test_bed.is_whole()?;
        test_bed.inject(|cluster| {
            cluster.nodes[node].stop();
            cluster.start_again();
        })?;
    }
    test_bed.is_whole()?;
    test_bed.inject(|cluster| {
        let first = cluster.nodes[0].address();
        assert!(eventually(ANSWER, || gives_back(first)), "no leader returns");
    })?;
    test_bed.is_whole()?;
    test_bed.end(run)
}

/// Elects the preferred leaders of all partitions, which a controller does by itself every five
/// minutes. Returns whether the controller did it.
fn gives_back(address: SocketAddr) -> bool {
    let mut body = Body::default();
    // Election type "preferred", no list of partitions.
    body.i8(0).i32(-1).i32(REQUEST_TIMEOUT.as_millis() as i32);
    ask(address, (43, 1), &body).is_ok_and(|mut answer| {
        answer.i32();
        answer.i16() == raw::NONE
    })
}

/// Kills the leading controller, and measures the time until another controller creates a topic.
pub(super) fn controller_killed(run: &mut Run<'_>) -> Result<(), String> {
    let mut cluster = start(run, Environment::Loopback);
    // The change that made the other nodes voters may still need the vote of the first node, until
    // the quorum has committed a later change.
    let first = cluster.nodes[0].address();
    known("a quorum", || makes_topic(first, "first").then_some(()))?;
    for number in 0..times(run) {
        let controller = known("a controller", || cluster.controller())?;
        let begin = monotonic_seconds();
        cluster.nodes[controller].kill();
        let name = format!("made-{number}");
        let others = || cluster.nodes.iter().filter(|node| node.pid().is_some());
        if !eventually(ANSWER, || others().any(|node| makes_topic(node.address(), &name))) {
            return Err("nobody makes a topic".to_owned());
        }
        run.add("gap", monotonic_seconds() - begin);
        cluster.start_again();
    }
    Ok(())
}

/// Whether the topic exists after a CreateTopics, also by an earlier request whose answer was lost.
fn makes_topic(address: SocketAddr, name: &str) -> bool {
    const ALREADY_EXISTS: i16 = 36;
    let mut body = Body::default();
    // One partition, the default replication factor, no assignment, no configs.
    body.i32(1)
        .text(name)
        .i32(1)
        .i16(-1)
        .i32(0)
        .i32(0)
        .i32(REQUEST_TIMEOUT.as_millis() as i32)
        .i8(0);
    ask(address, (19, 4), &body).is_ok_and(|mut answer| {
        // The throttle time and the number of topics come first.
        answer.i32();
        answer.i32();
        answer.text();
        [0, ALREADY_EXISTS].contains(&answer.i16())
    })
}

/// Sends one request with this API key and version.
fn ask(address: SocketAddr, (key, version): (i16, i16), body: &Body) -> io::Result<Reader> {
    let mut stream = wire::connect(address, REQUEST_TIMEOUT)?;
    stream.write_all(&wire::frame(key, version, 1, &body.0))?;
    Ok(Reader::of(wire::read_response(&mut stream)?.1))
}
