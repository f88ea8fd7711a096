//! Applies a new metadata image to the partitions of this broker: creates, updates and removes
//! logs.
//!
//! Called by `Partitions::apply`, on a blocking thread, one image at a time. Topics that both
//! images share are skipped, so that a change costs only what it changes.

use std::collections::HashMap;
use std::sync::Arc;

use gofka_core::config::{CordonedDirs, Durability, TopicConfig, broker_setting};
use gofka_core::error::ErrorCode;
use gofka_core::ids::{Offset, PartitionIndex, TopicPartition};
use gofka_node::log;
use gofka_raft::image::TopicChanges;
use gofka_raft::{ConfigResource, MetadataImage, PartitionImage, TopicImage};
use gofka_storage::{Log, StorageError};

use super::map::{PartitionMap, Slot, TopicEntry};
use super::partitions::Inner;
use super::replica::Partition;
use super::tier::Stored;

/// The change from one image to the next.
pub(super) struct MetadataChange<'a> {
    pub(super) inner: &'a Inner,
    pub(super) old: &'a MetadataImage,
    pub(super) new: &'a MetadataImage,
    /// The logs that were found on the disk, when the broker starts.
    pub(super) loaded: Option<HashMap<TopicPartition, Arc<Log>>>,
    /// The partitions that have moved from this broker to others.
    pub(super) moved_away: Vec<Arc<Partition>>,
}

impl MetadataChange<'_> {
    /// Makes the map of the new image. Deleted topics and partitions that have moved away leave the
    /// map, through `publish`, before their logs are closed: no request finds a closed log under a
    /// known name.
    pub(super) fn next_map(
        mut self,
        current: &PartitionMap,
        publish: impl Fn(PartitionMap),
    ) -> PartitionMap {
        let options = &self.inner.options;
        let layers = self.new.broker_layers(options.node, &options.fixed);
        let cordoned = layers.text(broker_setting::CORDONED_LOG_DIRS);
        options.dirs.cordon(CordonedDirs::parse(&cordoned));
        let mut map = current.clone();
        let TopicChanges { deleted, changed } = self.new.topic_changes(self.old);
        let deleted: Vec<_> = deleted.iter().filter_map(|it| current.by_id.get(&it.id)).collect();
        for entry in &deleted {
            map.remove(entry);
        }
        if !deleted.is_empty() {
            publish(map.clone());
            for entry in &deleted {
                self.delete(entry);
            }
        }
        let defaults_changed = self.defaults_changed();
        let brokers_changed = !Arc::ptr_eq(&self.old.brokers, &self.new.brokers);
        let may_concern_all = brokers_changed
            || !Arc::ptr_eq(&self.old.configs, &self.new.configs)
            || !Arc::ptr_eq(&self.old.stored_logs, &self.new.stored_logs)
            || current.has_failed();
        let topics = if may_concern_all { self.new.topics.values().collect() } else { changed };
        for topic in topics {
            let same =
                self.old.topic(topic.name.as_str()).is_some_and(|old| Arc::ptr_eq(old, topic));
            let entry = map.by_id.get(&topic.id).cloned();
            if defaults_changed || self.stored_changed(topic) {
                self.set_stored(entry.iter().flat_map(|entry| entry.here()));
            }
            let others_changed = brokers_changed && topic.partitions.may_be_replicated();
            let moves = !same || others_changed || entry.as_ref().is_none_or(|it| it.has_failed);
            let other_config = defaults_changed
                || self.config_changed(topic)
                || (!same && self.copies_changed(topic));
            if !moves && !other_config {
                continue;
            }
            let config = self.inner.config_of(self.new, topic);
            let configure = || {
                let here = entry.iter().filter(|_| other_config).flat_map(|entry| entry.here());
                here.for_each(|partition| partition.set_config(config.clone()));
            };
            // With fewer replicas, records may have to be synced: that begins before a replica
            // goes. With more replicas, syncing may end: not before the new replicas count.
            let syncs = config.durability == Durability::Fsync;
            if syncs {
                configure();
            }
            if moves {
                map.insert(Arc::new(self.place(topic, entry.as_deref(), &config)));
            }
            if !syncs {
                configure();
            }
        }
        if !self.moved_away.is_empty() {
            publish(map.clone());
            for partition in &self.moved_away {
                self.remove(partition, ErrorCode::NotLeaderOrFollower);
            }
        }
        map
    }

    fn delete(&self, entry: &TopicEntry) {
        for partition in entry.here() {
            self.remove(partition, ErrorCode::UnknownTopicOrPartition);
        }
        self.inner.options.metrics.remove_topic(&entry.name);
    }

    /// Deletes a log. Requests that wait for the partition are answered with `code`.
    fn remove(&self, partition: &Partition, code: ErrorCode) {
        let now = self.inner.options.clock.now().monotonic;
        partition.close(code);
        if let Err(error) = self.inner.options.dirs.delete(partition.name(), now) {
            log::error!(
                partition = %partition.name(), %error,
                "could not delete the partition's log"
            );
        }
    }

    fn defaults_changed(&self) -> bool {
        let resources =
            [ConfigResource::all_brokers(), ConfigResource::broker(self.inner.options.node)];
        resources.iter().any(|of| self.old.configs_of(of) != self.new.configs_of(of))
    }

    fn config_changed(&self, topic: &TopicImage) -> bool {
        if Arc::ptr_eq(&self.old.configs, &self.new.configs) {
            return false;
        }
        let resource = ConfigResource::topic(topic.name.as_str());
        let (old, new) = (self.old.configs.get(&resource), self.new.configs.get(&resource));
        match (old, new) {
            (Some(old), Some(new)) => !Arc::ptr_eq(old, new) && old != new,
            (None, None) => false,
            _ => true,
        }
    }

    /// Whether `topic` has another number of replicas. The meaning of `durability = "auto"` depends
    /// on that number.
    fn copies_changed(&self, topic: &TopicImage) -> bool {
        let name = topic.name.as_str();
        self.old.replicas_of(name) != self.new.replicas_of(name)
    }

    fn place(
        &mut self,
        topic: &TopicImage,
        entry: Option<&TopicEntry>,
        config: &Arc<TopicConfig>,
    ) -> TopicEntry {
        let mut slots = Vec::with_capacity(topic.partitions.len());
        for (index, image) in topic.partitions.iter().enumerate() {
            let slot = match entry.and_then(|entry| entry.slots.get(index)) {
                found if !image.replicas.contains(&self.inner.options.node) => {
                    if let Some(Slot::Here(partition)) = found {
                        self.moved_away.push(partition.clone());
                    }
                    Slot::Elsewhere
                }
                Some(Slot::Here(partition)) => {
                    self.set_leadership(partition, image);
                    Slot::Here(partition.clone())
                }
                Some(Slot::Lost) => Slot::Lost,
                // The first failure was logged.
                Some(Slot::Failed) => self.open(topic, index, config).unwrap_or(Slot::Failed),
                _ => self.open(topic, index, config).unwrap_or_else(|error| {
                    let topic = &topic.name;
                    log::error!(%topic, index, %error, "could not create the partition's log");
                    Slot::Failed
                }),
            };
            slots.push(slot);
        }
        TopicEntry::new(topic.name.clone(), topic.id, slots)
    }

    fn set_leadership(&self, partition: &Arc<Partition>, image: &PartitionImage) {
        let options = &self.inner.options;
        let now = options.clock.now();
        let may_have_tail = self.may_have_tail(partition, image);
        if !partition.waits_for_tail(image, &self.new.brokers, may_have_tail, now.monotonic) {
            partition.set_leadership(image, &self.new.brokers, &options.dirs, now);
        }
    }

    /// Whether a backup may have records of `partition` that the metadata does not list. A mirrored
    /// or restored topic gets them from its source again.
    fn may_have_tail(&self, partition: &Partition, image: &PartitionImage) -> bool {
        let options = &self.inner.options;
        if options.remote.is_none() || !self.new.bucket.has_location() {
            return false;
        }
        let config = partition.config();
        let layers = self.new.broker_layers(options.node, &options.fixed);
        let interval_ms: u64 =
            layers.number(broker_setting::REMOTE_BACKUP_INTERVAL_MS).unwrap_or(0);
        interval_ms > 0
            && config.tiering.is_some()
            && config.read_only.is_none()
            && (self.has_existed(image) || partition.cannot_lead())
    }

    /// False for a partition that was created while this broker runs, and has had no election.
    fn has_existed(&self, image: &PartitionImage) -> bool {
        self.loaded.is_some() || (image.leader_epoch.0 > 0 && image.partition_epoch.0 > 0)
    }

    /// Whether the metadata of the objects of `topic` has changed.
    fn stored_changed(&self, topic: &TopicImage) -> bool {
        let [old, new] = [self.old, self.new].map(|image| image.stored_logs.get(&topic.id));
        old.map(Arc::as_ptr) != new.map(Arc::as_ptr)
    }

    /// Gives `partitions` their objects. This comes before their leadership, because a new leader
    /// compares its log with the objects.
    fn set_stored<'p>(&self, partitions: impl Iterator<Item = &'p Arc<Partition>>) {
        if self.new.stored_logs.is_empty() {
            return;
        }
        let (options, lineage) = (&self.inner.options, &self.new.lineage());
        let layers = self.new.broker_layers(options.node, &options.fixed);
        let skips = layers.is_on(broker_setting::FOLLOWER_FETCH_LAST_TIERED_OFFSET_ENABLE);
        for partition in partitions {
            let log = self.new.stored_log(partition.id());
            let store = options.remote.as_ref();
            partition.set_stored(&Stored { log, store, lineage, followers_skip_uploaded: skips });
        }
    }

    fn open(
        &mut self,
        topic: &TopicImage,
        index: usize,
        config: &Arc<TopicConfig>,
    ) -> Result<Slot, StorageError> {
        let options = &self.inner.options;
        let name =
            TopicPartition { topic: topic.name.clone(), partition: PartitionIndex(index as i32) };
        let found = self.loaded.as_mut().map(|loaded| loaded.remove(&name));
        let is_missing = matches!(found, Some(None));
        let is_unverified = matches!(&found, Some(Some(log)) if log.needs_comparison());
        let may_be_lost = !matches!(&found, Some(Some(log)) if log.lost_end().is_none());
        let log = match found {
            Some(Some(log)) => Ok(log),
            Some(None) if options.dirs.is_any_offline() => return Ok(Slot::Lost),
            _ => options.dirs.create(&name, topic.id, config.clone()),
        };
        let log = match log {
            Ok(log) => log,
            Err(_) if options.dirs.are_all_offline() => {
                self.inner.unavailable_replicas.wake();
                return Ok(Slot::Lost);
            }
            Err(error) => {
                if error.is_transient() {
                    self.inner.unavailable_replicas.no_room((topic.id, name.partition));
                }
                return Err(error);
            }
        };
        if is_missing && topic.partitions[index].replicas.len() == 1 {
            options.dirs.note_missing(&log, options.clock.now().wall);
        }

        let shared = self.inner.shared();
        let metrics = options.metrics.partition(&name);
        let committed = options.dirs.checkpointed_high_watermark(&name);
        let committed = committed.unwrap_or(Offset::ZERO);
        let partition = Partition::new(log, config.clone(), committed, shared, metrics);
        // Until all nodes compare logs, a replica that was restored from a copy can be elected.
        if options.has_rebuilt_metadata || !self.new.compares_logs() {
            partition.leadership.runner().protect_records(&*partition.log);
        }
        if may_be_lost && self.has_existed(&topic.partitions[index]) {
            partition.note_lost_log();
        }
        partition.set_awaits_repair(partition.log.is_damaged());
        partition.set_awaits_check(is_unverified);
        self.set_stored(std::iter::once(&partition));
        self.set_leadership(&partition, &topic.partitions[index]);
        Ok(Slot::Here(partition))
    }
}
