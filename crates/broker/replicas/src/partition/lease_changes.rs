//! Tells the partitions about the broker's lease. Called by the lease's task and by the watchdog.

use std::time::Duration;

use gofka_core::leader_lease::LeaderLease;

use super::partitions::Partitions;

impl Partitions {
    /// Takes over a lease that is renewed.
    pub fn renew_lease(&self, lease: &LeaderLease) {
        self.broker_lease().store(lease);
    }

    /// The same where the lease may be over, or holds again: each partition finds out whether
    /// clients are served without it. While the process has just stood still, requests that wait go
    /// on waiting: the metadata and the followers may be there at once.
    pub fn change_lease(&self, lease: &LeaderLease) {
        self.renew_lease(lease);
        let now = self.now().monotonic;
        if !lease.holds(now) && lease.is_waking(now) {
            return;
        }
        if !lease.holds(now) {
            self.broker_lease().note_lapse();
            self.unavailable_replicas().wake();
        }

        let followed_since =
            if now > lease.gives_up_at() { lease.followed_since(now) } else { None };
        // A partition's lock may be held while its log waits for the disk.
        gofka_raft::long_work::blocking(|| {
            self.snapshot().here().for_each(|partition| partition.tell_lease(followed_since));
        });
    }

    /// Tells the partitions about an expired lease in place of the lease's own task, whose thread
    /// may be waiting for the metadata disk. Blocks.
    pub fn enforce_lease(&self) {
        let lease = self.broker_lease();
        for partition in self.snapshot().here() {
            partition.tell_lease(lease.followed_since());
            // The lease's task may have returned just now, and will not come here again.
            if !lease.is_over() {
                partition.tell_lease(None);
            }
        }
    }

    /// The time since this broker has stopped waiting for its lease to return; zero until then.
    pub fn lease_given_up_for(&self) -> Duration {
        self.broker_lease().given_up_for()
    }

    /// Whether the lease has been over at some moment of the last `time`.
    pub fn lease_lapsed_within(&self, time: Duration) -> bool {
        self.broker_lease().lapsed_within(time)
    }

    /// Whether the lease of this broker is over: other brokers may lead its partitions by now, and
    /// it has not heard of them. True also where its process stood still.
    pub fn may_be_replaced(&self) -> bool {
        self.broker_lease().is_over()
    }
}
