//! Clients ask for more than the links or the memory of a cluster can give.

use std::fs;
use std::process::{Command, Stdio};
use std::thread;
use std::time::Duration;

use compat_tests::broker::{Broker, Kind, gofka_command};
use compat_tests::cluster::admin_client::AdminClient;
use compat_tests::cluster::{Cluster, Environment, NODES};
use compat_tests::faults::namespace;
use compat_tests::process::{Process, eventually, kcat_command};
use compat_tests::raw::{Client, NONE, Producer};
use compat_tests::setup::{self, Tool};
use compat_tests::time_limits::HANG;
use compat_tests::{batch, paths, shell, wire};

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
fn a_replica_that_producers_outrun_is_reported() {
    const WORDS: &str = "its replicas do not catch up, above all those of topic \"orders\"";
    if !namespace::is_private() {
        return namespace::test_again(&[], 3 * HANG);
    }
    let mut cluster = Cluster::start(Kind::Gofka, &[], Environment::Hosts);
    assert_eq!(Client::connect(cluster.nodes[0].address()).create(TOPIC, 1, &[]), NONE);
    assert!(cluster.is_in_sync(TOPIC), "{}", cluster.output());
    let leader = cluster.leader(TOPIC).expect("a leader");
    let follower = (leader + 1) % NODES;

    cluster.nodes[follower].stop();
    cluster.network.as_ref().expect("hosts").limit(follower, "4mbit");
    assert_eq!(write_alone(&cluster.nodes[leader], 50), 50);
    cluster.nodes[follower].resume();

    let node = &cluster.nodes[leader];
    let said = thread::scope(|scope| {
        let wait = scope.spawn(|| {
            let arguments = ["cluster", "wait", "--timeout", "30s", "-b", &node.bootstrap()];
            gofka_command().args(arguments).output().unwrap().stderr
        });
        // The follower takes five records a second.
        while !wait.is_finished() {
            assert_eq!(write_alone(node, 5), 5);
            thread::park_timeout(Duration::from_millis(250));
        }
        String::from_utf8(wait.join().unwrap()).unwrap()
    });

    assert!(said.contains(&format!("node {follower}: ")) && said.contains(WORDS), "{said}");
    assert_shortage_is_reported(&cluster.nodes[follower], "replication", WORDS);
}

/// Starts kcat, which writes `count` records of `bytes` each with `acks=all`.
fn start_kcat(node: &Broker, arguments: &[&str], count: usize, bytes: usize) -> Process {
    let input = tempfile::NamedTempFile::new().unwrap();
    fs::write(&input, ("x".repeat(bytes) + "\n").repeat(count)).unwrap();

    let mut kcat = kcat_command();
    kcat.args(["-P", "-b", &node.bootstrap()]).args(arguments);
    kcat.stdin(input.reopen().unwrap()).stdout(Stdio::piped()).stderr(Stdio::piped());
    Process::spawn(&mut kcat, None).expect("kcat starts")
}

fn assert_delivers(kcat: Process) {
    let done = shell::end(kcat, "kcat");
    assert!(done.status.success(), "kcat: {}", done.complaint);
}

fn streamed_bytes(node: &Broker) -> u64 {
    let metrics = wire::get(node.http_address(), "/metrics", HANG).expect("metrics");
    let series = "gofka_replication_streamed_bytes_total ";

    metrics.lines().find_map(|line| line.strip_prefix(series)).expect(series).parse().unwrap()
}

#[test]
fn waiting_producers_leave_a_leader_that_is_cut_off() {
    if !namespace::is_private() {
        return namespace::test_again(&[Tool::Kcat], 3 * HANG);
    }
    let (cluster, leader) = start_with_slow_followers(&[]);
    let node = &cluster.nodes[leader];

    // No request times out during the test.
    let settings = ["request.timeout.ms=900000", "socket.timeout.ms=300000", "batch.size=150000"];
    let mut arguments = vec!["-t", TOPIC];
    arguments.extend(settings.iter().flat_map(|setting| ["-X", setting]));
    let kcat = start_kcat(node, &arguments, 50, 100_000);

    let mut client = Client::connect(node.address());
    assert!(eventually(HANG, || client.offset(TOPIC, 0, LATEST) > 2));
    cluster.network.as_ref().expect("hosts").isolate(leader);

    assert_delivers(kcat);
}

#[test]
fn small_records_pass_a_large_one_on_a_slow_link() {
    const LARGE_BYTES: usize = 30_000_000;
    if !namespace::is_private() {
        return namespace::test_again(&[Tool::Kcat], 3 * HANG);
    }
    let (cluster, leader) = start_with_slow_followers(&[("message.max.bytes", "40000000")]);
    let node = &cluster.nodes[leader];
    let mut client = Client::connect(node.address());

    assert_eq!(client.create("quiet", 3, &[]), NONE);
    assert!(cluster.is_in_sync("quiet"), "{}", cluster.output());
    let quiet = cluster.view("quiet").expect("the topic").partitions;
    let quiet = quiet.iter().position(|one| one.leader == leader as i32).expect("an even spread");

    // A record that reaches both followers on their streams shows that its partition is streamed.
    let followers = [1, 2].map(|step| &cluster.nodes[(leader + step) % NODES]);
    for (topic, partition) in [(TOPIC, 0), ("quiet", quiet as i32)] {
        assert!(eventually(HANG, || {
            let before = followers.map(streamed_bytes);
            client.send(topic, partition, &[b"x"]).0 == NONE
                && before.iter().zip(followers).all(|(bytes, one)| streamed_bytes(one) > *bytes)
        }));
    }

    client.acks = 1;
    let (error, large_offset) = client.send(TOPIC, 0, &[&vec![b'x'; LARGE_BYTES]]);
    assert_eq!(error, NONE);

    let one_by_one = ["-t", "quiet", "-p", &quiet.to_string(), "-X", "batch.num.messages=1"];
    assert_delivers(start_kcat(node, &one_by_one, 10, 2_000));

    assert_eq!(client.offset(TOPIC, 0, LATEST), large_offset, "the large record has come first");
}

#[test]
fn small_records_pass_the_copy_of_a_large_one() {
    const LARGE_BYTES: usize = 38_000_000;
    if !namespace::is_private() {
        return namespace::test_again(&[Tool::Kcat], 3 * HANG);
    }
    let cluster =
        Cluster::start(Kind::Gofka, &[("message.max.bytes", "40000000")], Environment::Hosts);
    let node = &cluster.nodes[0];
    shell::output_at(node, "topic create large quiet -p 1 -r 1");
    shell::output_at(node, "partition move large quiet --replicas 0 --wait");

    let mut client = Client::connect(node.address());
    assert!(eventually(HANG, || client.send("large", 0, &[&vec![b'x'; LARGE_BYTES]]).0 == NONE));
    cluster.network.as_ref().expect("hosts").limit(1, "8mbit");

    // The empty partition joins the ISR with the fetch that brings the large record.
    shell::output_at(node, "partition move large quiet --replicas 0,1");
    let is_copied = |topic| cluster.view(topic).expect("the topic").partitions[0].in_sync.len() > 1;
    assert!(eventually(HANG, || is_copied("quiet")));
    assert_delivers(start_kcat(node, &["-t", "quiet", "-X", "batch.num.messages=1"], 10, 2_000));

    assert!(is_copied("quiet"), "the follower has left the ISR");
    assert!(!is_copied("large"), "the large record has come first");
}

#[test]
fn transactions_that_are_too_wide_can_be_aborted_and_narrow_ones_commit() {
    const PRODUCERS: usize = 40;
    Tool::Python.ensure();
    Tool::Kcat.ensure();
    let node = Broker::start(Kind::Gofka, &SMALL_STATE);
    assert_eq!(Client::connect(node.address()).create(TOPIC, 200, &[]), NONE);

    let mut python = Command::new(setup::python());
    python.arg("-B").arg(paths::clients().join("python/wide_transactions.py"));
    python.args([&node.bootstrap(), TOPIC, "200", &PRODUCERS.to_string()]);
    let done = python.output().expect("python runs");
    assert!(done.status.success(), "{}", String::from_utf8_lossy(&done.stderr));

    let refusals = String::from_utf8(done.stdout).unwrap();
    assert!((1..PRODUCERS).contains(&refusals.lines().count()), "{refusals}");
    for refusal in refusals.lines() {
        // A refused Produce would save nothing, because the abort adds the producer anyway.
        assert!(refusal.contains("THROTTLING_QUOTA_EXCEEDED"), "{refusal}");
        assert!(refusal.contains("Failed to add partition"), "{refusal}");
    }

    let wide = PRODUCERS - refusals.lines().count();
    let expected =
        "first\n".repeat(PRODUCERS) + &"wide\n".repeat(wide) + &"narrow\n".repeat(PRODUCERS);
    let mut kcat = kcat_command();
    kcat.args(["-C", "-q", "-b", &node.bootstrap(), "-t", TOPIC, "-p", "0"]);
    kcat.args(["-c", &expected.lines().count().to_string()]);
    kcat.stdout(Stdio::piped()).stderr(Stdio::piped());

    let read = shell::end(Process::spawn(&mut kcat, None).expect("kcat starts"), "kcat");
    assert_eq!(read.out, expected);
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
