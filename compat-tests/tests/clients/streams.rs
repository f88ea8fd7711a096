//! Kafka Streams in a streams group (KIP-1071), while one of its instances dies, the broker, and
//! the coordinator among three nodes.
//!
//! `clients/streams/Counter.java` is the application.

use std::collections::BTreeMap;
use std::io::Write;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use compat_tests::broker::{Broker, Kind, gofka_command, kafka_command, kafka_tool};
use compat_tests::cluster::{Cluster, Environment, NODES};
use compat_tests::paths;
use compat_tests::process::{Process, eventually, passes};
use compat_tests::setup::Tool;

const LIMIT: Duration = Duration::from_secs(120);
const WORDS: [&str; 8] = ["a", "b", "c", "d", "e", "f", "g", "h"];
const LINES: usize = 200;
const OFFSETS: &str = "__consumer_offsets";

const SETTINGS: [(&str, &str); 7] = [
    ("offsets.topic.num.partitions", "1"),
    ("group.streams.min.session.timeout.ms", "6000"),
    ("group.streams.session.timeout.ms", "6000"),
    ("group.streams.min.heartbeat.interval.ms", "500"),
    ("group.streams.heartbeat.interval.ms", "500"),
    ("group.streams.initial.rebalance.delay.ms", "0"),
    ("group.streams.num.standby.replicas", "1"),
];

fn instance(bootstrap: &str, state: &Path) -> Process {
    let source = paths::root().join("compat-tests/clients/streams/Counter.java");
    let mut command = kafka_command(source.to_str().expect("text"));
    command.arg(bootstrap).arg(state).stdin(Stdio::null()).stderr(Stdio::null());
    Process::spawn(&mut command, None).expect("java runs")
}

/// Runs `gofka LINE` and returns what it printed.
fn gofka(broker: &Broker, line: &str, input: &str) -> String {
    let mut command = gofka_command();
    command.args(line.split(' ')).args(["-b", &broker.bootstrap()]);
    let mut child =
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("the binary starts");
    child.stdin.take().expect("a pipe").write_all(input.as_bytes()).expect("it reads");
    String::from_utf8(child.wait_with_output().expect("it ends").stdout).expect("text")
}

/// Each word [`LINES`] times more, in all partitions.
fn write_lines(broker: &Broker) {
    let lines: Vec<String> = (0..LINES).map(|key| format!("{key}:{}\n", WORDS.join(" "))).collect();
    gofka(broker, "produce lines -K :", &lines.concat());
}

fn wait_for_counts(broker: &Broker, rounds: usize) {
    let counts = || -> BTreeMap<String, String> {
        let read = gofka(broker, "consume counts --to end -f %k\\t%s\\n", "");
        let pairs = read.lines().filter_map(|line| line.split_once('\t'));
        pairs.map(|(word, count)| (word.to_owned(), count.to_owned())).collect()
    };
    let right = BTreeMap::from(WORDS.map(|word| (word.to_owned(), (rounds * LINES).to_string())));
    assert!(eventually(LIMIT, || counts() == right), "{:?}\n{}", counts(), broker.output());
}

/// What Kafka's tool for streams groups prints.
fn tool(broker: &Broker, line: &str) -> String {
    kafka_tool("streams.StreamsGroupCommand", &broker.bootstrap(), line)
}

fn wait_for_description(broker: &Broker, what: &str, is_right: fn(&str) -> bool) {
    let described = || tool(broker, &format!("--group counter --describe {what}"));
    assert!(eventually(LIMIT, || is_right(&described())), "{}", described());
}

/// Kafka's tool has a group without members begin again, and deletes it with its internal topics.
fn reset_and_delete(broker: &Broker) {
    let is_empty = || gofka(broker, "group list", "").contains("Empty");
    assert!(eventually(LIMIT, is_empty), "{}", gofka(broker, "group list", ""));
    assert_eq!(tool(broker, "--list").lines().next(), Some("counter"));
    tool(broker, "--group counter --reset-offsets --input-topic lines --to-earliest --execute");
    let lag = gofka(broker, "group lag counter", "");
    assert_eq!(lag.lines().filter(|it| it.contains("\tlines\t")).count(), 4, "{lag}");
    let has_begun = |it: &str| it.contains("\tlines\t") && it.split('\t').nth(3) != Some("0");
    assert!(!lag.lines().any(has_begun), "{lag}");
    tool(broker, "--group counter --delete --delete-all-internal-topics");
    assert_eq!(gofka(broker, "group list", ""), "");
    let topics = gofka(broker, "topic list", "");
    assert!(topics.contains("lines") && !topics.contains("counter-"), "{topics}");
}

/// The group's records as Kafka reads them.
fn dumped(broker: &Broker) -> String {
    let logs = paths::files(&broker.data_dir().join("__consumer_offsets-0"), "log");
    let log = logs.expect("its folder").into_iter().next().expect("a segment");
    let mut command = kafka_command("org.apache.kafka.tools.DumpLogSegments");
    passes(command.args(["--offsets-decoder", "--files"]).arg(log))
}

#[test]
fn words_are_counted_once_though_an_instance_and_the_broker_are_killed() {
    Tool::Kafka.ensure();
    let dir = tempfile::tempdir().expect("a folder");
    let mut broker = Broker::start(Kind::Gofka, &SETTINGS);
    gofka(&broker, "topic create lines -p 4", "");
    gofka(&broker, "topic create counts", "");
    let [mut first, mut second] =
        ["1", "2"].map(|name| instance(&broker.bootstrap(), &dir.path().join(name)));
    write_lines(&broker);
    wait_for_counts(&broker, 1);
    wait_for_description(&broker, "--members", |members| members.matches("STANDBY").count() == 4);

    write_lines(&broker);
    first.kill();
    write_lines(&broker);
    wait_for_counts(&broker, 3);

    write_lines(&broker);
    broker.kill();
    broker.resume();
    write_lines(&broker);
    wait_for_counts(&broker, 5);

    wait_for_description(&broker, "--state", |state| {
        state.lines().any(|line| line.split_whitespace().rev().take(2).eq(["2", "Stable"]))
    });
    second.kill();
    reset_and_delete(&broker);
    broker.stop();
    let records = dumped(&broker);
    for part in ["validatedTopologyEpoch", "userEndpoint", "assignmentEpochs", "-repartition"] {
        assert!(records.contains(part), "{part}: {records}");
    }
    assert!(!records.contains("Error at offset"), "{records}");
}

#[test]
fn a_new_instance_warms_up_and_words_are_counted_once_though_the_coordinator_is_killed() {
    Tool::Kafka.ensure();
    let dir = tempfile::tempdir().expect("a folder");
    let without_standbys = &SETTINGS[..SETTINGS.len() - 1];
    let mut cluster = Cluster::start(Kind::Gofka, without_standbys, Environment::Loopback);
    gofka(&cluster.nodes[0], "topic create lines -p 4", "");
    gofka(&cluster.nodes[0], "topic create counts", "");
    let _first = instance(&cluster.bootstrap(), &dir.path().join("1"));
    write_lines(&cluster.nodes[0]);
    wait_for_counts(&cluster.nodes[0], 1);

    let coordinator = cluster.leader(OFFSETS).expect("somebody coordinates");
    let _second = instance(&cluster.bootstrap(), &dir.path().join("2"));
    let has_warmed_up = || cluster.nodes[coordinator].output().contains("task_warmed_up");
    assert!(eventually(LIMIT, has_warmed_up), "{}", cluster.output());

    write_lines(&cluster.nodes[0]);
    cluster.nodes[coordinator].kill();
    cluster.wait_until_missed(coordinator);
    let other = &cluster.nodes[(coordinator + 1) % NODES];
    write_lines(other);
    wait_for_counts(other, 3);
    // Each of four threads has one task of each subtopology, and nothing else.
    wait_for_description(other, "--members", |members| {
        let is_even = |line: &&str| line.matches(":[").count() == 2 && !line.contains("WARMUP");
        members.lines().filter(is_even).count() == 4 && !members.contains(',')
    });
    wait_for_description(other, "--topology", |topology| {
        topology.contains("(stores: [KSTREAM-AGGREGATE-") && topology.contains("(topic: counts)")
    });
}
