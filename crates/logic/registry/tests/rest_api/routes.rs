//! Paths, methods, bodies, and the order of decisions and commits.

use std::collections::BTreeSet;

use gofka_core::error::ErrorCode;
use gofka_core::ids::Offset;
use gofka_registry::{Call, Effort, Request};
use serde_json::json;

use crate::harness::{NONE, Registry, User, avro, call, named};

#[test]
fn the_reference_page_lists_exactly_the_routes() {
    let page = include_str!("../../../../../docs/reference/schema-registry.md");
    let section = page.split("\n## ").find(|it| it.starts_with("Routes")).unwrap();
    let mut listed = BTreeSet::new();
    for row in section.lines().filter(|line| line.contains("| `/")) {
        let cells: Vec<&str> = row.split('|').map(|cell| cell.trim_matches([' ', '`'])).collect();
        listed.extend(cells[1].split(", ").map(|method| (method, cells[2])));
    }
    assert_eq!(listed, Call::routes().collect());
}

#[test]
fn every_route_succeeds_with_and_without_a_context_in_its_path() {
    for prefix in ["", "/contexts/.staging"] {
        for (method, path) in Call::routes() {
            let mut registry = Registry::empty();
            let first = registry.ok(&format!("POST {prefix}/subjects/s/versions"), &named("A"));
            let (config, mode) = (json!({"compatibility": "FULL"}), json!({"mode": "READWRITE"}));
            for scope in ["", "/s"] {
                registry.ok(&format!("PUT {prefix}/config{scope}"), &config);
                registry.ok(&format!("PUT {prefix}/mode{scope}"), &mode);
            }
            let body = match method {
                "PUT" if path.starts_with("/mode") => mode,
                "PUT" => config,
                _ => named("A"),
            };
            let path = path.replace("{subject}", "s").replace("{version}", "1");
            let path = path.replace("{id}", "1").replace("{guid}", first["guid"].as_str().unwrap());
            let request = format!("{method} {prefix}{path}");
            let end = registry.log.end;
            registry.ok(&request, &body);
            let effort = call(&request, &body, false).unwrap().effort();
            assert!(registry.log.end == end || effort == Effort::Change, "{request}");
        }
    }
}

#[test]
fn unknown_paths_and_methods_get_the_json_error() {
    let mut registry = Registry::empty();
    registry.user = User::with(&[]);
    // Serializers send this first, and stop at any response but 404.
    registry.fails("GET /associations/resources/-/orders?resourceType=topic", NONE, 404);
    registry.fails("GET /schemas/ids/abc", NONE, 404);
    registry.fails("GET /schemas/guids/abc", NONE, 404);
    registry.fails("PUT /subjects/s", NONE, 405);
    registry.fails("GET /subjects/%ff/versions", NONE, 400);
    registry.fails("GET /subjects?limit=many", NONE, 400);
    assert_eq!(registry.ok("HEAD //subjects/", NONE), json!([]));
    assert_eq!(registry.get("/schemas/types"), json!(["JSON", "PROTOBUF", "AVRO"]));
}

#[test]
fn a_body_may_have_a_byte_order_mark_but_must_be_json() {
    for (body, status) in
        [("\u{feff}{\r\n\"schema\": \"\\\"int\\\"\"}", 200), ("{", 400), ("", 400)]
    {
        let (method, target) = ("POST".into(), "/subjects/s/versions".into());
        let call = Call::parse(Request { method, target, body: body.into(), omits_guid: false });
        let decision = call.unwrap().decide(&Registry::empty().snapshot(), &User::default(), 1000);
        assert_eq!(decision.response.status, status, "{body}");
    }
}

#[test]
fn a_schema_that_exceeds_the_record_size_of_the_topic_is_refused() {
    let body = avro(&json!({"type": "record", "name": "A", "doc": "x".repeat(2000), "fields": []}));
    let call = call("POST /subjects/s/versions", &body, false).unwrap();
    let decision = call.decide(&Registry::empty().snapshot(), &User::default(), 2000);
    let error = str::from_utf8(&decision.response.body).unwrap();
    assert!(error.contains("42209") && error.contains("max.message.bytes"), "{error}");
    assert!(decision.commit.records.is_empty());
}

#[test]
fn a_request_that_converts_a_schema_is_no_lookup() {
    let effort = |request| call(request, NONE, false).unwrap().effort();
    assert_eq!(effort("GET /schemas/ids/1?subject=s"), Effort::Lookup);
    assert_eq!(effort("GET /schemas/ids/1?format=serialized"), Effort::Compute);
}

#[test]
fn only_one_of_two_decisions_on_a_snapshot_is_appended() {
    let mut registry = Registry::empty();
    let first = registry.decide("POST /subjects/a/versions", &named("A"));
    let second = registry.decide("POST /subjects/b/versions", &named("B"));
    assert_eq!(first.change.as_deref(), Some("registered version 1 of a with id 1"));
    assert_eq!(registry.commit(first.commit).committed, Some(Offset(1)));
    assert_eq!(registry.commit(second.commit).reply, Err(ErrorCode::CoordinatorLoadInProgress));
    assert_eq!(registry.log.end, 1);
    assert_eq!(registry.register("b", &named("B")), 2);
}

#[test]
fn a_response_waits_only_for_the_records_that_it_depends_on() {
    let mut registry = Registry::empty();
    registry.register("a", &named("A"));
    registry.register("b", &named("B"));
    registry.ok("DELETE /subjects/b/versions/1", NONE);
    for (request, committed) in [
        ("GET /schemas/ids/1", 1),
        ("GET /schemas/ids/2", 2),
        ("GET /subjects/a/versions/1?deleted=true", 1),
        ("GET /subjects/a/versions/latest", 3),
        ("GET /schemas/ids/3", 3),
    ] {
        let commit = registry.decide(request, NONE).commit;
        assert_eq!(registry.commit(commit).committed, Some(Offset(committed)), "{request}");
    }
}
