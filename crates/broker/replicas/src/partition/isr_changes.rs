//! The ISR changes that leaders on this broker have yet to request from the controller.
//!
//! Each partition queues one change at a time, and `replication/` sends them.

use std::sync::{Arc, Weak};

use gofka_core::replica::IsrChange;
use parking_lot::Mutex;
use tokio::sync::Notify;

/// A partition, and what its leader wants.
pub type Wanted<P> = (Arc<P>, IsrChange);

/// The list of these changes, which all partitions share. It keeps partitions and asks nothing of
/// them, so that it need not know what they are.
#[derive(Debug)]
pub struct IsrChanges<P> {
    /// One that is deleted meanwhile is not kept.
    wanted: Mutex<Vec<(Weak<P>, IsrChange)>>,
    more: Notify,
}

impl<P> IsrChanges<P> {
    /// None yet.
    pub(super) fn new() -> Self {
        Self { wanted: Mutex::new(Vec::new()), more: Notify::new() }
    }

    pub(super) fn submit(&self, partition: &Arc<P>, change: IsrChange) {
        self.wanted.lock().push((Arc::downgrade(partition), change));
        self.more.notify_one();
    }

    /// All that are wanted; waits until there is one. Each has to be answered, with
    /// `Partition::isr_altered`.
    pub async fn next(&self) -> Vec<Wanted<P>> {
        loop {
            let taken = std::mem::take(&mut *self.wanted.lock());
            let here = |(partition, change): (Weak<P>, _)| Some((partition.upgrade()?, change));
            let wanted: Vec<Wanted<P>> = taken.into_iter().filter_map(here).collect();
            if !wanted.is_empty() {
                return wanted;
            }
            self.more.notified().await;
        }
    }
}
