//! What keeps `gofka queue` from losing jobs: its set-up, its warnings, and how commands end.

use compat_tests::batch::now_ms;
use compat_tests::broker::{Broker, Kind};
use compat_tests::first_user::Node;
use compat_tests::judge::live;
use compat_tests::process::eventually;
use compat_tests::queue_worker::{HOLDING, QueueWorker, fields};
use compat_tests::shell::{Shell, run};
use compat_tests::time_limits::HANG;
use rustix::process::Signal;
use serde_json::json;

use crate::console::post;

fn start(kind: Kind) -> Shell {
    let settings = [
        ("offsets.topic.num.partitions", "1"),
        ("share.coordinator.state.topic.num.partitions", "1"),
    ];
    Shell { broker: Broker::start(kind, &settings) }
}

fn work(shell: &Shell, arguments: &str, command: &str) -> String {
    let line = format!("queue work {arguments} -b {} -- {command}", shell.broker.bootstrap());
    let done = run(&line, "");
    assert!(done.status.success(), "{done:?}");
    done.complaint
}

#[test]
fn a_created_queue_starts_at_the_oldest_job_and_keeps_what_it_gives_up() {
    for kind in live() {
        let shell = start(kind);
        shell.output("produce mails", "old\n");
        let done = shell.run("queue create mailers mails --backoff 10ms --deliveries 2", "");
        assert_eq!(done.complaint.contains("no retry backoff"), kind != Kind::Gofka, "{done:?}");
        let again = shell.run("queue create mailers mails", "").out;
        assert_eq!(again.contains("share.retry.backoff.ms\t10\n"), kind == Kind::Gofka, "{again}");
        let said = work(&shell, "mailers mails -n 2", "false");
        assert!(
            said.contains("is archived with a dead letter") && !said.contains("warn"),
            "{said}"
        );
        assert_eq!(shell.output("consume dlq.mailers -n 1", ""), "old\n");
        if kind == Kind::Gofka {
            let sent = post(&shell.broker, "group/redrive", &json!({"group": "mailers"}));
            assert_eq!(sent[0]["jobs"], 1, "{sent}");
            assert_eq!(shell.output("consume mails --to end", ""), "old\nold\n");
        }
    }
}

#[test]
fn a_worker_warns_of_a_group_that_can_lose_jobs() {
    let shell = start(Kind::Gofka);
    shell.output("produce mails", "a\nb\n");
    let said = work(&shell, "mailers mails --until-empty", "true");
    for words in ["at once and keeps no dead letters", "gofka queue create", "skips 2 older jobs"] {
        assert!(said.contains(words), "{said}");
    }
}

#[test]
fn create_and_doctor_name_skipped_jobs_and_unsafe_retention() {
    let shell = start(Kind::Gofka);
    shell.output("produce mails", "a\nb\n");
    work(&shell, "mailers mails --until-empty", "true");

    let advice = "queue create mailers mails --keep-jobs";
    let said = shell.run("queue create mailers mails", "").complaint;
    assert!(said.contains("2 jobs are before") && said.contains(advice), "{said}");
    let found = shell.run("doctor", "").out;
    assert!(found.contains(advice), "{found}");

    shell.output("queue create other mails --keep-jobs", "");
    shell.output(advice, "");
    assert!(shell.output("config list --topic mails", "").contains("other,mailers"));

    let warned = shell.warning("config set --topic mails retention.ms=1");
    assert!(warned.contains("retention.ms has changed from 604800000 to 1,"), "{warned}");
    shell.output("produce mails", "c\n");
    let doctor = || shell.run("doctor", "").out;
    assert!(eventually(HANG, || doctor().contains("mailers keeps topic mails")), "{}", doctor());
}

#[test]
fn a_refused_queue_leaves_no_topic() {
    let shell = start(Kind::Gofka);
    for (arguments, why) in [
        ("q jobs --dead-letter-topic failed", "must begin with"),
        ("q dlq.q", "both the jobs and their dead letters"),
        ("q/r jobs", "not a valid name for the dead-letter topic"),
        ("q jobs --deliveries 1", "share.delivery.count.limit"),
    ] {
        let done = shell.run(&format!("queue create {arguments}"), "");
        assert!(!done.status.success() && done.complaint.contains(why), "{done:?}");
    }
    assert_eq!(shell.output("topic list --output json", ""), "");
}

#[test]
fn a_compacted_dead_letter_topic_is_refused_and_reported() {
    let shell = start(Kind::Gofka);
    let advice = "config set --topic dlq.q cleanup.policy=delete retention.ms=-1";
    shell.output("topic create dlq.q -c cleanup.policy=compact", "");

    let done = shell.run("queue create q jobs", "");
    assert!(!done.status.success() && done.complaint.contains(advice), "{done:?}");
    shell.output(advice, "");
    shell.output("queue create q jobs", "");

    shell.output("config set --topic dlq.q cleanup.policy=compact", "");
    let found = shell.run("doctor", "").out;
    assert!(found.contains(advice), "{found}");
}

#[test]
fn a_deletion_with_too_few_permissions_warns_or_changes_nothing() {
    let node = Node::start(&[]);
    let shell = &node.shell;
    node.add("ann", "--admin");
    let settings = node.file("ann", "librdkafka.conf");
    let delete = |queue: &str| {
        run(&format!("queue delete {queue} --yes --command-config {}", settings.display()), "")
    };

    for (queue, denied) in [("a", "describe"), ("b", "describe-configs"), ("c", "alter-configs")] {
        shell.output(&format!("queue create {queue} {queue} -p 1"), "");
        shell.output(&format!("queue create {queue} shared -p 1"), "");
        shell.output(&format!("acl add ann --deny {denied} --topic {queue}"), "");
    }
    shell.output("queue create d shared", "");

    for (queue, warns) in [("a", true), ("b", true), ("d", false)] {
        let done = delete(queue);
        assert!(done.status.success(), "{done:?}");
        assert_eq!(done.complaint.contains("do not expire"), warns, "{done:?}");
    }
    shell.output("queue delete a --yes", "");
    assert!(!shell.output("config list --topic a", "").contains("retention.wait"));

    assert!(delete("c").complaint.contains("AlterConfigs"));
    assert_eq!(fields(&shell.output("queue list --output json", ""), &["depth"]), ["0", "0"]);
}

#[test]
fn the_deletion_of_a_queues_topic_says_how_a_new_one_joins_the_queue() {
    let shell = start(Kind::Gofka);
    let advice = "queue create q jobs --keep-jobs";
    shell.output("queue create q jobs", "");

    let done = shell.run("topic delete jobs --yes", "");
    assert!(done.status.success() && done.complaint.contains(advice), "{done:?}");

    shell.output("produce jobs", "a\n");
    shell.output(advice, "");
    assert_eq!(fields(&shell.output("queue list --output json", ""), &["depth"]), ["1"]);
}

#[test]
fn the_age_is_that_of_the_job_that_has_been_due_for_longest() {
    let shell = start(Kind::Gofka);
    shell.output("queue create q jobs -p 1", "");

    let hour_ago = now_ms() - 3_600_000;
    let delayed = json!({"value": "a", "timestamp": hour_ago, "headers": [["gofka-due", "59m"]]});
    for job in [delayed, json!({"value": "b", "timestamp": hour_ago + 1})] {
        shell.output("produce jobs --input json", &format!("{job}\n"));
    }

    let ages = fields(&shell.output("queue list --output json", ""), &["oldest_seconds"]);
    assert!(ages[0].parse::<u32>().unwrap() >= 3_599, "{ages:?}");
}

#[test]
fn the_list_warns_of_records_that_it_has_not_read() {
    let shell = start(Kind::Gofka);
    shell.output("queue create q jobs -p 1", "");
    let megabyte = format!("{}\n", "x".repeat(10_000)).repeat(100);

    for (megabytes, depth, warns) in [(1, "100", false), (5, "600", true)] {
        shell.output("produce jobs", &megabyte.repeat(megabytes));
        let done = shell.run("queue list --output json", "");
        assert_eq!(fields(&done.out, &["depth"]), [depth]);
        assert_eq!(done.complaint.contains("no worker has reached"), warns, "{done:?}");
    }
}

#[test]
fn new_partitions_count_for_the_depth_and_threaten_the_order() {
    let shell = start(Kind::Gofka);
    shell.output("queue create q jobs --ordered -p 1", "");
    shell.output("produce jobs --key k", "a\n");

    let said = shell.run("topic alter jobs --partitions 2", "").complaint;
    assert!(said.contains("the ordered queue q has unfinished jobs"), "{said}");
    shell.output("produce jobs --partition 1", "b\n");
    assert_eq!(fields(&shell.output("queue list --output json", ""), &["depth"]), ["2"]);
    let lags = || fields(&shell.output("group lag q --output json", ""), &["lag"]);
    assert!(eventually(HANG, || lags() == ["1", "1"]), "{:?}", lags());
    let logged = "the topic of an ordered queue has got more partitions";
    assert!(eventually(HANG, || shell.broker.output().contains(logged)));

    shell.output("topic delete dlq.q --yes", "");
    let found = shell.run("doctor", "").out;
    assert!(found.contains("dlq.q of queue q does not exist"), "{found}");
}

#[test]
fn a_command_ends_at_its_timeout_and_with_its_worker() {
    let shell = start(Kind::Gofka);
    shell.output("queue create mailers mails --backoff 1ms", "");
    shell.output("produce mails", "hold\n");
    let worker = |flags: &str, script| {
        QueueWorker::start(&shell.broker.bootstrap(), &format!("mailers mails {flags}"), script)
    };
    let (done, _) = worker("-n 1 --timeout 50ms --output json", "exec sleep 600").end();
    assert_eq!(fields(&done.out, &["outcome", "exit_status", "archived"]), ["released null false"]);

    let killed = worker("-n 1", HOLDING);
    killed.files.wait_for("started", &["hold"]);
    killed.process.signal(Signal::KILL);
    killed.files.wait_for("terminated", &["hold"]);

    // This command reads only after the worker's end, which it learns from SIGTERM.
    shell.output("queue create large large", "");
    shell.output("produce large", &"x".repeat(500_000));
    let script = "trap 'wc -c > read; exit' TERM; echo yes > started; sleep 600 & wait";
    let late = QueueWorker::start(&shell.broker.bootstrap(), "large large", script);
    late.files.wait_for("started", &["yes"]);
    late.process.signal(Signal::KILL);
    assert!(eventually(HANG, || late.files.lines("read") == ["500000"]));
}
