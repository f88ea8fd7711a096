//! Limits the memory of state that clients create and that outlives their connections (ADR 46).
//!
//! Each partition or coordinator shard reports an estimate of its size. State that is loaded or
//! replicated is never refused, so the total can exceed the limit.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// Existing groups and producers may grow up to this percentage of the limit.
pub const GROWTH_PERCENT_MAX: usize = 125;

/// The limit and the total of one kind of state.
#[derive(Debug)]
pub struct StateBudget {
    limit: usize,
    used: AtomicUsize,
}

impl StateBudget {
    pub fn new(limit: usize) -> Arc<Self> {
        Arc::new(Self { limit, used: AtomicUsize::new(0) })
    }

    /// Whether the state has reached this percentage of its limit.
    pub fn has_reached(&self, percent: usize) -> bool {
        self.used.load(Relaxed) >= (self.limit / 100).saturating_mul(percent)
    }

    /// A share of zero bytes.
    pub fn share(self: &Arc<Self>) -> StateShare {
        StateShare { budget: self.clone(), bytes: AtomicUsize::new(0) }
    }
}

/// The part of the total that belongs to one owner, until it is dropped.
#[derive(Debug)]
pub struct StateShare {
    budget: Arc<StateBudget>,
    bytes: AtomicUsize,
}

impl StateShare {
    pub fn set(&self, bytes: usize) {
        if self.bytes.load(Relaxed) != bytes {
            let before = self.bytes.swap(bytes, Relaxed);
            self.budget.used.fetch_add(bytes.wrapping_sub(before), Relaxed);
        }
    }
}

impl Drop for StateShare {
    fn drop(&mut self) {
        self.set(0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_total_follows_the_shares() {
        let budget = StateBudget::new(1_000);
        let [first, second] = [budget.share(), budget.share()];

        first.set(600);
        second.set(400);
        assert!(budget.has_reached(100) && !budget.has_reached(101));

        second.set(100);
        drop(first);
        assert!(budget.has_reached(10) && !budget.has_reached(11));
    }
}
