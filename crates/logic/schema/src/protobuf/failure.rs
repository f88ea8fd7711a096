//! An error in a record, with the path of its field.

use prost_reflect::MessageDescriptor;

use crate::types::DataError;

/// What went wrong, and where. Each level adds its part of the path on the way out.
pub(super) struct Failure {
    path: String,
    why: String,
}

impl<T: std::fmt::Display> From<T> for Failure {
    fn from(why: T) -> Self {
        Self { path: String::new(), why: why.to_string() }
    }
}

impl Failure {
    pub(super) fn in_field(self, name: &str) -> Self {
        Self { path: format!(".{name}{}", self.path), ..self }
    }

    pub(super) fn in_item(self, key: impl std::fmt::Debug) -> Self {
        Self { path: format!("[{key:?}]{}", self.path), ..self }
    }

    pub(super) fn in_record(self, message: &MessageDescriptor) -> DataError {
        DataError(format!("{}{}: {}", message.name(), self.path, self.why))
    }
}
