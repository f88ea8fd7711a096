//! Registering, finding and listing schemas.

use gofka_schema::framing::SchemaId;
use serde_json::{Value, json};
use uuid::Uuid;

use crate::harness::{NONE, Registry, avro, named, with};

fn typed(format: &str, text: &str) -> Value {
    json!({"schemaType": format, "schema": text})
}

#[test]
fn a_schema_has_one_id_and_one_guid_in_all_subjects() {
    let mut registry = Registry::unchecked();
    let first = registry.ok("POST /subjects/a/versions?normalize=False", &avro(&json!("int")));
    let (guid, schema) = (first["guid"].as_str().unwrap(), "\"int\"");
    assert_eq!(
        first,
        json!({"subject": "a", "version": 1, "id": 1, "guid": guid, "schema": schema})
    );
    assert_eq!(registry.register("a", &named("B")), 2);
    let end = registry.log.end;
    assert_eq!(registry.ok("POST /subjects/a/versions", &avro(&json!("int"))), first);
    assert_eq!(registry.log.end, end);
    assert_eq!(registry.register("shop%2Fb.avsc", &avro(&json!({"type": "int"}))), 1);

    assert_eq!(registry.get("/subjects/a/versions/1"), first);
    assert_eq!(registry.get("/subjects/a/versions/latest")["id"], 2);
    assert_eq!(registry.get("/subjects/a/versions/-1")["id"], 2);
    assert_eq!(registry.get("/subjects/a/versions/1/schema"), "int");
    assert_eq!(registry.get("/schemas/ids/1/schema"), "int");
    assert_eq!(registry.get("/schemas/ids/1"), json!({"guid": guid, "schema": schema}));
    assert_eq!(registry.get(&format!("/schemas/guids/{guid}"))["schema"], schema);
    assert_eq!(registry.get("/schemas/ids/1?fetchMaxId=true")["maxId"], 2);
    assert_eq!(registry.get("/schemas/ids/1/subjects"), json!(["a", "shop/b.avsc"]));
    let versions =
        json!([{"subject": "a", "version": 1}, {"subject": "shop/b.avsc", "version": 1}]);
    assert_eq!(registry.get("/schemas/ids/1/versions"), versions);
    let ids = registry.get(&format!("/schemas/guids/{guid}/ids"));
    assert_eq!(ids, json!([{"context": ".", "id": 1}]));
}

#[test]
fn what_is_missing_or_invalid_has_its_own_code() {
    let mut registry = Registry::empty();
    registry.register("a", &named("A"));
    registry.fails("GET /subjects/b/versions", NONE, 40401);
    registry.fails("GET /subjects/b/versions/1", NONE, 40401);
    registry.fails("POST /subjects/b", &named("A"), 40401);
    registry.fails("GET /subjects/a/versions/2", NONE, 40402);
    registry.fails("POST /subjects/a", &named("B"), 40403);
    registry.fails("GET /schemas/ids/2", NONE, 40403);
    registry.fails(&format!("GET /schemas/guids/{}", Uuid::nil()), NONE, 40403);
    for version in ["0", "-2", "first", "2147483648"] {
        registry.fails(&format!("GET /subjects/a/versions/{version}"), NONE, 42202);
    }
    for body in [json!({}), typed("", " "), typed("AVRO", "{"), typed("XML", "<a/>")] {
        registry.fails("POST /subjects/b/versions", &body, 42201);
    }
    for subject in ["a%0Ab", "__GLOBAL", ":.c:", ":.a%20b:s", &"s".repeat(1025)] {
        registry.fails(&format!("POST /subjects/{subject}/versions"), &named("A"), 42208);
    }
    let large = typed("JSON", &format!("{{{}}}", " ".repeat(4 << 20)));
    registry.fails("POST /subjects/b/versions", &large, 42209);
}

#[test]
fn a_registration_may_ask_for_the_next_version_only() {
    let mut registry = Registry::unchecked();
    assert_eq!(registry.register("a", &with(named("A"), &json!({"id": -1, "version": 0}))), 1);
    registry.fails("POST /subjects/a/versions", &with(named("B"), &json!({"version": 3})), 42201);
    assert_eq!(registry.register("a", &with(named("B"), &json!({"version": 2}))), 2);
}

#[test]
fn a_lookup_ignores_spelling_and_the_fields_of_a_response() {
    let mut registry = Registry::unchecked();
    let nested = |inner: &str, doc: &str| {
        let inner = json!({"type": "record", "name": inner, "fields": []});
        let fields = json!([{"name": "b", "type": inner, "doc": doc}]);
        avro(&json!({"type": "record", "name": "A", "namespace": "n", "fields": fields}))
    };
    let first = registry.ok("POST /subjects/a/versions", &nested("B", "x"));
    assert_eq!(registry.ok("POST /subjects/a?deleted=False", &nested("n.B", "x")), first);
    registry.fails("POST /subjects/a", &nested("B", "y"), 40403);
    let noise = json!({"id": 7, "version": 9, "ts": 1, "references": null, "metadata": null});
    assert_eq!(registry.ok("POST /subjects/a", &with(first.clone(), &noise)), first);
}

#[test]
fn normalization_ignores_order_in_each_format() {
    for (format, one, other) in [
        ("AVRO", r#"{"type":"int","b":1,"a":2}"#, r#"{"type":"int","a":2,"b":1}"#),
        ("JSON", r#"{"type":"object","title":"t"}"#, r#"{"title":"t","type":"object"}"#),
        (
            "PROTOBUF",
            "syntax='proto3'; message M { int32 b = 2; int32 a = 1; }",
            "syntax='proto3'; message M { int32 a = 1; int32 b = 2; }",
        ),
    ] {
        let (one, other) = (typed(format, one), typed(format, other));
        let mut registry = Registry::unchecked();
        registry.register("a", &one);
        if format == "PROTOBUF" {
            registry.fails("POST /subjects/a", &other, 40403);
        }
        assert_eq!(registry.ok("POST /subjects/a?normalize=True", &other)["id"], 1);
        assert_eq!(registry.ok("POST /subjects/a/versions?normalize=true", &other)["version"], 1);
        registry.ok("PUT /config", &json!({"normalize": true}));
        assert_eq!(registry.register("b", &one), registry.register("c", &other), "{format}");
    }
}

#[test]
fn protobuf_is_one_schema_as_text_and_as_a_descriptor() {
    let mut registry = Registry::empty();
    let text = "syntax='proto3'; import 'google/type/date.proto'; import 'confluent/meta.proto';
        import 'google/protobuf/timestamp.proto';
        message M { google.type.Date a = 1; google.protobuf.Timestamp b = 2; }";
    let first = registry.ok("POST /subjects/a/versions", &typed("protobuf", text));
    assert_eq!(first["schemaType"], "PROTOBUF");
    assert_eq!(registry.get("/schemas/ids/1/schema"), first["schema"]);
    let serialized = registry.get("/schemas/ids/1?format=serialized")["schema"].clone();
    let descriptor = typed("PROTOBUF", serialized.as_str().unwrap());
    assert!(!serialized.to_string().contains("message"));
    assert_eq!(registry.ok("POST /subjects/a", &descriptor), first);
    assert_eq!(registry.register("b", &descriptor), 1);
}

#[test]
fn old_java_clients_get_no_field_that_they_do_not_know() {
    let mut registry = Registry::empty();
    registry.is_old_java_client = true;
    let body = with(avro(&json!("int")), &json!({"references": [], "metadata": {"tags": {}}}));
    assert_eq!(registry.ok("POST /subjects/a/versions", &body), json!({"id": 1}));
    assert_eq!(registry.get("/schemas/ids/1"), json!({"schema": "\"int\""}));
    registry.ok("DELETE /subjects/a", NONE);
    let version = json!({"subject": "a", "version": 1, "id": 1, "schema": "\"int\""});
    assert_eq!(registry.get("/subjects/a/versions/1?deleted=true"), version);
}

#[test]
fn lists_are_filtered_and_paged() {
    let mut registry = Registry::unchecked();
    for (subject, name) in [("b", "A"), ("ab", "A"), ("a", "A"), ("a", "B"), ("a", "C")] {
        registry.register(subject, &named(name));
    }
    for (target, expected) in [
        ("/subjects?offset=0&limit=-1", json!(["a", "ab", "b"])),
        ("/subjects?subjectPrefix=a", json!(["a", "ab"])),
        ("/subjects?offset=1&limit=1", json!(["ab"])),
        ("/subjects?offset=3", json!([])),
        ("/subjects/a/versions?offset=1", json!([2, 3])),
        ("/schemas/ids/1/subjects?limit=2", json!(["a", "ab"])),
        ("/schemas/ids/1/versions?offset=2", json!([{"subject": "b", "version": 1}])),
    ] {
        assert_eq!(registry.get(target), expected, "{target}");
    }
    for (query, expected) in
        [("", &[1, 2, 3, 1, 1][..]), ("latestOnly=true", &[3, 1, 1]), ("offset=1&limit=2", &[2, 3])]
    {
        let listed = registry.get(&format!("/schemas?{query}"));
        let ids: Value = listed.as_array().unwrap().iter().map(|it| it["id"].clone()).collect();
        assert_eq!(ids, json!(expected), "{query}");
    }
}

#[test]
fn an_id_is_registered_for_the_keys_or_values_of_a_topic() {
    let mut registry = Registry::empty();
    let first = registry.ok("POST /subjects/orders-value/versions", &named("A"));
    let guid =
        SchemaId::Guid(Uuid::parse_str(first["guid"].as_str().unwrap()).unwrap().into_bytes());
    registry.register("orders-shop.B", &named("B"));
    registry.register("orders-eu-key", &named("C"));
    registry.register(":.staging:bills-key", &named("D"));
    let [one, two, three] = [1, 2, 3].map(SchemaId::Id);
    for (topic, is_key, id, expected) in [
        ("orders", false, one, true),
        ("orders", false, guid, true),
        ("orders", true, one, false),
        ("orders", true, two, true),
        ("orders", true, three, false),
        ("orders-eu", true, three, true),
        ("order", false, one, false),
        ("bills", true, one, true),
    ] {
        let found = registry.snapshot().registration(topic, is_key, id);
        assert_eq!(found.is_some(), expected, "{topic} {is_key} {id:?}");
    }
    registry.ok("DELETE /subjects/orders-value", NONE);
    assert_eq!(registry.snapshot().registration("orders", false, one), None);
}

#[test]
fn an_id_is_registered_for_a_topic_whose_subject_is_an_alias() {
    let mut registry = Registry::empty();
    registry.ok("PUT /config/orders-value", &json!({"alias": "shop.Order"}));
    assert_eq!(registry.register("orders-value", &named("A")), 1);
    assert_eq!(registry.register("shop.OrderLine", &named("B")), 2);
    let store = registry.snapshot();
    assert!(store.registration("orders", false, SchemaId::Id(1)).is_some());
    assert_eq!(store.registration("orders", true, SchemaId::Id(1)), None);
    assert_eq!(store.registration("orders", false, SchemaId::Id(2)), None);
    registry.ok("DELETE /subjects/shop.Order", NONE);
    assert_eq!(registry.snapshot().registration("orders", false, SchemaId::Id(1)), None);
}
