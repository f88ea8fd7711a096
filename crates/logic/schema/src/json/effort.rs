//! Estimates the work of compiling a schema and of validating a record, because the validator has
//! no limits of its own.
//!
//! The estimate applies every subschema that could apply, so it is never too low.

use std::collections::{HashMap, HashSet};
use std::ptr;

use serde_json::Value;

use super::graph::{Graph, Id, Node, ROOT};
use crate::types::DataError;

/// The number of references. The time and memory for compiling grow with its square.
const REFERENCES_MAX: usize = 5000;
/// The number of subschemas that one `unevaluatedProperties` or `unevaluatedItems` looks into, and
/// the sum for all of them.
const EVALUATORS_MAX: usize = 400;
const ALL_EVALUATORS_MAX: usize = 20_000;
/// The number of subschemas that may be applied inside each other.
const DEPTH_MAX: usize = 1000;
/// The steps that any record may take. It gets more for each byte that it takes in memory.
const STEPS_MAX: u64 = 2_000_000;
const STEPS_PER_BYTE: u64 = 2;
/// The memory that the errors of one record may take.
const ERROR_BYTES_MAX: u64 = 256 << 20;
/// The approximate sizes of an error and of a `Value`.
const ERROR_BYTES: u64 = 256;
const VALUE_BYTES: u64 = 32;

/// The work for one subschema and one value, without the help of any cache.
#[derive(Clone, Copy, Default)]
struct Effort {
    depth: usize,
    steps: u64,
    /// The size of all errors that are possible.
    error_bytes: u64,
    /// The size of the values in those errors. The error of a union holds copies of them.
    value_bytes: u64,
}

/// Fails if compiling the schema would take too much time or stack.
pub(super) fn check_compilation(graph: &Graph) -> Result<(), DataError> {
    let exceeds = |limit: usize, what: &str| {
        let why = format!("the schema exceeds the limit of {limit} {what}");
        Err(DataError(format!("the record cannot be validated, because {why}")))
    };
    let references = graph.iter().flat_map(|node| &node.all_of).filter(|&&id| graph[id].is_target);
    if references.count() > REFERENCES_MAX {
        return exceeds(REFERENCES_MAX, "uses of $ref");
    }
    let mut total = 0;
    for node in graph.iter().filter(|node| has_unevaluated(node)) {
        let (mut seen, mut pending) = (HashSet::new(), node.in_place().collect::<Vec<_>>());
        while let Some(id) = pending.pop() {
            if seen.insert(id) {
                pending.extend(graph[id].in_place());
            }
            total += 1;
            if seen.len() > EVALUATORS_MAX {
                return exceeds(EVALUATORS_MAX, "subschemas for one unevaluated keyword");
            }
            if total > ALL_EVALUATORS_MAX {
                return exceeds(ALL_EVALUATORS_MAX, "subschemas for all unevaluated keywords");
            }
        }
    }
    Ok(())
}

fn has_unevaluated(node: &Node) -> bool {
    node.children.iter().any(|(keyword, _)| keyword.starts_with("unevaluated"))
}

/// Fails if validation exceeds a limit. Otherwise, returns whether all errors can be listed, too.
pub(super) fn can_list_errors(graph: &Graph, record: &Value) -> Result<bool, DataError> {
    let mut estimate = Estimate {
        graph,
        known: HashMap::new(),
        sizes: HashMap::new(),
        steps_left: 0,
        has_unevaluated: false,
    };
    let steps_max = STEPS_MAX + STEPS_PER_BYTE * estimate.size(record);
    estimate.steps_left = steps_max;
    let effort = estimate.apply(ROOT, record, 0)?;
    // The validator caches the results of references, but not what they have evaluated.
    if estimate.has_unevaluated && effort.steps > steps_max {
        return Err(too_many_steps());
    }
    Ok(effort.steps <= steps_max && effort.error_bytes <= ERROR_BYTES_MAX)
}

fn too_many_steps() -> DataError {
    DataError(format!(
        "validating the record exceeds the limit of {STEPS_MAX} steps, plus some for each value. \
         Use fewer alternatives in the schema"
    ))
}

struct Estimate<'a> {
    graph: &'a Graph,
    known: HashMap<(Id, *const Value), Effort>,
    sizes: HashMap<*const Value, u64>,
    steps_left: u64,
    has_unevaluated: bool,
}

impl Estimate<'_> {
    fn apply(&mut self, id: Id, value: &Value, depth: usize) -> Result<Effort, DataError> {
        let known = self.known.get(&(id, ptr::from_ref(value))).copied();
        if depth + known.map_or(0, |effort| effort.depth) > DEPTH_MAX {
            return Err(DataError(format!(
                "validating the record exceeds the limit of {DEPTH_MAX} nested subschemas. Check \
                 the schema for a $ref that leads back to itself"
            )));
        }
        if let Some(effort) = known {
            return Ok(effort);
        }
        let node = &self.graph[id];
        let dependencies = node.dependent_required.values().map(|names| 1 + names.len());
        let errors = (1 + node.required.len() + dependencies.sum::<usize>()) as u64;
        let length = match value {
            Value::String(text) => text.len() / 64,
            Value::Array(items) => items.len(),
            Value::Object(members) => members.len() * (1 + node.pattern_properties.len()),
            _ => 0,
        };
        let values = node.values.as_ref().map_or(0, |values| values.len() / 64);
        let steps = errors + (node.in_place().count() + length + values) as u64;
        self.steps_left = self.steps_left.checked_sub(steps).ok_or_else(too_many_steps)?;
        let value_bytes = errors.saturating_mul(self.size(value));
        let mut effort = Effort { depth: 0, steps, error_bytes: errors * ERROR_BYTES, value_bytes };
        for (child, value) in applied_subschemas(node, value) {
            let inner = self.apply(child, value, depth + 1)?;
            effort.depth = effort.depth.max(inner.depth + 1);
            effort.steps = effort.steps.saturating_add(inner.steps);
            effort.error_bytes = effort.error_bytes.saturating_add(inner.error_bytes);
            effort.value_bytes = effort.value_bytes.saturating_add(inner.value_bytes);
        }
        if !(node.any_of.is_empty() && node.one_of.is_empty()) {
            effort.error_bytes = effort.error_bytes.saturating_add(effort.value_bytes);
        }
        self.has_unevaluated |= has_unevaluated(node);
        if node.is_target {
            self.known.insert((id, value), effort);
        }
        Ok(effort)
    }

    /// The memory of a copy of `value`.
    fn size(&mut self, value: &Value) -> u64 {
        if let Some(&size) = self.sizes.get(&ptr::from_ref(value)) {
            return size;
        }
        let inner: u64 = match value {
            Value::Array(items) => items.iter().map(|item| self.size(item)).sum(),
            Value::Object(members) => {
                members.iter().map(|(key, value)| key.len() as u64 + self.size(value)).sum()
            }
            _ => return VALUE_BYTES + value.as_str().map_or(0, str::len) as u64,
        };
        self.sizes.insert(value, VALUE_BYTES + inner);
        VALUE_BYTES + inner
    }
}

/// The subschemas that `node` may apply, each with the value or the member that it applies to.
fn applied_subschemas<'v>(node: &Node, value: &'v Value) -> Vec<(Id, &'v Value)> {
    /// Stands for the name of a property.
    static NAME: Value = Value::String(String::new());
    let mut applied: Vec<_> =
        node.in_place().chain(node.child("not")).map(|id| (id, value)).collect();
    if let Value::Object(members) = value {
        let other = node.child("additionalProperties").or(node.child("unevaluatedProperties"));
        for (name, member) in members {
            let own = node.properties.get(name).copied().or(other);
            let patterns = node.pattern_properties.values().copied();
            applied.extend(patterns.chain(own).map(|id| (id, member)));
            applied.extend(node.child("propertyNames").map(|id| (id, &NAME)));
        }
    }
    if let Value::Array(items) = value {
        let other = node.child("items").or(node.child("unevaluatedItems"));
        for (index, item) in items.iter().enumerate() {
            let own = node.prefix_items.get(index).copied().or(other);
            applied.extend(own.into_iter().chain(node.child("contains")).map(|id| (id, item)));
        }
    }
    applied
}
