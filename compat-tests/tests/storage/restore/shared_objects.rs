//! Objects that have the newest records of several partitions: their loss, and deleted records in
//! them.

use compat_tests::object_store::TestStore;

use super::*;

/// The shared objects that contain `text`. The node must not be deleting objects.
fn objects_with(store: &TestStore, text: &str) -> Vec<String> {
    let mut keys = store.keys(".tails");
    keys.retain(|key| {
        !key.contains('#') && String::from_utf8_lossy(&store.read(key)).contains(text)
    });
    keys
}

#[test]
fn accept_missing_ends_a_partition_before_its_damaged_shared_object() {
    let store = TestStore::directory();
    let settings = store.settings();
    let mut node = small_original(&settings, &[]);
    for value in ["kept\n", "lost\n", "later\n"] {
        run(&node, "produce orders", value);
        wait_for_backup(&node, &settings, "orders");
    }
    node.kill();
    let damages: [&dyn Fn(&str); 3] = [
        &|key| drop(store.change(key, |bytes| bytes.fill(0))),
        &|key| drop(store.change(key, Vec::clear)),
        &|key| drop(store.remove(key)),
    ];
    let keys = objects_with(&store, "lost");
    for damage in damages {
        for key in &keys {
            damage(key);
        }
        let mut partial = Broker::prepare(Kind::Gofka, &borrowed(&settings));
        let done = restore(&settings, &partial.data_dir(), "--yes --accept-missing");
        let warning = "orders-0 ends at offset 101 instead of 103";
        assert!(done.status.success() && done.complaint.contains(warning), "{done:?}");
        partial.resume();
        assert_eq!(run(&partial, "consume orders --to end", ""), lines(0..100) + "kept\n");
    }
}

#[test]
fn deleted_and_erased_records_leave_the_object_that_they_share_with_a_quiet_topic() {
    for (kind, deletion) in [
        (TIERED, "topic delete people --yes"),
        (TIERED, "topic trim people --before end --yes"),
        (COMPACTED, "topic alter people -c max.compaction.lag.ms=1"),
    ] {
        let store = TestStore::directory();
        let settings = store.settings();
        let more = [("log.cleaner.backoff.ms", "100")];
        let node = Broker::start(Kind::Gofka, &[&with_backups(&settings)[..], &more].concat());
        run(&node, &format!("topic create quiet {TIERED}"), "");
        run(&node, &format!("topic create people {kind}"), "");
        run(&node, "produce people -K :", "bob:first\n");
        wait_for_backup(&node, &settings, "people");
        let mut expected = String::new();
        // A backup that is already under way may separate the records.
        wait_until(&node, || {
            run(&node, "config set --brokers remote.backup.interval.ms=1h", "");
            run(&node, "produce people -K :", "ann:erase-me\nann:new\n");
            run(&node, "produce quiet", "stays\n");
            expected += "stays\n";
            run(&node, "config set --brokers remote.backup.interval.ms=500", "");
            wait_for_backup(&node, &settings, "people quiet");
            let staying = objects_with(&store, "stays");
            objects_with(&store, "erase-me").iter().any(|key| staying.contains(key))
        });

        for (name, value) in NO_HISTORY {
            run(&node, &format!("config set --brokers {name}={value}"), "");
        }
        run(&node, deletion, "");
        let mut grep = Command::new("grep");
        grep.args(["-rqs", "erase-me", store.url().trim_start_matches("file://")]);
        wait_until(&node, || grep.status().expect("grep").code() == Some(1));
        drop(node);
        assert_eq!(run(&restored(&settings, ""), "consume quiet --to end", ""), expected);
    }
}
