//! This broker's leader lease, as its partitions read it.
//!
//! Written by `replication/leader_lease.rs`, read by requests on any thread. A request checks the
//! expiry itself, because the lease's task may not have run since the lease expired.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use gofka_core::leader_lease::LeaderLease;
use gofka_core::time::MonotonicMs;
use gofka_node::clock::Clock;
use parking_lot::Mutex;

/// The lease, and the clock that it is measured by.
#[derive(Debug)]
pub(super) struct BrokerLease {
    clock: Clock,
    /// The last moment of the lease, in [`MonotonicMs`].
    ends_at: AtomicU64,
    lease: Mutex<LeaderLease>,
    /// When it was last found to be over.
    lapsed_at: Mutex<Option<MonotonicMs>>,
}

impl BrokerLease {
    /// A lease without an end.
    pub(super) fn new(clock: Clock) -> Self {
        let mut lease = LeaderLease::new(clock.monotonic());
        lease.suspend();
        let ends_at = AtomicU64::new(lease.ends_at().0);
        Self { clock, ends_at, lease: Mutex::new(lease), lapsed_at: Mutex::default() }
    }

    /// Takes over the lease as it was checked last.
    pub(super) fn store(&self, lease: &LeaderLease) {
        *self.lease.lock() = *lease;
        self.ends_at.store(lease.ends_at().0, Ordering::Release);
    }

    /// Notes that a check has found the lease to be over.
    pub(super) fn note_lapse(&self) {
        *self.lapsed_at.lock() = Some(self.clock.monotonic());
    }

    /// Whether a check has found that within `time`.
    pub(super) fn lapsed_within(&self, time: Duration) -> bool {
        self.lapsed_at.lock().is_some_and(|at| self.clock.monotonic().since(at) <= time)
    }

    /// Whether the lease is over.
    pub(super) fn is_over(&self) -> bool {
        self.clock.monotonic().0 > self.ends_at.load(Ordering::Acquire)
    }

    /// The time since [`LeaderLease::gives_up_at`].
    pub(super) fn given_up_for(&self) -> Duration {
        if !self.is_over() {
            return Duration::ZERO;
        }
        self.clock.monotonic().since(self.lease.lock().gives_up_at())
    }

    /// See [`LeaderLease::followed_since`].
    pub(super) fn followed_since(&self) -> Option<MonotonicMs> {
        if !self.is_over() {
            return None;
        }
        self.lease.lock().followed_since(self.clock.monotonic())
    }
}
