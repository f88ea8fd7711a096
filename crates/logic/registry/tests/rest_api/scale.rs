//! Registries with thousands of subjects and versions.

use gofka_auth::authorizer::Operation::Read;
use gofka_registry::StoreSize;
use serde_json::{Value, json};

use crate::harness::{NONE, Registry, User, call, importing, named};
use crate::log::{Entry, Log};
use crate::other_registries::{key, version};

const COUNT: i32 = 5000;

/// The numbers from 1 to `COUNT`, in a mixed order.
fn mixed() -> impl Iterator<Item = i32> {
    (0..COUNT).map(|at| at * 2311 % COUNT + 1)
}

fn subject(number: i32) -> String {
    format!("t{number:04}-value")
}

#[test]
fn subjects_and_versions_stay_sorted_in_any_order_of_records() {
    let is_kept = |number: &i32| number % 3 == 0 && !(1000..3000).contains(number);
    let mut entries = Vec::new();
    for number in mixed() {
        entries.push(version(&key(&subject(number), 1), number, named("A")));
        entries.push(version(&key("all", number), number, named("A")));
    }
    for number in mixed().filter(|number| !is_kept(number)) {
        let keys = [key(&subject(number), 1), key("all", number)];
        entries.extend(keys.map(|key| Entry::new(&key, None)));
    }
    let mut registry = Registry::load(Log::of(entries));
    let kept = (1..=COUNT).filter(is_kept);
    let subjects: Value = kept.clone().map(subject).collect();
    assert_eq!(registry.get("/subjects?subjectPrefix=t"), subjects);
    assert_eq!(registry.get("/subjects/all/versions"), kept.collect::<Value>());
    for id in 1..=COUNT {
        let (status, subjects) = registry.send(&format!("GET /schemas/ids/{id}/subjects"), NONE);
        let expected = is_kept(&id).then(|| json!(["all", subject(id)]));
        assert_eq!((status == 200).then_some(subjects), expected);
    }
}

#[test]
fn a_snapshot_does_not_see_later_changes() {
    let entries = mixed().map(|number| version(&key("s", number), number, named("A")));
    let mut registry = Registry::load(Log::of(entries));
    let before = registry.snapshot();
    let list = call("GET /schemas", NONE, false).unwrap();
    let listed = list.decide(&before, &User::default(), 0).response;
    registry.purge("/subjects/s");
    assert_eq!(registry.snapshot().size(), StoreSize::default());
    assert_eq!(list.decide(&before, &User::default(), 0).response, listed);
    assert_eq!(before.size().versions, COUNT as usize);
}

#[test]
fn a_lookup_checks_each_version_at_most_once_and_its_own_subject_first() {
    // Each subject has id 1, and all of them are imported by one schema with many importers.
    let references: Value =
        mixed().map(|it| json!({"name": "A", "subject": subject(it), "version": 1})).collect();
    let hub = version(&key("hub-value", 1), 2, json!({"schema": "1", "references": references}));
    let mut entries = vec![hub];
    for number in mixed() {
        entries.push(version(&key(&subject(number), 1), 1, named("A")));
        entries.push(version(&key("top-value", number), 3, importing("B", "A", "hub-value")));
    }
    let mut registry = Registry::load(Log::of(entries));
    registry.get("/schemas/ids/1");
    assert_eq!(registry.user.checks.get(), 1);
    registry.user = User::with(&[(Read, "t4999")]);
    registry.get("/schemas/ids/1?subject=t4999-value");
    assert_eq!(registry.user.checks.get(), 1);
    registry.user = User::with(&[]);
    registry.fails("GET /schemas/ids/1", NONE, 40301);
    // The registry asks for Read and for Write.
    assert_eq!(registry.user.checks.get(), 2 * registry.snapshot().size().versions);
}

#[test]
fn the_lookup_of_an_id_that_many_subjects_share_is_not_decided_on_an_async_thread() {
    let (mut registry, schema) = (Registry::unchecked(), named("Key"));
    let lookup = call("GET /schemas/ids/1", NONE, false).unwrap();
    for count in 1..=300 {
        registry.register(&format!("t{count}-key"), &schema);
        assert_eq!(lookup.searches_widely(&registry.snapshot()), count > 256);
    }
}

#[test]
fn the_lookup_of_a_version_that_many_subjects_import_is_not_decided_on_an_async_thread() {
    let mut registry = Registry::unchecked();
    registry.register("money-value", &named("Money"));
    let lookups = ["GET /subjects/money-value/versions/1", "GET /schemas/ids/1"];
    for count in 1..=300 {
        let order = importing(&format!("Order{count}"), "Money", "money-value");
        registry.register(&format!("t{count}-value"), &order);
        for lookup in lookups.map(|request| call(request, NONE, false).unwrap()) {
            assert_eq!(lookup.searches_widely(&registry.snapshot()), count >= 256);
        }
    }
}
