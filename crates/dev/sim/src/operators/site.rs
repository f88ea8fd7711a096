//! A cluster of one node with one tiered partition, and its background work with the store.

use std::collections::BTreeMap;
use std::future::ready;
use std::sync::{Arc, Mutex};

use gofka_core::config::{StaticConfig, broker_setting};
use gofka_core::ids::{NodeId, Offset, PartitionIndex, TopicPartition, Uuid};
use gofka_core::record::{Batch, BatchBuilder, Compression, NewRecord, TimestampType, split};
use gofka_core::tiered::{Extent, StoredLog};
use gofka_core::time::TimestampMs;
use gofka_raft::decisions::{self, Decision, Environment};
use gofka_raft::{
    BACKUP_FEATURE, BrokerRegistration, ConfigResource, FeatureRange, MetadataImage, NewTopic,
    RECOVERY_FEATURE, TieringChange,
};
use gofka_storage::{Claim, DirOptions, Log, LogDirs};
use gofka_tiered::backup::{Backup, Cut};
use gofka_tiered::history::{self, Kept, Oldest, unless_damaged};
use gofka_tiered::layout::PartitionId;
use gofka_tiered::owner::Owner;
use gofka_tiered::plan::{Backups, Situation, Step};
use gofka_tiered::store::Condition;
use gofka_tiered::sweep::{PartitionState, Sweep};
use gofka_tiered::tail::{Source, TailWriter};
use gofka_tiered::upload::{Runtime, Uploader};
use gofka_tiered::verify::Verifier;
use gofka_tiered::{RemoteLog, StoreError};
use tempfile::TempDir;

use super::deleted_topics::backup_number;
use super::{Outside, Shortcut, done};
use crate::random::Random;

pub(super) const TOPIC: &str = "orders";
/// `remote.backup.retention.ms` of the first cluster.
pub(super) const RETENTION_MS: i64 = 4_000;
const NODE: NodeId = NodeId(0);
const OBJECT_BYTES_MAX: u64 = 400;
const URL: &str = broker_setting::REMOTE_STORAGE_URL.name();
const RETENTION: &str = broker_setting::REMOTE_BACKUP_RETENTION_MS.name();

/// Why a step has ended early.
#[derive(Debug)]
pub(super) enum Stopped {
    Failed,
    Refused(#[expect(dead_code, reason = "a failing seed prints it")] &'static str),
}

impl From<StoreError> for Stopped {
    fn from(_: StoreError) -> Self {
        Self::Failed
    }
}

struct Process(Arc<Mutex<Random>>);

impl Runtime for Process {
    fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> impl Future<Output = T> + Send {
        ready(work())
    }

    fn reserve(&self, _bytes: u64) -> impl Future<Output = impl Send> + Send {
        ready(())
    }

    fn random(&self) -> u64 {
        self.0.lock().expect("no panic holds it").any()
    }
}

pub(super) struct Site {
    pub(super) image: MetadataImage,
    pub(super) log: Arc<Log>,
    /// The identity of its directory.
    directory: u32,
    process: Process,
    /// What the last check has found; `None` before the first one.
    pub(super) damaged: Option<Vec<Extent>>,
    has_damaged_tail: bool,
    _disk: (LogDirs, TempDir),
}

/// The location of the store `number`.
pub(super) fn location(number: usize) -> BTreeMap<String, String> {
    [(URL.to_owned(), number.to_string())].into()
}

/// Decides on `image`, and replays the decision.
fn decide<T>(
    (image, process): (&mut MetadataImage, &Process),
    decision: impl FnOnce(&MetadataImage, Environment<'_>) -> Decision<T>,
) -> T {
    let new_id = || Uuid::from_u128(process.random().into());
    let environment = Environment { node: NODE, fixed: &StaticConfig::default(), new_id: &new_id };
    let Decision { records, answer } = decision(image, environment);
    for record in &records {
        image.replay(record).expect("a decision fits its image");
    }
    image.offset = image.offset.plus(records.len() as i64);
    answer
}

fn register(state: (&mut MetadataImage, &Process)) {
    let feature = |name: &str| (name.to_owned(), FeatureRange { min: 0, max: 1 });
    let registration = BrokerRegistration {
        id: NODE,
        incarnation: Uuid::from_u128(state.1.random().into()),
        endpoints: Vec::new(),
        rack: None,
        features: [RECOVERY_FEATURE, BACKUP_FEATURE].map(feature).into(),
        log_dirs: vec![Uuid::from_u128(1_000)],
        previous_epoch: None,
        synced_at: None,
        missing: Vec::new(),
        settings: BTreeMap::new(),
        unfenced: true,
        clean_shutdown_epoch: None,
    };
    decide(state, |image, it| decisions::register_broker(image, it, &registration))
        .expect("a place");
}

impl Site {
    /// The first cluster.
    pub(super) fn found(outside: &Outside) -> Self {
        let mut image = MetadataImage { cluster_id: "first".into(), ..MetadataImage::default() };
        let process = Process(outside.random.clone());
        register((&mut image, &process));
        let settings = [(RETENTION.to_owned(), RETENTION_MS.to_string())].into();
        let adopt = [TieringChange::Adopt { location: location(0), settings }];
        decide((&mut image, &process), |image, it| decisions::change_tiering(image, it, &adopt));
        let configs = [
            ("remote.storage.enable", "true"),
            ("retention.ms", "-1"),
            ("internal.segment.bytes", "1024"),
        ];
        let configs = configs.map(|(name, value)| (name.to_owned(), Some(value.to_owned()))).into();
        let topic = [NewTopic { name: TOPIC.to_owned(), configs, ..NewTopic::default() }];
        decide((&mut image, &process), |image, it| {
            decisions::create_topics(image, it, &topic, false)
        });
        Self::start(outside, image, (Offset::ZERO, Vec::new()))
    }

    /// Starts a node with `image`, on a new directory whose log has `batches` from `start` on.
    pub(super) fn start(
        outside: &Outside,
        image: MetadataImage,
        (start, batches): (Offset, Vec<Batch>),
    ) -> Self {
        let dir = crate::disk().expect("a place for a disk");
        let options = DirOptions {
            node_id: NODE,
            cluster_id: None,
            max_open_files: 64,
            recovery_threads: 1,
            min_free_bytes: 0,
        };
        let dirs = LogDirs::open(&[dir.path().to_owned()], &options).expect("the disk works");
        dirs.load(|_, _| Claim::Deleted, outside.now).expect("the disk works");
        let config = Arc::new(image.topic_config(TOPIC, NODE, &StaticConfig::default()));
        let log = dirs.create(&TopicPartition::new(TOPIC, 0), partition_of(&image).0, config);
        let log = log.expect("the disk works");
        log.begin_restore_at(start).expect("the disk works");
        log.append_as_follower(&batches, outside.now).expect("the disk works");
        let process = Process(outside.random.clone());
        let directory = process.random() as u32;
        let (damaged, has_damaged_tail) = (None, false);
        let mut site =
            Self { image, log, directory, process, damaged, has_damaged_tail, _disk: (dirs, dir) };
        site.restart();
        site
    }

    fn restart(&mut self) {
        register((&mut self.image, &self.process));
        self.change(TieringChange::Access { node: NODE, directory: self.directory, problem: None });
        self.damaged = None;
    }

    /// A node on a copy of this one's directory.
    pub(super) fn copy(&self, outside: &Outside) -> Self {
        Self::start(
            outside,
            self.image.clone(),
            (self.log.log_start_offset(), self.local_batches()),
        )
    }

    /// Replaces the log with the tail of the latest backup, and returns its end. The server tries
    /// until the store responds, so the loss happens here only if it does.
    pub(super) fn lose_log(&mut self, outside: &Outside) -> Result<Offset, Stopped> {
        let bucket = outside.bucket(self.store());
        let key = self.check(outside)?.and_then(|owner| owner.backup);
        let backup = done(Backup::read(&bucket, &key.ok_or(Stopped::Refused("no backup"))?))?;
        let is_foreign = self.image.bucket.history_since.is_some_and(|at| backup.taken_at <= at);
        if is_foreign || !self.verify(outside, self.store())?.damage.is_empty() {
            return Err(Stopped::Refused("the disk has the only copy of some records"));
        }
        let stored = self.stored();
        let mut batches = Vec::new();
        if let Some((start, tail)) = backup.tail_after(partition_of(&self.image), &stored)
            && outside.shortcut != Some(Shortcut::LostLogsIgnoreTails)
        {
            for slice in &tail.slices {
                for block in done(slice.read(&bucket, &backup.cluster_id))? {
                    batches.extend(split(block.bytes).expect("batches"));
                }
            }
            batches.retain(|batch| batch.header.last_offset() >= start);
        }
        let start = batches.first().map_or(stored.end, |first| first.header.base_offset);
        let replaced = Self::start(outside, self.image.clone(), (start, batches));
        *self = Self { image: self.image.clone(), directory: self.directory, ..replaced };
        self.restart();
        Ok(self.log.log_end_offset())
    }

    pub(super) fn local_batches(&self) -> Vec<Batch> {
        let (mut from, end) = (self.log.log_start_offset(), self.log.log_end_offset());
        let mut batches = Vec::new();
        while from < end {
            let read = self.log.read(from, 1 << 20, end, true).expect("the disk works");
            batches.extend(split(read.records.load().expect("the disk works")).expect("batches"));
            from = batches.last().map_or(end, |last: &Batch| last.header.next_offset());
        }
        batches
    }

    pub(super) fn restart_with_other_settings(&mut self, outside: &Outside) -> String {
        self.restart();
        if outside.shortcut == Some(Shortcut::StartsOverrideSettings) {
            Arc::make_mut(&mut self.image.configs).remove(&ConfigResource::all_brokers());
        }
        // Only a store that the cluster has never used gives way to another URL.
        let other = if self.image.is_store_unused() { self.store() } else { outside.stores.len() };
        let (location, settings) =
            (location(other), [(RETENTION.to_owned(), "0".to_owned())].into());
        self.change(TieringChange::Adopt { location, settings });
        "restarts with another URL and no retention".to_owned()
    }

    pub(super) fn name(&self) -> String {
        format!("{}@{:04x}", self.image.cluster_id, self.directory >> 16)
    }

    pub(super) fn store(&self) -> usize {
        self.image.bucket.location[URL].parse().expect("a number")
    }

    pub(super) fn is_accepted(&self) -> bool {
        self.image.bucket.accepts(NODE, self.directory)
    }

    pub(super) fn stored(&self) -> StoredLog {
        self.image
            .stored_log(partition_of(&self.image))
            .map(|it| (**it).clone())
            .unwrap_or_default()
    }

    pub(super) fn decide<T>(
        &mut self,
        decision: impl FnOnce(&MetadataImage, Environment<'_>) -> Decision<T>,
    ) -> T {
        decide((&mut self.image, &self.process), decision)
    }

    pub(super) fn change(&mut self, change: TieringChange) {
        let results = self.decide(|image, it| decisions::change_tiering(image, it, &[change]));
        assert_eq!(results, [Ok(())]);
    }

    /// Appends records whose values are unique numbers.
    pub(super) fn write(&self, outside: &Outside) -> String {
        let epoch =
            self.image.partition_by_id(partition_of(&self.image)).expect("it exists").leader_epoch;
        for _ in 0..=outside.below(6) {
            let mut batch =
                BatchBuilder::new(Offset::ZERO, Compression::None, TimestampType::CreateTime);
            let value = self.process.random().to_be_bytes();
            batch.push(&NewRecord {
                timestamp: outside.now,
                key: None,
                value: Some(&value),
                headers: &[],
            });
            self.log
                .append_as_leader(&[batch.build_batch()], epoch, outside.now)
                .expect("the disk works");
        }
        format!("writes up to {}", self.log.log_end_offset())
    }

    /// Whether the cluster knows the claim in `owner`, or has never written one.
    pub(super) fn knows(&self, owner: Option<&Owner>) -> bool {
        let claims = &self.image.bucket.claims;
        claims.contains(&owner.map_or(Uuid::nil(), |it| it.claim))
            || (claims.is_empty() && owner.is_none())
    }

    /// The `owner` object, if this node may write to the store.
    pub(super) fn check(&self, outside: &Outside) -> Result<Option<Owner>, Stopped> {
        let owner = done(Owner::read(&outside.bucket(self.store()), &self.image.cluster_id))?;
        let owner = owner.map(|(owner, _)| owner);
        if !self.knows(owner.as_ref()) || !self.is_accepted() {
            return Err(Stopped::Refused("not the owner"));
        }
        Ok(owner)
    }

    /// Records a claim that follows `seen`, and returns the `owner` object that has it.
    pub(super) fn claim(&mut self, seen: Uuid) -> Owner {
        let claim = Uuid::from_u128(self.process.random().into());
        self.change(TieringChange::Claim { seen, next: claim });
        Owner { claim, metadata_offset: self.image.offset, backup: None, taken_over_by: None }
    }

    pub(super) fn back_up(&mut self, outside: &mut Outside) -> Result<(), Stopped> {
        let (found, bucket) = (self.check(outside)?, outside.bucket(self.store()));
        let mut previous = None;
        if let Some(key) = found.as_ref().and_then(|owner| owner.backup.clone()) {
            let is_own =
                |it: &Backup| self.image.bucket.history_since.is_none_or(|at| it.taken_at > at);
            previous = unless_damaged(done(Backup::read(&bucket, &key)))?
                .filter(is_own)
                .map(|it| (key, it));
        }
        let owner = self.claim(found.as_ref().map_or(Uuid::nil(), |owner| owner.claim));
        let (mut image, partition) = (self.image.clone(), partition_of(&self.image));
        let stored = self.upload(outside)?;
        let tail = previous
            .as_ref()
            .and_then(|(_, it)| it.tail(partition))
            .filter(|_| !self.has_damaged_tail);
        let (log, offsets) = (self.log.clone(), stored.end..self.log.log_end_offset());
        let source = Source {
            log,
            offsets,
            tail: tail.cloned().unwrap_or_default(),
            is_private: false,
            error: None,
        };
        let writer = TailWriter {
            runtime: &self.process,
            bucket: &bucket,
            cluster: &image.cluster_id,
            planned_at: image.offset,
            object_bytes_max: OBJECT_BYTES_MAX,
            now: outside.now,
        };
        let Source { tail, error, .. } = done(writer.write(vec![source]))?.remove(0);
        assert!(error.is_none(), "{error:?}");
        image.set_stored_log(partition, &Arc::new(stored));
        let previous = previous.map(|(key, _)| key);
        let backup = Backup {
            cluster_id: image.cluster_id.to_string(),
            metadata_offset: image.offset,
            taken_at: outside.now,
            has_authorizer: false,
            records: image.backup_records(),
            cut: Some(Cut { previous, tails: [(partition, tail)].into(), ..Cut::default() }),
        };
        let number = backup_number(outside, &image, self.process.random());
        let backup = Some(done(backup.write(&bucket, number))?);
        let claim = owner.claim;
        done(Owner { backup, ..owner }.write(&bucket, &image.cluster_id, Condition::None))?;
        self.has_damaged_tail = false;
        if found.is_none() {
            self.claim(claim);
        }
        Ok(())
    }

    /// Uploads and repairs the partition's own objects, and returns its state.
    fn upload(&mut self, outside: &mut Outside) -> Result<StoredLog, Stopped> {
        let (partition, bucket) = (partition_of(&self.image), outside.bucket(self.store()));
        loop {
            let (log, end, now) = (&self.log, self.log.log_end_offset(), outside.now);
            let situation = Situation {
                log,
                config: &log.config(),
                stored: &self.stored(),
                high_watermark: end,
                backups: Backups::Cuts { ceiling: end, is_due: true },
                object_bytes_max: OBJECT_BYTES_MAX,
                now,
            };
            let repair = situation.next_repair(self.damaged.as_deref().unwrap_or_default());
            let Some(step) = repair.or(situation.next_step().expect("the disk works")) else {
                return Ok(situation.base());
            };
            let epoch = self.image.partition_by_id(partition).expect("it exists").leader_epoch;
            let (planned_at, lineage) = (self.image.offset, self.image.lineage());
            let remote = &RemoteLog { bucket: bucket.clone(), lineage, partition };
            let (runtime, object_bytes_max) = (&self.process, OBJECT_BYTES_MAX);
            let uploader =
                Uploader { runtime, remote, log, planned_at, epoch, object_bytes_max, now };
            let log =
                done(uploader.run(step.clone(), situation.base())).map_err(|_| Stopped::Failed)?;
            self.change(TieringChange::Commit { partition, epoch, planned_at, log: log.into() });
            if let (Step::Repair(lost), Some(damaged)) = (step, &mut self.damaged) {
                damaged.retain(|extent| *extent != lost);
                outside.summary.repairs += 1;
            }
        }
    }

    /// Checks the objects of the metadata in the store `number`.
    pub(super) fn verify(&self, outside: &Outside, number: usize) -> Result<Verifier, StoreError> {
        let mut verifier =
            done(Verifier::of_cluster(&outside.bucket(number), self.image.lineage()))?;
        done(verifier.log(partition_of(&self.image), &self.stored()))?;
        Ok(verifier)
    }

    /// Returns the number of damaged objects.
    pub(super) fn scrub(&mut self, outside: &Outside) -> Result<usize, Stopped> {
        let mut verifier = self.verify(outside, self.store())?;
        let damaged =
            self.damaged.insert(verifier.take_damage().iter().map(|it| it.extent).collect()).len();
        if let Some(key) = self.check(outside)?.and_then(|owner| owner.backup)
            && let Some(backup) =
                unless_damaged(done(Backup::read(&outside.bucket(self.store()), &key)))?
            && let Some(tail) = backup.tail(partition_of(&self.image))
        {
            done(verifier.tail(partition_of(&self.image), tail))?;
            self.has_damaged_tail = !verifier.damage.is_empty();
        }
        Ok(damaged + verifier.damage.len())
    }

    pub(super) fn remove_uploaded_segments(&self) -> String {
        if let Some(damaged) = &self.damaged {
            let on_disk = damaged.iter().filter(|it| it.end > self.log.log_start_offset());
            let end = on_disk.map(|it| it.start).fold(self.stored().end, Offset::min);
            self.log.set_log_start_offset(self.log.sealed_end(end)).expect("the disk works");
        }
        format!("keeps its disk from {}", self.log.log_start_offset())
    }

    /// Returns the number of deleted objects.
    pub(super) fn sweep(&self, outside: &Outside) -> Result<usize, Stopped> {
        let (bucket, own) = (&outside.bucket(self.store()), &*self.image.cluster_id);
        let latest = self
            .check(outside)?
            .and_then(|owner| owner.backup)
            .ok_or(Stopped::Refused("no backup"))?;
        let entries = done(history::list(bucket, own, Some(&latest)))?;
        let retention = self.image.configs_of(&ConfigResource::all_brokers())[RETENTION].parse();
        let retention =
            retention.ok().filter(|_| outside.shortcut != Some(Shortcut::SweepsIgnoreRetention));
        let kept = Kept {
            latest: Some(&latest),
            since: TimestampMs(outside.now.0 - retention.unwrap_or(0)),
            from_offset: self.image.offset,
            history_since: self.image.bucket.history_since,
        };
        let Oldest::Backup(oldest) = done(kept.oldest(bucket, &entries))? else { return Ok(0) };
        let image = &image_of(&oldest);
        let partition = |id| {
            let epoch = image.partition_by_id(id)?.leader_epoch;
            Some(PartitionState {
                epoch,
                stored: image.stored_log(id).cloned().unwrap_or_default(),
            })
        };
        let sweep = Sweep {
            bucket,
            lineage: &image.lineage(),
            offset: image.offset,
            partition: &partition,
        };
        let mut deleted = done(sweep.directory(own, image.offset, oldest.cut.as_ref()))?;
        for origin in image.bucket.origins.iter().filter(|_| image.bucket.has_taken_over) {
            let owner = done(Owner::read(bucket, origin))?;
            if owner.is_some_and(|(owner, _)| owner.taken_over_by.as_deref() == Some(own)) {
                deleted += done(sweep.directory(origin, Offset(i64::MAX), None))?;
            }
        }
        let foreign: Vec<String> =
            entries.into_iter().filter(|it| kept.is_foreign(it)).map(|it| it.key).collect();
        done(bucket.delete(&foreign))?;
        Ok(deleted + foreign.len())
    }
}

/// The only partition.
pub(super) fn partition_of(image: &MetadataImage) -> PartitionId {
    (image.topic(TOPIC).expect("every cluster has it").id, PartitionIndex(0))
}

pub(super) fn image_of(backup: &Backup) -> MetadataImage {
    MetadataImage::from_backup(&backup.cluster_id, backup.metadata_offset, &backup.records)
        .expect("a backup that was read is valid")
}
