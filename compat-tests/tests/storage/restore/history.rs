//! Earlier backups: `gofka restore --at`, `gofka topic restore`, and their retention.

use compat_tests::cluster::{Cluster, Environment};
use compat_tests::object_store::TestStore;
use compat_tests::setup;

use super::*;

/// confluent-kafka: commits, aborts, and leaves a transaction open. After a line on its input, the
/// same producer commits another one.
const TRANSACTIONS: &str = r#"
import sys, confluent_kafka as ck
producer = ck.Producer({"bootstrap.servers": sys.argv[1], "transactional.id": "till",
                        "transaction.timeout.ms": 900000})
producer.init_transactions(60)
for outcome in ["committed", "aborted", "open"]:
    producer.begin_transaction()
    producer.produce("payments", value=outcome)
    producer.flush(60)
    if outcome == "committed":
        producer.commit_transaction(60)
    if outcome == "aborted":
        producer.abort_transaction(60)
print("open", flush=True)
sys.stdin.readline()
producer.abort_transaction(60)
producer.begin_transaction()
producer.produce("before", value="next")
producer.commit_transaction(60)
"#;

fn backup_times(node: &Broker) -> Vec<String> {
    columns(node, "storage backups", &["time"])
}

#[test]
fn a_deleted_topic_is_restored_until_its_backups_expire() {
    let store = TestStore::directory();
    let settings = store.settings();
    let node = small_original(&settings, &[NO_HISTORY[1]]);
    let before = backup_times(&node).pop().expect("a backup");
    run(&node, "topic delete old --yes", "");
    run(&node, "produce orders", "mistake\n");
    wait_for_backup(&node, &settings, "orders");

    let earlier = restored(&settings, &format!("--at {before}"));
    for topic in ["orders", "old"] {
        assert_eq!(run(&earlier, &format!("consume {topic} --to end"), ""), lines(0..100));
    }
    assert_eq!(columns(&restored(&settings, ""), "topic list", &["topic"]), ["orders", "prices"]);
    let dir = tempfile::tempdir().expect("a temporary directory");
    assert!(refusal(&settings, dir.path(), "--at 1h").contains("has no backup from"));

    run(&node, "config set --brokers remote.backup.retention.ms=1s", "");
    wait_until(&node, || backup_times(&node).len() == 1);
    assert!(complaint(&node, "topic restore old").contains("no backup has the topic old"));
    assert_eq!(
        run(&restored(&settings, ""), "consume orders --to end", ""),
        lines(0..100) + "mistake\n"
    );
}

#[test]
fn a_topic_comes_back_into_a_running_cluster_with_its_offsets_settings_and_groups() {
    let store = TestStore::directory();
    let settings = store.settings();
    let cluster = Cluster::start(Kind::Gofka, &with_backups(&settings), Environment::Loopback);
    let node = &cluster.nodes[1];
    run(
        node,
        &format!("topic create orders -p 2 {TIERED} {SMALL_SEGMENTS} -c local.retention.ms=1"),
        "",
    );
    run(
        node,
        &format!("topic create prices {COMPACTED} {SMALL_SEGMENTS} -c max.compaction.lag.ms=1"),
        "",
    );
    run(node, "config set --brokers log.cleaner.backoff.ms=100", "");
    produce_each(node, "orders --partition 0", 0..10);
    produce_each(node, "orders --partition 1", 10..13);
    run(node, "topic trim orders --partition 0 --before 4 --yes", "");
    run(node, "group reset billing --topic orders --partition 0 --to 7", "");
    run(node, "produce prices -K : -X batch.num.messages=1", "tea:1\nrice:2\ntea:3\n");
    wait_until(node, || run(node, "consume prices --to end", "") == "2\n3\n");
    wait_for_backup(node, &settings, "orders prices __consumer_offsets");
    let state = || {
        let lines =
            ["consume orders --partition 0", "consume orders --partition 1", "consume prices"];
        let records = lines.map(|line| run(node, &format!("{line} --to end --output json"), ""));
        let ranges = ["topic", "partition", "log_start_offset", "high_watermark"];
        let settings = run(node, "config list --topic orders", "");
        (records, columns(node, "topic describe orders prices", &ranges), settings)
    };
    let before = state();
    assert!(complaint(node, "topic restore orders").contains("exists, and is never overwritten"));
    run(node, "topic delete orders prices --yes", "");

    let row = run(node, "topic restore orders --output json", "");
    assert_eq!(fields(&row, &["topic", "groups"]), ["orders [billing]"]);
    run(node, "topic restore prices", "");
    run(node, &format!("topic create single -r 1 {TIERED}"), "");
    run(node, "produce single", "a\n");
    run(node, "topic delete single --yes", "");
    run(node, "topic restore single", "");
    assert_eq!(columns(node, "topic describe single", &["replicas"])[0].len(), "[0]".len());
    assert_eq!(state(), before);
    assert_eq!(columns(node, "group lag billing", &["partition", "committed"]), ["0 7", "1 null"]);
    run(node, "produce prices -K :", "salt:4\n");
    wait_until(node, || cluster.is_in_sync("orders") && cluster.is_in_sync("prices"));
    wait_for_backup(node, &settings, "orders prices");
    assert_eq!(run(&restored(&settings, ""), "consume prices --to end", ""), "2\n3\n4\n");
    assert!(!cluster.output().contains("ERROR"), "{}", cluster.output());
}

#[test]
fn a_restored_topic_has_no_open_transaction_and_fences_no_running_producer() {
    use std::io::{BufRead as _, BufReader, Write as _};
    setup::Tool::Python.ensure();
    let store = TestStore::directory();
    let settings = store.settings();
    let node = Broker::start(Kind::Gofka, &with_backups(&settings));
    run(&node, &format!("topic create payments {TIERED}"), "");
    let mut python = Command::new(setup::python());
    python
        .args(["-c", TRANSACTIONS, &node.bootstrap()])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped());
    let mut python = Process::spawn(&mut python, None).expect("Python starts");
    let said = BufReader::new(python.child().stdout.take().expect("a pipe")).lines().next();
    assert_eq!(said.expect("a line").expect("text"), "open");
    wait_for_backup(&node, &settings, "payments");
    let time = backup_times(&node).pop().expect("a backup");
    run(&node, "produce payments", "mistake\n");
    wait_for_backup(&node, &settings, "payments");

    run(&node, &format!("topic restore payments --at {time} --as before"), "");
    python.child().stdin.take().expect("a pipe").write_all(b"\n").expect("Python reads");
    assert!(python.wait(HANG).is_some_and(|status| status.success()));
    wait_until(&node, || run(&node, "consume before --to end", "") == "committed\nnext\n");
}

#[test]
fn an_erased_value_leaves_the_store_after_the_retention_of_backups() {
    let store = TestStore::directory();
    let settings = store.settings();
    let more =
        [NO_HISTORY[1], ("remote.backup.retention.ms", "1000"), ("log.cleaner.backoff.ms", "100")];
    let node = small_original(&settings, &more);
    run(&node, &format!("topic create people {COMPACTED} -c max.compaction.lag.ms=1h"), "");
    // The first value gets an object of its own, and the second one is in a tail.
    for (key, other) in [("ann", "orders"), ("bob", "old")] {
        run(&node, "produce people -K :", &format!("{key}:erase-me\n"));
        run(&node, &format!("produce {other}"), "stays\n");
        wait_for_backup(&node, &settings, "people orders old");
    }
    let root = settings[0].1.trim_start_matches("file://");
    let is_stored = || {
        Command::new("grep").args(["-rq", "erase-me", root]).status().expect("grep").code()
            != Some(1)
    };
    assert!(is_stored());
    let tombstones = ["ann", "bob"].map(|key| format!("{{\"key\": \"{key}\", \"value\": null}}\n"));
    run(&node, "produce people --input json", &tombstones.concat());
    run(&node, "topic alter people -c max.compaction.lag.ms=100", "");
    wait_until(&node, || !is_stored());
    assert!(!run(&restored(&settings, ""), "consume people --to end", "").contains("erase-me"));
}
