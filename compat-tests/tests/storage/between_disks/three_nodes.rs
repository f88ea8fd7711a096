//! On three nodes, each replica of a topic, leader or follower, moves to the other log directory of
//! its node while a client writes with `acks=all`. One node fails while the copies grow, another
//! when they take over. The loss of power requires root and loop devices.

use std::collections::BTreeSet;
use std::fs;
use std::io::Write;
use std::path::PathBuf;
use std::process::Stdio;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::thread;
use std::time::Duration;

use compat_tests::broker::{Kind, gofka_command, kafka_tool};
use compat_tests::cluster::admin_client::AdminClient;
use compat_tests::cluster::{Cluster, Environment, NODES, logs};
use compat_tests::faults::disk::PowerSwitch;
use compat_tests::faults::namespace;
use compat_tests::process::{Process, StopOnDrop, eventually, kcat_command, passes};
use compat_tests::setup::Tool;
use compat_tests::shell;
use serde_json::{Value, json};

const LIMIT: Duration = Duration::from_secs(120);
/// For a whole test.
const WHOLE_LIMIT: Duration = Duration::from_secs(600);
const TOPIC: &str = "moved";
const PARTITIONS: [&str; 3] = ["moved-0", "moved-1", "moved-2"];
/// The records that are there before anything moves.
const AT_FIRST: usize = 20_000;

/// A partition's name, a log directory, and whether the log there is a future copy.
type Place = (String, PathBuf, bool);

fn with_two_dirs() -> Cluster {
    let mut cluster = Cluster::prepare(Kind::Gofka, &[], Environment::Loopback, &[]);
    for node in 0..NODES {
        let [first, second] = dirs(&cluster, node);
        cluster.nodes[node].set("log.dirs", &format!("{},{}", first.display(), second.display()));
    }
    cluster.form();
    cluster
}

#[test]
fn replicas_move_though_nodes_are_killed() {
    [Tool::Kafka, Tool::Kcat].into_iter().for_each(Tool::ensure);
    replicas_move(with_two_dirs(), |cluster, node| cluster.nodes[node].kill());
}

#[test]
fn a_node_does_not_start_without_the_disk_of_the_last_in_sync_replica() {
    let mut cluster = with_two_dirs();
    let [_, disk] = dirs(&cluster, 1);
    let aside = disk.with_extension("aside");
    for line in [
        "topic create orders -p 1 -r 2 -c min.insync.replicas=1",
        "partition move orders --replicas 1,2 --wait --yes",
        &format!("partition move orders --node 1 --to-dir {} --wait", disk.display()),
    ] {
        shell::output_at(&cluster.nodes[0], line);
    }

    cluster.nodes[2].stop();
    cluster.wait_until_missed(2);
    let produce = format!("produce orders -b {}", cluster.nodes[1].bootstrap());
    assert!(shell::run(&produce, "kept\n").status.success());
    cluster.nodes[1].kill();
    cluster.nodes[2].resume();

    fs::rename(&disk, &aside).expect("a directory");
    cluster.nodes[1].launch();
    let is_refused = || cluster.nodes[1].output().contains("the only in-sync replica of orders-0");
    assert!(eventually(LIMIT, is_refused), "{}", cluster.output());
    cluster.nodes[1].kill();

    fs::remove_dir_all(&disk).expect("a directory");
    fs::rename(&aside, &disk).expect("a directory");
    cluster.start_again();
    shell::output_at(&cluster.nodes[0], "cluster wait --timeout 2m");
    assert_eq!(shell::output_at(&cluster.nodes[0], "consume orders --to end"), "kept\n");
}

#[test]
fn replicas_move_though_nodes_lose_their_power() {
    if !namespace::is_private() {
        let tools = [Tool::Kafka, Tool::Kcat, Tool::Go, Tool::Network];
        return namespace::test_again_with_disks(&tools, WHOLE_LIMIT);
    }
    replicas_move(Cluster::start(Kind::Gofka, &[], Environment::TwoDisks), |cluster, node| {
        let disks = [&cluster.disks[node], &cluster.second_disks[node]];
        let plugs = disks.map(|disk| PowerSwitch::of(disk).expect("a plug"));
        // A machine does nothing between the ends of its two disks.
        cluster.nodes[node].pause();
        for plug in plugs {
            plug.pull().expect("the power goes");
        }
        cluster.nodes[node].kill();
        for disk in disks {
            disk.remount().expect("it is mounted again");
        }
    });
}

fn replicas_move(mut cluster: Cluster, fail: fn(&mut Cluster, usize)) {
    let bootstrap = cluster.bootstrap();
    let create = ["topic", "create", TOPIC, "-p", "3", "-c", "min.insync.replicas=2"];
    passes(gofka_command().args(create).args(["--replication-factor", "3", "-b", &bootstrap]));
    let (written, is_enough) = (AtomicUsize::new(AT_FIRST), AtomicBool::new(false));
    let goals = thread::scope(|scope| {
        scope.spawn(|| write(&bootstrap, &written, &is_enough));
        let _ends_the_writer = StopOnDrop(&is_enough);
        move_through_faults(&mut cluster, fail, &written)
    });

    assert!(cluster.is_in_sync(TOPIC), "{}", cluster.output());
    assert_eq!(places(&cluster), goals.iter().flatten().cloned().collect());
    let verified = reassign(&cluster, "--verify");
    assert_eq!(verified.matches("completed successfully").count(), NODES * 3, "{verified}");
    let mut numbers = Vec::new();
    let mut ends = Vec::new();
    for partition in ["0", "1", "2"] {
        let from = ["-C", "-e", "-q", "-b", &bootstrap, "-t", TOPIC, "-p", partition];
        let read = passes(kcat_command().args(from));
        let read: Vec<usize> = read.lines().map(|it| it.parse().expect("a number")).collect();
        assert!(!read.is_empty() && read.is_sorted(), "partition {partition}");
        ends.push(read.len() as i64);
        numbers.extend(read);
    }
    numbers.sort_unstable();
    let (read, written) = (numbers.len(), written.into_inner());
    assert!(numbers.into_iter().eq(0..written), "{read} records are read of {written}");
    cluster.stop();
    for ((name, replicas), end) in PARTITIONS.iter().zip(goals).zip(ends) {
        let replicas = replicas.map(|(_, dir, _)| logs::read(&dir.join(name)));
        assert_eq!(logs::differences(name, &replicas, end), [""; 0]);
    }
}

/// Where each partition's replicas were asked to go, by node.
fn move_through_faults(
    cluster: &mut Cluster,
    fail: fn(&mut Cluster, usize),
    written: &AtomicUsize,
) -> [[Place; NODES]; 3] {
    wait_for_commit(cluster, AT_FIRST);
    assert!(cluster.is_in_sync(TOPIC), "{}", cluster.output());
    let before = places(cluster);
    let goals = plan(cluster);
    (0..NODES).for_each(|node| throttle(cluster, node, 100));
    reassign(cluster, "--execute");
    let copies = goals.iter().flatten().map(|(name, dir, _)| (name.clone(), dir.clone(), true));
    let on_the_way: BTreeSet<Place> = before.iter().cloned().chain(copies).collect();
    assert_eq!(places(cluster), on_the_way);

    let fail_and_return = |cluster: &mut Cluster, node: usize| {
        fail(cluster, node);
        wait_for_commit(cluster, written.load(Relaxed) + 100);
        cluster.start_again();
        assert!(cluster.is_in_sync(TOPIC), "{}", cluster.output());
    };
    fail_and_return(cluster, cluster.leader(TOPIC).expect("somebody leads"));
    assert_eq!(places(cluster), on_the_way, "{}", cluster.output());

    let leader = cluster.leader(TOPIC).expect("somebody leads");
    // The leader last, so that it is watched from its first step on.
    (1..=NODES).for_each(|step| throttle(cluster, (leader + step) % NODES, 1_000_000));
    let has_arrived = |(name, dir, _): &Place| dir.join(name).exists();
    let takes_over = || goals.iter().any(|replicas| has_arrived(&replicas[leader]));
    assert!(eventually(LIMIT, takes_over), "{}", cluster.output());
    fail_and_return(cluster, leader);
    let all_have_left = eventually(LIMIT, || !before.iter().any(has_arrived));
    assert!(all_have_left, "{:?}\n{}", places(cluster), cluster.output());
    wait_for_commit(cluster, written.load(Relaxed) + 100);
    goals
}

/// Writes the numbers below `written` at once, then more and more; all are acknowledged.
fn write(bootstrap: &str, written: &AtomicUsize, is_enough: &AtomicBool) {
    // Debian 12's kcat has a librdkafka before 2.3, which can give up when a leader is killed.
    let mut command = gofka_command();
    command.args(["produce", TOPIC, "-K", ":", "-b", bootstrap]);
    command.args(["-X", "acks=all", "-X", "enable.idempotence=true"]);
    let mut producer = Process::spawn(command.stdin(Stdio::piped()), None).expect("it starts");
    let mut input = producer.child().stdin.take().expect("it is piped");
    let mut record = |it: usize| writeln!(input, "{it}:{it:0100}").expect("it reads");
    (0..written.load(Relaxed)).for_each(&mut record);
    eventually(WHOLE_LIMIT, || {
        record(written.fetch_add(1, Relaxed));
        is_enough.load(Relaxed)
    });
    drop(input);
    assert!(producer.wait(LIMIT).is_some_and(|status| status.success()));
}

/// Waits until the partitions have `count` records together that readers may read.
fn wait_for_commit(cluster: &Cluster, count: usize) {
    let committed = || {
        let partitions = cluster.view(TOPIC)?.partitions;
        let ends = partitions.iter().map(|it| {
            let leader = &cluster.nodes[usize::try_from(it.leader).ok()?];
            let mut client = AdminClient::connect(leader.address()).ok()?;
            client.ends(TOPIC, &[(it.index, it.epoch)]).ok()?.pop().map(|(_, end)| end)
        });
        ends.sum::<Option<i64>>()
    };
    assert!(eventually(LIMIT, || committed() >= Some(count as i64)), "{}", cluster.output());
}

/// The log directories of a node, as `Environment::TwoDisks` has them.
fn dirs(cluster: &Cluster, node: usize) -> [PathBuf; 2] {
    let first = cluster.nodes[node].data_dir();
    [first.clone(), first.with_file_name("second")]
}

fn plan_file(cluster: &Cluster) -> PathBuf {
    cluster.nodes[0].data_dir().with_file_name("plan.json")
}

/// Writes the plan by which each replica goes where it is not.
fn plan(cluster: &Cluster) -> [[Place; NODES]; 3] {
    let goals = PARTITIONS.map(|name| {
        std::array::from_fn(|node| {
            let other = dirs(cluster, node).into_iter().find(|dir| !dir.join(name).exists());
            (name.to_owned(), other.expect("it lies in one of them"), false)
        })
    });
    let partitions = goals.iter().enumerate().map(|(index, places): (_, &[Place; NODES])| {
        let nodes: Vec<usize> = (index..).take(NODES).map(|node| node % NODES).collect();
        let dirs: Vec<&PathBuf> = nodes.iter().map(|node| &places[*node].1).collect();
        json!({"topic": TOPIC, "partition": index, "replicas": nodes, "log_dirs": dirs})
    });
    let plan = json!({"version": 1, "partitions": partitions.collect::<Vec<_>>()});
    fs::write(plan_file(cluster), plan.to_string()).expect("the folder takes files");
    goals
}

/// Sets the pace of a node's moves, and waits until it knows: Kafka's tool would not.
fn throttle(cluster: &Cluster, node: usize, bytes: u32) {
    let name = "replica.alter.log.dirs.io.max.bytes.per.second";
    let config = |line: &str| {
        let line = format!("config {line} --broker {node} -b {}", cluster.nodes[node].bootstrap());
        passes(gofka_command().args(line.split(' ')))
    };
    config(&format!("set {name}={bytes}"));
    let is_set = |line: &str| line.split_whitespace().take(2).eq([name, &bytes.to_string()]);
    assert!(eventually(LIMIT, || config("list").lines().any(is_set)), "{}", config("list"));
}

fn reassign(cluster: &Cluster, flags: &str) -> String {
    let line = format!("--reassignment-json-file {} {flags}", plan_file(cluster).display());
    kafka_tool("reassign.ReassignPartitionsCommand", &cluster.bootstrap(), &line)
}

/// The responses of all nodes to DescribeLogDirs.
fn places(cluster: &Cluster) -> BTreeSet<Place> {
    let line = format!("--describe --topic-list {TOPIC}");
    let printed = kafka_tool("LogDirsCommand", &cluster.bootstrap(), &line);
    let line = printed.lines().find(|line| line.starts_with('{')).expect(&printed);
    let described: Value = serde_json::from_str(line).expect("it is JSON");
    let list = |value: &Value| value.as_array().expect("a list").clone();
    let text = |value: &Value| value.as_str().expect("a text").to_owned();
    let mut places = BTreeSet::new();
    for dir in list(&described["brokers"]).iter().flat_map(|broker| list(&broker["logDirs"])) {
        for log in list(&dir["partitions"]) {
            let is_copy = log["isFuture"] == true;
            places.insert((text(&log["partition"]), text(&dir["logDir"]).into(), is_copy));
        }
    }
    places
}
