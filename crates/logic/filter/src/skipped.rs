//! Counts the records for which an expression has no result, by reason.

use cel::ExecutionError;
use serde::Serialize;

/// Further reasons are counted together.
const REASONS_MAX: usize = 5;
const OTHER: &str = "of other problems";
/// The most characters of a name from a record that a reason shows.
const NAME_CHARACTERS_MAX: usize = 60;

/// The records that did not match because the expression could not be evaluated.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Skipped(Vec<Reason>);

/// The records with the same problem.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Reason {
    /// It continues "the records did not match, because".
    pub reason: String,
    /// The number of records.
    pub count: u64,
}

impl Skipped {
    /// The reasons, in the order of their first records.
    pub fn reasons(&self) -> &[Reason] {
        &self.0
    }

    pub(crate) fn add(&mut self, reason: &str) {
        let is_known = self.0.iter().any(|known| known.reason == reason);
        let reason = if is_known || self.0.len() < REASONS_MAX { reason } else { OTHER };

        match self.0.iter_mut().find(|known| known.reason == reason) {
            Some(known) => known.count += 1,
            None => self.0.push(Reason { reason: reason.to_owned(), count: 1 }),
        }
    }
}

/// Words an error without the record's data, so that equal problems are counted together.
pub(crate) fn explain(error: &ExecutionError) -> String {
    match error {
        ExecutionError::NoSuchKey(name) => {
            let name: String = name.chars().take(NAME_CHARACTERS_MAX).collect();
            format!("the field or header {name:?} is missing")
        }
        ExecutionError::NoSuchOverload(call) => match (call.function(), call.argument_types()) {
            ("_._" | "_[_]", [owner, ..]) => format!("a {} has no such field", type_name(owner)),
            (function, types) => {
                let types: Vec<&str> = types.iter().map(|name| type_name(name)).collect();
                format!("{} does not work with {}", function.trim_matches('_'), types.join(" and "))
            }
        },
        ExecutionError::FunctionError { function, message } if function.starts_with('@') => {
            message.clone()
        }
        ExecutionError::FunctionError { function, .. } => {
            format!("{function}() cannot convert its argument")
        }
        ExecutionError::IndexOutOfBounds(_) => "a list is shorter than the index".to_owned(),
        ExecutionError::Interrupted | ExecutionError::IterationBudgetExceeded { .. } => {
            "the expression takes too long for them".to_owned()
        }
        _ => "a field has another type than the expression needs".to_owned(),
    }
}

/// CEL's name of a type, as a user of JSON knows it.
pub(crate) fn type_name(name: &str) -> &str {
    match name {
        "null_type" => "null",
        "int" | "uint" | "double" => "number",
        "map" => "JSON object",
        "bytes" => "binary value",
        other => other,
    }
}
