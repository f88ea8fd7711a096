//! How a failed authentication is reported to the client and in the log, for all mechanisms.

use gofka_core::error::{ApiError, ErrorCode};

/// The response to a client whose authorization id differs from its user name.
pub(super) const FOR_ANOTHER: &str =
    "Authentication failed: Client requested an authorization id that is different from username";
/// The most characters of a user name in a log line. The name is untrusted input.
pub(super) const NAME_SHOWN_MAX: usize = 64;

/// A failed authentication.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    /// The error that is sent to the client.
    pub answer: ApiError,
    /// The cause, for the log only: the client must not learn whether a user exists.
    pub cause: String,
    /// The mechanism, if the client is only told that its credentials are invalid.
    pub(super) invalid_for: Option<&'static str>,
}

impl Refusal {
    /// The client sent a request out of order.
    #[must_use]
    pub fn out_of_turn() -> Self {
        let text = "Unexpected request during SASL authentication.";
        let answer = ApiError::new(ErrorCode::IllegalSaslState, text);
        let cause = "the client sent a request out of order during authentication".to_owned();
        Self { answer, cause, invalid_for: None }
    }

    /// The client did not prove its identity.
    pub(super) fn failed(answer: impl Into<String>, cause: impl Into<String>) -> Self {
        let answer = ApiError::new(ErrorCode::SaslAuthenticationFailed, answer);
        Self { answer, cause: cause.into(), invalid_for: None }
    }

    /// The same error for every cause. `phase` is `authentication` or `re-authentication`.
    pub(super) fn invalid(mechanism: &'static str, phase: &str, cause: impl Into<String>) -> Self {
        let answer = format!(
            "Authentication failed during {phase} due to invalid credentials with SASL mechanism \
             {mechanism}"
        );
        Self { invalid_for: Some(mechanism), ..Self::failed(answer, cause) }
    }
}

/// Formats a name that a client sent, for a log line.
pub(super) fn shown(name: &str) -> String {
    let end = name.char_indices().nth(NAME_SHOWN_MAX).map_or(name.len(), |(at, _)| at);
    format!("{:?}", &name[..end])
}
