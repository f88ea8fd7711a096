//! Validates records with the `jsonschema` crate, and names the fields that fail.

use std::collections::{BTreeMap, BTreeSet};

use jsonschema::error::ValidationErrorKind as Kind;
use jsonschema::{ValidationError, Validator};
use serde_json::{Map, Value, json};

use super::graph::{Graph, Id, Node, ROOT, Types};
use super::messages::{self, joined, listed, property_step, quoted, shortened};
use super::patterns::PATTERN_BYTES_MAX;
use super::{effort, patterns};
use crate::types::DataError;

/// The number of failures that one error names.
const FAILURES_MAX: usize = 20;
/// The memory that all patterns of a schema share.
const AUTOMATA_BYTES_MAX: usize = 256 << 20;

pub(super) fn compile(graph: &Graph) -> Result<Validator, DataError> {
    effort::check_compilation(graph)?;
    let mut all = BTreeSet::new();
    for node in graph {
        all.extend(node.assertions.get("pattern").and_then(Value::as_str));
        all.extend(node.pattern_properties.keys().map(String::as_str));
    }
    let length: usize = all.iter().map(|pattern| pattern.len()).sum();
    if length > PATTERN_BYTES_MAX {
        return Err(DataError(format!(
            "the schema's patterns have {length} bytes, and the limit for validating a record is \
             {PATTERN_BYTES_MAX}"
        )));
    }
    let automata: usize = all.iter().map(|pattern| patterns::automata(pattern)).sum();
    let automaton_bytes = AUTOMATA_BYTES_MAX / automata.max(1);
    let targets = (0..graph.len()).filter(|&id| graph[id].is_target);
    let definitions: Map<_, _> = targets.map(|id| (id.to_string(), write(graph, id))).collect();
    let mut schema = json!({ "allOf": [subschema(graph, ROOT)] });
    schema["$defs"] = definitions.into();
    patterns::options(automaton_bytes).should_validate_formats(true).build(&schema).map_err(|why| {
        let fails = |pattern: &&str| patterns::Pattern::compile(pattern, automaton_bytes).is_none();
        DataError(match all.into_iter().find(fails) {
            Some(pattern) => format!(
                "the record cannot be validated, because the pattern {} is too large or is not an \
                 ECMA-262 regular expression. Change the pattern",
                quoted(pattern)
            ),
            None => format!("the record cannot be validated: {}", shortened(&why.to_string())),
        })
    })
}

fn subschema(graph: &Graph, id: Id) -> Value {
    if graph[id].is_target { json!({ "$ref": format!("#/$defs/{id}") }) } else { write(graph, id) }
}

/// Writes a subschema in draft 2020-12.
fn write(graph: &Graph, id: Id) -> Value {
    let Node { types, values, required, dependent_required, .. } = &graph[id];
    let node = &graph[id];
    if *types == Types::NONE {
        return Value::Bool(false);
    }
    let mut schema = node.assertions.clone();
    let mut set = |keyword: &str, value: Value| schema.insert(keyword.to_owned(), value);
    if *types != Types::ALL {
        set("type", types.names().into());
    }
    if let Some(values) = values {
        let values = values.iter().filter_map(|text| serde_json::from_str::<Value>(text).ok());
        set("enum", values.collect());
    }
    if !required.is_empty() {
        set("required", json!(required));
    }
    if !dependent_required.is_empty() {
        set("dependentRequired", json!(dependent_required));
    }
    for &(keyword, child) in &node.children {
        set(keyword, subschema(graph, child));
    }
    let lists = [
        ("allOf", &node.all_of),
        ("anyOf", &node.any_of),
        ("oneOf", &node.one_of),
        ("prefixItems", &node.prefix_items),
    ];
    for (keyword, ids) in lists.into_iter().filter(|(_, ids)| !ids.is_empty()) {
        set(keyword, ids.iter().map(|&id| subschema(graph, id)).collect());
    }
    let maps: [(_, &BTreeMap<String, Id>); 3] = [
        ("properties", &node.properties),
        ("patternProperties", &node.pattern_properties),
        ("dependentSchemas", &node.dependent_schemas),
    ];
    for (keyword, ids) in maps.into_iter().filter(|(_, ids)| !ids.is_empty()) {
        set(keyword, ids.iter().map(|(name, &id)| (name, subschema(graph, id))).collect());
    }
    schema.into()
}

pub(super) fn check(graph: &Graph, validator: &Validator, record: &Value) -> Result<(), DataError> {
    let can_list_errors = effort::can_list_errors(graph, record)?;
    if validator.is_valid(record) {
        return Ok(());
    }
    let mut failures = Failures { record, named: Vec::new(), others: 0 };
    if can_list_errors {
        validator.iter_errors(record).for_each(|error| failures.add(&error));
    } else {
        failures.named.push("the schema has too many alternatives to name the fields".to_owned());
    }
    if failures.others > 0 {
        failures.named.push(format!("and {} more", failures.others));
    }
    Err(DataError(format!("the record does not match the schema: {}", failures.named.join("; "))))
}

struct Failures<'a> {
    record: &'a Value,
    named: Vec<String>,
    others: usize,
}

impl Failures<'_> {
    /// Describes an error without the record's values, which may be confidential.
    fn add(&mut self, error: &ValidationError<'_>) {
        match error.kind() {
            Kind::Required { property } => {
                self.name(error, property.as_str(), "the required property is missing");
            }
            Kind::AdditionalProperties { unexpected }
            | Kind::UnevaluatedProperties { unexpected } => {
                for name in unexpected {
                    self.name(error, Some(name), "the schema does not allow this property");
                }
            }
            Kind::AnyOf { context } | Kind::OneOfNotValid { context } => {
                // If only one alternative has the value's type, its errors are the precise ones.
                let other_type = |inner: &ValidationError<'_>| {
                    matches!(inner.kind(), Kind::Type { .. })
                        && inner.instance_path() == error.instance_path()
                };
                let mut fitting = context.iter().filter(|errors| !errors.iter().any(other_type));
                match (fitting.next(), fitting.next()) {
                    (Some(errors), None) if !errors.is_empty() => {
                        for inner in errors {
                            self.add(inner);
                        }
                    }
                    _ => self.name(error, None, "the value matches none of the alternatives"),
                }
            }
            Kind::Enum { options } => {
                let options = options.as_array().into_iter().flatten().take(FAILURES_MAX + 1);
                let texts: Vec<_> = options.map(Value::to_string).collect();
                let why = match texts.iter().map(String::as_str).collect::<Vec<_>>() {
                    few if few.len() <= FAILURES_MAX => format!("one of {}", listed(&few)),
                    _ => "in the enum".to_owned(),
                };
                self.name(error, None, &format!("the value is not {why}"));
            }
            Kind::Not { .. } => self.name(error, None, "the value matches the schema of not"),
            _ => self.name(error, None, &shortened(&error.masked_with("the value").to_string())),
        }
    }

    fn name(&mut self, error: &ValidationError<'_>, property: Option<&str>, why: &str) {
        if self.named.len() == FAILURES_MAX {
            self.others += 1;
            return;
        }
        let (mut path, mut value) = (messages::ROOT.to_owned(), self.record);
        for token in error.instance_path().as_str().split('/').skip(1) {
            let name = token.replace("~1", "/").replace("~0", "~");
            let step;
            (step, value) = match name.parse::<usize>() {
                Ok(index) if value.is_array() => (format!("[{index}]"), &value[index]),
                _ => (property_step(&name), &value[&name]),
            };
            path = joined(&path, &step);
        }
        let path = joined(&path, &property.map(property_step).unwrap_or_default());
        let failure = format!("{path}: {}", why.replace(char::is_control, " "));
        if !self.named.contains(&failure) {
            self.named.push(failure);
        }
    }
}
