//! One node or a cluster of three, whose topics have one partition each and prefer node 0.

use std::fmt::Debug;
use std::path::PathBuf;
use std::time::Duration;
use std::{env, fs, thread};

use compat_tests::broker::{Broker, Kind};
use compat_tests::cluster::admin_client::{AdminClient, Partition};
use compat_tests::cluster::{Cluster, Environment};
use compat_tests::damage_report::health;
use compat_tests::faults::background_sync;
use compat_tests::partition_files::{self, has_extension};
use compat_tests::process::eventually;
use compat_tests::raw::{Client, NONE, check};
use compat_tests::time_limits::HANG;

pub(super) const SMALL_SEGMENTS: [(&str, &str); 2] =
    [("internal.segment.bytes", "1024"), ("index.interval.bytes", "100")];
pub(super) const COMPACTED: [(&str, &str); 2] =
    [("cleanup.policy", "compact"), ("min.cleanable.dirty.ratio", "0")];

const SETTINGS: [(&str, &str); 7] = [
    ("offsets.topic.num.partitions", "1"),
    ("transaction.state.log.num.partitions", "1"),
    ("share.coordinator.state.topic.num.partitions", "1"),
    ("log.cleaner.backoff.ms", "100"),
    // The cleaner's checkpoint is written at this interval too.
    ("log.flush.offset.checkpoint.interval.ms", "1000"),
    ("log.retention.ms", "-1"),
    ("replica.balancing", "off"),
];

pub(super) struct Nodes {
    pub(super) all: Vec<Broker>,
    /// The topics that node 0 should lead, each with the number of its replicas.
    topics: Vec<(&'static str, usize)>,
}

impl Nodes {
    pub(super) fn start(count: usize, settings: &[(&str, &str)]) -> Self {
        let settings = [&SETTINGS, settings].concat();
        let all = match count {
            1 => vec![Broker::start(Kind::Gofka, &settings)],
            _ => Cluster::start(Kind::Gofka, &settings, Environment::Loopback).nodes,
        };
        Self { all, topics: Vec::new() }
    }

    pub(super) fn is_single(&self) -> bool {
        self.all.len() == 1
    }

    /// A client of node 0.
    pub(super) fn client(&self) -> Client {
        Client::connect(self.all[0].address())
    }

    pub(super) fn create(&mut self, topic: &'static str, settings: &[(&str, &str)]) {
        assert_eq!(self.client().create(topic, 1, settings), NONE, "{topic}");
        self.place(topic, self.all.len());
    }

    /// Moves a topic to the first `replicas` nodes, and lets node 0 lead it.
    pub(super) fn place(&mut self, topic: &'static str, replicas: usize) {
        let mut client = self.client();
        until_ok(|| check(client.reassign(topic, 0, &[0, 1, 2][..replicas])));

        self.topics.retain(|(other, _)| *other != topic);
        self.topics.push((topic, replicas));
        self.lead();
    }

    /// Waits until all replicas are in sync, and node 0 leads them.
    #[track_caller]
    pub(super) fn lead(&self) {
        until_ok(|| self.try_to_lead());
    }

    /// Elects node 0 where that is possible. Fails with the first topic that it does not lead yet.
    pub(super) fn try_to_lead(&self) -> Result<(), (&'static str, Option<Partition>)> {
        // Node 0 comes last, because it may still have the metadata from before its restart.
        for node in self.all.iter().rev() {
            let mut admin = AdminClient::connect(node.address()).ok();
            for &(topic, replicas) in &self.topics {
                let view = admin.as_mut().and_then(|admin| admin.view(&[topic]).ok());
                let partition = view.and_then(|mut view| view.partitions.pop());
                let partition = partition.ok_or((topic, None))?;
                if partition.in_sync.len() != replicas {
                    return Err((topic, Some(partition)));
                }
                if partition.leader != 0 {
                    // The controller moves a replica whose log directory is gone to the end.
                    let mut client = Client::connect(node.address());
                    if client.elect_preferred(topic, 0) != NONE {
                        client.reassign(topic, 0, &[0, 1, 2][..replicas]);
                    }
                    return Err((topic, Some(partition)));
                }
            }
        }
        Ok(())
    }

    /// Starts the nodes that do not run, and lets node 0 lead.
    #[track_caller]
    pub(super) fn resume(&mut self) {
        self.all.iter_mut().filter(|node| node.pid().is_none()).for_each(Broker::launch);
        self.all.iter_mut().for_each(Broker::wait_until_it_answers);
        self.lead();

        let mut client = self.client();
        for (topic, _) in &self.topics {
            until_ok(|| check(client.list_offset(topic, 0, -1).error));
        }
    }

    /// Stops the running nodes at the same time.
    pub(super) fn stop(&mut self) {
        thread::scope(|scope| {
            for node in self.all.iter_mut().filter(|node| node.pid().is_some()) {
                scope.spawn(|| node.stop());
            }
        });
    }

    /// Waits until the recovery points of a node cover all records.
    pub(super) fn wait_for_checkpoint(&self, node: usize) {
        let brokers: Vec<_> = self.all.iter().map(Broker::address).collect();
        background_sync::wait(&brokers, &[self.all[node].data_dir()], None).expect("a checkpoint");
    }

    /// Waits until a node has compacted all sealed segments of a topic.
    pub(super) fn wait_for_cleaner(&self, node: usize, topic: &str) {
        let node = &self.all[node];
        until_ok(|| {
            let active = partition_files::active_base(node, &format!("{topic}-0"));
            let checkpoint = node.data_dir().join("cleaner-offset-checkpoint");
            let text = fs::read_to_string(checkpoint).unwrap_or_default();
            if text.contains(&format!("\n{topic} 0 {active}\n")) { Ok(()) } else { Err(text) }
        });
    }

    /// Fails with the first node that is not healthy, and its `/health`.
    pub(super) fn check_health(&self) -> Result<(), (usize, String)> {
        for node in &self.all {
            let health = health(node);
            if health["status"] != "healthy" {
                return Err((node.id(), health.to_string()));
            }
        }
        Ok(())
    }

    pub(super) fn directory(&self, node: usize, topic: &str) -> PathBuf {
        self.all[node].data_dir().join(format!("{topic}-0"))
    }

    /// The files of a replica with this extension, by offset.
    pub(super) fn files(&self, node: usize, topic: &str, extension: &str) -> Vec<PathBuf> {
        let mut files = partition_files::of(&self.all[node], &format!("{topic}-0"));
        files.retain(|path| has_extension(path, extension));
        files
    }
}

impl Drop for Nodes {
    fn drop(&mut self) {
        if thread::panicking() {
            for node in &self.all {
                eprintln!("node {}:\n{}", node.id(), warnings(&node.output()).join("\n"));
            }
        }
    }
}

/// The warnings, errors and panics in a node's output.
pub(super) fn warnings(output: &str) -> Vec<&str> {
    let signs = [" WARN ", " ERROR ", "panicked at", "gofka: "];
    output.lines().filter(|line| signs.iter().any(|sign| line.contains(sign))).collect()
}

/// How long an error may last. A shorter time helps to debug many failing cells.
pub(super) fn deadline() -> Duration {
    let seconds = env::var("COMPAT_DAMAGE_SECONDS");
    seconds.map_or(HANG, |seconds| Duration::from_secs(seconds.parse().expect("a number")))
}

/// Repeats `attempt` until it succeeds or `limit` has passed, and returns its last result.
pub(super) fn retry<T, E>(
    limit: Duration,
    mut attempt: impl FnMut() -> Result<T, E>,
) -> Result<T, E> {
    let mut result = None;
    eventually(limit, || result.insert(attempt()).is_ok());
    result.expect("at least one attempt")
}

#[track_caller]
pub(super) fn until_ok<T, E: Debug>(attempt: impl FnMut() -> Result<T, E>) -> T {
    retry(HANG, attempt).expect("the error should not last")
}
