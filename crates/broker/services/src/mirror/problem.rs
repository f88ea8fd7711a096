//! Why a step of a mirror has failed, in words for the operator.

use gofka_client::Error;
use gofka_client::explanations::explained;
use gofka_core::error::{ApiError, ErrorCode};
use gofka_mirror::source_state::Unread;

/// Every caller retries later, so it has no variants.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub(super) struct Problem(pub(super) String);

/// Leaves out the advice that applies only to a command's own cluster.
impl From<Error> for Problem {
    fn from(error: Error) -> Self {
        Self(match error {
            Error::Bootstrap(errors) => {
                let each = errors.into_iter().take(3).map(|error| Self::from(error).0);
                each.collect::<Vec<_>>().join("; ")
            }
            Error::NodeUnavailable { cause, .. } => Self::from(*cause).0,
            Error::UnknownNode(id) => format!("broker {id} of the source is offline"),
            Error::NoLeader(name, index) => format!("{name}-{index} has no leader at the source"),
            Error::TooLarge(address) => format!(
                "{address} has sent more than the mirror's memory limit; raise the limit with \
                 gofka mirror alter --memory"
            ),
            other => other.to_string(),
        })
    }
}

impl From<Problem> for Unread {
    fn from(problem: Problem) -> Self {
        Self::temporary(problem.0)
    }
}

/// Why the source has responded with `code`, if the user needs `permission` on `resource`.
pub(super) fn refusal(code: i16, permission: &str, resource: &str) -> Unread {
    let why = format!("the source does not report them: {}", explained(code, ""));
    match code.into() {
        ErrorCode::ClusterAuthorizationFailed
        | ErrorCode::TopicAuthorizationFailed
        | ErrorCode::GroupAuthorizationFailed => Unread::permanent(format!(
            "the user lacks {permission} permission on {resource} at the source"
        )),
        ErrorCode::InvalidRequest | ErrorCode::UnsupportedVersion | ErrorCode::PolicyViolation => {
            Unread::permanent(why)
        }
        _ => Unread::temporary(why),
    }
}

impl From<ApiError> for Problem {
    fn from(error: ApiError) -> Self {
        Self(error.message.unwrap_or_else(|| error.code.to_string()))
    }
}
