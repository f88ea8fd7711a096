//! The schema registry in the console's API: decoded records, searches, subjects and differences.

use std::fmt::Write as _;

use compat_tests::broker::{Broker, Kind};
use compat_tests::shell::Shell;
use serde_json::{Value, json};

use super::{get, post, send, shown};

/// `{"item": "tea", "pieces": 4711}` in Avro, and in Protobuf after its message indexes.
const AVRO_TEA: &str = "06746561ce49";
const PROTOBUF_TEA: &str = "000a0374656110e724";
const TEA: &str = r#"{"item":"tea","pieces":4711}"#;
const ODD_SUBJECTS: [&str; 4] = ["a/b/../c", "100% a%2Fb", "a:b?c=d&e#f+g", "<b>\"ü\"</b>"];

/// `text` as a part of a path or a query.
fn escaped(text: &str) -> String {
    text.bytes().fold(String::new(), |mut all, byte| {
        write!(all, "%{byte:02X}").expect("a string has room");
        all
    })
}

#[track_caller]
fn call_registry(broker: &Broker, method: &str, path: &str, body: &Value) -> Value {
    let headers = "Host: localhost\r\nContent-Type: application/json";
    let (status, response) = send(broker, method, &format!("/registry{path}"), headers, body);
    assert_eq!(status, 200, "{method} {path}: {response}");
    response
}

/// Returns the `id` and the `guid`.
#[track_caller]
fn register(broker: &Broker, subject: &str, body: &Value) -> Value {
    call_registry(broker, "POST", &format!("/subjects/{}/versions", escaped(subject)), body)
}

/// An Avro schema with the fields of [`TEA`], and with optional fields of these names.
fn order_schema(optional: &[String]) -> Value {
    let mut fields =
        vec![json!({"name": "item", "type": "string"}), json!({"name": "pieces", "type": "int"})];
    fields.extend(optional.iter().map(|name| json!({"name": name, "type": "int", "default": 0})));
    json!({"schema": json!({"type": "record", "name": "Order", "fields": fields}).to_string()})
}

/// A key or value with a schema id in front of `digits`.
fn framed(id: &Value, digits: &str) -> Value {
    json!({"hex": format!("00{:08x}{digits}", id.as_i64().expect("an id"))})
}

fn produce(shell: &Shell, topic: &str, records: &[Value]) {
    let lines: Vec<String> = records.iter().map(Value::to_string).collect();
    shell.output(&format!("produce {topic} --input json"), &lines.join("\n"));
}

/// One field of each element of a list.
fn column(list: &Value, field: &str) -> Value {
    list.as_array().expect("a list").iter().map(|row| row[field].clone()).collect()
}

#[track_caller]
fn assert_refused(broker: &Broker, question: &str, status: u16, words: &str) {
    let response = get(broker.http_address(), &format!("/console/api/{question}"), "localhost");
    let has_status = response.starts_with(&format!("HTTP/1.1 {status}"));
    assert!(has_status && response.contains(words), "{question}: {response}");
}

#[test]
fn records_are_decoded_and_subjects_are_shown() {
    let shell = Shell::start(Kind::Gofka);
    let broker = &shell.broker;
    assert_eq!(shown(broker, "schemas"), json!({"subjects": [], "matching": 0, "total": 0}));
    let avro = register(broker, "orders-value", &order_schema(&[]));
    each_format_is_decoded(&shell, &avro);
    a_search_matches_the_json(broker);
    binary_data_causes_few_lookups(&shell, &avro);
    subjects_are_listed_and_filtered(broker, &avro);
    any_two_versions_are_compared(broker);
}

/// Writes one batch, which starts with a record that has no schema.
fn each_format_is_decoded(shell: &Shell, avro: &Value) {
    let broker = &shell.broker;
    let text = "syntax = \"proto3\"; message Order { string item = 1; int32 pieces = 2; }";
    let protobuf = json!({"schemaType": "PROTOBUF", "schema": text});
    let protobuf = register(broker, "shop.Order", &protobuf);
    let key = json!({"schemaType": "JSON", "schema": r#"{"type": "object"}"#});
    let key = register(broker, "orders-key", &key);
    let guid = avro["guid"].as_str().expect("a GUID");
    let header = json!(["__value_schema_id", {"hex": format!("01{}", guid.replace('-', ""))}]);
    let records = [
        json!({"key": {"hex": "0000000000000007"}, "value": "plain"}),
        json!({"value": framed(&avro["id"], AVRO_TEA)}),
        json!({"value": framed(&protobuf["id"], PROTOBUF_TEA)}),
        json!({"value": {"hex": AVRO_TEA}, "headers": [header]}),
        // The key is `{ "a": 1 }`.
        json!({"key": framed(&key["id"], "7b202261223a2031207d"), "value": null}),
        json!({"value": framed(&999.into(), AVRO_TEA)}),
        json!({"value": framed(&avro["id"], "ff")}),
    ];
    produce(shell, "orders", &records);
    produce(shell, "by-header", &records[3..4]);
    let page = &shown(broker, "records?topic=orders")["records"];
    assert_eq!(column(page, "value"), column(&records.into(), "value"));
    let decoded = column(page, "decoded");
    assert_eq!(decoded[0], Value::Null);
    for (offset, part, text, schema) in [
        (1, "value", TEA, json!({"id": avro["id"], "subject": "orders-value", "version": 1})),
        (2, "value", TEA, json!({"id": protobuf["id"], "subject": "shop.Order", "version": 1})),
        (3, "value", TEA, json!({"guid": guid, "subject": "orders-value", "version": 1})),
        (4, "key", r#"{"a":1}"#, json!({"id": key["id"], "subject": "orders-key", "version": 1})),
    ] {
        assert_eq!(decoded[offset], json!({part: {"json": text, "schema": schema}}));
    }
    for (offset, words) in [(5, "schema 999 is not available"), (6, "does not match schema")] {
        let error = decoded[offset]["value"]["error"].as_str().expect("a reason");
        assert!(error.contains(words), "{error}");
    }
}

fn a_search_matches_the_json(broker: &Broker) {
    for (filter, offsets, undecoded) in [
        // No record has these texts in its bytes.
        (json!({"text": "\"PIECES\":4711"}), json!([1, 2, 3]), 2),
        (json!({"text": "4711", "field": "key"}), json!([]), 0),
        (json!({"text": "\"a\":1", "field": "key"}), json!([4]), 0),
        (json!({"text": "4711", "field": "header"}), json!([]), 0),
        // The record with the unknown id still matches as bytes.
        (json!({"text": "tea", "field": "value"}), json!([1, 2, 3, 5]), 1),
    ] {
        let search = json!({"topic": "orders", "filter": filter});
        let follow = json!({"topic": "orders", "filter": filter, "cursor": {}});
        for (route, step) in [("records/search", search), ("records/follow", follow)] {
            let (found, count) = run_to_end(broker, route, step);
            assert_eq!((&found, count), (&offsets, undecoded), "{route} {filter}");
        }
    }
    let step = json!({"topic": "by-header", "filter": {"text": "4711"}});
    assert_eq!(run_to_end(broker, "records/search", step), (json!([0]), 0));
}

/// Repeats a step until nothing remains. Returns the offsets found, and the sum of `undecoded`.
fn run_to_end(broker: &Broker, route: &str, mut step: Value) -> (Value, u64) {
    let (mut records, mut undecoded) = (Vec::new(), 0);
    loop {
        let response = post(broker, route, &step);
        records.extend_from_slice(response["records"].as_array().expect("a list"));
        undecoded += response["undecoded"]["count"].as_u64().expect("a number");
        if response["remaining"] == 0 {
            return (column(&records.into(), "offset"), undecoded);
        }
        step["cursor"] = response["cursor"].clone();
    }
}

fn binary_data_causes_few_lookups(shell: &Shell, avro: &Value) {
    register(&shell.broker, "mixed-value", &order_schema(&[]));
    let binary = (5_000..5_500).map(|id| json!({"value": framed(&id.into(), "ff")}));
    let encoded = json!({"value": framed(&avro["id"], AVRO_TEA)});
    produce(shell, "mixed", &binary.chain([encoded]).collect::<Vec<_>>());
    let page = shown(&shell.broker, "records?topic=mixed&count=1000");
    let values = column(&column(&page["records"], "decoded"), "value");
    // These words come with the registry's response.
    assert_eq!(values.to_string().matches("is not available").count(), 16);
    assert_eq!(values.to_string().matches("probably not encoded with a schema").count(), 484);
    assert_eq!(values[500]["json"], TEA);
}

fn subjects_are_listed_and_filtered(broker: &Broker, avro: &Value) {
    let text = json!({"schema": "\"string\""});
    let many = (0..101).map(|index| format!("many{index:03}"));
    let others = ["orders-eu-value", ":.test:orders-value"].into_iter().chain(ODD_SUBJECTS);
    for subject in many.chain(others.map(str::to_owned)) {
        register(broker, &subject, &text);
    }
    call_registry(broker, "PUT", "/config/orders-key", &json!({"compatibility": "NONE"}));
    let all = shown(broker, "schemas");
    let rows = all["subjects"].as_array().map(Vec::len);
    assert_eq!((rows, &all["matching"], &all["total"]), (Some(100), &111.into(), &111.into()));
    let names =
        |query: &str| column(&shown(broker, &format!("schemas?{query}"))["subjects"], "subject");
    assert_eq!(names("filter=+MANY100"), json!(["many100"]));
    let with_id = names(&format!("filter={}", avro["id"]));
    assert_eq!([&with_id[0], &with_id[1]], ["mixed-value", "orders-value"]);
    let of_topic = &shown(broker, "schemas?topic=orders")["subjects"];
    let expected = json!([":.test:orders-value", "orders-key", "orders-value"]);
    assert_eq!(column(of_topic, "subject"), expected);
    assert_eq!(column(of_topic, "format"), json!(["AVRO", "JSON", "AVRO"]));
    assert_eq!(column(of_topic, "compatibility"), json!(["BACKWARD", "NONE", "BACKWARD"]));
    for subject in ODD_SUBJECTS.into_iter().chain([":.test:orders-value"]) {
        assert_eq!(names(&format!("filter={}", escaped(subject))), json!([subject]));
        let found = shown(broker, &format!("schema?subject={}", escaped(subject)));
        assert_eq!((&found["subject"], &found["text"]), (&subject.into(), &text["schema"]));
    }
    assert_refused(broker, "schema?subject=nothing", 404, "nothing");
    assert_refused(broker, "schema?subject=orders-value&compare=9", 404, "9");
    assert_refused(broker, "schema?subject=orders-value&version=0", 400, "version");
}

fn any_two_versions_are_compared(broker: &Broker) {
    let fields = |count: usize| (0..count).map(|index| format!("f{index}")).collect::<Vec<_>>();
    for count in [50, 51, 6_000] {
        register(broker, "orders-value", &order_schema(&fields(count)));
    }
    call_registry(broker, "DELETE", "/subjects/orders-value/versions/1", &Value::Null);
    let version = |query: &str| shown(broker, &format!("schema?subject=orders-value&{query}"));
    let latest = version("");
    assert_eq!((&latest["version"], &latest["diff"]), (&4.into(), &Value::Null));
    assert_eq!(
        (&latest["versions"], &latest["deleted_versions"]),
        (&json!([2, 3, 4]), &json!([1]))
    );
    assert_eq!(version("version=1&compare=1")["diff"], json!([]));

    for (query, changed, other) in
        [("version=3&compare=2", "added", "removed"), ("version=2&compare=3", "removed", "added")]
    {
        let diff = &version(query)["diff"];
        assert_eq!(column(diff, "part"), json!(["Schema"]));
        let lines = diff[0]["lines"].as_array().expect("a list");
        assert!(lines[0]["skipped"].as_u64() > Some(40), "{diff}");
        let has_field = |kind: &str| {
            lines.iter().any(|it| it["kind"] == kind && it["text"].to_string().contains("f50"))
        };
        assert!(has_field(changed) && !has_field(other) && diff[0]["cut"] == false, "{diff}");
    }
    assert_eq!(version("compare=1")["diff"][0]["cut"], true);
    // A soft-deleted version still decodes its records.
    let record = &shown(broker, "records?topic=orders&from=1&count=1")["records"][0];
    assert_eq!(record["decoded"]["value"]["schema"]["version"], 1);
}

#[test]
fn a_registry_that_cannot_be_used_gives_the_reason() {
    for (enabled, words) in [("false", "registry.enable=false"), ("true", "registry.store=true")] {
        let shell = Shell { broker: Broker::start(Kind::Gofka, &[("registry.enable", enabled)]) };
        // The topic of another registry.
        shell.output("topic create _schemas", "");
        let value = framed(&1.into(), AVRO_TEA);
        produce(&shell, "orders", &[json!({ "value": value })]);
        for question in ["schemas", "schema?subject=orders-value"] {
            assert_refused(&shell.broker, question, 502, words);
        }
        let record = &shown(&shell.broker, "records?topic=orders")["records"][0];
        assert_eq!(record["value"], value);
        assert!(record["decoded"]["value"]["error"].to_string().contains(words), "{record}");
    }
}
