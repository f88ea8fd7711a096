//! Why a value cannot be decoded or encoded, and where in the record it is.

use super::json::quote;
use super::model::Model;
use crate::limits::NESTING_MAX;
use crate::types::DataError;

pub(super) struct Fault {
    pub(super) reason: String,
    /// The steps from the value out to the whole record.
    path: Vec<String>,
    /// Whether a limit was exceeded. If so, trying another branch of a union is pointless.
    pub(super) is_limit: bool,
}

impl Fault {
    pub(super) fn new(reason: impl Into<String>) -> Self {
        Self { reason: reason.into(), path: Vec::new(), is_limit: false }
    }

    pub(super) fn limit(reason: impl Into<String>) -> Self {
        Self { is_limit: true, ..Self::new(reason) }
    }

    pub(super) fn in_field(mut self, name: &str) -> Self {
        self.path.push(format!(".{name}"));
        self
    }

    pub(super) fn in_item(mut self, index: usize) -> Self {
        self.path.push(format!("[{index}]"));
        self
    }

    pub(super) fn in_entry(mut self, key: &str) -> Self {
        self.path.push(format!("[{}]", quote(key)));
        self
    }

    pub(super) fn into_error(mut self, model: &Model) -> DataError {
        self.path.reverse();
        if self.path.len() > 16 {
            self.path.splice(8..self.path.len() - 8, ["..".to_owned()]);
        }
        DataError(format!("{}{}: {}", model.root_name(), self.path.concat(), self.reason))
    }
}

/// The depth inside an array or object that is itself at `depth`.
pub(super) fn deeper(depth: usize) -> Result<usize, Fault> {
    if depth < NESTING_MAX {
        return Ok(depth + 1);
    }
    Err(Fault::limit(format!("the value is nested deeper than the limit of {NESTING_MAX} levels")))
}
