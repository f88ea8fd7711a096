//! The error of a query or a change: a message for the user, and the error code that callers decide
//! on.

use std::fmt;

use gofka_auth::authorizer::Operation;
use gofka_core::error::ErrorCode;
use kafka_protocol::protocol::StrBytes;

pub type Result<T, E = Error> = std::result::Result<T, E>;

/// An `Err` with a formatted message, for an error that no caller decides on.
#[macro_export]
macro_rules! fail {
    ($($message:tt)*) => { Err(format!($($message)*).into()) };
}

/// Why a query or a change has failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Error {
    /// The cause in Kafka's terms, if a broker or the input is the cause.
    pub code: Option<ErrorCode>,
    /// One line that says what failed, why, and what to do.
    pub message: String,
}

impl Error {
    /// An error whose message ends with the name of `code`, like those of brokers.
    pub fn new(code: ErrorCode, why: impl fmt::Display) -> Self {
        Self { code: Some(code), message: format!("{why} ({})", code.name()) }
    }

    /// Puts `prefix` before the message.
    pub fn after(self, prefix: impl fmt::Display) -> Self {
        Self { message: format!("{prefix}{self}"), ..self }
    }

    pub fn is(&self, code: ErrorCode) -> bool {
        self.code == Some(code)
    }

    /// Whether authentication has failed or a permission is missing.
    pub fn is_denial(&self) -> bool {
        self.is(ErrorCode::SaslAuthenticationFailed)
            || self.is(ErrorCode::TopicAuthorizationFailed)
            || self.is(ErrorCode::GroupAuthorizationFailed)
            || self.is(ErrorCode::ClusterAuthorizationFailed)
            || self.is(ErrorCode::TransactionalIdAuthorizationFailed)
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for Error {}

impl From<gofka_client::Error> for Error {
    fn from(error: gofka_client::Error) -> Self {
        Self { code: error.code(), message: error.to_string() }
    }
}

impl From<String> for Error {
    fn from(message: String) -> Self {
        Self { code: None, message }
    }
}

impl From<&str> for Error {
    fn from(message: &str) -> Self {
        message.to_owned().into()
    }
}

/// An error about `what` unless `code` is 0. `message` is the text that the broker has sent.
pub fn check(what: &str, code: i16, message: Option<&StrBytes>) -> Result<()> {
    Ok(gofka_client::Error::check(what, code, message, None)?)
}

/// Like [`check`], for a request that requires `operation`, which an authorization error names.
pub fn check_operation(
    operation: Operation,
    what: &str,
    code: i16,
    message: Option<&StrBytes>,
) -> Result<()> {
    Ok(gofka_client::Error::check(what, code, message, Some(operation))?)
}

/// All errors of `results` together. Changes that succeeded stay, whichever others failed.
pub fn all_done(results: impl Iterator<Item = Result<()>>) -> Result<()> {
    let errors = results.filter_map(Result::err);
    errors.reduce(|before, error| error.after(format_args!("{before}; "))).map_or(Ok(()), Err)
}

/// Like [`all_done`], for so many results that only the first errors can be shown.
pub fn first_errors(results: impl Iterator<Item = Result<()>>) -> Result<()> {
    const SHOWN: usize = 3;
    let mut errors: Vec<Error> = results.filter_map(Result::err).collect();
    if errors.len() > SHOWN {
        let hidden = errors.split_off(SHOWN).len();
        errors.push(format!("and {hidden} more").into());
    }
    all_done(errors.into_iter().map(Err))
}
