//! Which errors pass by themselves, and for how long a request is repeated because of them.

use std::time::Duration;

use gofka_core::error::ErrorCode;
use tokio::time::Instant;

use crate::clock;

/// How long a failover may take after a node goes down.
const FAILOVER_TIMEOUT: Duration = Duration::from_secs(5);
const BACKOFF: Duration = Duration::from_millis(100);

/// The attempts of one request.
pub(crate) struct Retry(Instant);

impl Retry {
    pub(crate) fn start() -> Self {
        Self(clock::now())
    }

    /// Whether to try again after a response with these error codes. Waits for the backoff.
    pub(crate) async fn after_codes(&self, codes: Vec<i16>) -> bool {
        self.within(codes.into_iter().map(retry_timeout).max().unwrap_or_default()).await
    }

    /// The same after the loss of a broker.
    pub(crate) async fn after_loss(&self) -> bool {
        self.within(FAILOVER_TIMEOUT).await
    }

    async fn within(&self, timeout: Duration) -> bool {
        let is_in_time = self.0.elapsed() < timeout;
        if is_in_time {
            tokio::time::sleep(BACKOFF).await;
        }
        is_in_time
    }
}

/// Whether a partition, a coordinator or the controller is only moving from one broker to another.
pub(crate) fn is_moving(code: ErrorCode) -> bool {
    matches!(
        code,
        ErrorCode::CoordinatorLoadInProgress
            | ErrorCode::CoordinatorNotAvailable
            | ErrorCode::NotCoordinator
            | ErrorCode::NotController
            | ErrorCode::NotLeaderOrFollower
            | ErrorCode::LeaderNotAvailable
            | ErrorCode::ReplicaNotAvailable
            | ErrorCode::OffsetNotAvailable
            | ErrorCode::FencedLeaderEpoch
            | ErrorCode::UnknownLeaderEpoch
    )
}

/// How long to retry a request that failed with this possibly transient error.
fn retry_timeout(code: i16) -> Duration {
    match ErrorCode::from_code(code) {
        Some(ErrorCode::ThrottlingQuotaExceeded) => Duration::from_secs(30),
        Some(code) if is_moving(code) => Duration::from_secs(30),
        // A leader may not know its partition yet, or its disk may have just failed. These errors
        // may also be permanent, and a person should not wait long for them.
        Some(
            ErrorCode::UnknownTopicOrPartition
            | ErrorCode::UnknownTopicId
            | ErrorCode::KafkaStorageError,
        ) => Duration::from_secs(5),
        _ => Duration::ZERO,
    }
}
