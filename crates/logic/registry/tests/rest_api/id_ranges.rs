//! The IDs of new schemas in a cluster that has had a mirror.

use gofka_core::ids::{TopicId, Uuid};
use gofka_registry::limits::BODY_BYTES_MAX;
use serde_json::{Value, json};

use crate::harness::{Registry, call, named, with};

/// A cluster ID, and the ID of its `_schemas`.
type Cluster = (&'static str, u128);

const EAST: Cluster = ("east", 1);
const WEST: Cluster = ("west", 2);

fn send(registry: &mut Registry, cluster: Cluster, subject: &str, body: &Value) -> i64 {
    let store = registry.snapshot().with_own_range(cluster.0, TopicId(Uuid::from_u128(cluster.1)));
    let call = call(&format!("POST /subjects/{subject}/versions"), body, false).unwrap();
    let decision = call.decide(&store, &registry.user, BODY_BYTES_MAX);
    assert_eq!(registry.commit(decision.commit).reply, Ok(()));
    serde_json::from_slice::<Value>(&decision.response.body).unwrap()["id"].as_i64().unwrap()
}

fn register(registry: &mut Registry, cluster: Cluster, name: &str) -> i64 {
    send(registry, cluster, name, &named(name))
}

fn import(registry: &mut Registry, name: &str, id: i64) {
    registry.ok(&format!("PUT /mode/{name}"), &json!({"mode": "IMPORT"}));
    assert_eq!(send(registry, EAST, name, &with(named(name), &json!({"id": id}))), id);
}

#[test]
fn only_new_schemas_get_ids_in_the_range() {
    let mut registry = Registry::empty();
    assert_eq!(registry.register("A", &named("A")), 1);
    let first = register(&mut registry, EAST, "B");
    assert!(first > 100_000_000);
    assert_eq!(send(&mut registry, EAST, "again", &named("A")), 1);
    import(&mut registry, "C", 2);
    assert_eq!(register(&mut registry, EAST, "D"), first + 1);
    assert_eq!(send(&mut registry, EAST, ":.eu:E", &named("E")), first);
}

#[test]
fn a_copy_or_a_backup_does_not_continue_the_range_of_its_original() {
    for (from, to) in [(EAST, WEST), (WEST, EAST), (EAST, ("restored", 1)), (EAST, ("east", 3))] {
        let mut original = Registry::empty();
        let copied = register(&mut original, from, "A");
        assert!(register(&mut original.compacted(), to, "B").abs_diff(copied) > 1_000_000);
    }
}

#[test]
fn a_deleted_id_is_not_assigned_again_although_it_is_not_the_highest() {
    let mut registry = Registry::empty();
    import(&mut registry, "A", i32::MAX.into());
    let deleted = register(&mut registry, EAST, "B");
    registry.purge("/subjects/B");
    assert_eq!(register(&mut registry.compacted(), EAST, "C"), deleted + 1);
}

#[test]
fn the_range_passes_the_nearby_ids_of_another_registry() {
    let mut registry = Registry::empty();
    let first = register(&mut registry, EAST, "A");
    import(&mut registry, "B", first + 1);
    assert_eq!(register(&mut registry, EAST, "C"), first + 1_000_002);
    assert_eq!(register(&mut registry, EAST, "D"), first + 1_000_003);

    let mut unused = Registry::empty();
    import(&mut unused, "A", first - 5);
    unused.purge("/subjects/A");
    assert_eq!(register(&mut unused.compacted(), EAST, "B"), first + 999_996);
}
