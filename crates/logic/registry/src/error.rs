//! The errors of the REST API, with Confluent's codes.

use gofka_auth::authorizer::Operation;
use gofka_schema::InvalidSchema;

/// The `error_code` of a response. Its first three digits are the HTTP status.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Code {
    BadRequest = 400,
    UnknownPath = 404,
    WrongMethod = 405,
    Incompatible = 409,
    Forbidden = 40301,
    SubjectNotFound = 40401,
    VersionNotFound = 40402,
    SchemaNotFound = 40403,
    SubjectSoftDeleted = 40404,
    SubjectNotSoftDeleted = 40405,
    VersionSoftDeleted = 40406,
    VersionNotSoftDeleted = 40407,
    NoOwnConfig = 40408,
    NoOwnMode = 40409,
    InvalidSchema = 42201,
    InvalidVersion = 42202,
    InvalidConfig = 42203,
    InvalidMode = 42204,
    NotPermitted = 42205,
    StillReferenced = 42206,
    InvalidSubject = 42208,
    TooLarge = 42209,
}

/// Why a request fails.
#[derive(Debug)]
pub(crate) struct Error {
    pub(crate) code: Code,
    pub(crate) message: String,
    /// The missing permission, for the audit log.
    pub(crate) denial: Option<Denial>,
}

pub(crate) type Result<T> = std::result::Result<T, Error>;

impl Code {
    pub(crate) fn with(self, message: impl Into<String>) -> Error {
        Error { code: self, message: message.into(), denial: None }
    }
}

impl From<InvalidSchema> for Error {
    fn from(invalid: InvalidSchema) -> Self {
        match invalid {
            InvalidSchema::Malformed(why) => {
                Code::InvalidSchema.with(format!("Invalid schema: {why}"))
            }
            InvalidSchema::TooLarge(why) => Code::TooLarge.with(format!("Schema too large: {why}")),
        }
    }
}

/// A permission that a request required, and that the caller lacks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Denial {
    /// The operation.
    pub operation: Operation,
    /// The topic, or `None` for the cluster.
    pub topic: Option<String>,
}

impl Denial {
    fn explain(&self) -> String {
        let resource = match &self.topic {
            Some(topic) => format!("the topic '{topic}'"),
            None => "the cluster".to_owned(),
        };
        format!(
            "Access denied: this request requires the {:?} permission on {resource}. An \
             administrator can grant it with gofka acl add",
            self.operation
        )
    }
}

impl From<Denial> for Error {
    fn from(denial: Denial) -> Self {
        Self { code: Code::Forbidden, message: denial.explain(), denial: Some(denial) }
    }
}
