//! Decides which errors end `gofka queue work`, and reports the others if they last.

use std::time::{Duration, Instant};

use gofka_admin::{Error, Result, clock};
use gofka_core::error::ErrorCode;

use crate::say;

/// A failover usually ends sooner, and then is not worth a message.
const QUIET_FOR: Duration = Duration::from_secs(10);

/// The failures of one activity since it last succeeded.
#[derive(Default)]
pub(super) struct Failures {
    since: Option<Instant>,
    is_reported: bool,
}

impl Failures {
    /// Returns the value of `result`, `None` if a retry may help, or the error if it cannot.
    pub(super) fn note<T>(&mut self, result: Result<T>) -> Result<Option<T>> {
        match result {
            Ok(value) => {
                *self = Self::default();
                Ok(Some(value))
            }
            Err(why) if why.code.is_some_and(is_permanent) => Err(why),
            Err(why) => {
                let since = self.since.get_or_insert_with(clock::timer_now);
                if since.elapsed() >= QUIET_FOR && !self.is_reported {
                    self.is_reported = true;
                    say(&format!("gofka: {why}; the worker keeps trying"));
                }
                Ok(None)
            }
        }
    }
}

/// Whether a broker that has refused an acknowledgement in this way may still hold the lock.
pub(super) fn may_keep_lock(why: &Error) -> bool {
    matches!(
        why.code,
        Some(
            ErrorCode::NotLeaderOrFollower
                | ErrorCode::CoordinatorNotAvailable
                | ErrorCode::RequestTimedOut
                | ErrorCode::UnknownServerError
        )
    )
}

fn is_permanent(code: ErrorCode) -> bool {
    matches!(
        code,
        ErrorCode::GroupAuthorizationFailed
            | ErrorCode::TopicAuthorizationFailed
            | ErrorCode::SaslAuthenticationFailed
            | ErrorCode::GroupIdNotFound
            | ErrorCode::InvalidGroupId
            | ErrorCode::GroupMaxSizeReached
            | ErrorCode::UnsupportedVersion
    )
}
