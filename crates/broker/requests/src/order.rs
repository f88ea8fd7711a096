//! Orders the requests of one connection, so that each request sees the changes of earlier ones.
//!
//! Each row of the API table declares which states its requests change until the response is ready,
//! and in which states they must see earlier changes. `net::reader` starts a request once no
//! earlier request in flight changes a state that it sees (ADR 3). Changes that are complete at the
//! end of stage one need no declaration, because the next request starts after that.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use gofka_core::ids::{LeaderEpoch, Offset};
use gofka_replicas::partition::Partition;
use parking_lot::Mutex;

/// A set of the states that requests change or see.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct States(u8);

impl States {
    /// Nothing.
    pub const NONE: Self = Self(0);
    /// Which records can be read.
    pub const RECORDS: Self = Self(1);
    /// Which transactions are open, and for which producers.
    pub const TRANSACTIONS: Self = Self(2);
    /// Which nodes are leaders, replicas and voters.
    pub const ROLES: Self = Self(4);
    /// In which generation a group is, and whether it has its assignment.
    pub const GENERATIONS: Self = Self(8);

    /// The union of both sets.
    #[must_use]
    pub const fn and(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    /// Whether the sets intersect.
    pub const fn meets(self, other: Self) -> bool {
        self.0 & other.0 != 0
    }
}

/// The most partitions that [`UnacknowledgedWrites`] tracks.
const UNANSWERED_MAX: usize = 128;
/// The longest wait for such records to be synced; a hung disk must not block the connection.
const SETTLE_LIMIT: Duration = Duration::from_secs(1);

/// Records that a connection has produced with `acks=0` and that are not readable yet. No queued
/// response waits for them.
#[derive(Debug, Default)]
pub struct UnacknowledgedWrites {
    /// Whether there are any such records: a fast check for connections that never produce.
    any: AtomicBool,
    written: Mutex<Vec<Written>>,
}

#[derive(Debug)]
struct Written {
    partition: Weak<Partition>,
    up_to: Offset,
    epoch: LeaderEpoch,
}

impl Written {
    fn is_over(&self) -> bool {
        let partition = self.partition.upgrade();
        partition.is_none_or(|it| it.is_committed(self.up_to, self.epoch) != Ok(false))
    }
}

impl UnacknowledgedWrites {
    /// Remembers that `partition` has records of this connection before `up_to`.
    pub fn note(&self, partition: &Arc<Partition>, up_to: Offset, epoch: LeaderEpoch) {
        self.any.store(true, Ordering::Relaxed);
        let mut all = self.written.lock();
        let partition = Arc::downgrade(partition);
        let known = all.iter_mut().find(|written| written.partition.ptr_eq(&partition));
        if let Some(written) = known {
            (written.up_to, written.epoch) = (up_to, epoch);
            return;
        }
        if all.len() >= UNANSWERED_MAX {
            all.retain(|written| !written.is_over());
        }
        if all.len() < UNANSWERED_MAX {
            all.push(Written { partition, up_to, epoch });
        }
    }

    /// Whether there may be such records.
    pub fn is_some(&self) -> bool {
        self.any.load(Ordering::Relaxed)
    }

    /// Waits until all the records are readable or never will be, or until the time limit.
    pub async fn settle(&self) {
        self.any.store(false, Ordering::Relaxed);
        let all = std::mem::take(&mut *self.written.lock());
        let each = async {
            for Written { partition, up_to, epoch } in all {
                if let Some(partition) = partition.upgrade() {
                    // The next request will find any failure itself.
                    let _ = partition.committed(up_to, epoch).await;
                }
            }
        };
        let _ = tokio::time::timeout(SETTLE_LIMIT, each).await;
    }
}
