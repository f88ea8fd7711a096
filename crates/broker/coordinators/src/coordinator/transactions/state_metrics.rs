//! Counts the transactions coordinated here by state, and the partitions led here that have a late
//! transaction. They are counted at each scrape, so the metrics add no work to appends.

use std::collections::BTreeMap;
use std::time::Duration;

use gofka_core::time::TimestampMs;
use gofka_core::txn::State;
use gofka_node::metrics::TransactionMetrics;

use super::{TransactionCoordinator, TransactionReporter};

/// What a coordinator may need beyond `transaction.max.timeout.ms` to end a transaction (KIP-664).
pub(super) const GRACE: Duration = Duration::from_secs(300);

impl TransactionCoordinator {
    /// Transactions by state, and partitions where one is late.
    pub fn state_metrics(&self) -> TransactionMetrics {
        let mut by_state = BTreeMap::from(State::ALL.map(|state| (state.name(), 0)));
        for state in self.look(|shard| shard.states().collect()) {
            *by_state.entry(state.name()).or_default() += 1;
        }
        let TransactionReporter { options, late_after, .. } = self.reporter();
        let heard_before = options.clock.now().wall.0 - late_after.as_millis() as i64;
        let map = options.partitions.snapshot();
        let late = map.here().filter(|partition| {
            partition.leads() && partition.log().has_late_transaction(TimestampMs(heard_before))
        });
        TransactionMetrics { by_state, late_partitions: late.count() as u64 }
    }
}
