//! The metadata and the rule set that a new version gets.
//!
//! A request without them inherits those of the latest version. The configuration's defaults are
//! merged below the result, and its overrides above it.

use std::collections::BTreeSet;

use serde_json::Value;
use serde_json::value::RawValue;

use crate::config::Config;
use crate::stored_schema::{stored_json, value_of};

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
