//! Clients ask for more than the links or the memory of a cluster can give.

use std::thread;

use compat_tests::batch;
use compat_tests::broker::{Broker, Kind, gofka_command};
use compat_tests::cluster::admin_client::AdminClient;
use compat_tests::cluster::{Cluster, Environment, NODES};
use compat_tests::faults::namespace;
use compat_tests::process::eventually;
use compat_tests::raw::{Client, NONE, Producer};
use compat_tests::time_limits::HANG;
use compat_tests::wire;

const TOPIC: &str = "orders";
const LATEST: i64 = -1;
const THROTTLING_QUOTA_EXCEEDED: i16 = 89;
const SMALL_STATE: [(&str, &str); 2] =
    [("client.state.max.bytes", "1048576"), ("durability", "page-cache")];

/// Checks that the node's log, its metrics and `gofka doctor` all name the short resource.
fn assert_shortage_is_reported(node: &Broker, resource: &str, words: &str) {
    assert!(eventually(HANG, || node.output().contains(words)), "{}", node.output());

    let metrics = wire::get(node.http_address(), "/metrics", HANG).expect("metrics");
    let series = format!("gofka_overload_requests_total{{resource=\"{resource}\"}} ");
    let count = metrics.lines().find_map(|line| line.strip_prefix(&series));
    assert!(count.is_some_and(|count| count != "0"), "{series}{count:?}");

    let doctor = gofka_command().args(["doctor", "-b", &node.bootstrap()]).output().unwrap();
    let findings = String::from_utf8_lossy(&doctor.stdout);
    assert!(findings.contains(words), "{findings}");
}

/// Returns the leader too. A follower can take ten records of 100 kB a second.
fn start_with_slow_followers(settings: &[(&str, &str)]) -> (Cluster, usize) {
    let cluster = Cluster::start(Kind::Gofka, settings, Environment::Hosts);
    assert_eq!(Client::connect(cluster.nodes[0].address()).create(TOPIC, 1, &[]), NONE);
    assert!(cluster.is_in_sync(TOPIC), "{}", cluster.output());

    let leader = cluster.leader(TOPIC).expect("a leader");
    for follower in (0..NODES).filter(|node| *node != leader) {
        cluster.network.as_ref().expect("hosts").limit(follower, "8mbit");
    }
    (cluster, leader)
}

/// Writes with `acks=1` until a record is refused, and returns how many were acknowledged.
fn write_alone(node: &Broker, records_max: usize) -> i64 {
    let mut client = Client::connect(node.address());
    client.acks = 1;

    let value = vec![b'x'; 100_000];
    (0..records_max).take_while(|_| client.send(TOPIC, 0, &[&value]).0 == NONE).count() as i64
}

fn assert_successor_has(cluster: &Cluster, former_leader: usize, records: i64) {
    let has_all = eventually(HANG, || {
        let Some(leader) = cluster.leader(TOPIC).filter(|node| *node != former_leader) else {
            return false;
        };
        let epoch = cluster.view(TOPIC).map_or(-1, |view| view.partitions[0].epoch);
        let ends = AdminClient::connect(cluster.nodes[leader].address())
            .and_then(|mut admin| admin.ends(TOPIC, &[(0, epoch)]));
        ends.is_ok_and(|ends| ends.first().is_some_and(|(_, end)| *end >= records))
    });
    assert!(has_all, "{records} records were acknowledged\n{}", cluster.output());
}

#[test]
fn a_leader_that_stops_loses_no_record_with_acks_1() {
    if !namespace::is_private() {
        return namespace::test_again(&[], 3 * HANG);
    }
    let (mut cluster, leader) = start_with_slow_followers(&[]);

    assert_eq!(write_alone(&cluster.nodes[leader], 4), 4);
    cluster.nodes[leader].stop();

    assert_successor_has(&cluster, leader, 4);
}

#[test]
fn the_return_to_the_preferred_leader_loses_no_record_with_acks_1() {
    if !namespace::is_private() {
        return namespace::test_again(&[], 3 * HANG);
    }
    let (cluster, leader) =
        start_with_slow_followers(&[("leader.imbalance.check.interval.seconds", "1")]);
    let node = &cluster.nodes[leader];
    assert_eq!(write_alone(node, 10), 10);

    let replicas = [1, 2, 0].map(|step| ((leader + step) % NODES) as i32);
    assert_eq!(Client::connect(node.address()).reassign(TOPIC, 0, &replicas), NONE);
    let acknowledged = 10 + write_alone(node, 1_000);

    assert_successor_has(&cluster, leader, acknowledged);
}

#[test]
fn producers_with_acks_1_wait_for_slow_followers() {
    const PRODUCERS: i64 = 40;
    const RECORDS_EACH: i64 = 3;
    if !namespace::is_private() {
        return namespace::test_again(&[], 3 * HANG);
    }
    let (cluster, leader) = start_with_slow_followers(&[]);
    let address = cluster.nodes[leader].address();

    let produce = || {
        let mut client = Client::connect(address);
        client.acks = 1;
        for _ in 0..RECORDS_EACH {
            assert_eq!(client.send(TOPIC, 0, &[&vec![b'x'; 100_000]]).0, NONE);
        }
    };
    thread::scope(|scope| {
        for _ in 0..PRODUCERS {
            scope.spawn(produce);
        }
    });

    let uncommitted = PRODUCERS * RECORDS_EACH - Client::connect(address).offset(TOPIC, 0, LATEST);
    assert!(uncommitted <= 40, "{uncommitted} records are only on the leader");
    assert_eq!(cluster.leader(TOPIC), Some(leader), "{}", cluster.output());
    assert_shortage_is_reported(&cluster.nodes[leader], "replication", "followers cannot keep up");
}

#[test]
fn a_node_refuses_new_groups_at_its_limit_and_keeps_the_others() {
    let mut node = Broker::start(Kind::Gofka, &SMALL_STATE);
    let mut client = Client::connect(node.address());
    assert_eq!(client.create(TOPIC, 1, &[]), NONE);
    assert!(eventually(HANG, || client.find_coordinators().is_ok()));

    let commit = |client: &mut Client, group: usize, offset: i64| {
        let mut result = Ok(());
        let is_decided = eventually(HANG, || {
            result = client.commit_offset(&format!("group-{group}"), TOPIC, offset);
            matches!(result, Ok(()) | Err(THROTTLING_QUOTA_EXCEEDED))
        });
        assert!(is_decided, "{result:?}");
        result.is_ok()
    };
    let accepted = (0..10_000).take_while(|group| commit(&mut client, *group, 0)).count();
    assert!((100..1_000).contains(&accepted), "{accepted} groups");
    assert_shortage_is_reported(&node, "memory", &format!("group \"group-{accepted}\""));

    node.kill();
    node.resume();
    let mut client = Client::connect(node.address());
    assert!(!commit(&mut client, accepted, 1), "while the shards load");
    assert!((0..accepted).all(|group| commit(&mut client, group, 1)));
    assert!(!commit(&mut client, accepted, 1));
}

#[test]
fn a_node_refuses_new_producers_at_its_limit_and_serves_the_others() {
    let node = Broker::start(Kind::Gofka, &SMALL_STATE);
    let mut client = Client::connect(node.address());
    assert_eq!(client.create(TOPIC, 50, &[]), NONE);

    // Returns the first error of a batch for each partition.
    let send = |client: &mut Client, producer: &mut Producer| {
        let batch = producer.sign(batch::of(&[(None, Some(b"x"))], batch::now_ms()));
        let batches: Vec<_> = (0..50).map(|partition| (partition, batch.clone())).collect();
        let mut errors = client.produce(TOPIC, &batches).into_iter().map(|(_, error, _)| error);
        errors.find(|error| *error != NONE)
    };
    let mut first = Producer::new(&mut client, None);
    assert_eq!(send(&mut client, &mut first), None);

    let error = (0..1_000).find_map(|_| {
        let mut client = Client::connect(node.address());
        let mut producer = Producer::new(&mut client, None);
        send(&mut client, &mut producer)
    });
    assert_eq!(error, Some(THROTTLING_QUOTA_EXCEEDED));
    assert_eq!(send(&mut client, &mut first), None);
    assert_eq!(client.send(TOPIC, 0, &[b"not idempotent"]).0, NONE);

    // A running client can still begin to write to other partitions.
    let mut second = Producer::new(&mut client, None);
    assert_eq!(send(&mut client, &mut second), None);
    assert_shortage_is_reported(&node, "memory", "short of memory");
}
