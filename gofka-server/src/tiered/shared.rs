//! What the tasks of tiered storage share: the store, the settings, the memory for uploads, and the
//! state that they report.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use gofka_core::config::{Setting, broker_setting};
use gofka_core::error::ApiError;
use gofka_core::ids::{Offset, Uuid};
use gofka_core::time::MonotonicMs;
use gofka_raft::{Controller, MetadataImage, TieringChange};
use gofka_tiered::layout::PartitionId;
use gofka_tiered::upload::Runtime;
use gofka_tiered::{Bucket, Quota};
use parking_lot::Mutex;
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::status::{KeeperStatus, PartitionStatus, TieringStatus};
use crate::clock::Clock;
use crate::config::ServerConfig;
use crate::partition::{Partitions, RemoteStore, blocking};

const OBJECT_BYTES_MAX: u64 = 64 << 20;
/// The partitions that may use the store at the same time.
const UPLOADS_MAX: usize = 16;
/// The commits that may wait, and that one request to the controller may have.
pub(super) const COMMITS_MAX: usize = 256;
/// How often the reader frees idle blocks.
const EXPIRY_INTERVAL: Duration = Duration::from_secs(5);
const KIB: u64 = 1024;

/// What tiered storage is started with.
#[derive(Clone, Debug)]
pub struct TieringOptions {
    /// The settings of the process.
    pub config: Arc<ServerConfig>,
    /// The object store.
    pub store: RemoteStore,
    /// The metadata quorum.
    pub controller: Controller,
    /// The partitions of this broker.
    pub partitions: Partitions,
    /// The process's clocks.
    pub clock: Clock,
}

/// A change, and who waits for its result.
pub(super) type Commit = (TieringChange, oneshot::Sender<Result<(), ApiError>>);

/// The uploads of one partition that this broker leads.
#[derive(Debug)]
pub(super) struct Progress {
    pub(super) status: PartitionStatus,
    /// When the records before each offset were first found to be due, the oldest first.
    pub(super) due_since: VecDeque<(Offset, MonotonicMs)>,
    /// The records before this offset are due for their backup.
    pub(super) backup_up_to: Offset,
    /// The last stable offset when they became due.
    pub(super) backup_stable: Offset,
    /// Whether a task is working on the partition.
    pub(super) is_running: bool,
}

/// What the keeper has done. It is reset when another broker becomes the keeper.
#[derive(Debug, Default)]
pub(super) struct Keeping {
    /// The last image for which the `owner` object, and the backup if there is one, were written.
    pub(super) published: Option<Arc<MetadataImage>>,
    /// Whether that included a backup.
    pub(super) has_backup: bool,
    pub(super) changed_since: Option<MonotonicMs>,
    pub(super) status: KeeperStatus,
}

/// The result of the last look at the `owner` object.
#[derive(Debug, Default)]
pub(super) struct Ownership {
    pub(super) confirmed_at: Option<MonotonicMs>,
    pub(super) problem: Option<String>,
}

#[derive(Debug)]
pub(super) struct Shared {
    pub(super) options: TieringOptions,
    pub(super) progress: Mutex<HashMap<PartitionId, Progress>>,
    /// `None` unless this broker is the keeper.
    pub(super) keeping: Mutex<Option<Keeping>>,
    pub(super) ownership: Mutex<Ownership>,
    /// Held while the `owner` object is read or replaced.
    pub(super) owner_turn: tokio::sync::Mutex<()>,
    /// Held while the store is probed.
    pub(super) probe_turn: tokio::sync::Mutex<()>,
    pub(super) commits: mpsc::Sender<Commit>,
    pub(super) upload_slots: Semaphore,
    upload_kib: Semaphore,
    upload_kib_max: u64,
    upload_quota: Quota,
    fetch_wait_ms: AtomicU64,
    tasks: TaskTracker,
    stop: CancellationToken,
}

impl Shared {
    pub(super) fn new(options: TieringOptions) -> (Arc<Self>, mpsc::Receiver<Commit>) {
        let memory = options.config.integer(broker_setting::REMOTE_STORAGE_MEMORY_BYTES) as u64;
        let (upload_kib_max, clock) = ((memory / 2 / KIB).min(u32::MAX.into()), options.clock);
        let (commits, receiver) = mpsc::channel(COMMITS_MAX);
        let shared = Self {
            options,
            progress: Mutex::default(),
            keeping: Mutex::default(),
            ownership: Mutex::default(),
            owner_turn: tokio::sync::Mutex::default(),
            probe_turn: tokio::sync::Mutex::default(),
            commits,
            upload_slots: Semaphore::new(UPLOADS_MAX),
            upload_kib: Semaphore::new(upload_kib_max as usize),
            upload_kib_max,
            upload_quota: Quota::new(Arc::new(move || clock.monotonic())),
            fetch_wait_ms: AtomicU64::new(0),
            tasks: TaskTracker::new(),
            stop: CancellationToken::new(),
        };
        shared.apply_settings();
        (Arc::new(shared), receiver)
    }

    /// Runs `task` until it ends or the broker stops.
    pub(super) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        self.tasks.spawn(self.stop.clone().run_until_cancelled_owned(task));
    }

    pub(super) async fn stop(&self) {
        self.stop.cancel();
        self.tasks.close();
        tokio::join!(self.tasks.wait(), self.options.store.reader.stop());
    }

    pub(super) fn bucket(&self) -> &Bucket {
        &self.options.store.bucket
    }

    /// Two objects fit into the memory for uploads.
    pub(super) fn object_bytes_max(&self) -> u64 {
        OBJECT_BYTES_MAX.min(self.upload_kib_max / 2 * KIB)
    }

    /// A number of milliseconds as it is set now.
    pub(super) fn millis(&self, setting: Setting<i64>) -> Duration {
        Duration::from_millis(self.options.partitions.number_now(setting).unwrap_or(0))
    }

    /// `remote.backup.interval.ms`; `None` if backups are off.
    pub(super) fn backup_interval(&self) -> Option<Duration> {
        Some(self.millis(broker_setting::REMOTE_BACKUP_INTERVAL_MS)).filter(|it| !it.is_zero())
    }

    /// Waits for `remote.log.manager.task.interval.ms`, or for the backup interval divided by
    /// `backup_parts` if that is shorter. A change of the settings applies at once.
    pub(super) async fn pause(&self, since: MonotonicMs, backup_parts: u32) {
        let mut images = self.options.partitions.applied();
        loop {
            let interval = self.millis(broker_setting::REMOTE_LOG_MANAGER_TASK_INTERVAL_MS);
            let interval =
                self.backup_interval().map_or(interval, |it| interval.min(it / backup_parts));
            let rest = interval.saturating_sub(self.options.clock.monotonic().since(since));
            let rest = rest.max(Duration::from_millis(1));
            if !matches!(tokio::time::timeout(rest, images.changed()).await, Ok(Ok(()))) {
                return;
            }
            if self.options.clock.monotonic().since(since) >= interval {
                return;
            }
        }
    }

    pub(super) fn fetch_wait(&self) -> Duration {
        Duration::from_millis(self.fetch_wait_ms.load(Relaxed))
    }

    /// Keeps the quotas and the fetch timeout up to date, and the reader's memory free.
    pub(super) async fn follow_settings(self: Arc<Self>) {
        let mut images = self.options.partitions.applied();
        while !matches!(tokio::time::timeout(EXPIRY_INTERVAL, images.changed()).await, Ok(Err(_))) {
            self.apply_settings();
            self.options.store.reader.expire();
        }
    }

    fn apply_settings(&self) {
        let number = |setting| self.options.partitions.number_now(setting).unwrap_or(u64::MAX);
        self.upload_quota.set(number(broker_setting::REMOTE_LOG_MANAGER_COPY_MAX_BYTES_PER_SECOND));
        let fetch_quota = self.options.store.reader.quota();
        fetch_quota.set(number(broker_setting::REMOTE_LOG_MANAGER_FETCH_MAX_BYTES_PER_SECOND));
        self.fetch_wait_ms.store(number(broker_setting::REMOTE_FETCH_MAX_WAIT_MS), Relaxed);
    }

    pub(super) fn status(&self) -> TieringStatus {
        let now = self.options.clock.monotonic();
        let of_partition = |progress: &Progress| PartitionStatus {
            lag: progress.due_since.front().map_or(Duration::ZERO, |(_, since)| now.since(*since)),
            ..progress.status.clone()
        };
        let of_keeper = |keeping: &Keeping| KeeperStatus {
            lag: keeping.changed_since.map_or(Duration::ZERO, |since| now.since(since)),
            ..keeping.status.clone()
        };
        let mut partitions: Vec<_> = self.progress.lock().values().map(of_partition).collect();
        partitions.sort_unstable_by(|one, other| one.name.cmp(&other.name));
        let keeper = self.keeping.lock().as_ref().map(of_keeper);
        let upload_kib = self.upload_kib_max - self.upload_kib.available_permits() as u64;
        TieringStatus {
            url: self.options.config.text(broker_setting::REMOTE_STORAGE_URL).trim().to_owned(),
            backup_interval: self.backup_interval(),
            partitions,
            keeper,
            ownership_problem: self.ownership.lock().problem.clone(),
            memory_bytes: upload_kib * KIB + self.options.store.reader.memory_bytes() as u64,
        }
    }
}

impl Runtime for Shared {
    async fn blocking<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> T {
        blocking(work).await
    }

    async fn reserve(&self, bytes: u64) -> impl Send {
        self.upload_quota.pass(bytes).await;
        self.upload_kib.acquire_many(bytes.div_ceil(KIB).min(self.upload_kib_max) as u32).await
    }

    fn random(&self) -> u64 {
        let (high, low) = Uuid::new_v4().as_u64_pair();
        high ^ low.rotate_left(32)
    }
}
