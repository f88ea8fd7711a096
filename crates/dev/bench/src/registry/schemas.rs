//! Fills `_schemas` with realistic schemas, in the records that another registry would write.
//!
//! Each subject has ten versions, and each version adds a field. Three of five subjects use Avro,
//! one uses Protobuf, and one JSON Schema. The ids count from 1, and no schema occurs twice.

use compat_tests::broker::Broker;
use compat_tests::registry::TOPIC;
use compat_tests::{batch, raw};
use serde_json::{Map, Value, json};

/// The start of the names of all topics that the subjects belong to.
pub(super) const TOPIC_PREFIX: &str = "shop.";

const VERSIONS_PER_SUBJECT: u32 = 10;
/// The fields of a first version. The last version has all of [`FIELDS`].
const FIRST_FIELDS: usize = 7;
const FIELDS: [&str; 16] = [
    "order_id",
    "created_at",
    "customer_id",
    "quantity",
    "currency",
    "total_cents",
    "status",
    "updated_at",
    "shipping_address",
    "discount_cents",
    "payment_method",
    "tax_cents",
    "warehouse",
    "weight_grams",
    "tracking_number",
    "delivered_at",
];

/// The subject that has the schema `id`.
pub(super) fn subject_of(id: u32) -> String {
    format!("{TOPIC_PREFIX}orders{}-value", (id - 1) / VERSIONS_PER_SUBJECT)
}

/// Creates `_schemas` as an ordinary topic.
pub(super) fn create_topic(broker: &Broker) -> Result<(), String> {
    let mut client = raw::Client::connect(broker.address());
    check("create", client.create(TOPIC, 1, &[("cleanup.policy", "compact")]))
}

/// Gives the topic to Gofka's registry.
pub(super) fn hand_over(broker: &Broker) -> Result<(), String> {
    let mut client = raw::Client::connect(broker.address());
    check("hand over", client.alter(TOPIC, &[("registry.store", "true")]))
}

/// Produces the schemas with the ids up to `versions`, and returns the bytes of their text.
pub(super) fn fill(leader: &Broker, versions: u32, batch_records: usize) -> Result<f64, String> {
    let mut client = raw::Client::connect(leader.address());
    let mut text_bytes = 0;
    let ids: Vec<u32> = (1..=versions).collect();
    for ids in ids.chunks(batch_records) {
        let mut encoded = Vec::new();
        for &id in ids {
            let (subject, version) = (subject_of(id), (id - 1) % VERSIONS_PER_SUBJECT + 1);
            let (format, text) = schema((id - 1) / VERSIONS_PER_SUBJECT, version);
            text_bytes += text.len();
            let key = format!(
                r#"{{"keytype":"SCHEMA","subject":"{subject}","version":{version},"magic":1}}"#
            );
            let value = json!({
                "subject": subject, "version": version, "id": id,
                "schemaType": format, "schema": text, "deleted": false,
            });
            encoded.push((key, value.to_string()));
        }
        let records = encoded.iter().map(|(key, it)| (Some(key.as_bytes()), Some(it.as_bytes())));
        let batch = batch::of(&records.collect::<Vec<_>>(), batch::now_ms());
        check("produce to", client.produce(TOPIC, &[(0, batch)])[0].1)?;
    }
    Ok(text_bytes as f64)
}

fn check(action: &str, code: i16) -> Result<(), String> {
    match code {
        raw::NONE => Ok(()),
        code => Err(format!("cannot {action} {TOPIC}: the broker responded with error {code}")),
    }
}

/// The format and the text of one version of the subject with this number.
fn schema(subject: u32, version: u32) -> (&'static str, String) {
    let fields = FIELDS[..FIRST_FIELDS + version as usize - 1].iter().enumerate();
    let (name, package) = (format!("Order{subject}"), "com.example.shop");
    let doc = |field: &str| format!("The {} of the order", field.replace('_', " "));
    match subject % 5 {
        0 => {
            let line = |(at, field): (usize, &&str)| {
                format!("  {} {field} = {};\n", ["string", "int64"][at % 2], at + 1)
            };
            let lines: String = fields.map(line).collect();
            let header = format!("syntax = \"proto3\";\npackage {package};\n");
            ("PROTOBUF", format!("{header}\nmessage {name} {{\n{lines}}}\n"))
        }
        1 => {
            let property = |(at, field): (usize, &&str)| {
                let kind = ["string", "integer"][at % 2];
                ((*field).to_owned(), json!({ "type": kind, "description": doc(field) }))
            };
            let properties: Map<String, Value> = fields.map(property).collect();
            let schema = json!({
                "title": name, "type": "object", "properties": properties,
                "required": FIELDS[..2], "additionalProperties": false,
            });
            ("JSON", schema.to_string())
        }
        _ => {
            let field = |(at, field): (usize, &&str)| {
                let kind = ["null", ["string", "long"][at % 2]];
                json!({ "name": field, "type": kind, "doc": doc(field), "default": null })
            };
            let fields: Vec<Value> = fields.map(field).collect();
            let schema =
                json!({ "type": "record", "name": name, "namespace": package, "fields": fields });
            ("AVRO", schema.to_string())
        }
    }
}
