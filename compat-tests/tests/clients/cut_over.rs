//! What applications receive from a topic that has had a mirror's cut-over: its records, and
//! nothing else.

use std::io::{BufRead, BufReader};
use std::ops::Range;
use std::process::Stdio;

use compat_tests::broker::Kind;
use compat_tests::driver::{DRIVERS, Outcome};
use compat_tests::paths;
use compat_tests::process::{Process, passes};
use compat_tests::setup::{self, Tool};
use compat_tests::shell::{Shell, output_at};
use serde_json::json;

/// A broker whose `topic` has 500 copied records, and then 500 of its own.
fn moved(topic: &str, value_prefix: &str) -> Shell {
    let produce = |shell: &Shell, numbers: Range<u32>| {
        let lines: Vec<_> =
            numbers.map(|number| format!("key-{number}:{value_prefix}{number}\n")).collect();
        shell.output(&format!("produce {topic} -K :"), &lines.concat());
    };
    let source = Shell::start(Kind::Gofka);
    let target = Shell::start(Kind::Gofka);
    output_at(&source.broker, &format!("topic create {topic} --partitions 1"));
    produce(&source, 0..500);
    let address = source.broker.bootstrap();
    output_at(&target.broker, &format!("mirror create old --source {address} --wait"));
    output_at(&target.broker, "mirror stop old --yes --wait --quiet-period=200ms");
    produce(&target, 500..1000);
    target
}

#[test]
fn every_client_reads_across_a_cut_over() {
    let with_words = moved("moved-idempotent", "value-");
    let with_numbers = moved("moved-idempotent", "");
    let expected = Outcome::Observed(json!({"count": 1000, "distinct": 1000, "in_order": true}));
    for driver in DRIVERS {
        driver.tool.ensure();
        let target = if driver.client == "java-tools" { &with_numbers } else { &with_words };
        // This phase only reads the 1,000 records, and checks each one.
        let phase = if driver.client == "kafka-go" { "idempotent.read" } else { "idempotent.2" };
        let outcomes = driver.run(&target.broker.bootstrap(), "moved", &[phase]);
        assert_eq!(outcomes[phase], expected, "{}", driver.client);
    }
}

#[test]
fn old_kafka_python_reads_across_a_cut_over() {
    Tool::OldKafkaPython.ensure();
    let target = moved("orders", "");
    let mut python = setup::with_old_kafka_python();
    python.arg(paths::clients().join("python/old_kafka_python.py"));
    let printed = passes(python.args([&target.broker.bootstrap(), "orders", "1000"]));
    let expected: Vec<_> = (0..1000).map(|number| format!("{number} {number}")).collect();
    assert_eq!(printed.lines().collect::<Vec<_>>(), expected);
}

#[test]
fn old_kafka_python_waits_while_the_copy_skips_deleted_records() {
    Tool::OldKafkaPython.ensure();
    let source = Shell::start(Kind::Gofka);
    let target = Shell::start(Kind::Gofka).broker;
    output_at(&source.broker, "topic create orders --partitions 1");
    source.output("produce orders", "0\n");
    let address = source.broker.bootstrap();
    output_at(&target, &format!("mirror create old --source {address} --wait"));
    output_at(&target, "mirror pause old");
    let mut python = setup::with_old_kafka_python();
    python.arg("-u").arg(paths::clients().join("python/old_kafka_python.py"));
    python.args([&target.bootstrap(), "orders", "4"]).stdout(Stdio::piped());
    let mut consumer = Process::spawn(&mut python, None).expect("Python starts");
    let stdout = consumer.child().stdout.take().expect("a pipe");
    let mut lines = BufReader::new(stdout).lines().map_while(Result::ok);
    assert_eq!(lines.next().as_deref(), Some("0 0"));

    source.output("produce orders", "1\n2\n");
    output_at(&source.broker, "topic trim orders --before 3 --yes");
    output_at(&target, "mirror resume old");
    output_at(&target, "mirror describe old --wait");
    source.output("produce orders", "3\n");
    assert!(lines.any(|line| line == "3 3"));
}
