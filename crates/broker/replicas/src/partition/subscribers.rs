//! What a leader's partition does for the followers that subscribe to it in a stream.
//!
//! Called by the server's `replication/stream/`. A fetch compares logs in the same way.

use std::task::Waker;

use gofka_core::ids::LeaderEpoch;
use gofka_core::replica::{FollowerFetch, Position, SessionTime, compare_logs};

use super::purgatory::{Delayed, DelayedGuard};
use super::replica::Partition;

impl Partition {
    /// Whether this broker leads in `epoch`, and a log that ends at `end` is a prefix of its own.
    pub fn continues_log(&self, epoch: LeaderEpoch, end: Position) -> bool {
        if self.check_leader(epoch).is_err() {
            return false;
        }
        let ends = self.end_offset_for_epoch(end.last_epoch);
        let own = self.log.log_start_offset()..=self.log.log_end_offset();
        compare_logs(end, &own, ends) == Ok(None)
    }

    /// Wakes `waker` once, at the next change that a follower has to hear of. The caller looks at
    /// the partition afterwards.
    pub fn wake_at_change(&self, waker: Waker) -> DelayedGuard {
        let watch = DelayedGuard(Delayed::waking(waker));
        self.leadership.waiters().watch_all(&watch.0);
        watch
    }

    /// Lets each message of a stream count as a repetition of `progress`, until the partition
    /// changes (ADR 18). False unless the follower is in sync and has all records.
    pub fn park(&self, epoch: LeaderEpoch, progress: &FollowerFetch, stream: &SessionTime) -> bool {
        self.leadership.runner().park(epoch, (progress.replica, progress.offset), stream)
    }

    /// Further messages of `stream` do not count.
    pub fn unpark(&self, stream: &SessionTime) {
        self.leadership.runner().unpark(stream);
    }
}
