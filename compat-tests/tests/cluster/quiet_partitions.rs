//! Partitions that are parked in the sessions of followers (ADR 18) are copied when they are
//! written to, and not when the fetch that waits has run out.

use std::time::Duration;

use compat_tests::broker::Kind;
use compat_tests::cluster::{Cluster, Environment};
use compat_tests::process::eventually;
use compat_tests::raw::{Client, NONE};

const LIMIT: Duration = Duration::from_secs(60);
const TOPIC: &str = "quiet";
/// Longer than a write may take.
const SETTINGS: [(&str, &str); 3] = [
    ("replica.fetch.wait.max.ms", "100000"),
    ("replica.lag.time.max.ms", "120000"),
    ("replica.socket.timeout.ms", "120000"),
];
const WRITE_TIMEOUT_MS: i32 = 60_000;
/// More than it takes to park the leader's other partitions.
const WRITES: i64 = 10;

#[test]
fn a_write_to_a_quiet_partition_is_copied_without_waiting_for_the_next_fetch() {
    let cluster = Cluster::start(Kind::Gofka, &SETTINGS, Environment::Loopback);
    let settings = [("min.insync.replicas", "3")];
    assert_eq!(Client::connect(cluster.nodes[0].address()).create(TOPIC, 9, &settings), NONE);
    assert!(cluster.is_in_sync(TOPIC), "{}", cluster.output());
    let partitions = cluster.view(TOPIC).expect("a node answers").partitions;
    for round in 0..3 {
        for partition in &partitions {
            let mut leader = Client::connect(cluster.nodes[partition.leader as usize].address());
            assert!(eventually(LIMIT, || leader.fetch(TOPIC, partition.index, 0, 1).error == NONE));
            leader.wait_ms = WRITE_TIMEOUT_MS;
            for offset in round * WRITES..(round + 1) * WRITES {
                let written = leader.send(TOPIC, partition.index, &[b"value"]);
                assert_eq!(written, (NONE, offset), "{partition:?}\n{}", cluster.output());
            }
        }
    }
}
