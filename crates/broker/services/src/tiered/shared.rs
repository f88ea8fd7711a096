//! What the tasks of tiered storage share: the store, the settings, the memory for uploads, and the
//! state that they report.

use std::collections::{BTreeMap, HashMap};
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, UNIX_EPOCH};

use gofka_config::ServerConfig;
use gofka_coordinators::coordinator::{GroupCoordinator, ShareCoordinator, TransactionCoordinator};
use gofka_core::config::{ConfigLayers, Setting, broker_setting};
use gofka_core::error::ApiError;
use gofka_core::ids::{TopicId, TopicName, Uuid};
use gofka_core::time::MonotonicMs;
use gofka_node::clock::Clock;
use gofka_node::tasks::{Tasks, blocking};
use gofka_raft::decisions::Environment;
use gofka_raft::{Controller, TieringChange};
use gofka_replicas::partition::{Partitions, RemoteStore};
use gofka_replicas::replication::Links;
use gofka_tiered::layout::PartitionId;
use gofka_tiered::upload::Runtime;
use gofka_tiered::{Bucket, Quota, StoreError};
use gofka_wire::topic_restore::FillReport;
use parking_lot::Mutex;
use sha2::{Digest, Sha256};
use tokio::sync::{Semaphore, mpsc, oneshot, watch};
use tokio_util::sync::CancellationToken;

use super::connection::Connection;
use super::deletion_gate::DeletionGate;
use super::erasure::Erasure;
use super::state::{Jobs, Keeping, Latest, OpenCut, Ownership, Progress, Scrubbed};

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
    /// The client behind `store`.
    pub connection: Arc<Connection>,
    /// The metadata quorum.
    pub controller: Controller,
    /// The partitions of this broker.
    pub partitions: Partitions,
    /// Holds commits while a backup is cut.
    pub transactions: TransactionCoordinator,
    /// Gets the offsets of a restored topic.
    pub groups: GroupCoordinator,
    /// Gets the state of its queues.
    pub shares: ShareCoordinator,
    /// The way to other brokers.
    pub links: Arc<dyn Links>,
    /// The process's clocks.
    pub clock: Clock,
}

/// Topics that are about to be deleted, and who waits for their backup.
pub(super) type LastBackup = (Vec<TopicId>, oneshot::Sender<Result<(), String>>);
pub(super) const LAST_BACKUPS_MAX: usize = 256;

/// A change, and who waits for its result.
pub(super) type Commit = (TieringChange, oneshot::Sender<Result<(), ApiError>>);

#[derive(Debug)]
pub(super) struct Shared {
    pub(super) options: TieringOptions,
    pub(super) progress: Mutex<HashMap<PartitionId, Progress>>,
    /// `None` unless this broker is the keeper.
    pub(super) keeping: Mutex<Option<Keeping>>,
    pub(super) latest: Mutex<Latest>,
    pub(super) cut: Mutex<Option<OpenCut>>,
    pub(super) deletions: DeletionGate,
    pub(super) erasure: Mutex<Erasure>,
    pub(super) scrubbed: Mutex<HashMap<PartitionId, Scrubbed>>,
    /// Why a topic that is being restored makes no progress here.
    pub(super) fill_errors: Mutex<BTreeMap<TopicName, String>>,
    pub(super) filled: Mutex<BTreeMap<TopicId, FillReport>>,
    pub(super) last_backups: mpsc::Sender<LastBackup>,
    pub(super) jobs: Mutex<Jobs>,
    /// Changes when the task of a partition ends.
    pub(super) task_ended: watch::Sender<()>,
    /// Set when a request fails, so that the access to the store is tested.
    pub(super) has_store_failed: AtomicBool,
    /// Why this broker cannot use the store, if it cannot.
    pub(super) access_problem: Mutex<Option<String>>,
    identity: OnceLock<u32>,
    pub(super) ownership: Mutex<Ownership>,
    pub(super) owner_written_at: Mutex<Option<MonotonicMs>>,
    /// Held from a new claim until the `owner` object has it.
    pub(super) publish_turn: tokio::sync::Mutex<()>,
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
    tasks: Tasks,
    stop: CancellationToken,
}

impl Shared {
    pub(super) fn new(
        options: TieringOptions,
        last_backups: mpsc::Sender<LastBackup>,
    ) -> (Arc<Self>, mpsc::Receiver<Commit>) {
        let memory = options.config.integer(broker_setting::REMOTE_STORAGE_MEMORY_BYTES) as u64;
        let (upload_kib_max, clock) = ((memory / 2 / KIB).min(u32::MAX.into()), options.clock);
        let (commits, receiver) = mpsc::channel(COMMITS_MAX);
        let shared = Self {
            options,
            progress: Mutex::default(),
            keeping: Mutex::default(),
            latest: Mutex::default(),
            cut: Mutex::default(),
            deletions: DeletionGate::default(),
            erasure: Mutex::default(),
            scrubbed: Mutex::default(),
            fill_errors: Mutex::default(),
            filled: Mutex::default(),
            last_backups,
            jobs: Mutex::default(),
            task_ended: watch::Sender::new(()),
            has_store_failed: AtomicBool::new(false),
            access_problem: Mutex::default(),
            identity: OnceLock::new(),
            ownership: Mutex::default(),
            owner_written_at: Mutex::default(),
            publish_turn: tokio::sync::Mutex::default(),
            owner_turn: tokio::sync::Mutex::default(),
            probe_turn: tokio::sync::Mutex::default(),
            commits,
            upload_slots: Semaphore::new(UPLOADS_MAX),
            upload_kib: Semaphore::new(upload_kib_max as usize),
            upload_kib_max,
            upload_quota: Quota::new(Arc::new(move || clock.monotonic())),
            fetch_wait_ms: AtomicU64::new(0),
            tasks: Tasks::new(),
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

    pub(super) fn connection(&self) -> &Connection {
        &self.options.connection
    }

    /// Makes the client use the store that the metadata names.
    pub(super) fn follow_location(&self) {
        if !self.connection().is_at(&self.options.controller.image().bucket) {
            self.reconnect();
        }
    }

    /// Reads the location and the credentials again.
    pub(super) fn reconnect(&self) {
        // The lock also keeps two calls from storing their results in the wrong order.
        let mut ownership = self.ownership.lock();
        let image = self.options.controller.image();
        if self.connection().refresh(&self.options.config.fixed, &image.bucket) {
            ownership.confirmed_at = None;
            self.scrubbed.lock().clear();
        }
    }

    /// Whether this broker or its cluster has an object store.
    pub(super) fn has_store(&self) -> bool {
        self.options.config.object_store.is_some()
            || self.options.controller.image().bucket.has_location()
    }

    /// Identifies the directory that this broker runs on.
    pub(super) fn identity(&self) -> u32 {
        *self.identity.get_or_init(|| identity_of(&self.options.config.raft_dir))
    }

    pub(super) fn environment(&self) -> Environment<'_> {
        let (node, fixed) = (self.options.partitions.node(), &self.options.config.fixed);
        Environment::new(node, fixed, &gofka_storage::new_id)
    }

    /// Has the controller make one change.
    pub(super) async fn change(&self, change: TieringChange) -> Result<(), ApiError> {
        self.options.controller.change_tiering(vec![change]).await.into_iter().collect()
    }

    /// The text of a request's `error`. The access to the store is tested next.
    pub(super) fn store_failure(&self, error: &StoreError) -> String {
        self.has_store_failed
            .fetch_or(matches!(error, StoreError::Failed(_) | StoreError::Refused(_)), Relaxed);
        error.to_string()
    }

    /// Two objects fit into the memory for uploads.
    pub(super) fn object_bytes_max(&self) -> u64 {
        OBJECT_BYTES_MAX.min(self.upload_kib_max / 2 * KIB)
    }

    /// A number of milliseconds as it is set now.
    pub(super) fn millis(&self, setting: Setting<i64>) -> Duration {
        Duration::from_millis(self.options.partitions.number_now(setting).unwrap_or(0))
    }

    /// The same for one of the `BACKUP_SETTINGS`. Release 0.3.0 let single brokers have values of
    /// their own, which no longer count beside other brokers.
    pub(super) fn cluster_millis(&self, setting: Setting<i64>) -> Duration {
        let (image, none) = (self.options.partitions.applied().borrow().clone(), &BTreeMap::new());
        let layers =
            image.broker_layers(self.options.partitions.node(), &self.options.config.fixed);
        let is_shared = image.brokers.len() > 1 && layers.cluster.contains_key(setting.name());
        let layers = if is_shared { ConfigLayers { broker: none, ..layers } } else { layers };
        Duration::from_millis(layers.number(setting).unwrap_or(0))
    }

    /// `remote.backup.interval.ms`; `None` if backups are off.
    pub(super) fn backup_interval(&self) -> Option<Duration> {
        let interval = self.cluster_millis(broker_setting::REMOTE_BACKUP_INTERVAL_MS);
        Some(interval).filter(|it| !it.is_zero())
    }

    /// `remote.backup.retention.ms`. Release 0.3.0 keeps only the latest backup.
    pub(super) fn backup_retention(&self) -> Duration {
        if !self.options.partitions.applied().borrow().bucket.has_location() {
            return Duration::ZERO;
        }
        self.cluster_millis(broker_setting::REMOTE_BACKUP_RETENTION_MS)
    }

    /// Whether the latest backup keeps deleted records in the store, and has to be replaced now.
    pub(super) fn has_records_to_erase(&self, now: MonotonicMs) -> bool {
        let pause = self.cluster_millis(broker_setting::REMOTE_STORAGE_DELETE_DELAY_MS);
        let latest = self.latest.lock().snapshot.clone();
        latest.is_some_and(|latest| self.erasure.lock().needs_backup(&latest, now, pause))
    }

    /// `remote.log.manager.task.interval.ms`
    pub(super) fn task_interval(&self) -> Duration {
        self.millis(broker_setting::REMOTE_LOG_MANAGER_TASK_INTERVAL_MS)
    }

    /// Waits for `remote.log.manager.task.interval.ms`, or for the backup interval divided by
    /// `backup_parts` if that is shorter. A change of the settings applies at once.
    pub(super) async fn pause(&self, since: MonotonicMs, backup_parts: u32) {
        let mut images = self.options.partitions.applied();
        loop {
            let interval = self.task_interval();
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

    /// The memory that uploads, downloads and cached records take.
    pub(super) fn memory_bytes(&self) -> u64 {
        let upload_kib = self.upload_kib_max - self.upload_kib.available_permits() as u64;
        upload_kib * KIB + self.options.store.reader.memory_bytes() as u64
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

/// Identifies `dir` on this machine. A copy has another time of creation, and a snapshot of its
/// disk usually runs on another machine.
fn identity_of(dir: &Path) -> u32 {
    let metadata = dir.metadata().ok();
    let stamp = metadata.as_ref().map_or(0, |metadata| {
        let created = metadata.created().ok().and_then(|time| time.duration_since(UNIX_EPOCH).ok());
        created.map(|time| time.as_nanos()).filter(|it| *it > 0).unwrap_or(metadata.ino().into())
    });
    let location = gofka_node::platform::location_of(metadata.as_ref());
    let hash = Sha256::new().chain_update(stamp.to_be_bytes()).chain_update(location).finalize();
    u32::from_be_bytes([hash[0], hash[1], hash[2], hash[3]])
}
