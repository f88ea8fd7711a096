//! The arguments and results that all formats share.

use std::fmt;

/// The language of a schema.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Format {
    /// Apache Avro, which a request without `schemaType` means.
    #[default]
    Avro,
    /// Protocol Buffers.
    Protobuf,
    /// JSON Schema.
    Json,
}

impl Format {
    /// All formats.
    pub const ALL: [Self; 3] = [Self::Json, Self::Protobuf, Self::Avro];

    /// The value of `schemaType`.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Avro => "AVRO",
            Self::Protobuf => "PROTOBUF",
            Self::Json => "JSON",
        }
    }

    /// The format with this name, in any letter case.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|format| format.name().eq_ignore_ascii_case(name.trim()))
    }
}

/// A schema that another schema refers to, directly or through other imports.
#[derive(Clone, Copy, Debug)]
pub struct Import<'a> {
    /// The name in the reference: an Avro type, a Protobuf file, or the target of a `$ref`.
    pub name: &'a str,
    /// The text of the imported schema.
    pub text: &'a str,
}

/// Which of two versions must be able to read the other's data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    /// The new schema reads data that was written with the old one.
    Backward,
    /// The old schema reads data that is written with the new one.
    Forward,
}

/// One reason why a schema cannot read another schema's data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Incompatibility {
    /// The field or type, such as `Order.customer.name`.
    pub path: String,
    /// What differs between the old and the new schema, and how to make the change compatible.
    pub reason: String,
}

impl fmt::Display for Incompatibility {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.path, self.reason)
    }
}

/// Why a text is not accepted as a schema.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidSchema {
    /// The text breaks a rule of its format.
    #[error("{0}")]
    Malformed(String),
    /// The schema exceeds a limit.
    #[error("{0}")]
    TooLarge(String),
}

/// Why data does not match its schema. The text names the field where that is known.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct DataError(pub String);
