//! One partition's leader with its log, its store, and the part of the controller that commits.

use std::future::ready;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use futures_util::FutureExt;
use gofka_core::config::{TopicConfig, TopicTiering};
use gofka_core::ids::{LeaderEpoch, NodeId, Offset, PartitionIndex, TopicId, TopicPartition, Uuid};
use gofka_core::record::{Batch, BatchBuilder, Compression, NewRecord, TimestampType};
use gofka_core::tiered::{StoredKind, StoredLog};
use gofka_core::time::TimestampMs;
use gofka_storage::{DirOptions, Log, LogDirs};
use gofka_tiered::plan::{Backups, Situation, Step};
use gofka_tiered::store::{Fault, MemoryStore, Request};
use gofka_tiered::upload::{Runtime, UploadError, Uploader};
use gofka_tiered::{Bucket, RemoteLog};
use tempfile::TempDir;

pub(crate) const CLUSTER: &str = "cluster";
pub(crate) const START_TIME: TimestampMs = TimestampMs(1_700_000_000_000);
const TOPIC: TopicId = TopicId(Uuid::from_u128(7));

/// The result of a future that waits for nothing but the store in memory.
pub(crate) fn done<T>(future: impl Future<Output = T>) -> T {
    future.now_or_never().expect("the store responds at once")
}

/// `store`, in which every request of one kind has `fault`.
pub(crate) fn failing(store: &MemoryStore, (kind, fault): (Request, Fault)) -> MemoryStore {
    store.with_faults(move |request, _| {
        ready(if request == kind { fault } else { Fault::None }).boxed()
    })
}

/// The partition's objects in `store`, with an empty cache.
pub(crate) fn remote_log(store: &MemoryStore) -> RemoteLog {
    RemoteLog {
        bucket: Bucket::new(Arc::new(store.clone())),
        lineage: [CLUSTER.to_owned()].into(),
        partition: (TOPIC, PartitionIndex(0)),
    }
}

/// A tiered topic without retention.
pub(crate) fn tiered(segment_bytes: u32) -> TopicConfig {
    let tiering = Some(TopicTiering::default());
    TopicConfig { segment_bytes, retention_ms: None, tiering, ..TopicConfig::default() }
}

/// A batch of one record.
pub(crate) fn batch(key: &[u8], value: Option<&[u8]>, timestamp: TimestampMs) -> Batch {
    let mut batch = BatchBuilder::new(Offset::ZERO, Compression::None, TimestampType::CreateTime);
    batch.push(&NewRecord { timestamp, key: Some(key), value, headers: &[] });
    batch.build_batch()
}

/// A step that was carried out, and waits for its commit.
pub(crate) struct Commit {
    pub(crate) step: Step,
    pub(crate) log: StoredLog,
    epoch: LeaderEpoch,
    planned_at: Offset,
}

pub(crate) struct Leader {
    pub(crate) log: Arc<Log>,
    pub(crate) dirs: LogDirs,
    pub(crate) store: MemoryStore,
    /// What the metadata says, and its offset.
    pub(crate) stored: StoredLog,
    pub(crate) metadata_offset: Offset,
    pub(crate) epoch: LeaderEpoch,
    pub(crate) now: TimestampMs,
    pub(crate) has_backups: bool,
    object_bytes_max: u64,
    names: AtomicU64,
    _dir: TempDir,
}

struct Process<'a> {
    names: &'a AtomicU64,
    before_read: &'a (dyn Fn() + Sync),
}

impl Runtime for Process<'_> {
    fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> impl Future<Output = T> + Send {
        (self.before_read)();
        ready(work())
    }

    fn reserve(&self, _bytes: u64) -> impl Future<Output = impl Send> + Send {
        ready(())
    }

    fn random(&self) -> u64 {
        self.names.fetch_add(1, Ordering::Relaxed)
    }
}

impl Leader {
    /// A leader with an empty log, in a cluster that makes backups.
    pub(crate) fn new(config: TopicConfig, object_bytes_max: u64) -> Self {
        // Small segments need many syncs, which cost nothing in memory.
        let dir = tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir()).unwrap();
        let options = DirOptions {
            node_id: NodeId(0),
            cluster_id: None,
            max_open_files: 64,
            recovery_threads: 1,
            min_free_bytes: 0,
        };
        let dirs = LogDirs::open(&[dir.path().to_owned()], &options).unwrap();
        dirs.load(|_, _| gofka_storage::Claim::Deleted, START_TIME).unwrap();
        Self {
            log: dirs.create(&TopicPartition::new("orders", 0), TOPIC, Arc::new(config)).unwrap(),
            dirs,
            store: MemoryStore::default(),
            stored: StoredLog::default(),
            metadata_offset: Offset(1),
            epoch: LeaderEpoch(0),
            now: START_TIME,
            has_backups: true,
            object_bytes_max,
            names: AtomicU64::new(0),
            _dir: dir,
        }
    }

    /// Appends `batch` and returns its first offset.
    pub(crate) fn append(&self, batch: Batch) -> Offset {
        self.log.append_as_leader(&[batch], self.epoch, self.now).unwrap().first_offset
    }

    /// Plans the next step and carries it out in `store`; `None` if there is nothing to do.
    /// `before_read` runs before each read of the local log.
    pub(crate) fn upload(
        &self,
        store: &MemoryStore,
        before_read: &(dyn Fn() + Sync),
    ) -> Option<Result<Commit, UploadError>> {
        let (log, epoch, planned_at) = (&self.log, self.epoch, self.metadata_offset);
        let (object_bytes_max, now, end) = (self.object_bytes_max, self.now, log.log_end_offset());
        let situation = Situation {
            log,
            config: &log.config(),
            stored: &self.stored,
            high_watermark: end,
            backups: if self.has_backups {
                Backups::UpTo { due: end, stable: end }
            } else {
                Backups::Off
            },
            object_bytes_max,
            now,
        };
        let step = situation.next_step().unwrap()?;
        let (runtime, remote) = (&Process { names: &self.names, before_read }, &remote_log(store));
        let uploader = Uploader { runtime, remote, log, planned_at, epoch, object_bytes_max, now };
        let result = done(uploader.run(step.clone(), situation.base()));
        Some(result.map(|log| Commit { step, log, epoch, planned_at }))
    }

    /// Commits by the controller's rules; false if the epoch or the version is outdated.
    pub(crate) fn commit(&mut self, commit: Commit) -> bool {
        if commit.epoch != self.epoch || commit.planned_at < self.stored.version {
            return false;
        }
        self.metadata_offset = self.metadata_offset.plus(1);
        let log = StoredLog { version: self.metadata_offset, ..commit.log };
        let before = std::mem::replace(&mut self.stored, log);
        if before.kind == StoredKind::Tiered {
            self.stored.raise_start(before.start);
        }
        true
    }

    /// Takes and commits steps until none is left.
    pub(crate) fn upload_all(&mut self) {
        while let Some(commit) = self.upload(&self.store, &|| ()) {
            assert!(self.commit(commit.unwrap()));
        }
    }

    /// Begins the next leader epoch.
    pub(crate) fn elect(&mut self) {
        self.epoch = LeaderEpoch(self.epoch.0 + 1);
        self.metadata_offset = self.metadata_offset.plus(1);
    }
}
