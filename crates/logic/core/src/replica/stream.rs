//! Replication streams: a leader sends records to an in-sync follower as they are appended, without
//! waiting for the acknowledgement of earlier ones (ADR 27).
//!
//! A follower subscribes at the end of its log, and the leader compares the logs as for a fetch.
//! From then on, each [`Append`] begins where the last one ended. Anything else ends the
//! subscription, and the follower fetches again: truncations and errors exist only in fetches.
//! The server's `replication/stream/` runs this. The follower's decisions are
//! in `receiving.rs`.

use serde::{Deserialize, Serialize};

use super::follower::LeaderResponse;
use super::following::Following;
use super::progress::FollowerFetch;
use crate::error::ErrorCode;
use crate::ids::{BrokerEpoch, LeaderEpoch, NodeId, Offset};

/// What a leader sends with the records of one partition. There may be no records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Append {
    /// Where the follower's log must end before the records.
    pub from: Offset,
    /// Where it ends after them.
    pub next: Offset,
    /// The leader's high watermark.
    pub high_watermark: Offset,
    /// The leader's log start offset.
    pub log_start: Offset,
}

/// What a follower reports of one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Acknowledgement {
    /// The follower has all records before this offset, as durably as the topic requires.
    pub offset: Offset,
    /// The follower's log start offset.
    pub log_start: Offset,
}

/// What a follower has not been sent yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unsent {
    /// It is up to date.
    Nothing,
    /// Only a higher high watermark, which may wait for the next records.
    HighWatermark,
    /// Records, or a higher log start offset.
    Log,
}

/// One partition of a stream, as its leader sees it.
#[derive(Clone, Copy, Debug)]
pub struct Subscription {
    /// The leader epoch in which the logs were compared.
    pub epoch: LeaderEpoch,
    last: Append,
    acknowledged: Option<Acknowledgement>,
}

/// Limits the bytes that a leader has sent and that its follower has not confirmed.
#[derive(Clone, Copy, Debug)]
pub struct Window {
    limit: u64,
    sent: u64,
    received: u64,
}

impl Append {
    /// The equivalent fetch response.
    pub fn answer(&self) -> LeaderResponse {
        let Self { high_watermark, log_start, .. } = *self;
        LeaderResponse { error: ErrorCode::None, diverging: None, high_watermark, log_start }
    }
}

impl Subscription {
    /// For a follower that is at `here`. The caller has found that its log is a prefix of the
    /// leader's.
    pub fn new(here: &Following) -> Self {
        let Following { epoch, position, log_start, high_watermark, .. } = *here;
        let last =
            Append { from: position.offset, next: position.offset, high_watermark, log_start };
        Self { epoch, last, acknowledged: None }
    }

    /// The first offset that has not been sent.
    pub fn next_offset(&self) -> Offset {
        self.last.next
    }

    /// What there is to send, if the leader's log is `log_start..end`.
    pub fn unsent(&self, log_start: Offset, high_watermark: Offset, end: Offset) -> Unsent {
        if end > self.last.next || log_start > self.last.log_start {
            Unsent::Log
        } else if high_watermark > self.last.high_watermark {
            Unsent::HighWatermark
        } else {
            Unsent::Nothing
        }
    }

    /// What goes with the unsent records before `next`, with these offsets of the leader.
    pub fn append(&self, log_start: Offset, high_watermark: Offset, next: Offset) -> Append {
        Append { from: self.last.next, next, high_watermark, log_start }
    }

    /// Notes that those records are being sent.
    pub fn send(&mut self, log_start: Offset, high_watermark: Offset, next: Offset) -> Append {
        self.last = self.append(log_start, high_watermark, next);
        self.last
    }

    /// Notes an acknowledgement. False if it covers records that were not sent: the leader has
    /// not compared those with its own.
    #[must_use]
    pub fn acknowledge(&mut self, acknowledgement: Acknowledgement) -> bool {
        let is_valid = acknowledgement.offset <= self.last.next;
        self.acknowledged = Some(acknowledgement).filter(|_| is_valid);
        is_valid
    }

    /// The last acknowledgement, in the form in which the leader notes a fetch.
    pub fn progress(
        &self,
        (replica, broker_epoch): (NodeId, BrokerEpoch),
    ) -> Option<FollowerFetch> {
        let Acknowledgement { offset, log_start } = self.acknowledged?;
        Some(FollowerFetch { replica, broker_epoch, offset, log_start, is_streamed: true })
    }

    /// Whether everything that was sent is acknowledged. Only then does another message of the
    /// follower show that it follows this partition: its disk may hang.
    pub fn is_settled(&self) -> bool {
        self.acknowledged.is_some_and(|acknowledged| acknowledged.offset == self.last.next)
    }
}

impl Window {
    /// A window of `limit` bytes. An empty window always accepts one batch.
    pub fn new(limit: u64) -> Self {
        Self { limit: limit.max(1), sent: 0, received: 0 }
    }

    /// How many bytes may be sent now. The first batch may be larger.
    pub fn room(&self) -> u64 {
        self.limit.saturating_sub(self.in_flight())
    }

    /// Changes how many bytes may be unconfirmed.
    pub fn set_limit(&mut self, limit: u64) {
        self.limit = limit.max(1);
    }

    /// How many bytes were sent since the stream began.
    pub fn sent_bytes(&self) -> u64 {
        self.sent
    }

    /// How many of them are unconfirmed.
    pub fn in_flight(&self) -> u64 {
        self.sent - self.received
    }

    /// Notes that `bytes` more were sent.
    pub fn sent(&mut self, bytes: u64) {
        self.sent += bytes;
    }

    /// Notes that the follower has received `total` bytes since the stream began.
    pub fn received(&mut self, total: u64) {
        self.received = total.clamp(self.received, self.sent);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::replica::Position;

    const HERE: Following = Following {
        leader: NodeId(1),
        epoch: LeaderEpoch(3),
        position: Position { offset: Offset(10), last_epoch: LeaderEpoch(2) },
        log_start: Offset(2),
        high_watermark: Offset(8),
    };
    const FOLLOWER: (NodeId, BrokerEpoch) = (NodeId(2), BrokerEpoch(200));

    fn up_to(offset: i64) -> Acknowledgement {
        Acknowledgement { offset: Offset(offset), log_start: Offset(2) }
    }

    #[test]
    fn only_a_new_high_watermark_may_wait() {
        let subscription = Subscription::new(&HERE);
        let unsent = |start, committed, end| {
            subscription.unsent(Offset(start), Offset(committed), Offset(end))
        };
        assert_eq!(unsent(2, 8, 10), Unsent::Nothing);
        assert_eq!(unsent(0, 5, 10), Unsent::Nothing, "a new leader may know less");
        assert_eq!(unsent(2, 9, 10), Unsent::HighWatermark);
        assert_eq!(unsent(3, 8, 10), Unsent::Log);
        assert_eq!(unsent(2, 8, 11), Unsent::Log);
    }

    #[test]
    fn an_append_begins_where_the_one_before_it_ended() {
        let mut subscription = Subscription::new(&HERE);
        let [first, second] =
            [12, 15].map(|next| subscription.send(Offset(2), Offset(8), Offset(next)));
        assert_eq!((second.from, subscription.next_offset()), (Offset(12), Offset(15)));
        assert_eq!(first.from, HERE.position.offset);
    }

    #[test]
    fn a_follower_counts_with_what_it_has_acknowledged_of_what_was_sent() {
        let mut subscription = Subscription::new(&HERE);
        let counted =
            |it: &Subscription| (it.progress(FOLLOWER).map(|it| it.offset.0), it.is_settled());
        assert_eq!(counted(&subscription), (None, false));
        subscription.send(Offset(2), Offset(8), Offset(15));
        assert!(subscription.acknowledge(up_to(12)));
        assert_eq!(counted(&subscription), (Some(12), false));
        assert!(subscription.acknowledge(up_to(15)));
        assert_eq!(counted(&subscription), (Some(15), true));
        assert!(!subscription.acknowledge(up_to(16)));
        assert_eq!(counted(&subscription), (None, false));
    }

    #[test]
    fn a_window_opens_only_for_bytes_that_were_sent_and_received() {
        let mut window = Window::new(100);
        window.sent(150);
        let rooms = [40, 80, 60, 900].map(|total| {
            window.received(total);
            window.room()
        });
        assert_eq!(rooms, [0, 30, 30, 100]);
        assert_eq!(Window::new(0).room(), 1);
    }
}
