//! The partitions of this broker: opened at startup, then updated from each metadata image.
//!
//! Owned by `Broker`. Lookups read a snapshot and never wait. [`Partitions::apply`] creates and
//! removes logs on a blocking thread, one image at a time. A handler that creates a topic awaits
//! it, so that the topic is usable when the response is sent.

use std::collections::HashMap;
use std::str::FromStr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use arc_swap::ArcSwap;
use gofka_core::config::TopicConfig;
use gofka_core::config::{Numeric, Setting, StaticConfig, broker_setting};
use gofka_core::error::ErrorCode;
use gofka_core::ids::{NodeId, Offset, PartitionIndex, ProducerId, TopicId, TopicPartition};
use gofka_core::rate::Rate;
use gofka_core::time::Now;
use gofka_node::clock::Clock;
use gofka_node::log;
use gofka_node::metrics::Metrics;
use gofka_node::tasks::{Tasks, blocking};
use gofka_raft::{MetadataImage, RemovedTopics, TopicImage};
use gofka_storage::{Claim, DirNumbers, Log, LogDirs, StorageError};
use tokio::sync::{Mutex, Notify, watch};
use tokio_util::sync::CancellationToken;

use super::apply_metadata::MetadataChange;
use super::backlog::Backlogs;
use super::flusher::Flusher;
use super::housekeeping;
use super::isr_changes::IsrChanges;
use super::journal_threads::JournalThreads;
use super::lease::BrokerLease;
use super::map::PartitionMap;
use super::producer_budget::ProducerBudget;
use super::repair_queue::RepairQueue;
use super::replica::{Partition, PartitionShared};
use super::replica_reports::UnavailableReplicas;
use super::settings::PartitionSettings;
use super::throttle::Throttle;
use super::tier::RemoteStore;
use super::unsettled::Unsettled;
use super::unsynced::Unsynced;

/// What the partitions are started with.
#[derive(Clone, Debug)]
pub struct PartitionsOptions {
    /// This broker.
    pub node: NodeId,
    /// Where the logs lie.
    pub dirs: Arc<LogDirs>,
    /// The settings the process was started with.
    pub fixed: Arc<StaticConfig>,
    /// Intervals and limits.
    pub settings: PartitionSettings,
    /// Reads both clocks.
    pub clock: Clock,
    /// Counts.
    pub metrics: Arc<Metrics>,
    /// Topics whose logs a crash may have left behind.
    pub removed: RemovedTopics,
    /// The metadata was rebuilt, and may not know of acknowledged records in the logs.
    pub has_rebuilt_metadata: bool,
    /// The object store, if the broker has one.
    pub remote: Option<RemoteStore>,
}

/// A cheap handle; clones share the partitions.
#[derive(Clone, Debug)]
pub struct Partitions {
    inner: Arc<Inner>,
}

#[derive(Debug)]
pub(super) struct Inner {
    pub(super) options: PartitionsOptions,
    /// One for each log directory: whoever waits for a disk waits for no other one.
    flushers: Arc<[Flusher]>,
    dir_numbers: DirNumbers,
    unsynced: Arc<Unsynced<Partition>>,
    unsettled: Arc<Unsettled<Partition>>,
    isr_changes: Arc<IsrChanges<Partition>>,
    repairs: RepairQueue,
    pub(super) unavailable_replicas: UnavailableReplicas,
    map: ArcSwap<PartitionMap>,
    /// The image that the map was made from; held while the next one is applied.
    applied: Arc<Mutex<Arc<MetadataImage>>>,
    applied_images: watch::Sender<Arc<MetadataImage>>,
    /// By which this broker leads.
    lease: Arc<BrokerLease>,
    backlogs: Arc<Backlogs>,
    producer_budget: Arc<ProducerBudget>,
    has_suspended: AtomicBool,
    scrub_passes: AtomicU64,
    stop: CancellationToken,
    tasks: Tasks,
    cleaner_throttle: Throttle,
    copied: ReplicationRates,
    /// Told when a log is to move to another directory.
    moves: Notify,
}

/// What this broker has copied, as `replication_throttle` counts it.
#[derive(Debug, Default)]
pub(super) struct ReplicationRates {
    pub(super) given: parking_lot::Mutex<Rate>,
    pub(super) taken: parking_lot::Mutex<Rate>,
    pub(super) grown: parking_lot::Mutex<Rate>,
}

impl Partitions {
    /// Opens the logs of every partition that `image` places here and recovers those that were
    /// not closed. Then follows nothing yet; see [`Partitions::follow`].
    pub async fn start(
        options: PartitionsOptions,
        image: Arc<MetadataImage>,
    ) -> Result<Self, StorageError> {
        let look = options.fixed.0.get(broker_setting::LOG_FLUSH_SCHEDULER_INTERVAL_MS.name());
        let look_ms = look.and_then(|look| look.trim().parse().ok()).unwrap_or(-1);
        let threads = options.settings.sync_threads;
        let flusher = |(dir, in_rounds)| {
            let bytes = options.settings.journal_bytes;
            let journal = JournalThreads::new(&options.dirs, dir, bytes, options.clock);
            Flusher::new(threads, in_rounds, journal, options.clock)
        };
        let flushers = options.dirs.can_sync_together().into_iter().enumerate();
        let flushers = flushers.map(flusher).collect();
        let unsynced = Arc::new(Unsynced::new(look_ms));
        let empty = Arc::new(MetadataImage::default());
        let lease = BrokerLease::new(options.clock);
        let inner = Arc::new(Inner {
            dir_numbers: options.dirs.numbers(),
            backlogs: Arc::new(Backlogs::new(options.settings.backlog_max, options.clock)),
            producer_budget: Arc::new(ProducerBudget::new(options.settings.client_state_bytes_max)),
            options,
            flushers,
            unsynced,
            unsettled: Arc::new(Unsettled::new()),
            isr_changes: Arc::new(IsrChanges::new()),
            repairs: RepairQueue::default(),
            unavailable_replicas: UnavailableReplicas::default(),
            map: ArcSwap::default(),
            applied: Arc::new(Mutex::new(empty.clone())),
            applied_images: watch::Sender::new(empty),
            lease: Arc::new(lease),
            has_suspended: AtomicBool::new(false),
            scrub_passes: AtomicU64::new(0),
            stop: CancellationToken::new(),
            tasks: Tasks::new(),
            cleaner_throttle: Throttle::default(),
            copied: ReplicationRates::default(),
            moves: Notify::new(),
        });
        let partitions = Self { inner };
        let loaded = partitions.load(image.clone()).await?;
        partitions.apply_with(image, Some(loaded)).await;
        partitions.report_new_damage();
        housekeeping::spawn(&partitions);
        partitions.spawn_mover();
        Ok(partitions)
    }

    async fn load(
        &self,
        image: Arc<MetadataImage>,
    ) -> Result<Vec<(TopicPartition, Arc<Log>)>, StorageError> {
        let inner = self.inner.clone();
        blocking(move || {
            let options = &inner.options;
            let now = options.clock.now().wall;
            let configs =
                image.topics.values().map(|topic| (topic.id, inner.config_of(&image, topic)));
            let configs = configs.collect();
            options.dirs.load(|name, id| inner.claim(&image, &configs, name, id), now)
        })
        .await
    }

    /// Brings the partitions into line with `image`: on return its topics can be used and deleted
    /// ones are gone. An image older than the last one changes nothing, and neither does one
    /// after [`Partitions::stop`].
    pub async fn apply(&self, image: Arc<MetadataImage>) {
        self.apply_with(image, None).await;
    }

    async fn apply_with(
        &self,
        image: Arc<MetadataImage>,
        loaded: Option<Vec<(TopicPartition, Arc<Log>)>>,
    ) {
        let mut applied = self.inner.applied.clone().lock_owned().await;
        if image.offset < applied.offset || self.inner.stop.is_cancelled() {
            return;
        }
        let inner = self.inner.clone();
        // Goes on to its end although nobody may wait for it any more.
        blocking(move || {
            let current = inner.map.load_full();
            let change = MetadataChange {
                inner: &inner,
                old: &applied,
                new: &image,
                loaded: loaded.map(|loaded| loaded.into_iter().collect()),
                moved_away: Vec::new(),
            };
            let map = change.next_map(&current, |map| inner.map.store(Arc::new(map)));
            inner.map.store(Arc::new(map));
            *applied = image.clone();
            inner.applied_images.send_replace(image);
        })
        .await;
    }

    /// Applies each image that `images` brings, until [`Partitions::stop`].
    pub fn follow(&self, mut images: watch::Receiver<Arc<MetadataImage>>) {
        let partitions = self.clone();
        let stop = self.inner.stop.clone();
        self.inner.tasks.spawn(async move {
            loop {
                let image = images.borrow_and_update().clone();
                partitions.apply(image).await;
                tokio::select! {
                    () = stop.cancelled() => return,
                    changed = images.changed() => if changed.is_err() {
                        return;
                    },
                }
            }
        });
    }

    /// The images that have been applied; a partition of one can be used.
    pub fn applied(&self) -> watch::Receiver<Arc<MetadataImage>> {
        self.inner.applied_images.subscribe()
    }

    /// Every topic and partition at this moment.
    pub fn snapshot(&self) -> Arc<PartitionMap> {
        self.inner.map.load_full()
    }

    /// The highest producer id that a log here knows.
    pub fn highest_producer_id(&self) -> Option<ProducerId> {
        self.snapshot().here().filter_map(|partition| partition.log().highest_producer_id()).max()
    }

    /// The partition of this name.
    pub fn get(&self, partition: &TopicPartition) -> Result<Arc<Partition>, ErrorCode> {
        let map = self.inner.map.load();
        map.topic(partition.topic.as_str())?.get(partition.partition).cloned()
    }

    /// The partition `index` of the topic with this id.
    pub fn get_by_id(
        &self,
        id: TopicId,
        index: PartitionIndex,
    ) -> Result<Arc<Partition>, ErrorCode> {
        self.inner.map.load().topic_by_id(id)?.get(index).cloned()
    }

    /// Where the logs lie.
    pub fn dirs(&self) -> &Arc<LogDirs> {
        &self.inner.options.dirs
    }

    /// Intervals and limits.
    pub fn settings(&self) -> &PartitionSettings {
        &self.inner.options.settings
    }

    /// The replicas that wait for a check or a repair.
    pub fn repairs(&self) -> &RepairQueue {
        &self.inner.repairs
    }

    /// Changes of in-sync replicas that the leaders here want.
    pub fn isr_changes(&self) -> &IsrChanges<Partition> {
        &self.inner.isr_changes
    }

    pub(super) fn producer_budget(&self) -> &ProducerBudget {
        &self.inner.producer_budget
    }

    pub(super) fn broker_lease(&self) -> &BrokerLease {
        &self.inner.lease
    }

    pub(super) fn unsettled(&self) -> &Unsettled<Partition> {
        &self.inner.unsettled
    }

    /// How often the background check has finished a log directory.
    pub fn scrub_passes(&self) -> u64 {
        self.inner.scrub_passes.load(Ordering::Relaxed)
    }

    pub(super) fn scrub_counter(&self) -> &AtomicU64 {
        &self.inner.scrub_passes
    }

    /// Whether producers wait here although their records are being committed.
    pub fn is_busy(&self) -> bool {
        self.inner.backlogs.is_any_busy(self.now().monotonic)
    }

    /// `produce.backlog.max.ms`
    pub(crate) fn backlog_period(&self) -> std::time::Duration {
        self.inner.options.settings.backlog_max
    }

    pub(super) fn suspended_flag(&self) -> &AtomicBool {
        &self.inner.has_suspended
    }

    pub(super) fn copied(&self) -> &ReplicationRates {
        &self.inner.copied
    }

    pub(super) fn moves(&self) -> &Notify {
        &self.inner.moves
    }

    pub(super) fn unavailable_replicas(&self) -> &UnavailableReplicas {
        &self.inner.unavailable_replicas
    }

    /// A number as it is set at this moment; `None` where it has no value.
    pub fn number_now<T: FromStr>(&self, setting: Setting<impl Numeric>) -> Option<T> {
        let image = self.inner.applied_images.borrow().clone();
        let layers = image.broker_layers(self.inner.options.node, &self.inner.options.fixed);
        layers.number(setting)
    }

    /// A number of milliseconds as it is set at this moment; a negative one is none.
    pub(super) fn millis_now(&self, setting: Setting<i64>) -> Duration {
        Duration::from_millis(self.number_now(setting).unwrap_or(0))
    }

    /// The memory for the keys of one compaction.
    pub(super) fn cleaner_map_bytes(&self) -> usize {
        let image = self.inner.applied_images.borrow().clone();
        let layers = image.broker_layers(self.inner.options.node, &self.inner.options.fixed);

        let setting = broker_setting::LOG_CLEANER_DEDUPE_BUFFER_SIZE;
        let bytes = layers.number(setting).unwrap_or(usize::MAX);
        if layers.is_set(setting.name()) {
            return bytes;
        }
        bytes.min(self.settings().cleaner_default_bytes_max)
    }

    /// The number of requests that this broker has read.
    pub(crate) fn request_count(&self) -> u64 {
        self.inner.options.metrics.requests.received_total()
    }

    pub(super) fn metrics(&self) -> &Metrics {
        &self.inner.options.metrics
    }

    pub(super) fn cleaner_throttle(&self) -> &Throttle {
        &self.inner.cleaner_throttle
    }

    /// This broker.
    pub fn node(&self) -> NodeId {
        self.inner.options.node
    }

    /// Both clocks.
    pub fn now(&self) -> Now {
        self.inner.options.clock.now()
    }

    /// The partitions that are to be synced later.
    pub(super) fn unsynced(&self) -> &Arc<Unsynced<Partition>> {
        &self.inner.unsynced
    }

    pub(super) fn tasks(&self) -> (&Tasks, &CancellationToken) {
        (&self.inner.tasks, &self.inner.stop)
    }

    /// A partition's high watermark, for the checkpoint.
    pub(super) fn high_watermark_of(&self, name: &TopicPartition) -> Option<Offset> {
        self.get(name).ok().map(|partition| partition.high_watermark())
    }

    /// Ends the background tasks, syncs everything, closes the logs and marks the shutdown as a
    /// clean one. Requests that still come are refused with `NOT_LEADER_OR_FOLLOWER`.
    pub async fn stop(&self) -> Result<(), StorageError> {
        self.inner.stop.cancel();
        self.inner.cleaner_throttle.stop();
        self.inner.tasks.close();
        self.inner.tasks.wait().await;
        // An image whose caller was cancelled may still be creating or deleting logs.
        drop(self.inner.applied.lock().await);
        let partitions = self.clone();
        blocking(move || {
            partitions.unsynced().flush(Partition::background_flush);
            partitions.save_removed_files();
            partitions.inner.flushers.iter().for_each(Flusher::stop);
            let dirs = &partitions.inner.options.dirs;
            let closed = dirs.close(|name| partitions.high_watermark_of(name));
            let is_in_cluster = partitions.applied().borrow().brokers.len() > 1;
            if closed.is_ok()
                && is_in_cluster
                && let Err(error) = dirs.note_segment_sizes()
            {
                log::warn!(%error, "could not record the sizes of the segments, so the next \
                                        start counts as one after a crash");
            }
            for partition in partitions.snapshot().here() {
                partition.close(ErrorCode::NotLeaderOrFollower);
            }
            closed
        })
        .await
    }
}

impl Inner {
    /// What a partition shares with the others.
    pub(super) fn shared(&self) -> PartitionShared {
        PartitionShared {
            node: self.options.node,
            dirs: self.dir_numbers.clone(),
            flushers: self.flushers.clone(),
            unsynced: self.unsynced.clone(),
            unsettled: self.unsettled.clone(),
            isr_changes: self.isr_changes.clone(),
            repairs: self.repairs.clone(),
            unavailable_replicas: self.unavailable_replicas.clone(),
            lease: self.lease.clone(),
            backlogs: self.backlogs.clone(),
            producer_budget: self.producer_budget.clone(),
            replica_lag_max: self.options.settings.replica_lag_max,
        }
    }

    pub(super) fn places_here(&self, topic: &TopicImage, index: PartitionIndex) -> bool {
        usize::try_from(index.0)
            .ok()
            .and_then(|index| topic.partitions.get(index))
            .is_some_and(|partition| partition.replicas.contains(&self.options.node))
    }

    /// What is to be done with a log that is found at start.
    fn claim(
        &self,
        image: &MetadataImage,
        configs: &HashMap<TopicId, Arc<TopicConfig>>,
        name: &TopicPartition,
        id: TopicId,
    ) -> Claim {
        // A log that does not know its topic can only be told by its name.
        let is_its = |topic: &&Arc<TopicImage>| {
            topic.id == id || id == TopicId::NONE || id.is_misread(topic.id)
        };
        match image.topic(name.topic.as_str()).filter(is_its) {
            Some(topic) if self.places_here(topic, name.partition) => {
                // All of the metadata log has been applied before a log is opened.
                let partition = image.partition(topic.name.as_str(), name.partition);
                Claim::Wanted {
                    topic_id: topic.id,
                    config: configs[&topic.id].clone(),
                    leader_epoch: partition.map(|partition| partition.leader_epoch),
                }
            }
            // A copy such as `orders-20261228` has the id of the topic, but is no partition of it.
            Some(_) if image.partition(name.topic.as_str(), name.partition).is_none() => {
                Claim::Unknown
            }
            // Others have it.
            Some(_) if id != TopicId::NONE && !self.options.has_rebuilt_metadata => Claim::Deleted,
            _ if self.options.removed.contains(id) => Claim::Deleted,
            _ if self.options.has_rebuilt_metadata => Claim::Lost,
            _ => Claim::Unknown,
        }
    }

    pub(super) fn config_of(&self, image: &MetadataImage, topic: &TopicImage) -> Arc<TopicConfig> {
        let options = &self.options;
        Arc::new(image.topic_config(topic.name.as_str(), options.node, &options.fixed))
    }
}
