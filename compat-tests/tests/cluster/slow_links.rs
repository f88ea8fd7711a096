//! A link between nodes turns slow, or one connection falls silent.

use std::io::{BufRead as _, BufReader, Write as _};
use std::process::{Command, Stdio};
use std::time::Duration;

use compat_tests::broker::Kind;
use compat_tests::cluster::admin_client::AdminClient;
use compat_tests::cluster::network::{self, Network};
use compat_tests::cluster::{Cluster, Environment, NODES};
use compat_tests::faults::namespace;
use compat_tests::process::{Process, eventually};
use compat_tests::raw::{Client, Isolation, NONE};
use compat_tests::setup::{self, Tool};
use compat_tests::time_limits::HANG;
use compat_tests::wire;

const TOPIC: &str = "orders";

fn with_topic(settings: &[(&str, &str)]) -> Cluster {
    let cluster = Cluster::start(Kind::Gofka, settings, Environment::Hosts);
    assert_eq!(Client::connect(cluster.nodes[0].address()).create(TOPIC, 1, &[]), NONE);
    assert!(cluster.is_in_sync(TOPIC), "{}", cluster.output());
    cluster
}

/// The value of a counter without labels on one node.
fn counter(cluster: &Cluster, node: usize, name: &str) -> u64 {
    let page = wire::get(cluster.nodes[node].http_address(), "/metrics", HANG).expect("metrics");
    let value = page.lines().find_map(|line| line.strip_prefix(name)?.trim().parse().ok());
    value.unwrap_or_else(|| panic!("{name} is missing"))
}

#[test]
fn a_slow_follower_stays_out_of_the_isr_until_it_is_quick_again() {
    if !namespace::is_private() {
        return namespace::test_again(&[Tool::Go], 3 * HANG);
    }
    let cluster = with_topic(&[]);
    let (leader, controller) = (cluster.leader(TOPIC).expect("a leader"), cluster.controller());
    let slow = (0..NODES).find(|node| *node != leader && Some(*node) != controller);
    let slow = slow.expect("a third node");

    let addresses = [0, 1, 2].map(|host| Network::address(host).to_string()).join(",");
    let mut delay = Command::new(setup::go_bench());
    delay.args(["delay", "--bootstrap", &addresses]).stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut delay = Process::spawn(&mut delay, None).expect("the forwarder starts");
    let mut lines = BufReader::new(delay.child().stdout.take().expect("a pipe")).lines();
    let mut input = delay.child().stdin.take().expect("a pipe");
    lines.next().expect("its devices exist").expect("text");
    for host in 0..NODES {
        cluster.network.as_ref().expect("hosts").route_through(host, &format!("far{host}"));
    }
    let quick = [1, 2].map(|turn| (slow + turn) % NODES);
    for [from, to] in [quick, [quick[1], quick[0]]] {
        network::run(&format!("ip -n node{from} route del {}", Network::address(to)));
    }

    writeln!(input, "350ms").expect("the forwarder runs");
    let changes = |name| counter(&cluster, leader, name);
    let joined = changes("gofka_isr_expands_total");
    let is_removed = || cluster.output().contains("the network of a broker has become too slow");
    assert!(eventually(HANG, is_removed), "{}", cluster.output());
    let rejoins =
        eventually(Duration::from_secs(8), || changes("gofka_isr_expands_total") > joined);
    assert!(!rejoins && changes("gofka_isr_shrinks_total") > 0, "{}", cluster.output());

    writeln!(input, "0ms").expect("the forwarder runs");
    assert!(cluster.is_in_sync(TOPIC), "{}", cluster.output());
    assert!(cluster.output().contains("is quick again"), "{}", cluster.output());
}

#[test]
fn a_follower_receives_a_response_that_takes_longer_than_its_timeout() {
    if !namespace::is_private() {
        return namespace::test_again(&[], 3 * HANG);
    }
    let cluster = with_topic(&[]);
    let (leader, controller) = (cluster.leader(TOPIC).expect("a leader"), cluster.controller());
    let slow = (0..NODES).find(|node| *node != leader && Some(*node) != controller);
    let slow = slow.expect("a third node");

    // The batch takes 13 s, and a fetch times out after 10 s without a byte.
    cluster.network.as_ref().expect("hosts").limit(slow, "600kbit");
    let mut client = Client::connect(cluster.nodes[leader].address());
    assert_eq!(client.send(TOPIC, 0, &[&vec![b'x'; 1_000_000]]).0, NONE);

    let mut client = Client::connect(cluster.nodes[slow].address());
    let has_record =
        || client.consume(TOPIC, 1, Isolation::Uncommitted).is_ok_and(|read| read.end == 1);
    assert!(eventually(2 * HANG, has_record), "{}", cluster.output());
}

#[test]
fn a_follower_replaces_a_silent_stream_and_stays_in_the_isr() {
    if !namespace::is_private() {
        return namespace::test_again(&[], 3 * HANG);
    }
    // The leader removes a follower after 8 s, which leaves room for a busy machine.
    let cluster = with_topic(&[("replica.lag.time.max.ms", "64000")]);
    let leader = cluster.leader(TOPIC).expect("a leader");
    let follower = (leader + 1) % NODES;
    let mut client = Client::connect(cluster.nodes[leader].address());
    let large = vec![b'x'; 500_000];
    let streamed = || counter(&cluster, follower, "gofka_replication_streamed_bytes_total");
    let mut stream = |bytes: u64| {
        let mut has_streamed = || client.send(TOPIC, 0, &[&large]).0 == NONE && streamed() > bytes;
        assert!(eventually(HANG, &mut has_streamed), "{}", cluster.output());
    };
    stream(20_000_000);

    cluster.network.as_ref().expect("hosts").drop_stream(follower, leader);
    stream(streamed());
    assert_eq!(counter(&cluster, leader, "gofka_isr_shrinks_total"), 0, "{}", cluster.output());
}

#[test]
fn a_follower_that_has_missed_a_switch_to_fsync_acknowledges_nothing() {
    if !namespace::is_private() {
        return namespace::test_again(&[], 3 * HANG);
    }
    let cluster = with_topic(&[]);
    let controller = cluster.controller().expect("a controller");
    let (leader, follower) = ((controller + 1) % NODES, (controller + 2) % NODES);
    let mut client = Client::connect(cluster.nodes[leader].address());
    let order = [leader, follower, controller].map(|node| node as i32);
    let leads = eventually(HANG, || {
        client.reassign(TOPIC, 0, &order);
        client.elect_preferred(TOPIC, 0);
        client.send(TOPIC, 0, &[b"before"]).0 == NONE
    });
    assert!(leads && cluster.is_in_sync(TOPIC), "{}", cluster.output());

    // The follower still reaches its leader, and stays in the ISR until the controller fences it.
    cluster.network.as_ref().expect("hosts").silence(controller, follower);
    assert_eq!(client.alter(TOPIC, &[("durability", "fsync")]), NONE);
    assert!(eventually(HANG, || client.send(TOPIC, 0, &[b"after"]).0 == NONE));
    let view = AdminClient::connect(cluster.nodes[leader].address())
        .and_then(|mut admin| admin.view(&[TOPIC]));
    let in_sync = view.expect("the leader responds").partitions.remove(0).in_sync;
    assert!(!in_sync.contains(&(follower as i32)), "it counted without a sync: {in_sync:?}");
}
