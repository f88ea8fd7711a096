//! Consumers reach the end of a compacted topic whose last record is an expired tombstone. Stream
//! processors wait for that position when they restore a table.

use std::process::Command;

use compat_tests::batch::{self, Record, now_ms};
use compat_tests::broker::{Broker, Kind};
use compat_tests::cluster::admin_client::AdminClient;
use compat_tests::cluster::{Cluster, Environment};
use compat_tests::paths;
use compat_tests::process::{eventually, passes};
use compat_tests::raw::{Client, NONE};
use compat_tests::setup::{self, Tool};
use compat_tests::time_limits::HANG;
use compat_tests::user::as_owner;

pub(super) const SETTINGS: [(&str, &str); 2] =
    [("log.cleaner.backoff.ms", "50"), ("offsets.topic.num.partitions", "1")];
const EAGER: [(&str, &str); 3] =
    [("cleanup.policy", "compact"), ("segment.ms", "100"), ("delete.retention.ms", "0")];

/// The keys that librdkafka reads with `read_committed`, its position after them, and the log end.
pub(super) fn read_to_end(cluster: &Cluster, topic: &str) -> String {
    let mut python = Command::new(setup::python());
    python.arg("-B").arg(paths::clients().join("python/end_position.py"));
    passes(python.args([&cluster.bootstrap(), topic])).trim().to_owned()
}

fn wait_for_compaction(node: &Broker) {
    let is_compacted = eventually(HANG, || node.output().contains("compacted partition=table-0"));
    assert!(is_compacted, "{}", node.output());
}

/// Node 0 sets the tombstone's delete horizon, and node 1 compacts its copy after that time.
pub(super) fn write_and_move(cluster: &Cluster) {
    let first = &cluster.nodes[0];
    assert_eq!(AdminClient::connect(first.address()).unwrap().create("table", &[0]).unwrap(), NONE);
    let mut client = Client::connect(first.address());
    let now = now_ms();
    let records: [Record; 3] =
        [(Some(b"a"), Some(b"1")), (Some(b"b"), Some(b"2")), (Some(b"b"), None)];
    for record in records {
        let batches = [(0, batch::of(&[record], now))];
        assert!(eventually(HANG, || client.produce("table", &batches)[0].1 == NONE));
    }

    assert_eq!(client.alter("table", &EAGER), NONE);
    wait_for_compaction(first);

    as_owner(first, "partition move table --replicas 1 --wait");
    wait_for_compaction(&cluster.nodes[1]);
}

#[test]
fn a_consumer_reaches_the_end_after_a_move() {
    Tool::Python.ensure();
    let cluster = Cluster::start(Kind::Gofka, &SETTINGS, Environment::Loopback);

    write_and_move(&cluster);

    assert_eq!(read_to_end(&cluster, "table"), "a b at 3 of 3");
}
