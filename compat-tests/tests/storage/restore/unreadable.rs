//! Objects that the store lists but does not return, and damage that only earlier backups have.

use compat_tests::object_store::{Action, Operation, TestStore};

use super::*;

/// The name of the object that has only offset 0.
const FIRST: &str = "/00000000000000000000-00000000000000000001-";

fn original(store: &Settings, more: &[(&str, &str)]) -> Broker {
    let node = Broker::start(Kind::Gofka, &[&with_backups(store)[..], more].concat());
    run(&node, &format!("topic create orders {TIERED} {SMALL_SEGMENTS}"), "");
    produce_each(&node, "orders", 0..5);
    wait_for_backup(&node, store, "orders");
    node
}

fn verify(node: &Broker) -> CommandOutput {
    shell::run(&format!("storage verify -b {}", node.bootstrap()), "")
}

#[test]
fn segments_stay_and_checks_fail_while_the_store_does_not_return_their_objects() {
    for (status, health) in
        [(403, "objects that the store refuses to return"), (400, "objects cannot be checked")]
    {
        let store = TestStore::minio();
        let proxy = store.proxy();
        let more = [("remote.storage.scrub.interval.ms", "100")];
        let node = original(&store.settings_through(&proxy), &more);
        proxy.apply(Action::Status(status), Operation::Get, FIRST);
        page_has(&node, "/health", health);
        run(&node, "topic alter orders -c local.retention.ms=1", "");

        doctor_says(&node, "\nobjects\twrong\t");
        let done = verify(&node);
        assert!(!done.status.success() && format!("{done:?}").contains(FIRST), "{done:?}");
        let attempts = proxy.count(Operation::Get, FIRST);
        wait_until(&node, || proxy.count(Operation::Get, FIRST) > attempts + 20);
        let local_start = || columns(&node, "storage status orders", &["local_start_offset"]);
        assert_eq!(local_start(), ["0"], "{status}");

        proxy.heal();
        wait_until(&node, || local_start() == ["5"]);
        assert_eq!(run(&node, "consume orders --to end", ""), long_lines(0..5));
    }
}

#[test]
fn a_refusal_between_two_checks_keeps_the_segment_and_stops_a_restore() {
    let store = TestStore::minio();
    let proxy = store.proxy();
    let node = original(&store.settings_through(&proxy), &[]);
    proxy.apply(Action::Status(403), Operation::Get, FIRST);
    run(&node, "topic alter orders -c local.retention.ms=1", "");
    doctor_says(&node, "\nobjects\twrong\t");
    assert_eq!(run(&node, "consume orders --to end", ""), long_lines(0..5));

    let refusal = complaint(&node, "topic restore orders --as copy");
    assert!(refusal.contains("refuses a download"), "{refusal}");
    assert!(!run(&node, "topic list", "").contains("copy"));
}

#[test]
fn a_short_object_is_found_without_its_content_and_also_in_an_earlier_backup() {
    let store = TestStore::directory();
    let settings = store.settings();
    let node = original(&settings, &[]);
    let key = store.keys(FIRST).remove(0);
    let intact = store.change(&key, |bytes| bytes.truncate(100));
    let problem = format!("the object {key} is corrupt: it is too short");
    let done = verify(&node);
    assert!(!done.status.success() && format!("{done:?}").contains(&problem), "{done:?}");

    // The leader uploads the records under a new name, which only later backups have.
    let earlier = "earlier backups need objects that cannot be read (1 in all)";
    wait_until(&node, || verify(&node).complaint.contains(earlier));
    assert!(complaint(&node, "storage verify --content").contains(&problem));
    store.restore(&intact);
    wait_until(&node, || verify(&node).status.success());
}
