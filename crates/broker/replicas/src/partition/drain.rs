//! Lets a leader hand a partition over without losing records that it has acknowledged alone.
//!
//! It refuses writes with `acks=1` until its followers have the earlier ones. Other writes
//! continue, because their clients get no acknowledgement before the followers have the records.

use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};

use gofka_core::error::ErrorCode;
use gofka_core::ids::Offset;

/// The state of one partition.
#[derive(Debug, Default)]
pub(super) struct Drain {
    is_draining: AtomicBool,
    /// The end of the last records that were written with `acks=1`.
    acknowledged_end: AtomicI64,
}

impl Drain {
    /// Fails if writes with `acks=1` are refused.
    pub(super) fn check(&self) -> Result<(), ErrorCode> {
        if self.is_draining.load(Ordering::SeqCst) {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        Ok(())
    }

    /// Notes that the records before `end` are about to be acknowledged. Fails if a drain has begun
    /// since the last check, because it may not wait for them.
    pub(super) fn acknowledge(&self, end: Offset) -> Result<(), ErrorCode> {
        self.acknowledged_end.fetch_max(end.0, Ordering::SeqCst);
        self.check()
    }

    /// Returns the end of the records that have been acknowledged.
    pub(super) fn begin(&self) -> Offset {
        self.is_draining.store(true, Ordering::SeqCst);
        Offset(self.acknowledged_end.load(Ordering::SeqCst))
    }

    pub(super) fn end(&self) {
        self.is_draining.store(false, Ordering::SeqCst);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::partition::AppendOptions;
    use crate::partition::testing::{NOW, batch};
    use crate::partition::testing_pair::{BOTH, fetch, pair};

    #[tokio::test]
    async fn a_drain_ends_when_the_follower_has_what_the_leader_acknowledged_alone() {
        let (leader, follower) = pair("page-cache", &BOTH).await;
        let partition = leader.partition(0);
        let append = |acks| {
            let options = AppendOptions::client(NOW, true).with_acks(acks);
            partition.append(batch(1), options).map(drop).map_err(|refused| refused.error)
        };

        append(1).unwrap();
        assert!(!partition.drain());
        assert_eq!(append(1), Err(ErrorCode::NotLeaderOrFollower));
        assert_eq!(partition.log().log_end_offset(), Offset(1));

        // The second fetch tells the leader what the follower has.
        for _ in 0..2 {
            fetch(&leader, &follower).await;
        }
        append(-1).unwrap();
        append(0).unwrap();
        assert!(partition.drain());

        partition.end_drain();
        append(1).unwrap();
    }
}
