//! `gofka topic restore` gives the right topic, whole, or says what is missing.

use compat_tests::object_store::TestStore;

use super::*;

/// Only deletions cause backups.
fn without_regular_backups(settings: &Settings) -> Broker {
    let node = Broker::start(Kind::Gofka, &with_backups(settings));
    wait_until(&node, || !run(&node, "storage backups", "").is_empty());
    run(&node, "config set --brokers remote.backup.interval.ms=1h", "");
    node
}

fn incarnations(node: &Broker, names: &[&str]) -> Vec<String> {
    fields(&run(node, "storage backups --topic orders --output json", ""), names)
}

/// Returns what the command has written to its standard error.
fn messages(node: &Broker, line: &str) -> String {
    let done = shell::run(&format!("{line} -b {}", node.bootstrap()), "");
    assert!(done.status.success(), "{line}: {done:?}\n{}", node.output());
    done.complaint
}

fn spawn(node: &Broker, line: &str) -> Process {
    let mut command = gofka_command();
    command.args(line.split(' ')).args(["-b", &node.bootstrap()]);
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    Process::spawn(&mut command, None).expect("the binary starts")
}

fn limit_uploads(node: &Broker, rate: u64) {
    run(
        node,
        &format!("config set --brokers remote.log.manager.copy.max.bytes.per.second={rate}"),
        "",
    );
}

/// Deletes a topic `orders` of 20 records, and begins a restore that has to wait for its uploads.
fn begin_slow_restore(node: &Broker, prepare: impl FnOnce()) -> Process {
    run(node, &format!("topic create orders {TIERED} -c segment.bytes=1MiB"), "");
    let records = (0..20).map(|number| format!("{}{number}\n", "0".repeat(600_000)));
    run(node, "produce orders -X compression.type=none", &records.collect::<Vec<_>>().concat());
    prepare();
    assert_eq!(messages(node, "topic delete orders --yes"), "");
    limit_uploads(node, 1);
    let command = spawn(node, "topic restore orders");
    doctor_says(node, "orders is being restored");
    command
}

#[test]
fn a_deleted_topic_is_told_from_the_one_that_its_producer_has_created_again() {
    let store = TestStore::directory();
    let node = without_regular_backups(&store.settings());
    for records in [0..100, 100..103] {
        run(&node, &format!("topic create orders {TIERED}"), "");
        run(&node, "produce orders", &lines(records));
        run(&node, "group reset billing --topic orders --to 2", "");
        assert_eq!(messages(&node, "topic delete orders --yes"), "");
    }
    let found = incarnations(&node, &["state", "records"]);
    assert_eq!(found, ["deleted 100", "deleted 3"]);
    assert!(complaint(&node, "topic restore orders --as saved").contains("Choose one with --id"));

    let id = &incarnations(&node, &["id"])[0];
    let line = format!("topic restore orders --as saved --id {id}");
    assert!(messages(&node, &format!("{line} --dry-run")).contains("records 100"));
    assert!(messages(&node, &line).contains("because the topic has another name: billing"));
    assert_eq!(run(&node, "consume saved --to end", ""), lines(0..100));
}

#[test]
fn the_cluster_restores_groups_and_queues_after_the_command_and_the_broker_are_killed() {
    let store = TestStore::directory();
    let mut node = without_regular_backups(&store.settings());
    let command = begin_slow_restore(&node, || {
        run(&node, "group reset billing --topic orders --to 17", "");
        run(&node, "config set --group jobs share.retry.backoff.ms=300000", "");
        run(&node, "group reset jobs --share --topic orders --to 10", "");
        // Job 10 fails and waits, and jobs 11 to 14 are finished.
        let worker =
            format!("queue work -b {} jobs orders -n 5 -- grep -qv 010$", node.bootstrap());
        assert!(shell::run(&worker, "").status.success());
    });
    drop(command);
    let copied: usize =
        columns(&node, "topic describe orders", &["high_watermark"])[0].parse().unwrap();
    assert!(copied < 20, "the restore has outrun its uploads");
    node.kill();
    node.resume();
    let consumer = spawn(&node, "consume orders --group billing -n 3 -f %o\\n");
    limit_uploads(&node, 1 << 40);

    assert_eq!(shell::end(consumer, "consume").out, lines(17..20));
    assert_eq!(columns(&node, "queue jobs jobs", &["offset", "state"]), ["10 waiting"]);
    let worker = format!("queue work -b {} jobs orders -n 5 -- tail -c 2", node.bootstrap());
    assert_eq!(shell::run(&worker, "").out, "1516171819");
}

#[test]
fn an_abandoned_restore_is_not_taken_for_the_topic() {
    let store = TestStore::directory();
    let node = without_regular_backups(&store.settings());
    let command = begin_slow_restore(&node, || {});
    run(&node, "config set --brokers remote.backup.interval.ms=500", "");
    wait_until(&node, || incarnations(&node, &["state"]) == ["deleted", "unfinished"]);
    let dir = tempfile::tempdir().expect("a temporary directory");
    let whole = restore(&store.settings(), dir.path(), "");
    assert!(whole.complaint.contains("orders was still being restored"));
    assert!(complaint(&node, "topic restore orders").contains("is being restored already"));
    let time = &incarnations(&node, &["last_backup"])[1];
    run(&node, "topic delete orders --yes", "");
    assert!(shell::end(command, "restore").complaint.contains("deleted before its restore"));
    limit_uploads(&node, 1 << 40);

    assert!(
        complaint(&node, &format!("topic restore orders --at {time}")).contains("had not finished")
    );
    run(&node, "topic restore orders", "");
    assert_eq!(run(&node, "consume orders --to end -f %o\\n", ""), lines(0..20));
}

#[test]
fn a_backup_whose_uploads_were_behind_says_so() {
    let store = TestStore::directory();
    let settings = store.settings();
    let node = Broker::start(Kind::Gofka, &with_backups(&settings));
    run(&node, &format!("topic create orders {TIERED} {SMALL_SEGMENTS}"), "");
    produce_each(&node, "orders", 0..3);
    wait_for_backup(&node, &settings, "orders");
    limit_uploads(&node, 1);
    produce_each(&node, "orders", 3..30);
    produce_each(&node, "orders", 30..60);
    let line = "topic restore orders --as saved --dry-run";
    wait_until(&node, || {
        messages(&node, line).contains("the backup of these partitions was behind")
    });
    let row = run(&node, &format!("{line} --output json"), "");
    assert_ne!(fields(&row, &["backup_time"]), fields(&row, &["complete_until"]));
    assert!(messages(&node, "topic delete orders --yes").contains("a last backup has failed"));
}

#[test]
fn records_past_their_retention_are_named_and_can_be_kept() {
    let store = TestStore::directory();
    let node = without_regular_backups(&store.settings());
    run(&node, "config set --brokers log.retention.ms=-1", "");
    run(&node, &format!("topic create orders {TIERED}"), "");
    run(&node, "produce orders --input json", "{\"value\": \"old\", \"timestamp\": 1000}\n");
    run(&node, "topic delete orders --yes", "");
    run(&node, "config set --brokers log.retention.ms=1h", "");
    let warnings = messages(&node, "topic restore orders --dry-run");
    assert!(
        warnings.contains("past the topic's retention") && warnings.contains("default has changed")
    );
    assert!(complaint(&node, "topic restore orders -c retention.sm=1").contains("retention.sm"));
    assert!(
        !messages(&node, "topic restore orders -c retention.ms=-1").contains("past the topic's")
    );
    assert_eq!(run(&node, "consume orders --to end", ""), "old\n");
}

#[test]
fn a_restored_cluster_gets_a_topic_from_the_originals_backups() {
    let store = TestStore::directory();
    let settings = store.settings();
    let node = small_original(&settings, &[]);
    run(&node, "topic delete old --yes", "");
    run(&node, "produce orders", "later\n");
    wait_for_backup(&node, &settings, "orders");
    let new = restored(&settings, "");
    assert!(messages(&new, "topic restore old").contains("this one was restored from"));
    assert_eq!(run(&new, "consume old --to end", ""), lines(0..100));
}

#[test]
fn a_deletion_warns_if_its_backup_is_written_without_the_records() {
    let store = TestStore::directory();
    let settings = store.settings();
    let node = without_regular_backups(&settings);
    // No object can be written below a file.
    let root = Path::new(settings[0].1.trim_start_matches("file://")).join(cluster_id(&node));
    fs::write(root.join("tails"), "").expect("the store has no tails yet");
    for (topic, flags) in [("orders", ""), ("local", " -c remote.log.copy.disable=true")] {
        run(&node, &format!("topic create {topic} {TIERED}{flags}"), "");
        run(&node, &format!("produce {topic}"), "a\n");
        assert!(messages(&node, &format!("topic delete {topic} --yes")).contains("in no backup"));
    }
}

#[test]
fn a_lost_backup_and_a_running_consumer_are_named() {
    let store = TestStore::directory();
    let settings = store.settings();
    let node = without_regular_backups(&settings);
    run(&node, &format!("topic create orders first last {TIERED}"), "");
    run(&node, "produce orders", "a\n");
    run(&node, "produce other", "a\n");
    run(&node, "group reset billing --topic orders --to 1", "");
    let _consumer = spawn(&node, "consume other --group billing");
    wait_until(&node, || run(&node, "group list", "").contains("Stable"));
    run(&node, "topic delete first --yes", "");
    run(&node, "topic delete orders --yes", "");
    let key = columns(&node, "storage backups", &["object"]).pop().expect("a backup");
    run(&node, "topic delete last --yes", "");
    fs::remove_file(Path::new(settings[0].1.trim_start_matches("file://")).join(key)).unwrap();

    assert!(complaint(&node, "storage verify").contains("the backup before it"));
    let warnings = messages(&node, "topic restore orders");
    assert!(warnings.contains("is lost, and may have had more records"), "{warnings}");
    assert!(warnings.contains("Restart those of these groups: billing"), "{warnings}");
}
