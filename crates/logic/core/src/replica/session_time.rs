//! When the last fetch of a follower's session arrived, for all partitions that are parked in it.
//!
//! Advanced by the Fetch handler and read by the leaders of these partitions, so that the cost of a
//! fetch does not depend on their number (ADR 18).

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::time::MonotonicMs;

/// Clones share the time, and only they are equal.
#[derive(Clone, Debug, Default)]
pub struct SessionTime(Arc<AtomicU64>);

impl SessionTime {
    /// Notes a fetch that asks for every parked partition what it has asked for before.
    pub fn fetched(&self, at: MonotonicMs) {
        self.0.fetch_max(at.0, Ordering::AcqRel);
    }

    pub(super) fn last(&self) -> MonotonicMs {
        MonotonicMs(self.0.load(Ordering::Acquire))
    }
}

impl PartialEq for SessionTime {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}
