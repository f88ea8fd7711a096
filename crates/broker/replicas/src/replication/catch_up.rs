//! Decides when a new replica must catch up without a rate limit. Used by `fetcher.rs`.
//!
//! Added replicas are throttled to leave capacity for clients. If producers write as fast as the
//! throttle allows, such a replica would never be in sync.
//!
//! A replica catches up in rounds: first the existing records, then those written meanwhile, and so
//! on. While each round is at most half as long as the previous one, the replica will finish.
//! Otherwise it fetches the rest as fast as any other lagging follower.

use gofka_core::ids::Offset;

/// The round in which a copy is.
#[derive(Clone, Copy, Debug)]
pub(super) struct Round {
    end: Offset,
    records: i64,
    is_last: bool,
}

impl Round {
    /// Before the first round.
    pub(super) fn new() -> Self {
        Self { end: Offset::ZERO, records: i64::MAX, is_last: false }
    }

    /// Whether the copy is held to the rate, now that `next` is its next record, and its leader has
    /// records up to `end`.
    pub(super) fn is_slow(&mut self, next: Offset, end: Offset) -> bool {
        let left = end.0 - next.0;
        if next >= self.end && left > 0 {
            self.is_last |= left > self.records / 2;
            (self.end, self.records) = (end, left);
        }
        !self.is_last
    }

    /// Whether the rest is copied without the limit.
    pub(super) fn is_last(&self) -> bool {
        self.is_last
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// How many records are copied slowly of a partition that has 1,000 records, if producers write
    /// `written` records for each thousand that is copied.
    fn slowly(written: i64) -> i64 {
        let (mut round, mut next, mut end) = (Round::new(), 0, 1_000);
        while next < end && round.is_slow(Offset(next), Offset(end)) {
            next += 10;
            end = 1_000 + next * written / 1_000;
        }
        next
    }

    #[test]
    fn a_new_replica_is_throttled_unless_it_would_never_catch_up() {
        assert_eq!(slowly(0), 1_000);
        assert!((1_300..=1_340).contains(&slowly(250)), "{}", slowly(250));
        for written in [700, 1_000, 5_000] {
            assert_eq!(slowly(written), 1_000, "{written}");
        }
    }
}
