//! The partitions whose leaders need a periodic check: a follower lags, or the ISR is about to
//! change.
//!
//! Each partition adds itself at most once, and housekeeping drains the list, so idle partitions
//! cost nothing.

use std::sync::{Arc, Weak};

use parking_lot::Mutex;

/// The list, which all partitions share. One that is deleted meanwhile is not kept.
#[derive(Debug)]
pub(super) struct Unsettled<P>(Mutex<Vec<Weak<P>>>);

impl<P> Unsettled<P> {
    pub(super) fn new() -> Self {
        Self(Mutex::default())
    }

    pub(super) fn add(&self, partition: &Arc<P>) {
        self.0.lock().push(Arc::downgrade(partition));
    }

    /// Those that were added since the last call.
    pub(super) fn take(&self) -> impl Iterator<Item = Arc<P>> + use<P> {
        std::mem::take(&mut *self.0.lock()).into_iter().filter_map(|partition| partition.upgrade())
    }
}
