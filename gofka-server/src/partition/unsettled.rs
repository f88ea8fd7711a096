//! The partitions whose leaders want to be told the time: a follower lacks something, or the
//! in-sync replicas are about to change.
//!
//! Filled by partitions, each of which is here once at most, and emptied by housekeeping, so that
//! quiet partitions cost nothing.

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
