//! Reports of the replicas on this broker that need a failover.
//!
//! Written by partitions, housekeeping and `apply_metadata`; read by `unavailable_replicas`.

use std::collections::{HashMap, HashSet};
use std::mem;
use std::sync::Arc;
use std::time::Duration;

use gofka_core::ids::{PartitionIndex, TopicId};
use gofka_node::clock::timer_now;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;

/// The time between two reports to the controller that the same partition has no room.
const REPORT_PAUSE: Duration = Duration::from_secs(1);

/// A partition, by its ids.
type Key = (TopicId, PartitionIndex);

/// Reports for the controller. Cheap to clone; clones share the reports.
#[derive(Clone, Debug, Default)]
pub(super) struct UnavailableReplicas(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    /// There is a new report.
    reported: Notify,
    /// The partitions without room, each with the time of the report and whether the report was
    /// read.
    without_room: Mutex<HashMap<Key, (Instant, bool)>>,
    /// The damaged leaders whose records another in-sync replica has.
    damaged: Mutex<HashSet<Key>>,
}

impl UnavailableReplicas {
    /// Reports what is looked up elsewhere: a log directory has failed, or the lease has run out.
    pub(super) fn wake(&self) {
        self.0.reported.notify_one();
    }

    /// Reports that records of `partition` were not appended, because the disk is full.
    pub(super) fn no_room(&self, partition: Key) {
        let now = timer_now();
        let mut without_room = self.0.without_room.lock();
        without_room.retain(|_, (since, _)| now < *since + REPORT_PAUSE);
        without_room.entry(partition).or_insert_with(|| {
            self.0.reported.notify_one();
            (now, false)
        });
    }

    /// The partitions without room that `concerned` picks. Each report is read once.
    pub(super) fn take_without_room(&self, concerned: impl Fn(&Key) -> bool) -> Vec<Key> {
        let mut without_room = self.0.without_room.lock();
        let is_new = |(partition, (_, is_read)): (&Key, &mut (Instant, bool))| {
            (concerned(partition) && !mem::replace(is_read, true)).then_some(*partition)
        };
        without_room.iter_mut().filter_map(is_new).collect()
    }

    pub(super) fn damaged(&self, partition: Key) {
        self.0.damaged.lock().insert(partition);
        self.wake();
    }

    pub(super) fn take_damaged(&self) -> Vec<Key> {
        self.0.damaged.lock().drain().collect()
    }

    /// Returns when there is a new report.
    pub(super) async fn reported(&self) {
        self.0.reported.notified().await;
    }
}
