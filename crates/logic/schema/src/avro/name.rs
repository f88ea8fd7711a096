//! The name of a record, an enum or a fixed type.

use std::sync::Arc;

use super::json::quote;
use super::limits::NAME_BYTES_MAX;
use crate::types::InvalidSchema;

/// Java writes a type with one of these names in full, even inside its own namespace.
const KEYWORDS: [&str; 14] = [
    "null", "boolean", "int", "long", "float", "double", "bytes", "string", "record", "enum",
    "fixed", "array", "map", "union",
];

/// A full name. The empty namespace stands for none.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Name(pub(super) Arc<str>);

impl Name {
    /// The name that `written` means inside `namespace`.
    pub(super) fn new(written: &str, namespace: &str) -> Result<Self, InvalidSchema> {
        let (namespace, short) = written.rsplit_once('.').unwrap_or((namespace, written));
        let full = match namespace {
            "" => short.to_owned(),
            _ => format!("{namespace}.{short}"),
        };
        check_length(&full)?;
        if full.contains(char::is_control) {
            let why = format!("the name {} contains a control character", quote(&full));
            return Err(InvalidSchema::Malformed(why));
        }
        Ok(Self(full.into()))
    }

    pub(super) fn full(&self) -> &str {
        &self.0
    }

    pub(super) fn short(&self) -> &str {
        self.0.rsplit_once('.').map_or(&self.0, |(_, short)| short)
    }

    pub(super) fn namespace(&self) -> &str {
        self.0.rsplit_once('.').map_or("", |(namespace, _)| namespace)
    }

    /// The shortest spelling that means this name inside `namespace`.
    pub(super) fn relative_to(&self, namespace: &str) -> String {
        match self.namespace() {
            own if own == namespace && !KEYWORDS.contains(&self.short()) => self.short().to_owned(),
            "" if !namespace.is_empty() => format!(".{}", self.0),
            _ => self.full().to_owned(),
        }
    }
}

pub(super) fn check_length(name: &str) -> Result<(), InvalidSchema> {
    if name.len() <= NAME_BYTES_MAX {
        return Ok(());
    }
    Err(InvalidSchema::TooLarge(format!(
        "the name {} is longer than the limit of {NAME_BYTES_MAX} bytes",
        quote(name)
    )))
}
