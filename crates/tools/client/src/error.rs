//! Why a call of the client has failed. Each message is one line, and says what to do.

use gofka_auth::authorizer::Operation;
use gofka_core::error::ErrorCode;
use gofka_wire::ApiKey;
use gofka_wire::response::MalformedResponse;
use kafka_protocol::protocol::StrBytes;

use crate::explanations::{denial, explained};

/// The error of every call.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// None of the bootstrap servers can be used. Has the error of each.
    #[error("{}", bootstrap_message(.0))]
    Bootstrap(Vec<Error>),
    #[error("cannot connect to a broker at {address} ({cause})")]
    Unreachable { address: String, cause: String },
    /// The server and the client's settings do not agree on TLS, on SASL or on the protocol.
    #[error("{0}")]
    Handshake(String),
    /// The broker has rejected the credentials. Further attempts may lock the account.
    #[error("authentication of user {user} failed at {address}: {explanation}")]
    Authentication { user: String, address: String, code: i16, explanation: String },
    #[error(
        "the broker at {address} does not support {api:?} requests; a newer broker is required"
    )]
    Unsupported { address: String, api: ApiKey },
    /// The connection failed or timed out. The request may have taken effect.
    #[error("the {api:?} request to {address} failed: {cause}")]
    NoResponse { address: String, api: ApiKey, cause: String },
    #[error("the {api:?} request to {address} failed: {cause}")]
    Malformed { address: String, api: ApiKey, cause: MalformedResponse },
    #[error("the Fetch response from {0} is larger than the limit")]
    TooLarge(String),
    /// A broker has not responded in the time that the caller gave it.
    #[error("the broker at {0} does not respond")]
    Late(String),
    #[error("node {0} is offline or does not exist; run gofka cluster status to list the nodes")]
    UnknownNode(i32),
    #[error("this request needs node {id}, but {cause}; run gofka cluster status for details")]
    NodeUnavailable { id: i32, cause: Box<Error> },
    #[error(
        "partition {0}-{1} has no leader; run gofka cluster status to see which nodes are offline"
    )]
    NoLeader(String, i32),
    /// The broker has responded with an error code.
    #[error("{subject}: {explanation}")]
    Refused { subject: String, code: i16, explanation: String },
}

impl Error {
    /// Fails unless `code` is 0. `message` is the broker's own text, and `operation` is what an
    /// authorization error names as missing.
    pub fn check(
        subject: &str,
        code: i16,
        message: Option<&StrBytes>,
        operation: Option<Operation>,
    ) -> Result<(), Self> {
        if code == 0 {
            return Ok(());
        }
        let denial = operation.and_then(|operation| denial(code, &format!("{operation:?}")));
        let explanation = denial.unwrap_or_else(|| explained(code, message.map_or("", |it| it)));
        Err(Self::Refused { subject: subject.to_owned(), code, explanation })
    }

    /// The error code that a broker has sent.
    pub fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Refused { code, .. } | Self::Authentication { code, .. } => {
                ErrorCode::from_code(*code)
            }
            _ => None,
        }
    }
}

fn bootstrap_message(errors: &[Error]) -> String {
    if errors.is_empty() {
        return "--bootstrap-server is empty; give a broker as HOST:PORT".to_owned();
    }
    let messages: Vec<String> = errors.iter().map(Error::to_string).collect();
    messages.join("; ") + "; use -b to connect to a different broker"
}
