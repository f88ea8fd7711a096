//! Versions of an order's schema in each format, with a value for each version.

use serde_json::{Map, Value, json};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Format {
    Avro,
    Protobuf,
    Json,
}

impl Format {
    pub(super) const ALL: [Self; 3] = [Self::Avro, Self::Protobuf, Self::Json];

    /// The `schemaType` of the REST API.
    pub(super) fn name(self) -> String {
        format!("{self:?}").to_uppercase()
    }
}

/// A field, as each format declares it, and its value as JSON.
struct Field {
    name: &'static str,
    avro: &'static str,
    protobuf: &'static str,
    json: &'static str,
    value: &'static str,
}

const ORDER_ID: Field = Field {
    name: "orderId",
    avro: r#""string""#,
    protobuf: "string order_id = 1",
    json: r#"{"type": "string"}"#,
    value: r#""Zoë-17""#,
};
const QUANTITY: Field = Field {
    name: "quantity",
    avro: r#"{"type": "int"}"#,
    protobuf: "int32 quantity = 2",
    json: r#"{"type": "integer"}"#,
    value: "3",
};
const TAGS: Field = Field {
    name: "tags",
    avro: r#"{"type": "array", "items": "string"}"#,
    protobuf: "repeated string tags = 3",
    json: r#"{"type": "array", "items": {"type": "string"}}"#,
    value: r#"["gift", "express"]"#,
};
const TOTAL: Field = Field {
    name: "total",
    avro: r#""shop.Money""#,
    protobuf: "Money total = 4",
    json: r#"{"$ref": "money.json"}"#,
    value: r#"{"cents": -1250}"#,
};
const ADDRESS: Field = Field {
    name: "address",
    avro: r#"["null", "shop.Address"], "default": null"#,
    protobuf: "shop.Address address = 5",
    json: r#"{"$ref": "address.json"}"#,
    value: r#"{"city": "Kraków"}"#,
};
const CENTS: Field = Field { name: "cents", protobuf: "sint32 cents = 1", ..QUANTITY };
const CITY: Field = Field { name: "city", protobuf: "string city = 1", ..ORDER_ID };
/// Only for Protobuf.
const PLACED: Field = Field {
    name: "placed",
    protobuf: "google.protobuf.Timestamp placed = 6",
    value: r#""2026-01-02T03:04:05Z""#,
    ..ORDER_ID
};
const QUANTITY_AS_TEXT: Field =
    Field { name: "quantity", protobuf: "string quantity = 2", ..ORDER_ID };
const TAGS_AS_NUMBER: Field = Field { name: "tags", protobuf: "int32 tags = 3", ..QUANTITY };

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Shape {
    Money,
    Address,
    /// An order that refers to `Money`.
    Order,
    /// Differs from `Order` only in an ordering that normalization removes.
    Reordered,
    /// A compatible successor of `Order` that also refers to `Address`.
    Extended,
    /// `Order` with other types for `quantity` and `tags`.
    Incompatible,
    /// An order without references.
    Flat,
    /// A Protobuf order that imports a built-in file and is the second message of its own file.
    Timestamped,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Schema(pub(super) Format, pub(super) Shape);

impl Schema {
    /// The schema as the REST API takes it.
    pub(super) fn to_json(self) -> Value {
        let reference = |it: Self| json!({"name": it.name(), "subject": it.name(), "version": 1});
        let references: Vec<Value> = self.references().into_iter().map(reference).collect();
        json!({"schemaType": self.0.name(), "schema": self.text(), "references": references})
    }

    /// The name in references, which is also the subject of a referenced schema.
    pub(super) fn name(self) -> String {
        let file = self.type_name().to_lowercase();
        match self.0 {
            Format::Avro => format!("shop.{}", self.type_name()),
            Format::Protobuf => format!("shop/{file}.proto"),
            Format::Json => format!("{file}.json"),
        }
    }

    /// A referenced schema has no references, because `@confluentinc/schemaregistry` would fetch
    /// those as text and parse them as descriptors (`resolveReferences`, dist/serde/serde.js).
    pub(super) fn references(self) -> Vec<Self> {
        let shapes: &[Shape] = match self.1 {
            Shape::Money | Shape::Address | Shape::Flat => &[],
            Shape::Extended => &[Shape::Money, Shape::Address],
            _ => &[Shape::Money],
        };
        shapes.iter().map(|shape| Self(self.0, *shape)).collect()
    }

    /// The text of the schema and of its references, by name.
    pub(super) fn files(self) -> Map<String, Value> {
        let schemas = self.references().into_iter().chain([self]);
        schemas.map(|schema| (schema.name(), schema.text().into())).collect()
    }

    /// A value that sets every field.
    pub(super) fn value(self) -> Value {
        let value = |field: &Field| serde_json::from_str::<Value>(field.value).expect("JSON");
        self.fields().iter().map(|field| (field.name, value(field))).collect()
    }

    fn type_name(self) -> &'static str {
        match self.1 {
            Shape::Money => "Money",
            Shape::Address => "Address",
            _ => "Order",
        }
    }

    fn fields(self) -> &'static [Field] {
        match self.1 {
            Shape::Money => &[CENTS],
            Shape::Address => &[CITY],
            // The order of Avro's fields decides the encoding, so other attributes move there.
            Shape::Reordered if self.0 != Format::Avro => &[TOTAL, TAGS, QUANTITY, ORDER_ID],
            Shape::Order | Shape::Reordered => &[ORDER_ID, QUANTITY, TAGS, TOTAL],
            Shape::Extended => &[ORDER_ID, QUANTITY, TAGS, TOTAL, ADDRESS],
            Shape::Incompatible => &[ORDER_ID, QUANTITY_AS_TEXT, TAGS_AS_NUMBER, TOTAL],
            Shape::Flat => &[ORDER_ID, QUANTITY, TAGS],
            Shape::Timestamped => &[ORDER_ID, TOTAL, PLACED],
        }
    }

    fn text(self) -> String {
        match self.0 {
            Format::Avro => self.avro_text(),
            Format::Protobuf => self.protobuf_text(),
            Format::Json => self.json_text(),
        }
    }

    fn join_fields(self, separator: &str, declare: fn(&Field) -> String) -> String {
        self.fields().iter().map(declare).collect::<Vec<_>>().join(separator)
    }

    fn avro_text(self) -> String {
        let name = self.type_name();
        let fields = self.join_fields(", ", |field| {
            format!(r#"{{"name": "{}", "type": {}}}"#, field.name, field.avro)
        });
        let attributes = match self.1 {
            Shape::Reordered => r#""owner": "billing", "area": "sales""#,
            _ => r#""area": "sales", "owner": "billing""#,
        };
        format!(
            r#"{{"type": "record", "name": "{name}", "namespace": "shop", {attributes},
                 "fields": [{fields}]}}"#
        )
    }

    fn protobuf_text(self) -> String {
        let mut lines = vec![r#"syntax = "proto3";"#.to_owned(), "package shop;".to_owned()];
        lines.extend(self.references().iter().map(|it| format!(r#"import "{}";"#, it.name())));
        if self.1 == Shape::Timestamped {
            lines.push(r#"import "google/protobuf/timestamp.proto";"#.to_owned());
            lines.push("message Cancellation { string reason = 1; }".to_owned());
        }
        let fields = self.join_fields("\n", |field| format!("  {};", field.protobuf));
        lines.push(format!("// A comment.\nmessage {} {{\n{fields}\n}}\n", self.type_name()));
        lines.join("\n")
    }

    fn json_text(self) -> String {
        let (id, title) = (self.name(), self.type_name());
        let fields = self.join_fields(", ", |field| format!(r#""{}": {}"#, field.name, field.json));
        format!(
            r#"{{"$schema": "http://json-schema.org/draft-07/schema#", "$id": "{id}",
                 "title": "{title}", "type": "object", "properties": {{{fields}}},
                 "additionalProperties": false}}"#
        )
    }
}
