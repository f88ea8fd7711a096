//! The progress of one follower, as the leader learns it from its fetches.

use std::time::Duration;

use super::{Replica, SessionTime};
use crate::error::ErrorCode;
use crate::ids::{BrokerEpoch, NodeId, Offset};
use crate::time::MonotonicMs;

/// The fraction of `replica.lag.time.max.ms` after which a follower leaves the ISR if it is silent,
/// or if the ISR can do without it.
const EARLY_PART: u32 = 8;
/// This many checks must agree first, because the leader itself may have been paused.
const LOOKS_MIN: u32 = 3;

/// A follower's fetch. The leader has already compared their logs: they are equal below the offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FollowerFetch {
    /// The follower.
    pub replica: NodeId,
    /// The registration of its process (KIP-903): what an earlier process had may be lost.
    pub broker_epoch: BrokerEpoch,
    /// Its fetch offset. It keeps all earlier records safely.
    pub offset: Offset,
    /// Its log start offset.
    pub log_start: Offset,
    /// It is an acknowledgement in a stream, where further records are on their way already.
    pub is_streamed: bool,
}

/// One follower in one leader epoch.
#[derive(Clone, Debug)]
pub(super) struct Progress {
    pub(super) replica: Replica,
    /// Its last fetch, if there was one.
    pub(super) fetch: Option<FollowerFetch>,
    fetched_at: MonotonicMs,
    /// The number of checks since then at which it had records to fetch.
    looks: u32,
    /// The leader's log end offset at `marked_at`. The follower catches up by getting there.
    mark: Offset,
    marked_at: MonotonicMs,
    /// The last time at which it had everything that there was.
    caught_up_at: Option<MonotonicMs>,
    /// When the fetch came that has shown that.
    shown_at: MonotonicMs,
    /// The number of checks since then at which it lacked records.
    late_looks: u32,
    /// The session that it is parked in. It has all records, as each fetch there confirms.
    session: Option<SessionTime>,
}

impl Progress {
    /// A follower that has not fetched in this leader epoch. An ISR member gets as long for its
    /// first fetch as any other may lag.
    pub(super) fn new(now: MonotonicMs, replica: Replica) -> Self {
        Self {
            replica,
            fetch: None,
            fetched_at: now,
            looks: 0,
            mark: Offset::NONE,
            marked_at: now,
            caught_up_at: replica.in_isr.then_some(now),
            shown_at: now,
            late_looks: 0,
            session: None,
        }
    }

    /// The same follower with newer metadata. If it was removed from the ISR, perhaps for a full
    /// disk, its earlier progress does not let it rejoin. Nor does its progress from before it was
    /// allowed to join hold up commits, because its next fetch may be seconds away.
    pub(super) fn with(&self, replica: Replica) -> Self {
        let mut next = Self { replica, ..self.clone() };
        if replica != self.replica {
            next.unpark();
        }
        let was_taken_out = self.replica.in_isr && !replica.in_isr;
        let is_newly_allowed = !replica.in_isr && !self.may_join() && next.may_join();
        if was_taken_out || is_newly_allowed {
            next.caught_up_at = None;
        }
        next
    }

    /// Lets each fetch of `session` count as its last one again. It has to have everything.
    pub(super) fn park(&mut self, session: &SessionTime) {
        self.session = Some(session.clone());
    }

    /// The fetches of its session have counted so far, and later ones do not.
    pub(super) fn unpark(&mut self) {
        if self.session.is_some() {
            self.fetched_at = self.fetched_at();
            (self.shown_at, self.marked_at) = (self.fetched_at, self.fetched_at);
            (self.caught_up_at, self.session) = (Some(self.fetched_at), None);
        }
    }

    /// The session that it is parked in.
    pub(super) fn session(&self) -> Option<&SessionTime> {
        self.session.as_ref()
    }

    /// Takes in a fetch that comes while the leader's log ends at `end`.
    pub(super) fn fetched(
        &mut self,
        now: MonotonicMs,
        fetch: FollowerFetch,
        end: Offset,
    ) -> Result<(), ErrorCode> {
        if fetch.broker_epoch < self.replica.broker_epoch {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        self.unpark();
        let has_reached_mark = fetch.offset >= self.mark;
        if fetch.offset >= end {
            self.caught_up_at = Some(now);
            (self.shown_at, self.late_looks) = (now, 0);
        } else if self.fetch.is_some() && has_reached_mark {
            // It never has everything while records come all the time, but what there was at the
            // mark.
            self.caught_up_at = self.caught_up_at.max(Some(self.marked_at));
            (self.shown_at, self.late_looks) = (now, 0);
        }
        self.fetch = Some(fetch);
        self.fetched_at = now;
        self.looks = 0;
        // A stream has many acknowledgements in each round trip, and none would reach the mark of
        // the one before it.
        if has_reached_mark || !fetch.is_streamed {
            (self.mark, self.marked_at) = (end, now);
        }
        Ok(())
    }

    /// Some time has passed, and the leader's log ends at `end`.
    pub(super) fn look(&mut self, end: Offset) {
        if self.safe() < end {
            self.looks = self.looks.saturating_add(1);
            self.late_looks = self.late_looks.saturating_add(1);
        }
    }

    /// Whether the follower has stopped fetching. A live one gets a response once there are new
    /// records, and fetches again. Kafka waits for a silent follower as long as for one that lags.
    fn is_silent(&self, now: MonotonicMs, lag_max: Duration) -> bool {
        self.looks >= LOOKS_MIN && now.since(self.fetched_at) > lag_max / EARLY_PART
    }

    /// Whether producers have waited for it for a while. It may leave early then, if there are
    /// enough others.
    pub(super) fn holds_up(&self, now: MonotonicMs, lag_max: Duration) -> bool {
        let is_late = |at| now.since(at) > lag_max / EARLY_PART;
        self.late_looks >= LOOKS_MIN && self.caught_up_at.is_none_or(is_late)
    }

    /// Whether a recent fetch has shown a small lag: both within the time that producers wait for
    /// one that is not needed. Its next fetch can have everything that is committed until then.
    pub(super) fn follows_closely(&self, now: MonotonicMs, lag_max: Duration) -> bool {
        let longer = |at: MonotonicMs| self.shown_at.since(at).max(now.since(self.shown_at));
        self.caught_up_at.is_some_and(|at| longer(at) <= lag_max / EARLY_PART)
    }

    /// When it has fetched last, or could have first.
    pub(super) fn fetched_at(&self) -> MonotonicMs {
        self.session.as_ref().map_or(self.fetched_at, |it| it.last().max(self.fetched_at))
    }

    /// The end of what it keeps safely, or -1.
    pub(super) fn safe(&self) -> Offset {
        self.fetch.map_or(Offset::NONE, |fetch| fetch.offset)
    }

    /// Whether it has all of the leader's records, or had them within `lag_max` and still fetches.
    pub(super) fn is_caught_up(&self, now: MonotonicMs, end: Offset, lag_max: Duration) -> bool {
        let was = || self.caught_up_at.is_some_and(|at| now.since(at) <= lag_max);
        self.safe() == end || was() && !self.is_silent(now, lag_max)
    }

    /// Whether the metadata lets it into the ISR. The process that fetches has to be the one that
    /// is registered.
    pub(super) fn may_join(&self) -> bool {
        let epoch = self.fetch.map(|fetch| fetch.broker_epoch);
        self.replica.may_join && epoch == Some(self.replica.broker_epoch)
    }
}
