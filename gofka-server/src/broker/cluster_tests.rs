//! Tests a cluster of three nodes in this process, with partitions replicated to all of them.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use gofka_api::common::topics;
use gofka_assembly::Broker;
use gofka_config::Role;
use gofka_core::error::ErrorCode;
use gofka_core::ids::{
    LeaderEpoch, NodeId, Offset, ProducerEpoch, ProducerId, ProducerIdAndEpoch, TopicId, TopicName,
    TopicPartition,
};
use gofka_core::record::{
    BatchBuilder, Compression, EndTransactionMarker, NewRecord, TimestampType, records, split,
};
use gofka_core::time::TimestampMs;
use gofka_groups::group::command::{Commit, Fetch, MemberOf, OffsetToCommit};
use gofka_groups::group::reply::FetchedOffset;
use gofka_groups::group::{Command, Generation, GroupId, MemberId, Reply};
use gofka_node::metrics::Lag;
use gofka_raft::{AlterOp, ConfigAlteration, ConfigResource, NewTopic, PartitionImage};
use gofka_replicas::partition::{AppendOptions, Ended, Isolation, Partition, ReadRequest};
use tempfile::TempDir;

use super::start::Running;
use super::tests::{config, start};
use super::{health, state_metrics};

mod certified;
mod new_leader;

const TEST_TIMEOUT: Duration = Duration::from_secs(60);

struct Cluster {
    nodes: Vec<Option<Running>>,
    dirs: Vec<TempDir>,
    /// Internal listeners; a node comes back to its own.
    addresses: Vec<String>,
}

impl Cluster {
    /// Three nodes, and the topic `t` with three copies.
    async fn start(durability: &str) -> Self {
        let mut cluster = Self { nodes: Vec::new(), dirs: Vec::new(), addresses: Vec::new() };
        for _ in 0..3 {
            cluster.dirs.push(TempDir::new().unwrap());
            cluster.nodes.push(None);
            cluster.run(cluster.nodes.len() - 1).await;
        }
        let brokers = |broker: &Broker| broker.controller.image().live_brokers().count();
        cluster.until(|broker| brokers(broker) == 3).await;
        let durability = ("durability".to_owned(), Some(durability.to_owned()));
        cluster.create("t", 1, vec![durability]).await;
        cluster.until(|broker| partition(broker).is_some()).await;
        cluster
    }

    /// A topic with three copies.
    async fn create(&self, name: &str, partitions: i32, configs: Vec<(String, Option<String>)>) {
        self.create_copies(3, name, partitions, configs).await;
    }

    async fn create_copies(
        &self,
        copies: i16,
        name: &str,
        partitions: i32,
        configs: Vec<(String, Option<String>)>,
    ) {
        let topic = NewTopic {
            name: name.to_owned(),
            replication_factor: Some(copies),
            partitions: Some(partitions),
            configs,
            ..NewTopic::default()
        };
        let first = self.nodes[0].as_ref().unwrap().broker();
        topics::create(first, vec![topic], false).await.remove(0).unwrap();
    }

    async fn run(&mut self, at: usize) {
        let dir = self.dirs[at].path();
        let log_dirs = ["one", "two"].map(|name| dir.join(name).display().to_string());
        let mut more = vec![("log.dirs", log_dirs.join(","))];
        if let Some(address) = self.addresses.get(at) {
            more.push(("raft.addr", address.clone()));
        } else if let Some(address) = self.addresses.first() {
            more.push(("peers", address.clone()));
        }
        let config = config(Role::Combined, dir, &more);
        let running = start(config).await.unwrap();
        if at == self.addresses.len() {
            self.addresses.push(running.internal_address().to_owned());
        }
        self.nodes[at] = Some(running);
    }

    /// Stops a node. Another one leads before it ends.
    async fn stop(&mut self, at: usize) {
        let running = self.nodes[at].take().unwrap();
        let broker = running.broker().clone();
        let handed_over = async {
            broker.stopping.cancelled().await;
            let image = broker.controller.image();
            let leader = image.partition("t", 0.into()).and_then(|partition| partition.leader);
            assert!(leader.is_some_and(|leader| leader != broker.node), "{leader:?} leads");
        };
        let (stopped, ()) = tokio::join!(running.stop(), handed_over);
        stopped.unwrap();
    }

    fn running(&self) -> impl Iterator<Item = &Running> {
        self.nodes.iter().flatten()
    }

    async fn until(&self, reached: impl Fn(&Broker) -> bool) {
        let everywhere = async || self.running().all(|running| reached(running.broker()));
        certified::comes_to(everywhere).await;
    }

    /// Waits until a node that was started again is ready: from then on the next may be stopped.
    async fn is_ready_in_sync(&self, at: usize) {
        let broker = self.nodes[at].as_ref().unwrap().broker();
        let waiting = async {
            let mut look = tokio::time::interval(Duration::from_millis(1));
            let unused = gofka_raft::RpcServer::new(gofka_core::ids::Uuid::nil());
            while !health::of_broker(Some(broker), &unused).ready {
                look.tick().await;
            }
        };
        tokio::time::timeout(TEST_TIMEOUT, waiting).await.expect("it catches up");
        let image = broker.controller.image();
        let isr = &image.partition("t", 0.into()).expect("it is there").isr;
        assert!(isr.contains(&broker.node), "ready, and not among {isr:?}");
    }

    /// Appends a batch where the partition is led, again where that has just changed.
    async fn append(&self, text: &str) {
        let batch = batch(text);
        let mut look = tokio::time::interval(Duration::from_millis(5));
        let appending = async {
            loop {
                for partition in self.running().filter_map(|running| partition(running.broker())) {
                    let appended = partition.append(batch.clone(), AppendOptions::internal(MADE));
                    match appended {
                        Ok(appended) => {
                            let up_to = appended.commit_offset();
                            partition.committed(up_to, appended.epoch).await.unwrap();
                            return;
                        }
                        Err(refused) => assert_eq!(refused.error, ErrorCode::NotLeaderOrFollower),
                    }
                }
                look.tick().await;
            }
        };
        tokio::time::timeout(TEST_TIMEOUT, appending).await.expect("somebody leads");
    }

    /// Everybody has these records, knows that they are committed, and is in sync.
    async fn check(&self, texts: &[&str]) {
        let end = Offset(texts.len() as i64);
        let count = self.running().count();
        self.until(|broker| {
            let image = broker.controller.image();
            let isr = image.partition("t", 0.into()).map_or(0, |partition| partition.isr.len());
            isr == count && partition(broker).is_some_and(|here| here.high_watermark() == end)
        })
        .await;
        for running in self.running() {
            assert_eq!(read(&partition(running.broker()).unwrap()), texts);
        }
    }
}

/// When all records were made.
const MADE: TimestampMs = TimestampMs(1_700_000_000_000);

fn batch(text: &str) -> Bytes {
    let mut builder = BatchBuilder::new(Offset::ZERO, Compression::None, TimestampType::CreateTime);
    let value = Some(text.as_bytes());
    builder.push(&NewRecord { timestamp: MADE, value, ..NewRecord::default() });
    builder.build()
}

fn partition(broker: &Broker) -> Option<Arc<Partition>> {
    broker.partitions.get(&TopicPartition::new("t", 0)).ok()
}

fn read(partition: &Partition) -> Vec<String> {
    let request = ReadRequest {
        from: Offset::ZERO,
        max_bytes: 1 << 20,
        isolation: Isolation::ReadUncommitted,
        at_least_one_batch: true,
    };
    let found = partition.read(&request).unwrap().records.load().unwrap();
    let batches = split(found).unwrap();
    let all = batches.iter().flat_map(|batch| records(batch, 1 << 20).unwrap());
    all.map(|record| String::from_utf8(record.value.unwrap().to_vec()).unwrap()).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_is_committed_outlives_each_leader_in_turn() {
    for durability in ["page-cache", "fsync"] {
        let mut cluster = Cluster::start(durability).await;
        cluster.append("first").await;
        cluster.check(&["first"]).await;
        let texts = ["first", "0", "back 0", "1", "back 1", "2", "back 2"];
        for at in 0..3 {
            cluster.stop(at).await;
            cluster.append(texts[2 * at + 1]).await;
            cluster.run(at).await;
            cluster.is_ready_in_sync(at).await;
            cluster.append(texts[2 * at + 2]).await;
            cluster.check(&texts[..2 * at + 3]).await;
        }
        for running in cluster.nodes.into_iter().flatten() {
            running.stop().await.unwrap();
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_log_directory_that_fails_takes_its_replicas_and_nothing_else() {
    let mut cluster = Cluster::start("page-cache").await;
    // Logs go where there are the fewest: `t` is in the first directory of each node.
    cluster.create("u", 1, Vec::new()).await;
    let node = cluster.nodes[0].as_ref().unwrap().broker().node;
    let of_u = |broker: &Broker, reached: fn(&PartitionImage, NodeId) -> bool| {
        let image = broker.controller.image();
        image.partition("u", 0.into()).is_some_and(|partition| reached(partition, node))
    };
    cluster.until(|broker| of_u(broker, |u, _| u.isr.len() == 3)).await;
    let second = cluster.dirs[0].path().join("two");
    std::fs::remove_dir_all(&second).unwrap();
    cluster.create("v", 2, Vec::new()).await;
    let is_given_up = |u: &PartitionImage, node| {
        u.is_lost(node) && u.leader.is_some_and(|leader| leader != node && !u.isr.contains(&node))
    };
    cluster.until(|broker| of_u(broker, is_given_up)).await;
    cluster.append("beside it").await;
    cluster.check(&["beside it"]).await;

    cluster.nodes[0].take().unwrap().stop().await.unwrap();
    cluster.run(0).await;
    cluster.until(|broker| of_u(broker, |u, node| u.isr.len() == 3 && !u.is_lost(node))).await;
    for running in cluster.nodes.into_iter().flatten() {
        running.stop().await.unwrap();
    }
}

const GROUP: &str = "g";

async fn ask(broker: &Broker, command: Command) -> Reply {
    broker.groups.submit(GROUP, broker.clock.now(), command).reply().await
}

fn commit(offset: i64) -> Command {
    commit_in(("t", 1), offset)
}

/// A commit for all partitions of a topic.
fn commit_in((topic, partitions): (&str, i32), offset: i64) -> Command {
    let offset = OffsetToCommit {
        offset: Offset(offset),
        leader_epoch: LeaderEpoch::NONE,
        metadata: None,
        committed_at: None,
        topic_id: TopicId::NONE,
    };
    Command::Commit(Commit {
        member: MemberOf {
            group: GroupId::new(GROUP),
            member: MemberId::new(""),
            instance: None,
            generation: Generation::NONE,
        },
        transaction: None,
        knows_member_epochs: true,
        retention_ms: None,
        topics: vec![(
            TopicName::new(topic),
            (0..partitions).map(|index| (index.into(), offset.clone())).collect(),
        )],
    })
}

async fn find_coordinator(cluster: &Cluster) -> Option<usize> {
    let first = cluster.running().next().unwrap().broker();
    let coordinator = first.groups.find(GROUP).await.ok()?;
    cluster.nodes.iter().position(|running| {
        running.as_ref().is_some_and(|running| running.broker().node == coordinator)
    })
}

/// Waits until the broker says this of the lag in all three partitions.
async fn until_told(broker: &Broker, is_told: impl Fn(&Lag) -> bool) {
    let mut look = tokio::time::interval(Duration::from_millis(5));
    let telling = async {
        loop {
            let lags = state_metrics::of_broker(broker, &[]).lags;
            if lags.len() == 3 && lags.iter().all(&is_told) {
                return;
            }
            look.tick().await;
        }
    };
    tokio::time::timeout(TEST_TIMEOUT, telling).await.expect("the leaders tell it");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_broker_finds_out_whether_there_is_a_group_of_a_type() {
    let cluster = Cluster::start("page-cache").await;
    let at = find_coordinator(&cluster).await.expect("somebody leads");
    let coordinator = cluster.nodes[at].as_ref().unwrap().broker();
    let mut look = tokio::time::interval(Duration::from_millis(5));
    while !matches!(ask(coordinator, commit(0)).await, Reply::Commit(Ok(_))) {
        look.tick().await;
    }
    for running in cluster.running() {
        for (kind, expected) in [("classic", Some(GROUP)), ("share", None)] {
            // Until all partitions are loaded nothing is known; what is told, is right.
            let asking = async {
                loop {
                    match gofka_api::common::group_census::any_of_type(running.broker(), kind).await
                    {
                        Ok(found) => return found,
                        Err(_) => look.tick().await,
                    };
                }
            };
            let found = tokio::time::timeout(TEST_TIMEOUT, asking).await.expect("all answer");
            assert_eq!(found.as_deref(), expected);
        }
    }
    let other = cluster.nodes[(at + 1) % 3].as_ref().unwrap().broker();
    coordinator.groups.stop().await;
    assert!(gofka_api::common::group_census::any_of_type(other, "share").await.is_err());
    for running in cluster.nodes.into_iter().flatten() {
        running.stop().await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lag_is_reported_for_partitions_without_a_local_replica() {
    let cluster = Cluster::start("page-cache").await;
    cluster.create_copies(1, "u", 3, Vec::new()).await;
    let here = |broker: &Broker| {
        (0..3).find_map(|index| broker.partitions.get(&TopicPartition::new("u", index)).ok())
    };
    cluster.until(|broker| here(broker).is_some()).await;
    for running in cluster.running() {
        let partition = here(running.broker()).unwrap();
        partition.append(batch("unread"), AppendOptions::internal(MADE)).unwrap();
    }
    let at = find_coordinator(&cluster).await.expect("somebody leads");
    let broker = cluster.nodes[at].as_ref().unwrap().broker();
    let mut look = tokio::time::interval(Duration::from_millis(5));
    while !matches!(ask(broker, commit_in(("u", 3), 0)).await, Reply::Commit(Ok(_))) {
        look.tick().await;
    }
    let old = Duration::from_secs(3600);
    until_told(broker, |lag| lag.records == 1 && lag.age > old).await;
    // Nobody reads the marker of a transaction.
    for running in cluster.running() {
        let producer = ProducerIdAndEpoch { id: ProducerId(7), epoch: ProducerEpoch(0) };
        let marker = EndTransactionMarker { commits: true, coordinator_epoch: 0 };
        let ended = Ended { producer, marker, number: -1, raises_epoch: false };
        here(running.broker()).unwrap().append_marker(&ended, None, MADE).unwrap();
    }
    until_told(broker, |lag| lag.records == 2 && lag.age > old).await;
    assert!(matches!(ask(broker, commit_in(("u", 3), 1)).await, Reply::Commit(Ok(_))));
    until_told(broker, |lag| lag.records == 0 && lag.age == Duration::ZERO).await;
    for running in cluster.nodes.into_iter().flatten() {
        running.stop().await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_coordinator_answers_also_while_nothing_can_be_committed() {
    let mut cluster = Cluster::start("page-cache").await;
    let at = find_coordinator(&cluster).await.expect("somebody leads");
    let broker = cluster.nodes[at].as_ref().unwrap().broker();
    cluster.until(|broker| broker.partitions.get(&TopicPartition::new("t", 0)).is_ok()).await;
    let mut look = tokio::time::interval(Duration::from_millis(5));
    while !matches!(ask(broker, commit(5)).await, Reply::Commit(Ok(_))) {
        look.tick().await;
    }
    // The next leader can only give what it knows to be committed: too few will be in sync for
    // anything to be committed again.
    cluster
        .until(|broker| {
            let map = broker.partitions.snapshot();
            let mut here = map.here();
            here.all(|partition| partition.high_watermark() == partition.log().log_end_offset())
        })
        .await;
    let changes = vec![("min.insync.replicas".to_owned(), AlterOp::Set, Some("3".to_owned()))];
    let resource = ConfigResource::topic("__consumer_offsets");
    let alteration = ConfigAlteration::Incremental { resource, changes };
    broker.controller.alter_configs(vec![alteration], false).await.remove(0).unwrap();
    cluster.nodes[at].take().unwrap().stop().await.unwrap();

    let fetch =
        Fetch { group: GroupId::new(GROUP), member: None, topics: None, require_stable: true };
    let asking = async {
        loop {
            if let Some(at) = find_coordinator(&cluster).await {
                let broker = cluster.nodes[at].as_ref().unwrap().broker();
                let reply = ask(broker, Command::Fetch(fetch.clone())).await;
                if let Reply::Fetch(topics) = reply {
                    return (topics, ask(broker, commit(6)).await);
                }
            }
            look.tick().await;
        }
    };
    let (topics, refused) = tokio::time::timeout(TEST_TIMEOUT, asking).await.expect("it is loaded");
    let FetchedOffset::Committed(found) = &topics[0].1[0].1 else { panic!("{topics:?}") };
    assert_eq!(found.offset, Offset(5));
    assert_eq!(refused, Reply::Unavailable(ErrorCode::CoordinatorNotAvailable));
    for running in cluster.nodes.into_iter().flatten() {
        running.stop().await.unwrap();
    }
}
