//! A cluster of one node with one tiered partition.

use std::collections::BTreeMap;
use std::future::ready;
use std::sync::{Arc, Mutex};

use gofka_core::config::{StaticConfig, broker_setting};
use gofka_core::ids::{NodeId, Offset, PartitionIndex, TopicPartition, Uuid};
use gofka_core::record::{Batch, BatchBuilder, Compression, NewRecord, TimestampType, split};
use gofka_core::tiered::{Extent, StoredLog};
use gofka_raft::decisions::{self, Decision, Environment};
use gofka_raft::{
    BACKUP_FEATURE, BrokerRegistration, ConfigResource, FeatureRange, MetadataImage, NewTopic,
    RECOVERY_FEATURE, TieringChange,
};
use gofka_storage::{Claim, DirOptions, Log, LogDirs};
use gofka_tiered::backup::Backup;
use gofka_tiered::layout::PartitionId;
use gofka_tiered::upload::Runtime;
use gofka_tiered::{Bucket, RemoteLog, StoreError};
use tempfile::TempDir;

use super::{Outside, Shortcut};
use crate::random::Random;

pub(super) const TOPIC: &str = "orders";
/// `remote.backup.retention.ms` of the first cluster.
pub(super) const RETENTION_MS: i64 = 4_000;
const NODE: NodeId = NodeId(0);
const URL: &str = broker_setting::REMOTE_STORAGE_URL.name();
pub(super) const RETENTION: &str = broker_setting::REMOTE_BACKUP_RETENTION_MS.name();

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

pub(super) struct Process(Arc<Mutex<Random>>);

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
    /// The checksum of the batch at each offset, also of those that have left the disk.
    pub(super) written: Vec<u32>,
    /// The identity of its directory.
    directory: u32,
    pub(super) process: Process,
    /// What the last check has found; `None` before the first one.
    pub(super) damaged: Option<Vec<Extent>>,
    pub(super) has_damaged_tail: bool,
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
    let fixed = StaticConfig::default();
    let environment = Environment::new(NODE, &fixed, &new_id);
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
        Self::start(outside, image, (Offset::ZERO, Vec::new()), &[])
    }

    /// Starts a node with `image`, on a new directory whose log has `batches` from `start` on.
    pub(super) fn start(
        outside: &Outside,
        image: MetadataImage,
        (start, batches): (Offset, Vec<Batch>),
        written: &[u32],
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
        let written = written[..log.log_end_offset().0 as usize].to_vec();
        let directory = process.random() as u32;
        let (damaged, has_damaged_tail) = (None, false);
        let mut site = Self {
            image,
            log,
            written,
            directory,
            process,
            damaged,
            has_damaged_tail,
            _disk: (dirs, dir),
        };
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
            &self.written,
        )
    }

    /// Restarts with a log that has only `batches`, from `start` on.
    pub(super) fn replace_log(&mut self, outside: &Outside, start: Offset, batches: Vec<Batch>) {
        let replaced = Self::start(outside, self.image.clone(), (start, batches), &self.written);
        *self = Self { image: self.image.clone(), directory: self.directory, ..replaced };
        self.restart();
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
    pub(super) fn write(&mut self, outside: &Outside) -> String {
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
            let batch = batch.build_batch();
            self.written.push(batch.header.crc);
            self.log.append_as_leader(&[batch], epoch, outside.now).expect("the disk works");
        }
        format!("writes up to {}", self.log.log_end_offset())
    }
}

/// The only partition.
pub(super) fn partition_of(image: &MetadataImage) -> PartitionId {
    (image.topic(TOPIC).expect("every cluster has it").id, PartitionIndex(0))
}

/// The objects of that partition.
pub(super) fn remote_log(image: &MetadataImage, bucket: Bucket) -> RemoteLog {
    RemoteLog { bucket, lineage: image.lineage(), partition: partition_of(image) }
}

pub(super) fn image_of(backup: &Backup) -> MetadataImage {
    MetadataImage::from_backup(&backup.cluster_id, backup.metadata_offset, &backup.records)
        .expect("a backup that was read is valid")
}
