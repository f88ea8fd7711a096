//! Which ACLs each request requires.

use gofka_auth::authorizer::Operation::{AlterConfigs, Delete, Read, Write};
use gofka_registry::Denial;
use serde_json::json;

use crate::harness::{NONE, Registry, User, importing, named, record, with};

/// The ids are 1 to 4 in the default context. `orders-value` imports `parts-value`.
fn shop() -> Registry {
    let mut registry = Registry::unchecked();
    registry.register("parts-value", &named("Part"));
    registry.register("orders-value", &importing("Order", "Part", "parts-value"));
    registry.register("wages-value", &named("Wage"));
    registry.register("shop.Money", &named("Money"));
    registry.register(":.hr:wages-value", &named("Wage"));
    registry
}

#[test]
fn each_request_requires_its_own_permission_on_the_topic() {
    let (level, mode) = (json!({"compatibility": "FULL"}), json!({"mode": "READONLY"}));
    let known = importing("Order", "Part", "parts-value");
    let new = named("New");
    for (request, body, allowed) in [
        ("GET /schemas/ids/2", NONE, &[Read, Write][..]),
        ("GET /subjects/orders-value/versions", NONE, &[Read, Write]),
        ("GET /subjects/orders-value/versions/latest/schema", NONE, &[Read, Write]),
        ("GET /subjects/orders-value/metadata", NONE, &[Read, Write]),
        ("GET /config/orders-value?defaultToGlobal=true", NONE, &[Read, Write]),
        ("GET /mode/orders-value?defaultToGlobal=true", NONE, &[Read, Write]),
        ("POST /subjects/orders-value", &known, &[Read, Write]),
        ("POST /subjects/orders-value/versions", &known, &[Read, Write]),
        ("POST /compatibility/subjects/orders-value/versions", &new, &[Read, Write]),
        ("POST /subjects/orders-value/versions", &new, &[Write]),
        ("POST /subjects/:.eu:orders-shop.New/versions", &new, &[Write]),
        ("POST /subjects/orders-eu-value/versions", &new, &[]),
        ("DELETE /subjects/orders-value", NONE, &[Delete]),
        ("DELETE /subjects/orders-value/versions/1", NONE, &[Delete]),
        ("PUT /config/orders-value", &level, &[AlterConfigs]),
        ("PUT /mode/orders-value", &mode, &[AlterConfigs]),
        ("PUT /mode/orders-key", &json!({"mode": "IMPORT"}), &[]),
        ("PUT /config", &level, &[]),
        ("PUT /config/:.eu:", &level, &[]),
        ("DELETE /config", NONE, &[]),
        ("PUT /mode", &mode, &[]),
        ("DELETE /mode", NONE, &[]),
    ] {
        for operation in [Read, Write, Delete, AlterConfigs] {
            let mut registry = shop();
            registry.user = User::with(&[(operation, "wages")]);
            registry.fails(request, body, 40301);
            registry.user = User::with(&[(operation, "orders")]);
            let expected = if allowed.contains(&operation) { 200 } else { 403 };
            assert_eq!(registry.send(request, body).0, expected, "{request} {operation:?}");
        }
    }
}

#[test]
fn a_reader_gets_the_references_of_its_schemas_and_nothing_else() {
    let mut registry = shop();
    registry.register("parts-value", &named("Secret"));
    registry.user = User::with(&[(Write, "orders")]);
    registry.get("/subjects/parts-value/versions/1?deleted=true");
    registry.get("/schemas/ids/1");
    registry.fails("GET /subjects/parts-value/versions/2", NONE, 40301);
    registry.fails("GET /subjects/parts-value/versions/latest", NONE, 40301);
    let body = importing("Copy", "Wage", "wages-value");
    registry.fails("POST /subjects/orders-value/versions", &body, 40301);
    assert!(!registry.fails("GET /schemas/ids/3", NONE, 40301).contains("wages"));
    let denial = Denial { operation: Read, topic: Some("wages".to_owned()) };
    assert_eq!(registry.decide("GET /schemas/ids/3", NONE).denial, Some(denial));
}

#[test]
fn lists_show_only_what_the_caller_may_fetch() {
    let mut registry = shop();
    registry.register("wages-key", &named("Money"));
    registry.register("wages-value", &importing("Wage", "Money", "shop.Money"));
    registry.user = User::with(&[(Read, "orders")]);
    assert_eq!(registry.get("/subjects"), json!(["orders-value", "shop.Money"]));
    assert_eq!(registry.get("/contexts"), json!(["."]));
    assert_eq!(registry.get("/schemas").as_array().unwrap().len(), 2);
    assert_eq!(registry.get("/schemas/ids/4/subjects"), json!(["shop.Money"]));
    assert_eq!(registry.get("/subjects/shop.Money/versions/1/referencedby"), json!([]));
    registry.user = User::with(&[]);
    assert_eq!(registry.get("/subjects"), json!([]));
    registry.fails("GET /schemas/ids/4", NONE, 40301);
}

#[test]
fn any_writer_creates_a_shared_subject_but_only_its_owner_changes_it_unchecked() {
    let mut registry = shop();
    registry.user = User::with(&[(Read, "orders")]);
    registry.fails("POST /subjects/shop%2Fdate.proto/versions", &named("Date"), 40301);
    registry.user = User::with(&[(Write, "orders"), (Delete, "orders")]);
    registry.register("my-shop%2Fdate.proto", &named("Date"));
    assert_eq!(registry.register("shop.Money", &named("Money")), 4);
    let message = registry.fails("POST /subjects/shop.Money/versions", &named("Coin"), 40301);
    assert!(message.contains("Write permission on the topic 'shop.Money'"), "{message}");
    registry.fails("DELETE /subjects/shop.Money", NONE, 40301);
    registry.user = User::with(&[(Write, "shop.Money"), (Delete, "shop.Money")]);
    registry.register("shop.Money", &named("Coin"));
    registry.purge("/subjects/shop.Money");
}

#[test]
fn an_alias_or_import_mode_grants_nothing() {
    let mut registry = shop();
    registry.ok("PUT /mode/orders-key", &json!({"mode": "IMPORT"}));
    registry.user = User::with(&[Write, Delete, AlterConfigs].map(|it| (it, "orders")));
    registry.fails(
        "POST /subjects/orders-key/versions",
        &with(named("A"), &json!({"id": 9})),
        40301,
    );
    registry.ok("PUT /config/orders-x", &json!({"alias": "wages-value"}));
    registry.fails("GET /subjects/orders-x/versions/1", NONE, 40301);
    registry.fails("POST /subjects/orders-x/versions", &named("A"), 40301);
    registry.fails("DELETE /subjects/orders-x", NONE, 40301);
}

#[test]
fn a_producer_may_repeat_the_level_of_its_subject() {
    let mut registry = shop();
    registry.user = User::with(&[(Write, "orders")]);
    let (level, end) = (json!({"compatibility": "NONE"}), registry.log.end);
    assert_eq!(registry.ok("PUT /config/orders-value", &level), level);
    assert_eq!(registry.log.end, end);
    registry.fails("PUT /config/orders-value", &with(level.clone(), &json!({"alias": "a"})), 40301);
    registry.fails("PUT /config/wages-value", &level, 40301);
}

#[test]
fn a_writer_evolves_the_shared_subjects_that_only_its_topics_import() {
    let mut registry = Registry::empty();
    let money = |kind| record("Money", &[("cents", kind)]);
    registry.user = User::with(&[(Write, "orders")]);
    registry.register("shop.Money", &money("int"));
    registry.register("orders-value", &importing("Order", "Money", "shop.Money"));
    registry.register("shop.Money", &money("long"));
    registry.fails("POST /subjects/owned.Money/versions", &money("int"), 40301);
    registry.user = User::with(&[(Write, "wages")]);
    registry.fails("POST /subjects/shop.Money/versions", &money("double"), 40301);
    registry.user = User::with(&[(Write, "owned.Money")]);
    registry.register("owned.Money", &money("int"));
}
