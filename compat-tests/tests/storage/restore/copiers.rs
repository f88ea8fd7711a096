//! Backups of exactly-once copiers that delete their input, or run beside an offline partition.

use std::collections::BTreeSet;
use std::time::Duration;

use compat_tests::broker::kafka_command;
use compat_tests::cluster::{Cluster, Environment};
use compat_tests::object_store::{Action, Operation, Proxy, TestStore};
use compat_tests::program::{self, Program};
use compat_tests::{paths, setup};

use super::*;

const RESTORES: usize = 6;
const INCONSISTENT: &str = "not a consistent cut";

/// confluent-kafka: writes each number to `input`, and then to `left` and `right` in one
/// transaction with its offset. With the argument `delete`, it then deletes the input.
const COPIER: &str = r#"
import itertools, sys
import confluent_kafka as ck
from confluent_kafka.admin import AdminClient
servers = {"bootstrap.servers": sys.argv[1], "retry.backoff.ms": 5}
admin = AdminClient(servers)
source = ck.Producer({**servers, "enable.idempotence": True})
consumer = ck.Consumer({**servers, "group.id": "copier"})
producer = ck.Producer({**servers, "transactional.id": "copier"})
producer.init_transactions(60)
for number in itertools.count():
    source.produce("input", str(number))
    source.flush(60)
    producer.begin_transaction()
    for topic in ["left", "right"]:
        producer.produce(topic, str(number))
    offsets = [ck.TopicPartition("input", 0, number + 1)]
    producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata(), 60)
    producer.commit_transaction(60)
    if sys.argv[2] == "delete":
        for deleted in admin.delete_records(offsets).values():
            deleted.result()
    print("committed", number, flush=True)
"#;

#[test]
fn a_copier_that_deletes_its_input_loses_no_record_in_a_restore() {
    let store = TestStore::minio();
    let settings = store.settings();
    let dir = tempfile::tempdir().expect("a directory");
    let proxy = slow_uploads(&store);
    let node = Broker::start(Kind::Gofka, &with_backups(&store.settings_through(&proxy)));
    run(&node, &format!("topic create input {TIERED}"), "");
    run(&node, &format!("topic create left {TIERED} -c segment.ms=1100"), "");
    run(&node, &format!("topic create right {TIERED} -c segment.ms=1400"), "");
    let copier = start_copier(&node, "delete", dir.path());
    let times = next_backups(&node, RESTORES, false);
    drop(copier);
    for time in times {
        let node = restored(&settings, &format!("--at {time}"));
        let copied = check_output(&node);
        let start = log_start(&node, "input");
        assert!(start <= copied, "the records {copied}..{start} are in neither topic");
    }
}

#[test]
fn an_offline_partition_tears_no_other_transaction_and_is_always_reported() {
    let store = TestStore::directory();
    let settings = store.settings();
    let dir = tempfile::tempdir().expect("a directory");
    let mut cluster = Cluster::start(Kind::Gofka, &with_backups(&settings), Environment::Loopback);
    let node = &cluster.nodes[0];
    run(node, &format!("topic create input left right scratch {TIERED}"), "");
    for (topic, replica) in [("input", 0), ("left", 0), ("right", 1), ("scratch", 2)] {
        run(node, &format!("partition move {topic} --replicas {replica} --wait --yes"), "");
    }
    cluster.nodes[2].stop();
    let node = &cluster.nodes[0];
    let copier = start_copier(node, "keep", dir.path());
    let times = next_backups(node, RESTORES, true);
    for _ in 0..4 {
        let doctor = shell::run(&format!("doctor -b {}", node.bootstrap()), "");
        assert!(doctor.out.contains(INCONSISTENT), "{doctor:?}");
    }
    drop(copier);
    for time in times {
        check_output(&restored(&settings, &format!("--at {time}")));
    }
    cluster.start_again();
    let node = &cluster.nodes[0];
    wait_until(node, || backups(node, false).last() > backups(node, true).last());
}

#[test]
fn kafka_streams_loses_no_record_of_a_repartition_topic_in_a_restore() {
    const SHUFFLED: &str = "copier-shuffled-repartition";
    setup::Tool::Kafka.ensure();
    let store = TestStore::minio();
    let settings = store.settings();
    let dir = tempfile::tempdir().expect("a directory");
    let proxy = slow_uploads(&store);
    let node = Broker::start(Kind::Gofka, &with_backups(&store.settings_through(&proxy)));
    run(&node, &format!("topic create input {TIERED} -c segment.ms=1100"), "");
    run(&node, &format!("topic create output {TIERED} -c segment.ms=1400"), "");
    let source = paths::clients().join("streams/Repartitioner.java");
    let mut java = kafka_command(source.to_str().expect("text"));
    java.arg(node.bootstrap()).arg(dir.path().join("state"));
    let application = program::start(java, dir.path());
    application.waits_for("copying");
    wait_until(&node, || log_start(&node, SHUFFLED) > 0);
    let times = next_backups(&node, 18, false);
    drop(application);
    for time in times {
        let node = restored(&settings, &format!("--at {time}"));
        let mut found = BTreeSet::new();
        for topic in [SHUFFLED, "output"] {
            found.extend(run(&node, &format!("consume {topic} --to end"), "").lines().map(number));
        }
        let lost: Vec<usize> =
            (0..committed(&node)).filter(|value| !found.contains(value)).collect();
        assert!(lost.is_empty(), "the backup of {time} lacks {lost:?}");
    }
}

/// A backup waits for the uploads of closed segments, so deletions can arrive after its cut.
fn slow_uploads(store: &TestStore) -> Proxy {
    let proxy = store.proxy();
    proxy.apply(Action::Delay(Duration::from_millis(500)), Operation::Put, ".records");
    proxy
}

fn start_copier(node: &Broker, mode: &str, dir: &Path) -> Program {
    setup::Tool::Python.ensure();
    let mut python = Command::new(setup::python());
    python.args(["-c", COPIER, &node.bootstrap(), mode]);
    let copier = program::start(python, dir);
    // The second transaction begins only after the first has all its markers.
    copier.waits_for("committed 1");
    copier
}

/// The times of the backups that `gofka storage backups` marks, or of the others.
fn backups(node: &Broker, is_marked: bool) -> Vec<String> {
    let mut rows = columns(node, "storage backups", &["time", "warning"]);
    rows.retain(|row| row.contains(INCONSISTENT) == is_marked);
    rows.iter().filter_map(|row| row.split(' ').next()).map(str::to_owned).collect()
}

/// Waits for `count` such backups that begin after this call.
fn next_backups(node: &Broker, count: usize, is_marked: bool) -> Vec<String> {
    let first = backups(node, is_marked).len() + 1;
    for total in first..=first + count {
        wait_until(node, || backups(node, is_marked).len() >= total);
    }
    backups(node, is_marked)[first..first + count].to_vec()
}

/// Checks that both outputs end at the committed offset, and returns that.
fn check_output(node: &Broker) -> usize {
    let copied = committed(node);
    for topic in ["left", "right"] {
        assert_eq!(
            run(node, &format!("consume {topic} --to end"), ""),
            lines(0..copied),
            "{topic}"
        );
    }
    copied
}

fn committed(node: &Broker) -> usize {
    let rows = columns(node, "group lag copier", &["topic", "committed"]);
    number(rows.iter().find_map(|row| row.strip_prefix("input ")).expect("an offset"))
}

fn log_start(node: &Broker, topic: &str) -> usize {
    const EARLIEST: i64 = -2;
    let start = compat_tests::raw::Client::connect(node.address()).offset(topic, 0, EARLIEST);
    usize::try_from(start).expect("an offset")
}

fn number(text: &str) -> usize {
    text.parse().expect("a number")
}
