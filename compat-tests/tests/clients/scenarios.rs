//! Every client runs every scenario on Gofka, and must see what it saw on Apache Kafka.

use std::sync::OnceLock;
use std::thread;

use compat_tests::broker::{Broker, Kind, kafka_command, with_broker};
use compat_tests::driver::driver;
use compat_tests::judge::{Outcomes, chosen, complaints, live};
use compat_tests::kafka_baseline::or_baseline;
use compat_tests::scenario::of_client;
use compat_tests::setup::Tool;

/// Small segments, cleaned as soon as there is anything to clean.
const EAGER_CLEANER: [(&str, &str); 3] = [
    ("log.segment.bytes", "1048576"),
    ("log.cleaner.backoff.ms", "100"),
    ("log.cleaner.min.cleanable.ratio", "0.01"),
];
/// What Kafka's compaction tester writes to each of its two topics.
const COMPACTED_RECORDS: usize = 200_000;

fn outcomes_on(kind: Kind, client: &str) -> Outcomes {
    static KAFKA: OnceLock<Broker> = OnceLock::new();
    let scenarios = chosen(&of_client(client));
    with_broker(kind, &[], &KAFKA, |bootstrap| driver(client).run(bootstrap, client, &scenarios))
}

fn check(client: &str) {
    driver(client).tool.ensure();
    let live = live();
    if live.contains(&Kind::Kafka) {
        Tool::Kafka.ensure();
    }
    let on = |kind: Kind| live.contains(&kind).then(|| outcomes_on(kind, client));
    let (kafka, gofka) = thread::scope(|scope| {
        let kafka = scope.spawn(|| on(Kind::Kafka));
        let gofka = on(Kind::Gofka);
        (kafka.join().expect("no panic on Kafka"), gofka)
    });
    let found = complaints(client, Some(&or_baseline(client, kafka)), gofka.as_ref());
    assert!(found.is_empty(), "\n{}\n", found.join("\n"));
}

#[test]
fn confluent_kafka_sees_what_it_sees_on_kafka() {
    check("confluent-kafka");
}

#[test]
fn aiokafka_sees_what_it_sees_on_kafka() {
    check("aiokafka");
}

#[test]
fn kafka_python_sees_what_it_sees_on_kafka() {
    check("kafka-python");
}

#[test]
fn kcat_sees_what_it_sees_on_kafka() {
    check("kcat");
}

#[test]
fn kafka_clients_sees_what_it_sees_on_kafka() {
    check("kafka-clients");
}

#[test]
fn older_kafka_clients_see_what_they_see_on_kafka() {
    check("kafka-clients-4.3");
    check("kafka-clients-3.9");
}

#[test]
fn franz_go_sees_what_it_sees_on_kafka() {
    check("franz-go");
}

#[test]
fn sarama_sees_what_it_sees_on_kafka() {
    check("sarama");
}

#[test]
fn kafka_go_sees_what_it_sees_on_kafka() {
    check("kafka-go");
}

#[test]
fn kafkajs_sees_what_it_sees_on_kafka() {
    check("kafkajs");
}

#[test]
fn krafka_sees_what_it_sees_on_kafka() {
    check("krafka");
}

#[test]
fn java_tools_see_what_they_see_on_kafka() {
    check("java-tools");
}

/// Runs Kafka's compaction tester, which remembers what it has written, on a broker of its own;
/// the numbers of records that it has written and read.
fn compacts(kind: Kind) -> (usize, usize) {
    let broker = Broker::start(kind, &EAGER_CLEANER);
    let files = tempfile::tempdir().expect("a temporary folder");
    let output = kafka_command("org.apache.kafka.tools.LogCompactionTester")
        .env("JAVA_TOOL_OPTIONS", format!("-Djava.io.tmpdir={}", files.path().display()))
        .args(["--bootstrap-server", &broker.bootstrap(), "--topics", "2"])
        .args(["--messages", &COMPACTED_RECORDS.to_string(), "--duplicates", "20"])
        .args(["--percent-deletes", "10", "--compression-type", "lz4", "--sleep", "4"])
        .output()
        .expect("the tool runs");
    let printed = String::from_utf8_lossy(&output.stdout).into_owned();
    let told = format!("{kind:?}: {printed}{}", String::from_utf8_lossy(&output.stderr));
    assert!(output.status.success(), "{told}");
    assert!(printed.contains(" values, 0 mismatches."), "{told}");
    assert!(printed.contains("Data verification is completed"), "{told}");
    let rows = printed.lines().find(|line| line.contains("rows of data produced")).expect(&told);
    let mut numbers = rows.split_whitespace().filter_map(|word| word.parse().ok());
    let [written, read] = [(); 2].map(|()| numbers.next().expect(&told));
    (written, read)
}

#[test]
fn the_compaction_tester_finds_the_last_of_every_key() {
    Tool::Kafka.ensure();
    thread::scope(|scope| {
        let testers = live().into_iter().map(|kind| scope.spawn(move || compacts(kind)));
        for tester in testers.collect::<Vec<_>>() {
            let (written, read) = tester.join().expect("the tester is content");
            assert_eq!(written, 2 * COMPACTED_RECORDS);
            // How much is cleaned by the time that it reads depends on the machine.
            assert!(read < written, "{read} of {written}");
        }
    });
}
