//! The JSON bodies and the errors of the registry's API.

use std::fmt;

use gofka_core::error::ErrorCode;
use gofka_schema::Format;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;

use crate::Error;

/// A schema as it is registered, without its place in the registry.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct Definition {
    pub schema: String,
    /// Avro, if it is absent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub schema_type: Option<String>,
    #[serde(default, deserialize_with = "or_default", skip_serializing_if = "Vec::is_empty")]
    pub references: Vec<Reference>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub metadata: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rule_set: Option<Value>,
}

/// A schema that another schema imports under `name`.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
pub struct Reference {
    pub name: String,
    pub subject: String,
    pub version: i32,
}

/// One version of a subject.
#[derive(Deserialize, Clone, Debug)]
pub struct Version {
    pub subject: String,
    #[serde(rename = "version")]
    pub number: i32,
    pub id: i32,
    pub guid: Option<String>,
    #[serde(flatten)]
    pub definition: Definition,
}

/// Some registries write `null` for an empty list.
fn or_default<'de, D: Deserializer<'de>>(list: D) -> Result<Vec<Reference>, D::Error> {
    Option::deserialize(list).map(Option::unwrap_or_default)
}

impl Definition {
    /// The name of the format, such as `AVRO`.
    pub fn format_name(&self) -> &str {
        self.schema_type.as_deref().unwrap_or(Format::Avro.name())
    }
}

/// Why a call failed. The message is one line without control characters.
#[derive(Clone, Debug)]
pub enum RegistryError {
    /// The registry responded with this HTTP status, and with this `error_code` if it sent one.
    Refused { status: u16, code: Option<i32>, message: String },
    /// There was no response, or it was not a registry's.
    Unavailable(String),
    /// The schema cannot be parsed here.
    Invalid(String),
}

impl RegistryError {
    /// The HTTP status, if the registry refused the request.
    pub const fn status(&self) -> Option<u16> {
        match self {
            Self::Refused { status, .. } => Some(*status),
            Self::Unavailable(_) | Self::Invalid(_) => None,
        }
    }

    /// Whether the registry reported that a subject, version, schema or setting does not exist.
    pub const fn is_not_found(&self) -> bool {
        matches!(self, Self::Refused { status: 404, code: Some(40400..), .. })
    }
}

impl fmt::Display for RegistryError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Self::Refused { message, .. } | Self::Unavailable(message) | Self::Invalid(message)) =
            self;
        f.write_str(&one_line(message))
    }
}

impl From<RegistryError> for String {
    fn from(error: RegistryError) -> Self {
        error.to_string()
    }
}

impl From<RegistryError> for Error {
    fn from(error: RegistryError) -> Self {
        // The permissions of a subject are those of its topic.
        let code = (error.status() == Some(403)).then_some(ErrorCode::TopicAuthorizationFailed);
        Self { code, message: error.to_string() }
    }
}

/// Converts an error to a message that names `subject`, which not every registry does.
pub fn about(subject: &str) -> impl Fn(RegistryError) -> String {
    move |error| match error.to_string() {
        message if message.contains(subject) => message,
        message => format!("subject {}: {message}", one_line(subject)),
    }
}

/// Replaces line breaks and the control characters that a terminal would interpret.
pub fn one_line(text: &str) -> String {
    text.trim().replace(char::is_control, " ")
}
