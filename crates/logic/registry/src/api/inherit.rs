//! The metadata and the rule set that a new version gets.
//!
//! A request without them inherits those of the latest version. The configuration's defaults are
//! merged below the result, and its overrides above it.

use std::collections::BTreeSet;

use serde_json::Value;
use serde_json::value::RawValue;

use crate::config::Config;
use crate::stored_schema::{stored_json, value_of};

/// The metadata property in which Confluent's registry repeats the number of the version.
pub(super) const VERSION_PROPERTY: &str = "confluent:version";

/// Checks metadata or a rule set. Every client that fetches the schema must be able to read it.
pub(super) fn check(value: &Value) -> Result<(), String> {
    fn all(list: &Value, is_valid: fn(&Value) -> bool) -> bool {
        list.as_array().is_some_and(|items| items.iter().all(is_valid))
    }
    let all_values = |object: &Value, is_valid: fn(&Value) -> bool| {
        object.as_object().is_some_and(|it| it.values().all(|it| it.is_null() || is_valid(it)))
    };
    for (name, part) in value.as_object().into_iter().flatten().filter(|it| !it.1.is_null()) {
        let (is_valid, expected) = match name.as_str() {
            "properties" => (all_values(part, Value::is_string), "an object of strings"),
            "tags" => {
                (all_values(part, |it| all(it, Value::is_string)), "an object of lists of strings")
            }
            "sensitive" => (all(part, Value::is_string), "a list of strings"),
            "domainRules" | "migrationRules" | "encodingRules" => {
                (all(part, |rule| rule["name"].is_string()), "a list of rules with names")
            }
            _ => continue,
        };
        if !is_valid {
            return Err(format!("{name} must be {expected}"));
        }
    }
    Ok(())
}

/// The merged value of `field`, which is `Metadata` or `RuleSet`.
pub(super) fn merged(
    config: &Config,
    field: &str,
    given: Option<&Value>,
    latest: Option<&RawValue>,
) -> Option<Box<RawValue>> {
    let configured = |prefix: &str| config.0.get(&format!("{prefix}{field}")).cloned();
    let mut merged = configured("default").unwrap_or_default();
    merge(&mut merged, given.cloned().unwrap_or_else(|| value_of(latest)));
    merge(&mut merged, configured("override").unwrap_or_default());
    stored_json(merged)
}

/// Objects are merged by key, and lists are joined. A rule replaces the rule with the same name.
fn merge(below: &mut Value, above: Value) {
    match (below, above) {
        (_, Value::Null) => {}
        (Value::Object(below), Value::Object(above)) => {
            for (name, value) in above {
                merge(below.entry(name).or_insert(Value::Null), value);
            }
        }
        (Value::Array(below), Value::Array(above)) => {
            let identity = |item: &Value| item.get("name").unwrap_or(item).to_string();
            let replaced: BTreeSet<String> = above.iter().map(identity).collect();
            below.retain(|item| !replaced.contains(&identity(item)));
            below.extend(above);
        }
        (below, above) => *below = above,
    }
}
