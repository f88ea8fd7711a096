//! Tiered partitions while their leaders and replicas change. Node 0 is the controller, and nodes 1
//! and 2 are the brokers.

use std::thread;

use compat_tests::batch::now_ms;
use compat_tests::broker::Broker;
use compat_tests::cluster::admin_client::{AdminClient, Partition};
use compat_tests::cluster::logs;
use compat_tests::cluster::outage::Nodes;
use compat_tests::object_store::Action::{Hold, Pass};
use compat_tests::object_store::Operation::{Get, Put};
use compat_tests::object_store::{Settings, TestStore, borrowed};
use compat_tests::partition_files;
use compat_tests::raw::{Client, NONE, Producer};
use compat_tests::user::as_owner;

use super::test_bed::{QUICK, RECORDS, wait_for, wait_until};
use super::topic::{EARLIEST, LATEST, TIERED, Topic, objects, record, two_hours_ago};

struct Cluster(Nodes);

impl Cluster {
    fn start(store: &Settings) -> Self {
        let own = [
            ("default.replication.factor", "1"),
            ("min.insync.replicas", "1"),
            ("auto.leader.rebalance.enable", "false"),
            ("remote.storage.timeout.ms", "600000"),
        ];
        let mut nodes = Nodes::prepare(1, 2, &[&QUICK, &own[..], &borrowed(store)].concat());
        nodes.start(&[0]);
        nodes.until("the controller is ready", || nodes.page(0, "/health/ready").contains(" 200 "));
        nodes.start(&[1, 2]);
        nodes.until_brokers_are_known();
        Self(nodes)
    }

    fn node(&self, id: i32) -> &Broker {
        &self.0.all[id as usize]
    }

    fn partition(&self, node: i32, topic: &str) -> Option<Partition> {
        AdminClient::connect(self.node(node).address()).ok()?.view(&[topic]).ok()?.partitions.pop()
    }

    /// Creates a topic whose only replica is on node 1.
    fn create(&self, name: &'static str, settings: &[(&str, &str)]) -> Topic {
        assert_eq!(Client::connect(self.node(1).address()).create(name, 1, settings), NONE);
        self.assign(name, &[1])
    }

    /// Waits until exactly `replicas` are in sync, and makes the first of them the leader.
    fn assign(&self, topic: &'static str, replicas: &[i32]) -> Topic {
        let (leader, mut sorted) = (replicas[0], replicas.to_vec());
        sorted.sort_unstable();
        let mut client = Client::connect(self.node(leader).address());
        assert_eq!(client.reassign(topic, 0, replicas), NONE);
        wait_for(&Some(sorted), || {
            let mut in_sync = self.partition(leader, topic)?.in_sync;
            in_sync.sort_unstable();
            Some(in_sync)
        });
        wait_for(&Some(leader), || {
            client.elect_preferred(topic, 0);
            self.partition(leader, topic).map(|it| it.leader)
        });
        Topic::open(self.node(leader), topic, 0)
    }

    fn stop(&mut self, id: usize) {
        self.0.all[id].stop();
    }

    fn resume(&mut self, id: usize) {
        self.0.all[id].resume();
        self.0.until_brokers_are_known();
    }

    /// The offsets of the records on the disk of a node.
    fn on_disk(&self, node: i32, topic: &str) -> Vec<i64> {
        let log = logs::read(&self.node(node).data_dir().join(format!("{topic}-0")));
        log.batches.iter().map(|batch| batch.base_offset).collect()
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for node in self.0.all.iter().filter(|_| thread::panicking()) {
            eprintln!("node {}:\n{}", node.id(), node.output());
        }
    }
}

/// Kafka's objects overlapped and leaked, because replicas roll segments at different offsets:
/// <https://github.com/apache/kafka/pull/14004>, <https://github.com/apache/kafka/pull/15817>.
#[test]
fn a_new_leader_continues_inside_a_segment_and_the_old_upload_is_deleted() {
    let store = TestStore::minio();
    let proxy = store.proxy();
    let cluster = Cluster::start(&store.settings_through(&proxy));
    let mut topic = cluster.create("events", &TIERED[..2]);
    proxy.apply(Hold, Put, &format!("/{:020}-", 3));
    topic.write_old(6);
    wait_until(|| !proxy.held().is_empty());
    proxy.set_rule(|_| Pass);

    // The new replica gets all records into one segment.
    topic.alter(&[("internal.segment.bytes", "1000000")]);
    let mut topic = cluster.assign("events", &[2, 1]);
    topic.alter(&TIERED[2..]);
    topic.wait_for_local_start(6);
    let late = proxy.held().remove(0).target;
    proxy.release();
    wait_for(&1, || proxy.count(Get, &late));

    // The old leader has nothing to commit, even when it leads again.
    let mut topic = cluster.assign("events", &[1, 2]);
    topic.write_old(1);
    topic.wait_for_uploads(7);
    wait_for(&vec![0..1, 1..2, 2..3, 3..6, 6..7], || objects(&store, ""));
    topic.wait_for_local_start(7);
    topic.assert_records(0..7);
    // The follower removes the uploaded records from its disk too.
    wait_for(&vec![format!("{:020}.log", 7)], || {
        let files = partition_files::of(cluster.node(2), "events-0").into_iter();
        let names = files.filter_map(|file| Some(file.file_name()?.to_str()?.to_owned()));
        names.filter(|name| name.ends_with(".log")).collect()
    });
}

/// Kafka kept objects of a history that had lost an unclean election, and Redpanda's wrong end of
/// an epoch sent consumers to offset 0: <https://github.com/apache/kafka/pull/13561>,
/// <https://github.com/redpanda-data/redpanda/issues/14402>.
#[test]
fn uploaded_records_and_their_epochs_survive_an_unclean_election() {
    let store = TestStore::directory();
    let mut cluster = Cluster::start(&store.settings());
    cluster.create("events", &TIERED);
    cluster.assign("events", &[2, 1]).write_old(2);
    let mut topic = cluster.assign("events", &[1, 2]);
    cluster.stop(2);
    topic.write_old(4);
    topic.wait_for_local_start(6);
    // Only node 1 has this record.
    topic.append(record(99, now_ms()));
    cluster.stop(1);
    cluster.resume(2);
    assert_eq!(Client::connect(cluster.node(2).address()).elect_unclean("events", 0), NONE);

    let mut topic = Topic::open(cluster.node(2), "events", 0);
    assert_eq!(topic.end, 6, "the new leader continues after the store");
    topic.write_old(2);
    topic.wait_for_local_start(8);
    cluster.resume(1);
    for replicas in [[2, 1], [1, 2]] {
        let mut topic = cluster.assign("events", &replicas);
        topic.assert_records(0..8);
        let epoch_at = |offset| {
            let batch = topic.fetch(offset).records;
            i32::from_be_bytes(batch[12..16].try_into().expect("four bytes"))
        };
        let epochs = [0, 2, 6].map(epoch_at);
        let ends = epochs.map(|epoch| topic.client.end_of_epoch("events", 0, epoch));
        assert_eq!(ends, [(epochs[0], 2), (epochs[1], 6), (epochs[2], 8)], "{replicas:?}");
        assert_eq!(topic.client.list_offset("events", 0, EARLIEST).epoch, epochs[0]);
    }
}

#[test]
fn a_new_or_emptied_replica_copies_only_the_local_tail() {
    let store = TestStore::minio();
    let proxy = store.proxy();
    let mut cluster = Cluster::start(&store.settings_through(&proxy));
    let mut topic = cluster.create("events", &TIERED);
    let mut producer = Producer::new(&mut topic.client, None);
    topic.write_old(3);
    let batch = producer.sign(record(3, two_hours_ago()));
    topic.append(batch.clone());
    topic.write_new(2);
    topic.wait_for_uploads(5);
    topic.wait_for_local_start(4);
    let assert_retry_is_recognized = |mut topic: Topic| {
        assert_eq!(topic.client.produce("events", &[(0, batch.clone())]), [(0, NONE, 3)]);
        assert_eq!(topic.offset(LATEST), 6);
    };

    let downloads = proxy.count(Get, RECORDS);
    cluster.assign("events", &[1, 2]);
    assert_eq!((cluster.on_disk(2, "events"), proxy.count(Get, RECORDS)), (vec![4, 5], downloads));
    // A consumer at the follower gets the tiered records too.
    topic.client = Client::connect(cluster.node(2).address());
    topic.assert_records(0..6);
    assert_retry_is_recognized(cluster.assign("events", &[2, 1]));

    cluster.stop(1);
    cluster.0.all[1].wipe();
    cluster.resume(1);
    cluster.assign("events", &[2, 1]);
    assert_eq!(cluster.on_disk(1, "events"), [4, 5]);
    // The producer's state also survives a crash.
    cluster.0.all[1].kill();
    cluster.resume(1);
    assert_retry_is_recognized(cluster.assign("events", &[1, 2]));

    // A partition without local records moves too.
    let mut topic = cluster.assign("events", &[1]);
    topic.alter(&[("local.retention.ms", "1")]);
    topic.wait_for_local_start(6);
    cluster.assign("events", &[2]).assert_records(0..6);
    assert_retry_is_recognized(Topic::open(cluster.node(2), "events", 0));

    a_follower_may_skip_all_uploaded_records(&cluster);
}

fn a_follower_may_skip_all_uploaded_records(cluster: &Cluster) {
    for (name, skips, copied) in [("copied", false, vec![0, 1, 2, 3]), ("skipped", true, vec![3])] {
        let setting = format!("follower.fetch.last.tiered.offset.enable={skips}");
        as_owner(cluster.node(1), &format!("config set --brokers {setting}"));
        let mut topic = cluster.create(name, &TIERED);
        topic.write_new(4);
        topic.wait_for_uploads(3);
        let mut topic = cluster.assign(name, &[2, 1]);
        assert_eq!(cluster.on_disk(2, name), copied);
        assert_eq!(topic.start(), 0);
        topic.assert_records(0..4);
    }
}
