//! The cluster, the store and the clients of a run with tiered storage.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use crate::broker::Kind;
use crate::cluster::admin_client::{AdminClient, EARLIEST_LOCAL, LATEST, LATEST_TIERED};
use crate::cluster::fault::known;
use crate::cluster::test_bed::{PARTITIONS, TOPIC, TestBed, WORKLOAD};
use crate::cluster::{Cluster, Environment};
use crate::faults::bucket;
use crate::faults::history::{History, Nanos};
use crate::faults::load::{Load, Workload, read_with};
use crate::faults::seed::Seed;
use crate::faults::test_bed::traces;
use crate::object_store::{Action, Operation, Proxy, Request, TestStore, borrowed};

/// A topic that is written to all the time.
#[derive(Clone, Copy, Debug)]
pub(super) struct Topic {
    pub(super) name: &'static str,
    pub(super) partitions: usize,
    is_transactional: bool,
}

pub(super) const TOPICS: [Topic; 2] = [
    Topic { name: TOPIC, partitions: PARTITIONS, is_transactional: false },
    Topic { name: "transactions", partitions: 3, is_transactional: true },
];
/// Only the first topic has a partition with this index, so an object's key shows whose it is.
pub(super) const LAST_PARTITION: usize = PARTITIONS - 1;

const SETTINGS: &[(&str, &str)] =
    &[("offsets.topic.num.partitions", "3"), ("transaction.state.log.num.partitions", "3")];
/// A segment has space for the producers' largest batch, and is full after some seconds.
const CLEAN: &str = "remote.storage.enable=true,internal.segment.bytes=70000,\
                     local.retention.ms=500,file.delete.delay.ms=100";
const UNCLEAN: &str = "remote.storage.enable=true,internal.segment.bytes=70000,\
                       local.retention.ms=500,file.delete.delay.ms=100,\
                       min.insync.replicas=1,unclean.leader.election.enable=true";

/// One in this many requests to the store is disturbed, in one of these ways.
const DISTURBED: u64 = 8;
const DISTURBANCES: [Action; 8] = [
    Action::Delay(Duration::from_millis(400)),
    Action::Drop,
    Action::DropResponse,
    Action::Status(503),
    Action::CorruptRequest,
    Action::CorruptResponse,
    Action::CutResponse,
    Action::CutListing,
];

/// An offset of each partition of a topic.
pub(super) type Offsets = BTreeMap<i32, i64>;

/// What an unclean election must have kept of a topic.
#[derive(Debug)]
pub(super) struct Election {
    pub(super) topic: &'static str,
    /// When the last in-sync replica was dead.
    pub(super) at: Nanos,
    /// The offsets up to which that replica had uploaded its partitions.
    pub(super) uploaded: Offsets,
}

pub(super) struct TieredCluster {
    pub(super) test_bed: TestBed,
    pub(super) proxy: Proxy,
    pub(super) store: TestStore,
    pub(super) elections: Vec<Election>,
    workload: Workload,
    seed: Seed,
    disturbed: Arc<AtomicUsize>,
}

impl Topic {
    fn flags(self) -> [&'static str; 3] {
        let flag = if self.is_transactional { "--transactional" } else { "--transactional=false" };
        ["--topic", self.name, flag]
    }
}

impl TieredCluster {
    /// For unclean elections, a partition has two replicas: the metadata quorum must survive the
    /// loss of all that are in sync.
    pub(super) fn start(
        title: &str,
        is_unclean: bool,
        has_backups: bool,
        seed: u64,
    ) -> Result<Self, String> {
        let traces = traces(Kind::Gofka, title).map_err(|error| error.to_string())?;
        let store = TestStore::minio();
        let proxy = store.proxy();
        let access = store.settings_through(&proxy);
        let mut settings = [&borrowed(&access), bucket::SETTINGS, SETTINGS].concat();
        settings.extend(has_backups.then_some(bucket::BACKUPS));
        let cluster = Cluster::start(Kind::Gofka, &settings, Environment::Loopback);
        let workload = if is_unclean {
            Workload { replicas: 2, configs: UNCLEAN, ..WORKLOAD }
        } else {
            Workload { configs: CLEAN, ..WORKLOAD }
        };
        let (test_bed, seed) = (TestBed::new(cluster, traces, workload), Seed::new(seed));
        let (elections, disturbed) = (Vec::new(), Arc::default());
        Ok(Self { test_bed, proxy, store, elections, workload, seed, disturbed })
    }

    /// Starts the clients of each of [`TOPICS`].
    pub(super) fn start_loads(&self) -> [Load; 2] {
        TOPICS.map(|topic| {
            let (partitions, admin) = (topic.partitions, !topic.is_transactional);
            let every = if topic.is_transactional { 50 } else { self.workload.every };
            let workload = Workload { partitions, every, admin, ..self.workload };
            let mut command = workload.command(&self.test_bed.cluster.bootstrap());
            command.args(topic.flags()).arg("--seeks");
            Load::start(&mut command, &self.test_bed.trace(topic.name))
        })
    }

    /// Makes the proxy disturb random requests, and apply `hold` to the next upload of the records
    /// of [`LAST_PARTITION`].
    pub(super) fn disturb_store(&mut self, mut hold: Option<Action>) {
        let (mut seed, disturbed) = (Seed::new(self.seed.below(u64::MAX)), self.disturbed.clone());
        let partition = format!("/{LAST_PARTITION}/");
        self.proxy.set_rule(move |request: &Request| {
            let is_upload = request.is(Operation::Put, ".records");
            if let Some(action) = hold.take_if(|_| is_upload && request.target.contains(&partition))
            {
                return action;
            }
            if seed.below(DISTURBED) > 0 {
                return Action::Pass;
            }
            disturbed.fetch_add(1, Ordering::Relaxed);
            DISTURBANCES[seed.below(DISTURBANCES.len() as u64) as usize]
        });
    }

    pub(super) fn disturbed_requests(&self) -> usize {
        self.disturbed.load(Ordering::Relaxed)
    }

    pub(super) fn wait_until_in_sync(&self) -> Result<(), String> {
        let (cluster, replicas) = (&self.test_bed.cluster, self.workload.replicas);
        let behind = TOPICS.iter().find(|topic| !cluster.has_in_sync(topic.name, replicas));
        behind.map_or(Ok(()), |it| Err(format!("the replicas of {} are not in sync", it.name)))
    }

    /// What ListOffsets returns for `timestamp`, if every partition has a leader that responds.
    fn offsets(&self, topic: Topic, timestamp: i64) -> Option<Offsets> {
        let running = self.test_bed.cluster.nodes.iter().filter(|node| node.pid().is_some());
        let clients = running.filter_map(|node| AdminClient::connect(node.address()).ok());
        let ask = |mut it: AdminClient| it.offsets(topic.name, topic.partitions, timestamp).ok();
        let offsets: Offsets = clients.filter_map(ask).flatten().collect();
        (offsets.len() == topic.partitions).then_some(offsets)
    }

    /// The offsets before which all records of `topic` are in the store.
    pub(super) fn uploaded(&self, topic: Topic) -> Result<Offsets, String> {
        let last = known("the last uploaded offsets", || self.offsets(topic, LATEST_TIERED))?;
        Ok(last.into_iter().map(|(index, offset)| (index, offset + 1)).collect())
    }

    /// Waits until each partition has uploaded a record that is not written yet.
    pub(super) fn wait_for_uploads(&self) -> Result<(), String> {
        self.wait_until_at_end("uploaded offsets", LATEST_TIERED)
    }

    /// Waits until the leaders have none of the records so far on their disks.
    pub(super) fn wait_until_disks_are_empty(&self) -> Result<(), String> {
        self.wait_until_at_end("local log start offsets", EARLIEST_LOCAL)
    }

    /// Waits until the offsets for `timestamp` have reached what are the latest offsets now.
    fn wait_until_at_end(&self, what: &str, timestamp: i64) -> Result<(), String> {
        let ends = TOPICS.map(|topic| known("the latest offsets", || self.offsets(topic, LATEST)));
        for (topic, ends) in TOPICS.into_iter().zip(ends) {
            let (ends, mut reached) = (ends?, Offsets::new());
            let up_to_ends = |found: Offsets| -> Offsets {
                found.into_iter().map(|(index, at)| (index, at.min(ends[&index]))).collect()
            };
            // A busy machine may take any time. Only a standstill is an error.
            while reached != ends {
                let look = || self.offsets(topic, timestamp).map(up_to_ends);
                let next = known(what, || look().filter(|found| *found != reached));
                reached = next.map_err(|_| {
                    format!("the {what} of {} stay at {reached:?}, not {ends:?}", topic.name)
                })?;
            }
        }
        Ok(())
    }

    /// Reads `topic` into `history`, and removes from it what unclean elections may have lost.
    pub(super) fn read_into(&self, topic: Topic, history: &mut History) -> Result<(), String> {
        let lines = self.test_bed.trace(&format!("read-{}", topic.name));
        read_with(&self.test_bed.cluster.bootstrap(), &lines, &topic.flags())?;
        history.add_reading(&lines);
        for election in self.elections.iter().filter(|it| it.topic == topic.name) {
            history.forget_beyond(election.at, &election.uploaded);
        }
        Ok(())
    }
}
