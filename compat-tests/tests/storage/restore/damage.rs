//! Objects that are lost or corrupt: the scrubber, `gofka storage verify`, and incomplete copies of
//! a bucket.

use compat_tests::object_store::{Action, Operation, TestStore};

use super::*;

const SCRUB_OFTEN: (&str, &str) = ("remote.storage.scrub.interval.ms", "100");

/// A node whose topic `orders` has 40 records in 39 objects, a manifest and a tail.
fn original(store: &Settings, more: &[(&str, &str)], topic: &str) -> Broker {
    let node = Broker::start(Kind::Gofka, &[&with_backups(store)[..], &NO_HISTORY, more].concat());
    as_owner(&node, &format!("topic create orders {TIERED} {SMALL_SEGMENTS} {topic}"));
    run(&node, &format!("topic create prices {COMPACTED}"), "");
    run(&node, "produce prices -K :", "tea:3\n");
    produce_each(&node, "orders", 0..40);
    wait_for_backup(&node, store, "orders prices");
    node
}

fn is_verified(node: &Broker) -> bool {
    shell::run(&format!("storage verify --content -b {}", node.bootstrap()), "").status.success()
}

fn object_at(store: &TestStore, offset: usize) -> String {
    store.keys(&format!("/{offset:020}-{:020}-", offset + 1)).remove(0)
}

#[test]
fn the_scrubber_replaces_every_kind_of_object_from_the_disk() {
    let store = TestStore::directory();
    let settings = store.settings();
    let node = original(&settings, &[SCRUB_OFTEN], "");
    let removed = |part: &'static str| {
        move |store: &TestStore| {
            store.keys(part).iter().for_each(|key| drop(store.remove(key)));
        }
    };
    let damages: [&dyn Fn(&TestStore); 6] = [
        &|store| drop(store.change(&object_at(store, 3), |bytes| bytes[300] ^= 1)),
        &|store| drop(store.change(&object_at(store, 35), |bytes| bytes.truncate(100))),
        &removed(".manifest"),
        &removed(".tails"),
        &removed(".backup"),
        &removed(".records"),
    ];
    for (count, damage) in (1..).zip(damages) {
        // The sweeper has deleted what the last repair has replaced.
        wait_until(&node, || [".backup", ".manifest"].map(|it| store.keys(it).len()) == [1, 1]);
        damage(&store);
        wait_until(&node, || node.output().matches("ERROR").count() >= count);
        wait_until(&node, || is_verified(&node));
    }
    page_has(&node, "/metrics", "gofka_remote_damaged_objects 0");
    let copy = restored(&settings, "");
    assert_eq!(run(&copy, "consume orders --to end", ""), long_lines(0..40));
    assert_eq!(run(&copy, "consume prices --to end", ""), "3\n");
}

#[test]
fn permanently_lost_records_fail_every_check_until_they_are_given_up() {
    let store = TestStore::directory();
    let settings = store.settings();
    let node = original(&settings, &[], "-c local.retention.ms=1");
    wait_until(&node, || {
        columns(&node, "storage status orders", &["local_start_offset"]) == ["40"]
    });
    wait_until(&node, || store.keys(".tails").is_empty());
    doctor_says(&node, "objects\tok\t");
    let lost = object_at(&store, 20);
    store.remove(&lost);

    doctor_says(
        &node,
        "objects\twrong\tunreadable objects: 1; the first has the offsets 20 to 20 of \
         orders-0",
    );
    let done = shell::run(&format!("storage verify -b {}", node.bootstrap()), "");
    assert_eq!(
        done.out,
        format!("orders\t0\t20\t21\tthe object {lost} is missing from the object store\n")
    );
    assert!(done.complaint.contains("gofka topic trim TOPIC --partition N --before"), "{done:?}");
    page_has(&node, "/metrics", "gofka_remote_damaged_objects 1");
    page_has(&node, "/health", "missing or corrupt objects: 1");
    let dir = tempfile::tempdir().expect("a temporary directory");
    let refused = refusal(&settings, dir.path(), "--yes");
    assert!(refused.contains(&format!("orders-0: the object {lost} is missing")), "{refused}");
    let mut partial = Broker::prepare(Kind::Gofka, &borrowed(&settings));
    let done = restore(&settings, &partial.data_dir(), "--yes --accept-missing");
    assert!(done.status.success() && done.complaint.contains("is incomplete"), "{done:?}");
    partial.resume();
    assert_eq!(run(&partial, "consume orders --from 21 --to end", ""), long_lines(21..40));

    run(&node, "topic trim orders --partition 0 --before 21 --yes", "");
    wait_until(&node, || is_verified(&node));
    page_has(&node, "/metrics", "gofka_remote_damaged_objects 0");
    assert_eq!(run(&restored(&settings, ""), "consume orders --to end", ""), long_lines(21..40));
}

#[test]
fn a_segment_stays_on_the_disk_while_its_object_is_missing() {
    let store = TestStore::minio();
    let proxy = store.proxy();
    let settings = store.settings_through(&proxy);
    let mut node = original(&settings, &[], "");
    node.stop();
    store.remove(&object_at(&store, 25));
    proxy.apply(Action::Status(403), Operation::Put, ".records");
    // The new process has to find the loss before its first removal.
    node.set("log.local.retention.ms", "1");
    node.resume();
    let local_start = || columns(&node, "storage status orders", &["local_start_offset"]);
    wait_until(&node, || local_start() == ["25"]);
    let attempts = proxy.count(Operation::Put, ".records");
    wait_until(&node, || proxy.count(Operation::Put, ".records") > attempts + 3);
    assert_eq!(local_start(), ["25"]);
    proxy.heal();
    wait_until(&node, || local_start() == ["40"]);
    assert_eq!(run(&node, "consume orders --to end", ""), long_lines(0..40));
}

#[test]
fn a_copy_of_a_live_bucket_restores_to_its_newest_complete_backup() {
    let store = TestStore::directory();
    let settings = store.settings();
    let node = Broker::start(Kind::Gofka, &with_backups(&settings));
    run(&node, &format!("topic create orders {TIERED} {SMALL_SEGMENTS}"), "");
    let mut written = 0;
    let orders = [
        ["/logs/", "/tails/", "/backups/", "/owner"],
        ["/owner", "/backups/", "/tails/", "/logs/"],
        ["/tails/", "/backups/", "/logs/", "nothing"],
    ];
    for order in orders {
        // The cluster writes three more records before each part is copied.
        let (copy, first) = (TestStore::directory(), written + 3);
        for part in order {
            produce_each(&node, "orders", written..written + 3);
            written += 3;
            wait_for_backup(&node, &settings, "orders");
            for key in store.keys(part).iter().filter(|key| !key.contains('#')) {
                copy.write(key, &store.read(key));
            }
        }
        let mut from_copy = Broker::prepare(Kind::Gofka, &borrowed(&copy.settings()));
        let done = restore(&copy.settings(), &from_copy.data_dir(), "--yes");
        let is_newest = order[0] == "/owner";
        assert!(done.status.success(), "{order:?}: {done:?}");
        assert_eq!(
            done.complaint.contains("warning: the earlier backup from"),
            !is_newest,
            "{done:?}"
        );
        from_copy.resume();
        let end = if is_newest { first + 3 } else { first };
        assert_eq!(run(&from_copy, "consume orders --to end", ""), long_lines(0..end), "{order:?}");
    }
}
