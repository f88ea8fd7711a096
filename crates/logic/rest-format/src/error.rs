//! An error response, and the HTTP status of each of Kafka's error codes.

use gofka_core::error::{ApiError, ErrorCode};
use serde::Serialize;

/// A message may quote a client's input.
const MESSAGE_CHARS_MAX: usize = 1_000;

pub type Result<T, E = Error> = std::result::Result<T, E>;

/// The body of an error response.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Error {
    /// The HTTP status, which two more digits may follow, as in Confluent's REST Proxy.
    #[serde(rename = "error_code")]
    code: u32,
    pub message: String,
    /// The position of the bad record in the request.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub record: Option<usize>,
    /// The receipts whose locks are lost.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub lost: Vec<String>,
    /// For the header `Retry-After`.
    #[serde(skip)]
    pub retry_after_seconds: u64,
}

impl Error {
    pub fn new(code: u32, message: impl AsRef<str>) -> Self {
        let message = message.as_ref().chars().take(MESSAGE_CHARS_MAX).collect();
        Self { code, message, record: None, lost: Vec::new(), retry_after_seconds: 1 }
    }

    pub fn no_topic(name: &str) -> Self {
        Self::new(40401, format!("the topic {name} does not exist"))
    }

    pub fn is_no_topic(&self) -> bool {
        self.code == 40401
    }

    /// The same error, caused by the record at `index`.
    pub fn in_record(self, index: usize) -> Self {
        Self { message: format!("record {index}: {}", self.message), record: Some(index), ..self }
    }

    pub fn status(&self) -> u16 {
        (if self.code < 1_000 { self.code } else { self.code / 100 }) as u16
    }

    /// Whether the same request can succeed later.
    pub fn is_temporary(&self) -> bool {
        matches!(self.status(), 429 | 503)
    }

    pub fn to_json(&self) -> String {
        serde_json::to_string(self).expect("all keys are strings")
    }
}

impl From<ApiError> for Error {
    fn from(error: ApiError) -> Self {
        let (code, meaning) = match error.code {
            ErrorCode::TopicAuthorizationFailed
            | ErrorCode::GroupAuthorizationFailed
            | ErrorCode::ClusterAuthorizationFailed
            | ErrorCode::PolicyViolation => (40301, "the operation is not permitted"),
            ErrorCode::OffsetOutOfRange => (
                410,
                "the position is beyond the end of the log, or its records have been deleted. \
                 Start again without the cursor",
            ),
            ErrorCode::MessageTooLarge | ErrorCode::RecordListTooLarge => {
                (413, "it is larger than the topic's max.message.bytes")
            }
            ErrorCode::InvalidRecord | ErrorCode::InvalidTimestamp => (422, "the topic refuses it"),
            ErrorCode::InvalidTopicException => (40301, "clients cannot write to this topic"),
            ErrorCode::GroupIdNotFound => (409, "the group is not a share group"),
            ErrorCode::InvalidRequest
            | ErrorCode::InvalidGroupId
            | ErrorCode::UnsupportedVersion => (400, "the request is not valid"),
            _ => (503, "the cluster cannot serve the request now. Try again, or run gofka doctor"),
        };
        let message = error.message.filter(|message| !message.is_empty());
        Self::new(
            code,
            format!("{} ({})", message.as_deref().unwrap_or(meaning), error.code.name()),
        )
    }
}

impl From<ErrorCode> for Error {
    fn from(code: ErrorCode) -> Self {
        ApiError::from(code).into()
    }
}
