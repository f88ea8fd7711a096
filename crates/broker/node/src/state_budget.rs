//! Limits the memory of state that clients create and that outlives their connections (ADR 46).
//!
//! Each partition or coordinator shard reports an estimate of its size. State that is loaded or
//! replicated is never refused, so the total can exceed the limit.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// Existing groups and producers may grow up to this percentage of the limit.
pub const GROWTH_PERCENT_MAX: usize = 125;
/// Higher still, so that groups alone never stop a transactional producer.
const TRANSACTION_PERCENT_MAX: usize = 150;
/// The room that a transaction leaves free for each of its partitions.
const ROOM_PER_PARTITION_BYTES: usize = 10 << 10;

/// The limit and the total of one kind of state.
#[derive(Debug)]
pub struct StateBudget {
    limit: usize,
    used: AtomicUsize,
    /// What the state that is being loaded may take.
    loading: AtomicUsize,
}

impl StateBudget {
    pub fn new(limit: usize) -> Arc<Self> {
        Arc::new(Self { limit, used: AtomicUsize::new(0), loading: AtomicUsize::new(0) })
    }

    /// Whether the state has reached this percentage of its limit.
    pub fn has_reached(&self, percent: usize) -> bool {
        self.used.load(Relaxed) >= self.limit.saturating_mul(percent) / 100
    }

    /// Whether an open transaction may grow to this many partitions. Above the limit, it must
    /// leave room in proportion, so wide transactions stop growing before narrow ones.
    pub fn has_room_for_transaction(&self, partitions: usize) -> bool {
        let limit = self.limit.saturating_mul(TRANSACTION_PERCENT_MAX) / 100;
        let room = limit.saturating_sub(self.used.load(Relaxed));

        !self.may_be_full() || room > partitions.saturating_mul(ROOM_PER_PARTITION_BYTES)
    }

    /// Whether the state may have reached its limit once all of it is loaded.
    pub fn may_be_full(&self) -> bool {
        self.used.load(Relaxed).saturating_add(self.loading.load(Relaxed)) >= self.limit
    }

    /// Expects up to `bytes` of state, until the result is dropped.
    pub fn expect(self: &Arc<Self>, bytes: usize) -> ExpectedState {
        self.loading.fetch_add(bytes, Relaxed);
        ExpectedState { budget: self.clone(), bytes }
    }

    /// A share of zero bytes.
    pub fn share(self: &Arc<Self>) -> StateShare {
        StateShare { budget: self.clone(), bytes: AtomicUsize::new(0) }
    }
}

/// State that is being loaded.
#[derive(Debug)]
pub struct ExpectedState {
    budget: Arc<StateBudget>,
    bytes: usize,
}

impl Drop for ExpectedState {
    fn drop(&mut self) {
        self.budget.loading.fetch_sub(self.bytes, Relaxed);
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
    fn state_that_is_being_loaded_may_fill_the_budget() {
        let budget = StateBudget::new(1_000);
        let share = budget.share();
        share.set(400);

        let expected = budget.expect(600);
        assert!(budget.may_be_full() && !budget.has_reached(41));

        drop(expected);
        assert!(!budget.may_be_full());
    }

    #[test]
    fn wide_transactions_leave_room_for_narrow_ones() {
        let budget = StateBudget::new(16 << 20);
        let share = budget.share();

        let mut used = 0;
        while budget.has_room_for_transaction(100) {
            used += 100 * 80;
            share.set(used);
        }

        assert!(budget.has_reached(GROWTH_PERCENT_MAX) && !budget.has_reached(150));
        assert!(budget.has_room_for_transaction(90));
    }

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
