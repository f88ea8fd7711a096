//! Which brokers count as lost, as the active controller decides it.

use std::collections::VecDeque;
use std::ops::Range;
use std::time::Duration;

use super::times::{BROKER_LEASE, CONTROLLER_STANDSTILL, PREDECESSOR_TIMEOUT};
use crate::ids::NodeId;
use crate::time::MonotonicMs;

/// A broker that has been silent through more pauses is lost by any measure.
const PAUSES_MAX: usize = 1_000;

/// So much counts of the time before a late check, because all checks may be late.
const COUNTED_MIN: Duration = Duration::from_millis(100);

/// The last that a controller knows of another member of the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Contact {
    /// A response or a message of the member arrived at that time.
    Heard(MonotonicMs),
    /// The member's address has refused connections since that time.
    Gone(MonotonicMs),
}

/// The leases of all brokers in one term of an active controller.
///
/// A broker's silence counts only while the controller could have heard it. A pause stops the
/// leases and does not restart them, or a busy controller would never find a lost broker.
#[derive(Clone, Debug)]
pub struct BrokerLeases {
    /// Since when this controller listens to the brokers.
    began: MonotonicMs,
    /// The controller that led before this one.
    predecessor: Option<NodeId>,
    checked_at: MonotonicMs,
    /// When this controller did not run, or had no majority. The newest is first.
    pauses: VecDeque<Range<MonotonicMs>>,
}

impl BrokerLeases {
    /// The leases when a term begins.
    pub fn new(now: MonotonicMs, predecessor: Option<NodeId>) -> Self {
        Self { began: now, predecessor, checked_at: now, pauses: VecDeque::new() }
    }

    /// Notes a check of the brokers. Without a majority, the controller may not be sending
    /// heartbeats, for example because it waits for its disk.
    pub fn note_check(&mut self, now: MonotonicMs, has_majority: bool) {
        let before = std::mem::replace(&mut self.checked_at, now);
        if has_majority && now.since(before) <= CONTROLLER_STANDSTILL {
            return;
        }

        let start = if has_majority { before.after(COUNTED_MIN) } else { before };
        match self.pauses.front_mut() {
            Some(last) if last.end == start => last.end = now,
            Some(_) | None => self.pauses.push_front(start..now),
        }
        self.pauses.truncate(PAUSES_MAX);
    }

    /// The time from `since` to `now`, without the pauses.
    fn listened(&self, since: MonotonicMs, now: MonotonicMs) -> Duration {
        let pauses = self.pauses.iter().take_while(|pause| pause.end > since);
        let paused = pauses.map(|pause| pause.end.since(pause.start.max(since))).sum();

        now.since(since).saturating_sub(paused)
    }

    /// Why `broker` counts as lost, if it does. Before its term, this controller had no contact
    /// with most brokers, so their leases begin with the term. Only its predecessor sent heartbeats
    /// all the time: that silence caused the election, and counts. `extra_time` lengthens the lease
    /// here only, so the broker still stops leading first.
    pub fn loss(
        &self,
        broker: NodeId,
        contact: Option<Contact>,
        extra_time: Duration,
        now: MonotonicMs,
    ) -> Option<&'static str> {
        let had_time = self.listened(self.began, now) > PREDECESSOR_TIMEOUT;
        let heard = match contact {
            // A process that ended long before this term may have started again.
            Some(Contact::Gone(at)) if had_time || self.began.since(at) < BROKER_LEASE => {
                return Some("its process has exited");
            }
            Some(Contact::Gone(_)) | None => self.began,
            Some(Contact::Heard(at)) => at,
        };
        let had_to_answer = self.predecessor == Some(broker) && had_time;
        let since = if had_to_answer { heard } else { heard.max(self.began) };
        (self.listened(since, now) > BROKER_LEASE + extra_time).then_some("it does not respond")
    }
}
