//! The commands and the broker warn before and after retention deletes records unexpectedly.

use std::io::Read as _;

use compat_tests::broker::Kind;
use compat_tests::shell::{self, Shell};

const EXPIRED: &str = "timestamps are older than retention.ms";

fn with_a_record() -> Shell {
    let shell = Shell::start(Kind::Gofka);
    shell.output("topic create orders empty --partitions 1", "");
    shell.output("produce orders", "one\n");
    shell
}

#[test]
fn a_shorter_retention_causes_a_warning_whose_command_undoes_it() {
    let shell = with_a_record();
    shell.output("config set --topic orders retention.bytes=-1", "");
    shell.output("config set --brokers log.retention.ms=30d", "");

    let settings = || {
        let lists = ["--topic orders --all", "--brokers", "--broker 0"];
        lists.map(|flags| shell.output(&format!("config list {flags}"), ""))
    };
    for (line, change) in [
        ("config set --topic orders retention.ms=1h", "from 2592000000 to 3600000"),
        ("config set --topic orders retention.bytes=1000", "from -1 to 1000"),
        ("topic alter orders -c cleanup.policy=compact", "from delete to compact"),
        ("topic alter orders -r 1 -c retention.ms=1h", "from 2592000000 to 3600000"),
        ("config set --broker 0 log.retention.ms=1h", "from 2592000000 to 3600000"),
        ("config set --brokers log.retention.ms=1h", "from 2592000000 to 3600000"),
        ("config delete --brokers log.retention.ms", "from 2592000000 to 604800000"),
    ] {
        let before = settings();
        let done = shell.run(line, "");
        assert!(done.status.success() && done.complaint.contains(change), "{line}: {done:?}");
        assert_ne!(settings(), before, "{line}");

        let advice = done.complaint.split_once("run gofka ").expect("a command").1;
        let undo = advice.lines().next().expect("a line").replace('\'', "");
        assert!(undo.ends_with(&format!(" -b {}", shell.broker.bootstrap())), "{undo}");
        assert!(shell::run(&undo, "").status.success(), "{undo}");
        assert_eq!(settings(), before, "{line}");
    }
}

#[test]
fn a_change_that_deletes_nothing_causes_no_warning() {
    let shell = with_a_record();

    shell.output("config set --topic empty retention.ms=1", "");
    shell.output("config set --topic orders retention.ms=7d", "");
    shell.output("config delete --topic orders retention.ms", "");
    shell.output("topic alter orders -c retention.ms=-1 -c segment.ms=1h", "");

    shell.output("topic create table -c cleanup.policy=compact", "");
    shell.output("produce table -K :", "key:value\n");
    shell.output("config set --topic table retention.ms=1", "");
}

#[test]
fn records_that_arrive_expired_are_logged_once() {
    let shell = with_a_record();
    let of_2004 = "{\"value\":\"v\",\"timestamp\":1100000000000}\n";

    shell.output("topic create kept -c retention.ms=-1", "");
    shell.output("topic create stamped -c message.timestamp.type=LogAppendTime", "");
    shell.output("produce kept --input json", of_2004);
    shell.output("produce stamped --input json", of_2004);
    shell.write_old_and_new("orders");
    assert!(!shell.broker.output().contains(EXPIRED), "{}", shell.broker.output());

    shell.output("produce orders --input json", of_2004);
    shell.output("produce orders --input json", of_2004);
    let mut broker = shell.broker;
    broker.stop();
    assert_eq!(broker.output().matches(EXPIRED).count(), 1, "{}", broker.output());
}

#[test]
fn consume_warns_if_its_next_records_were_deleted() {
    let shell = with_a_record();
    shell.output("produce orders", "two\nthree\n");
    let first = shell.run("consume orders --group billing -n 1", "");
    assert!(first.out == "one\n" && !first.complaint.contains("warning"), "{first:?}");

    shell::output_at(&shell.broker, "topic trim orders --before 2 --yes");
    let next = shell.run("consume orders --group billing -n 1", "");
    assert_eq!(next.out, "three\n");
    assert!(next.complaint.contains("records may be skipped: orders [0]"), "{next:?}");
}

#[test]
fn an_export_fails_if_records_are_deleted_during_it() {
    let shell = with_a_record();
    shell.output("produce orders", &format!("{}\n", "x".repeat(1_000)).repeat(5_000));

    // The full pipe and the small queue keep the command near the first record.
    let line = "consume orders --to end -X queued.max.messages.kbytes=1 -X fetch.max.bytes=1000000";
    let mut export = shell.spawn(line);
    let output = export.child().stdout.as_mut().expect("a pipe");
    output.read_exact(&mut [0]).expect("the first record");
    shell::output_at(&shell.broker, "topic trim orders --before 5000 --yes");

    let done = shell::end(export, line);
    assert_eq!(done.status.code(), Some(1), "{}", done.complaint);
    assert!(done.complaint.contains("the output is incomplete"), "{}", done.complaint);
}

#[test]
fn a_start_offset_that_has_been_deleted_gives_a_warning() {
    let shell = with_a_record();
    shell.output("produce orders", "1\n2\n3\n");
    shell::output_at(&shell.broker, "topic trim orders --before 3 --yes");

    let warned = shell.warning("consume orders --from 2 --to end");
    assert!(warned.contains("offset 2 of orders-0 has been deleted"), "{warned}");
    assert!(warned.contains("begins at offset 3"), "{warned}");

    for from in [0, 3] {
        assert_eq!(shell.output(&format!("consume orders --from {from} --to end"), ""), "3\n");
    }
}
