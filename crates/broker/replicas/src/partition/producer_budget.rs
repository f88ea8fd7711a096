//! What all partitions share to limit the state of their producers. See `producer_memory.rs`.

use std::sync::Arc;
use std::sync::atomic::AtomicI64;

use gofka_node::state_budget::StateBudget;

#[derive(Debug)]
pub(super) struct ProducerBudget {
    pub(super) bytes: Arc<StateBudget>,
    /// When a producer was last refused, by the wall clock.
    pub(super) refused_at_ms: AtomicI64,
}

impl ProducerBudget {
    pub(super) fn new(limit: usize) -> Self {
        Self { bytes: StateBudget::new(limit), refused_at_ms: AtomicI64::new(0) }
    }
}
