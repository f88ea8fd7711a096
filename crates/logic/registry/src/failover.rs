//! Keeps the responses of a replaced leader of `_schemas` correct until its lease ends.
//!
//! The controller replaces a leader at once if its address refuses connections. Behind a firewall,
//! that leader still runs, and would deny a schema that its successor has registered.

use std::time::Duration;

use gofka_core::ids::LeaderEpoch;
use gofka_core::leader_lease::times::BROKER_LEASE;

use crate::shard::Commit;

impl Commit {
    /// Whether this is a change that must wait, because an earlier leader may still serve lookups.
    /// This broker has led the partition in `epoch` for at least `led_for`.
    pub fn is_too_early(&self, is_replicated: bool, epoch: LeaderEpoch, led_for: Duration) -> bool {
        let may_have_predecessor = is_replicated && epoch > LeaderEpoch(0);
        !self.records.is_empty() && may_have_predecessor && led_for < BROKER_LEASE
    }
}

#[cfg(test)]
mod tests {
    use gofka_core::leader_lease::times::LEADER_LEASE;

    use super::*;
    use crate::names;
    use crate::store::Store;

    #[test]
    fn only_the_changes_of_a_successor_wait() {
        let record = Store::default().highest_id_record(names::context_of("orders"));
        let change = Commit { based_on: None, records: vec![record] };
        let (first, later) = (LeaderEpoch(0), LeaderEpoch(1));
        assert!(change.is_too_early(true, later, LEADER_LEASE));
        assert!(!change.is_too_early(true, later, BROKER_LEASE));
        assert!(!change.is_too_early(true, first, Duration::ZERO));
        assert!(!change.is_too_early(false, later, Duration::ZERO));
        assert!(!Commit::default().is_too_early(true, later, Duration::ZERO));
    }
}
