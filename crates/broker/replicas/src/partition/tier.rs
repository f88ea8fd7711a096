//! What a partition keeps in memory about its objects in the store. `remote.rs` uses it.

use std::fmt;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64};

use arc_swap::ArcSwapOption;
use gofka_core::error::ErrorCode;
use gofka_core::ids::{LeaderEpoch, Offset};
use gofka_core::replica::LeaderAndIsr;
use gofka_core::tiered::StoredLog;
use gofka_core::time::MonotonicMs;
use gofka_tiered::{Batches, Bucket, Reader, RemoteLog, RemoteRead, RemoteRequest, Wake};
use parking_lot::Mutex;

/// This broker's access to the object store.
#[derive(Clone, Debug)]
pub struct RemoteStore {
    /// The store.
    pub bucket: Bucket,
    /// Serves clients' reads.
    pub reader: Reader,
}

/// What the metadata says of a partition's objects, and what this broker needs to read them.
#[derive(Debug)]
pub(super) struct Stored<'a> {
    pub(super) log: Option<&'a Arc<StoredLog>>,
    /// `None` in tests without a store.
    pub(super) store: Option<&'a RemoteStore>,
    pub(super) lineage: &'a Arc<[String]>,
    /// `follower.fetch.last.tiered.offset.enable`
    pub(super) followers_skip_uploaded: bool,
}

/// A partition's state of tiered storage.
#[derive(Debug, Default)]
pub(super) struct Tier {
    /// Whether `remote` is set. Every read asks, and most partitions are not tiered.
    pub(super) is_set: AtomicBool,
    pub(super) remote: ArcSwapOption<Remote>,
    /// Counts the downloads that have ended and that a reader has waited for.
    pub(super) arrivals: AtomicU64,
    /// Whether this broker was elected, but could not prepare its log.
    pub(super) cannot_lead: AtomicBool,
    /// The leader epoch of the last check of the objects, and the first offset on the disk whose
    /// object was damaged.
    pub(super) checked: Mutex<Option<(LeaderEpoch, Offset)>>,
    pub(super) lost_log: Mutex<LostLog>,
}

/// The state of `lost_log.rs`.
#[derive(Debug, Default)]
pub(super) struct LostLog {
    /// Whether the partition is known to be older than its log.
    pub(super) was_missing: bool,
    /// Whether the log has been compared with the latest backup since the broker started.
    pub(super) is_checked: bool,
    /// The replica's epoch and members while it waits for its tail.
    pub(super) waiting: Option<Box<LeaderAndIsr>>,
    pub(super) since: Option<MonotonicMs>,
}

/// The objects of a tiered partition, as of one image of the metadata.
pub(super) struct Remote {
    pub(super) stored: Arc<StoredLog>,
    pub(super) access: Option<(Reader, RemoteLog)>,
    pub(super) wake: Wake,
    pub(super) followers_skip_uploaded: bool,
}

impl fmt::Debug for Remote {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.stored.fmt(f)
    }
}

impl Remote {
    /// The log start offset, if the local log starts at `local_start`.
    pub(super) fn start(&self, local_start: Offset) -> Offset {
        if self.stored.has_records() {
            self.stored.start
        } else {
            self.stored.start.max(local_start)
        }
    }

    /// Reads batches that end within `offsets`; `None` while they are being downloaded.
    pub(super) fn read(
        &self,
        offsets: Range<Offset>,
        max_bytes: usize,
        at_least_one_batch: bool,
    ) -> Result<Option<Batches>, ErrorCode> {
        // Kafka reports every failure of the store with this code.
        let (reader, remote) = self.access.as_ref().ok_or(ErrorCode::UnknownServerError)?;
        let (stored, wake) = (&self.stored, &self.wake);
        let request =
            RemoteRequest { remote, stored, offsets, max_bytes, at_least_one_batch, wake };
        match reader.read(&request) {
            RemoteRead::Ready(batches) => Ok(Some(batches)),
            RemoteRead::Pending => Ok(None),
            RemoteRead::Failed => Err(ErrorCode::UnknownServerError),
        }
    }
}
