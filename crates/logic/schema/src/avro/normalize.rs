//! Separates Avro's own attributes from custom properties, and sorts what has no order.

use super::json::{Json, Members};

const TYPE_ATTRIBUTES: [&str; 10] =
    ["type", "name", "namespace", "doc", "fields", "symbols", "items", "values", "size", "aliases"];
const FIELD_ATTRIBUTES: [&str; 6] = ["name", "type", "doc", "default", "order", "aliases"];

/// The members of a type that Avro does not define, in their written order. `logicalType` is one.
pub(super) fn type_properties(json: &Json) -> Members {
    let is_enum = json.string("type") == Some("enum");
    let members = json.members().iter();
    members.filter(|(key, _)| is_type_property(key, is_enum)).cloned().collect()
}

/// The members of a field that Avro does not define, in their written order.
pub(super) fn field_properties(json: &Json) -> Members {
    json.members().iter().filter(|(key, _)| is_field_property(key)).cloned().collect()
}

fn is_type_property(key: &str, is_enum: bool) -> bool {
    !(TYPE_ATTRIBUTES.contains(&key) || (is_enum && key == "default"))
}

fn is_field_property(key: &str) -> bool {
    !FIELD_ATTRIBUTES.contains(&key)
}

/// Sorts the custom properties, the aliases, and the keys inside properties and defaults of a
/// printed schema. Fields, symbols and branches keep their order, because the data depends on it.
pub(super) fn sort_schema(schema: &mut Json) {
    let is_enum = schema.string("type") == Some("enum");
    match schema {
        Json::Array(branches) => branches.iter_mut().for_each(sort_schema),
        Json::Object(members) => sort_members(members, &|key| is_type_property(key, is_enum)),
        _ => {}
    }
}

fn sort_members(members: &mut Members, is_property: &dyn Fn(&str) -> bool) {
    // The printed form has all properties next to each other.
    for run in members.chunk_by_mut(|a, b| is_property(&a.0) && is_property(&b.0)) {
        run.sort_by(|a, b| a.0.cmp(&b.0));
    }
    for (key, value) in members {
        match (key.as_str(), value) {
            (key, value) if is_property(key) || key == "default" => sort_keys(value),
            ("type" | "items" | "values", schema) => sort_schema(schema),
            ("aliases", Json::Array(names)) => names.sort_by(|a, b| a.as_str().cmp(&b.as_str())),
            ("fields", Json::Array(fields)) => {
                for field in fields {
                    if let Json::Object(members) = field {
                        sort_members(members, &is_field_property);
                    }
                }
            }
            _ => {}
        }
    }
}

fn sort_keys(value: &mut Json) {
    match value {
        Json::Array(items) => items.iter_mut().for_each(sort_keys),
        Json::Object(members) => sort_members(members, &|_| true),
        _ => {}
    }
}
