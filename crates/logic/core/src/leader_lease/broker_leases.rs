//! Which brokers count as lost, as the active controller decides it.

use std::time::Duration;

use super::times::{BROKER_LEASE, CONTROLLER_STANDSTILL, PREDECESSOR_TIMEOUT};
use crate::ids::NodeId;
use crate::time::MonotonicMs;

/// The last that a controller knows of another member of the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Contact {
    /// A response or a message of the member arrived at that time.
    Heard(MonotonicMs),
    /// The member's address has refused connections since that time.
    Gone(MonotonicMs),
}

/// The leases of all brokers in one term of an active controller.
#[derive(Clone, Copy, Debug)]
pub struct BrokerLeases {
    /// Since when this controller listens to the brokers.
    began: MonotonicMs,
    /// The controller that led before this one.
    predecessor: Option<NodeId>,
    checked_at: MonotonicMs,
}

impl BrokerLeases {
    /// The leases when a term begins.
    pub fn new(now: MonotonicMs, predecessor: Option<NodeId>) -> Self {
        Self { began: now, predecessor, checked_at: now }
    }

    /// The leases at the next check. After a pause of this controller, all leases restart.
    #[must_use]
    pub fn checked(self, now: MonotonicMs) -> Self {
        if now.since(self.checked_at) > CONTROLLER_STANDSTILL {
            return Self::new(now, None);
        }
        Self { checked_at: now, ..self }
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
        let had_time = now.since(self.began) > PREDECESSOR_TIMEOUT;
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
        (now.since(since) > BROKER_LEASE + extra_time).then_some("it does not respond")
    }
}
