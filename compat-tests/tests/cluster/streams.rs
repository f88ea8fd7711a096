//! In-sync followers get their records through replication streams (ADR 27), and return to them
//! after a failure.

use compat_tests::broker::{Broker, Kind};
use compat_tests::cluster::{Cluster, Environment};
use compat_tests::process::eventually;
use compat_tests::raw::{Client, NONE};
use compat_tests::time_limits::HANG;
use compat_tests::wire;

const CACHED: &str = "cached";
const SYNCED: &str = "synced";

fn streamed_bytes(node: &Broker) -> u64 {
    let page = wire::get(node.http_address(), "/metrics", HANG).expect("metrics");
    let name = "gofka_replication_streamed_bytes_total ";
    let value = page.lines().find_map(|line| line.strip_prefix(name)).expect("the metric");
    value.parse().expect("a number")
}

/// Writes to `topic` until every follower has got records through a stream.
fn write_until_streamed(cluster: &Cluster, topic: &str) {
    assert!(cluster.is_in_sync(topic), "{}", cluster.output());
    let before: Vec<u64> = cluster.nodes.iter().map(streamed_bytes).collect();
    let is_streamed = eventually(HANG, || {
        let Some(leader) = cluster.leader(topic) else { return false };
        let (error, _) =
            Client::connect(cluster.nodes[leader].address()).send(topic, 0, &[b"value"]);
        let mut followers = cluster.nodes.iter().filter(|node| node.id() != leader);
        error == NONE && followers.all(|node| streamed_bytes(node) > before[node.id()])
    });
    assert!(is_streamed, "{topic}\n{}", cluster.output());
}

#[test]
fn followers_are_streamed_to_in_both_durability_modes_and_again_after_a_failover() {
    let mut cluster = Cluster::start(Kind::Gofka, &[], Environment::Loopback);
    for (topic, durability) in [(CACHED, "page-cache"), (SYNCED, "fsync")] {
        let settings = [("durability", durability), ("min.insync.replicas", "3")];
        assert_eq!(Client::connect(cluster.nodes[0].address()).create(topic, 1, &settings), NONE);
        write_until_streamed(&cluster, topic);
    }
    let leader = cluster.leader(SYNCED).expect("a leader");
    cluster.nodes[leader].kill();
    cluster.wait_until_missed(leader);
    cluster.start_again();
    for topic in [CACHED, SYNCED] {
        write_until_streamed(&cluster, topic);
    }
}
