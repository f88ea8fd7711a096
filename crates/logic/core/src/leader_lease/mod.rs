//! Decides which broker may lead partitions while brokers and controllers cannot reach each other.
//!
//! A broker leads until the controllers elect another one. An isolated broker cannot learn of that
//! election, so it has to stop in time. [`LeaderLease`] is the broker's side, and [`BrokerLeases`]
//! is the active controller's. The broker's `replication/leader_lease.rs` and `gofka-raft`
//! run them. The timeouts that depend on each other are in [`times`].
//!
//! Both sides count from the same response. The broker notes when it responds to a message of the
//! controller. The controller's next message proves that the response has arrived, so the
//! controller counts from a later moment. Network delays and process pauses therefore make no
//! difference.
//!
//! Only such a response renews a lease. A refused connection does not prove that the controllers
//! are down, because a firewall can refuse it too.

mod broker_leases;
mod patience;
#[cfg(test)]
mod tests;
pub mod times;

use std::time::Duration;

pub use broker_leases::{BrokerLeases, Contact};
pub use patience::Patience;
use times::{
    BROKER_STANDSTILL, CONTROLLER_LEASE, FOLLOWER_LEASE, HEARTBEAT, LEADER_LEASE, LEASE_CHECK,
    QUORUM_TIMEOUT, RARE_LEASE_CHECK,
};

use crate::time::MonotonicMs;

/// What a broker knows of the controllers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QuorumContact {
    /// The time since this broker sent the last response that is known to have reached an active
    /// controller in contact with a majority. On the node of the active controller: the time since
    /// it sent the last message that a majority has responded to.
    pub silence: Duration,
    /// Whether the active controller is on this node.
    pub is_leader: bool,
}

/// The lease of one broker, for all partitions that it leads.
///
/// While the lease is valid, no other broker leads these partitions. When it has expired, another
/// broker may lead them: this one acknowledges only what its followers have, and serves clients
/// only while the followers fetch, see [`times::FOLLOWER_LEASE`].
#[derive(Clone, Copy, Debug)]
pub struct LeaderLease {
    /// When the lease ends, unless it is renewed.
    ends_at: MonotonicMs,
    /// Until when the controllers choose no other leader, by their last contact with this broker.
    safe_until: MonotonicMs,
    /// When this broker was last without such a promise. `None` once its metadata is newer.
    doubted_at: Option<MonotonicMs>,
    /// When the next check is due.
    check_at: MonotonicMs,
    /// Fetches of followers that came earlier may have been sent before this process was paused.
    awake_since: MonotonicMs,
    /// The silence of the quorum at the last check.
    silence: Duration,
    patience: Patience,
}

/// The result of a lease check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use]
pub enum LeaseState {
    /// The lease is valid.
    Renewed,
    /// A controller is reachable, but the local metadata may lack a new leader and must be
    /// refreshed, see [`LeaderLease::refreshed`].
    Doubtful,
    /// The lease has expired, and no controller in contact with a majority is reachable.
    CutOff,
}

impl LeaderLease {
    /// The lease of a broker that has the latest metadata.
    pub fn new(now: MonotonicMs) -> Self {
        let ends_at = now.after(LEADER_LEASE);
        Self {
            ends_at,
            safe_until: ends_at,
            doubted_at: None,
            check_at: now,
            awake_since: MonotonicMs(0),
            silence: Duration::ZERO,
            patience: Patience::default(),
        }
    }

    /// Renews the lease, if it can be renewed.
    pub fn check(&mut self, now: MonotonicMs, quorum: QuorumContact) -> LeaseState {
        self.note_standstill(now);
        self.renew(now, quorum);
        match self.doubted_at {
            None => LeaseState::Renewed,
            Some(_) if quorum.silence >= QUORUM_TIMEOUT => LeaseState::CutOff,
            Some(_) => LeaseState::Doubtful,
        }
    }

    /// Takes note that the metadata here has everything that was committed at `asked_at`. That ends
    /// a doubt that is not newer.
    pub fn refreshed(&mut self, asked_at: MonotonicMs, now: MonotonicMs, quorum: QuorumContact) {
        self.renew(now, quorum);
        if self.doubted_at.is_some_and(|doubted_at| doubted_at <= asked_at) {
            self.doubted_at = None;
            self.ends_at = self.safe_until;
        }
    }

    fn renew(&mut self, now: MonotonicMs, quorum: QuorumContact) {
        // A response counts from the next heartbeat on, so two intervals of silence are normal.
        let before = std::mem::replace(&mut self.silence, quorum.silence);
        if quorum.silence < before {
            self.patience.note(before.saturating_sub(2 * HEARTBEAT), now);
        }

        if now > self.safe_until {
            self.doubted_at = Some(now);
        }
        let lease = if quorum.is_leader { CONTROLLER_LEASE } else { LEADER_LEASE };
        let safe_until = now.after(lease.saturating_sub(quorum.silence));
        self.safe_until = self.safe_until.max(safe_until);
        if self.doubted_at.is_none() {
            self.ends_at = self.safe_until;
        }
    }

    /// Plans the next check; how long it can wait.
    pub fn plan_check(&mut self, now: MonotonicMs) -> Duration {
        self.note_standstill(now);
        let is_soon = self.doubted_at.is_some() || now.after(RARE_LEASE_CHECK) >= self.safe_until;
        let wait = if is_soon { LEASE_CHECK } else { RARE_LEASE_CHECK };
        self.check_at = now.after(wait);
        wait
    }

    /// Takes note that no thread has served requests for a while. The messages of followers that
    /// are read next may be old, and so prove nothing.
    pub fn note_stall(&mut self, now: MonotonicMs) {
        self.awake_since = now.after(LEASE_CHECK);
    }

    fn note_standstill(&mut self, now: MonotonicMs) {
        if self.is_late(now) {
            self.note_stall(now);
        }
        self.check_at = now;
    }

    fn is_late(&self, now: MonotonicMs) -> bool {
        now.since(self.check_at) > BROKER_STANDSTILL
    }

    /// Whether the process was just paused. It must hear from controllers and followers again
    /// before it can judge their silence.
    pub fn is_waking(&self, now: MonotonicMs) -> bool {
        now < self.awake_since.after(LEASE_CHECK)
    }

    /// There is no other broker that could lead: the lease has no end.
    pub fn suspend(&mut self) {
        self.ends_at = MonotonicMs(u64::MAX);
    }

    /// There are other brokers again.
    pub fn resume(&mut self, now: MonotonicMs) {
        self.ends_at = now.after(LEADER_LEASE);
        (self.safe_until, self.check_at) = (self.ends_at, now);
    }

    /// The last moment of the lease.
    pub fn ends_at(&self) -> MonotonicMs {
        self.ends_at
    }

    /// When this broker begins to send its producers to a successor. After late heartbeats, that is
    /// later than the end of the lease, because the controller then waits longer too. Meanwhile the
    /// broker acknowledges only what its followers have, so no promise depends on this time.
    pub fn gives_up_at(&self) -> MonotonicMs {
        self.ends_at.after(self.patience.extra_time(self.ends_at))
    }

    /// Whether no other broker leads what this one leads.
    pub fn holds(&self, now: MonotonicMs) -> bool {
        now <= self.ends_at
    }

    /// Since when every in-sync follower of a partition has to have fetched for this broker to
    /// serve clients. `None` while the lease is valid: then the followers do not matter.
    pub fn followed_since(&self, now: MonotonicMs) -> Option<MonotonicMs> {
        if self.holds(now) {
            return None;
        }
        let awake_since = if self.is_late(now) { now.after(LEASE_CHECK) } else { self.awake_since };
        let lease = FOLLOWER_LEASE.as_millis() as u64;
        Some(awake_since.max(MonotonicMs(now.0.saturating_sub(lease))))
    }
}
