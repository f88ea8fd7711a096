//! A request between nodes does no harm if it arrives after its sender has given up (ADR 45).

use std::path::Path;
use std::time::{Duration, Instant};

use compat_tests::batch::{self, now_ms};
use compat_tests::broker::Kind;
use compat_tests::cluster::admin_client::AdminClient;
use compat_tests::cluster::relay::Relay;
use compat_tests::cluster::{Cluster, Environment, NODES};
use compat_tests::faults::namespace;
use compat_tests::paths;
use compat_tests::process::eventually;
use compat_tests::raw::{Client, NONE, Producer};
use compat_tests::setup::Tool;
use compat_tests::time_limits::{self, HANG};
use compat_tests::user::as_owner;

use super::idle_compacted::read_to_end;

pub(super) const LIMIT: Duration = Duration::from_secs(400);
const TOPIC: &str = "orders";
const WRITE_TXN_MARKERS: i16 = 27;
const CONTROLLER_REQUEST: i16 = 20_004;
const SETTINGS: [(&str, &str); 2] =
    [("transaction.state.log.num.partitions", "1"), ("offsets.topic.num.partitions", "1")];
pub(super) const COORDINATOR: usize = 0;
const LEADER: usize = 1;

/// How a producer ends a transaction, and whether it commits.
type End = fn(&mut Producer, &mut Client, bool);
const VERSION_1: End = |producer, client, commits| producer.end(client, commits);
pub(super) const VERSION_2: End = Producer::end_and_raise_epoch;

pub(super) fn start(program: &Path) -> (Cluster, Relay) {
    let mut cluster = Cluster::prepare(Kind::Gofka, &SETTINGS, Environment::Loopback, &[]);
    for node in &mut cluster.nodes {
        node.run_program(program);
    }

    let relay = Relay::start(&cluster);
    cluster.form();
    (cluster, relay)
}

fn create_topic(cluster: &Cluster) {
    let mut admin = AdminClient::connect(cluster.nodes[LEADER].address()).unwrap();
    assert_eq!(admin.create(TOPIC, &[LEADER, 2, 0]).unwrap(), NONE);
    elect(cluster, TOPIC, LEADER);
}

fn elect(cluster: &Cluster, topic: &str, node: usize) {
    assert!(cluster.is_in_sync(topic), "{}", cluster.output());
    let mut client = Client::connect(cluster.nodes[node].address());
    let replicas = [0, 1, 2].map(|turn| ((node + turn) % NODES) as i32);
    assert_eq!(client.reassign(topic, 0, &replicas), NONE);

    let leads = eventually(HANG, || {
        client.elect_preferred(topic, 0);
        client.list_offset(topic, 0, -1).error == NONE
    });
    assert!(leads, "{}", cluster.output());
}

fn record(key: &str) -> Vec<u8> {
    batch::of(&[(Some(key.as_bytes()), Some(b"1"))], now_ms())
}

/// Commits a transaction and aborts the next one, in which the first one's marker arrives. The
/// leader loses the partition by `take_away`, and gets it again by `give_back`. Returns what a
/// consumer reads.
fn delay_marker(
    (cluster, relay): &(Cluster, Relay),
    end: End,
    take_away: fn(&Cluster),
    give_back: fn(&Cluster),
) -> String {
    let mut coordinator = Client::connect(cluster.nodes[COORDINATOR].address());
    let mut leader = Client::connect(cluster.nodes[LEADER].address());
    assert!(eventually(HANG, || coordinator.find_transaction_coordinator("till") == NONE));
    elect(cluster, "__transaction_state", COORDINATOR);
    create_topic(cluster);
    assert_eq!(coordinator.create("other", 1, &[]), NONE);

    let mut producer = Producer::new(&mut coordinator, Some("till"));
    producer.add_partition(&mut coordinator, TOPIC);
    producer.produce(&mut leader, TOPIC, record("committed"));
    let mut marker =
        relay.hold(WRITE_TXN_MARKERS, TOPIC, || end(&mut producer, &mut coordinator, true));

    take_away(cluster);
    let taken_at = Instant::now();
    producer.add_partition(&mut coordinator, "other");
    time_limits::judge("the marker after an election", taken_at.elapsed(), Duration::from_secs(2));
    give_back(cluster);

    producer.add_partition(&mut coordinator, TOPIC);
    producer.produce(&mut leader, TOPIC, record("aborted"));
    marker.remove_deadline();
    marker.deliver();
    end(&mut producer, &mut coordinator, false);

    // This waits for the markers.
    producer.add_partition(&mut coordinator, "other");
    read_to_end(cluster, TOPIC)
}

pub(super) fn check_marker_after_two_elections(bed: &(Cluster, Relay), end: End) {
    let read = delay_marker(
        bed,
        end,
        |cluster| elect(cluster, TOPIC, 2),
        |cluster| elect(cluster, TOPIC, LEADER),
    );
    assert_eq!(read, "committed at 4 of 4");
}

#[test]
fn a_late_marker_commits_nothing_in_transaction_version_1() {
    if !namespace::is_private() {
        return namespace::test_again(&[Tool::Python], LIMIT);
    }
    check_marker_after_two_elections(&start(&paths::gofka()), VERSION_1);
}

#[test]
fn a_late_marker_commits_nothing_in_transaction_version_2() {
    if !namespace::is_private() {
        return namespace::test_again(&[Tool::Python], LIMIT);
    }
    check_marker_after_two_elections(&start(&paths::gofka()), VERSION_2);
}

#[test]
fn a_late_marker_commits_nothing_in_a_new_topic_of_the_same_name() {
    if !namespace::is_private() {
        return namespace::test_again(&[Tool::Python], LIMIT);
    }

    let read = delay_marker(
        &start(&paths::gofka()),
        VERSION_1,
        |cluster| drop(as_owner(&cluster.nodes[LEADER], "topic delete orders --yes")),
        create_topic,
    );
    assert_eq!(read, "at 2 of 2");
}

#[test]
fn a_change_that_has_timed_out_does_not_undo_a_later_one() {
    if !namespace::is_private() {
        return namespace::test_again(&[], LIMIT);
    }
    let (cluster, relay) = start(&paths::gofka());
    create_topic(&cluster);
    let controller = cluster.controller().unwrap();
    let mut client = Client::connect(cluster.nodes[(controller + 1) % NODES].address());

    // After the second timeout, the first request is late by far more than any other delay.
    let [first, mut second] = [(); 2].map(|()| {
        relay.hold(CONTROLLER_REQUEST, "retention.ms", || {
            assert_ne!(client.alter(TOPIC, &[("retention.ms", "1111111")]), NONE);
        })
    });
    let is_reset = second.wait_for_hang_up();
    assert_eq!(client.alter(TOPIC, &[("retention.ms", "2222222")]), NONE);
    first.deliver();

    let settings = as_owner(&cluster.nodes[controller], "config list --topic orders --output json");
    assert!(settings.contains("2222222"), "{settings}");
    assert!(is_reset, "the caller's kernel would keep sending the request");
}
