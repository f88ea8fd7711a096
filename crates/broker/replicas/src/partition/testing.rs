//! Fixtures for tests of partitions and their handlers: real logs in a temporary directory.
//!
//! The tests of other crates use them too. A feature for that would compile this crate twice.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use gofka_core::config::StaticConfig;
use gofka_core::ids::{
    LeaderEpoch, NodeId, Offset, ProducerEpoch, ProducerId, Sequence, TopicId, TopicName,
    TopicPartition, Uuid,
};
use gofka_core::record::{BatchBuilder, Compression, NewRecord, TimestampType};
use gofka_core::time::TimestampMs;
use gofka_node::clock::Clock;
use gofka_node::metrics::Metrics;
use gofka_raft::{BrokerImage, ConfigResource, MetadataImage, PartitionImage, TopicImage};
use gofka_storage::{DirOptions, LogDirs};
use tempfile::TempDir;

use super::{Partition, PartitionSettings, Partitions, PartitionsOptions};

pub const NOW: TimestampMs = TimestampMs(1_700_000_000_000);
pub const NODE: NodeId = NodeId(1);
pub const EPOCH: LeaderEpoch = LeaderEpoch(4);

/// Partitions over folders that go with it.
pub struct Fixture {
    pub partitions: Partitions,
    pub image: MetadataImage,
    durability: &'static str,
    node: NodeId,
    dirs: Vec<TempDir>,
}

impl Fixture {
    /// No topics yet.
    pub async fn start(durability: &'static str) -> Self {
        Self::start_in(durability, 1).await
    }

    /// No topics yet, and so many log directories.
    pub async fn start_in(durability: &'static str, count: usize) -> Self {
        Self::start_as(NODE, durability, count).await
    }

    async fn start_as(node: NodeId, durability: &'static str, count: usize) -> Self {
        let dirs: Vec<_> = (0..count).map(|_| TempDir::new().unwrap()).collect();
        let image = MetadataImage::default();
        let partitions = open(node, &dirs, durability, &image).await;
        Self { partitions, image, durability, node, dirs }
    }

    /// Another broker, which follows the same metadata from here on.
    pub async fn join(&self, node: NodeId) -> Self {
        let mut other = Self::start_as(node, self.durability, 1).await;
        other.follow(self).await;
        other
    }

    /// Lets in-sync followers use streams.
    pub async fn enable_streams(&mut self) {
        Arc::make_mut(&mut self.image.features).insert(gofka_raft::RECOVERY_FEATURE.into(), 1);
        self.apply().await;
    }

    /// Gives a registered broker the features of this release.
    pub async fn upgrade(&mut self, node: NodeId) {
        let broker = Arc::make_mut(&mut self.image.brokers).get_mut(&node).unwrap();
        let levels = (0, gofka_raft::RECOVERY_LEVEL_MAX);
        Arc::make_mut(broker).features.insert(gofka_raft::RECOVERY_FEATURE.into(), levels);

        self.partitions.apply(Arc::new(self.image.clone())).await;
    }

    /// Takes over the metadata of another broker.
    pub async fn follow(&mut self, other: &Self) {
        self.image = other.image.clone();
        self.partitions.apply(Arc::new(self.image.clone())).await;
    }

    /// Registers brokers.
    pub async fn register(&mut self, nodes: &[NodeId]) {
        for id in nodes {
            let broker = BrokerImage {
                id: *id,
                epoch: i64::from(id.0) * 100,
                incarnation: Uuid::nil(),
                endpoints: Vec::new(),
                rack: None,
                features: BTreeMap::new(),
                log_dirs: Vec::new(),
                fenced: false,
                in_controlled_shutdown: false,
            };
            Arc::make_mut(&mut self.image.brokers).insert(*id, Arc::new(broker));
        }
        self.apply().await;
    }

    /// In page-cache mode, with the topic `t` of `count` partitions.
    pub async fn with_topic(count: usize) -> Self {
        let mut fixture = Self::start("page-cache").await;
        fixture.create("t", 1, count).await;
        fixture
    }

    /// Makes or enlarges a topic.
    pub async fn create(&mut self, name: &str, id: u128, count: usize) {
        let partition = PartitionImage {
            replicas: vec![NODE],
            isr: vec![NODE],
            leader: Some(NODE),
            leader_epoch: EPOCH,
            ..PartitionImage::default()
        };
        let name = TopicName::new(name);
        let id = TopicId(Uuid::from_u128(id));
        let partitions = std::iter::repeat_n(partition, count).collect();
        let topic = TopicImage { id, name: name.clone(), partitions };
        Arc::make_mut(&mut self.image.topics).insert(name.clone(), Arc::new(topic));
        Arc::make_mut(&mut self.image.topic_names).insert(id, name);
        self.apply().await;
    }

    /// Changes a partition of topic `t` in the metadata.
    pub async fn change(&mut self, index: usize, change: impl FnOnce(&mut PartitionImage)) {
        let topic = Arc::make_mut(&mut self.image.topics).get_mut("t").unwrap();
        let changed = Arc::make_mut(topic).partitions.change(index, |partition| {
            change(partition);
            partition.partition_epoch.0 += 1;
        });
        changed.unwrap();
        self.apply().await;
    }

    /// Removes a topic.
    pub async fn remove(&mut self, name: &str) {
        let topic = Arc::make_mut(&mut self.image.topics).remove(name).unwrap();
        Arc::make_mut(&mut self.image.topic_names).remove(&topic.id);
        self.apply().await;
    }

    /// Sets one of a topic's settings.
    pub async fn configure(&mut self, topic: &str, name: &str, value: &str) {
        self.configure_resource(ConfigResource::topic(topic), name, value).await;
    }

    /// Sets one of the cluster's settings.
    pub async fn configure_cluster(&mut self, name: &str, value: &str) {
        self.configure_resource(ConfigResource::all_brokers(), name, value).await;
    }

    async fn configure_resource(&mut self, resource: ConfigResource, name: &str, value: &str) {
        let mut configs = self.image.configs_of(&resource).clone();
        configs.insert(name.to_owned(), value.to_owned());
        Arc::make_mut(&mut self.image.configs).insert(resource, Arc::new(configs));
        self.apply().await;
    }

    async fn apply(&mut self) {
        self.image.offset = self.image.offset.plus(1);
        self.partitions.apply(Arc::new(self.image.clone())).await;
    }

    /// Stops cleanly and opens everything again.
    pub async fn restart(self) -> Self {
        self.restart_after(|_| {}).await
    }

    /// The same, after something has changed in the first log directory.
    pub async fn restart_after(self, change: impl FnOnce(&Path)) -> Self {
        self.partitions.stop().await.unwrap();
        let Self { partitions, image, durability, node, dirs } = self;
        drop(partitions);
        change(dirs[0].path());
        let partitions = open(node, &dirs, durability, &image).await;
        Self { partitions, image, durability, node, dirs }
    }

    /// A partition of topic `t`.
    pub fn partition(&self, index: i32) -> Arc<Partition> {
        self.partitions.get(&TopicPartition::new("t", index)).unwrap()
    }
}

async fn open(
    node: NodeId,
    dirs: &[TempDir],
    durability: &str,
    image: &MetadataImage,
) -> Partitions {
    let options = DirOptions {
        node_id: node,
        cluster_id: None,
        max_open_files: 100,
        recovery_threads: 1,
        min_free_bytes: 0,
    };
    let paths: Vec<_> = dirs.iter().map(|dir| dir.path().to_owned()).collect();
    let dirs = LogDirs::open(&paths, &options).unwrap();
    let fixed = BTreeMap::from([("durability".to_owned(), durability.to_owned())]);
    let options = PartitionsOptions {
        node,
        dirs: Arc::new(dirs),
        fixed: Arc::new(StaticConfig::new(fixed)),
        settings: PartitionSettings {
            cleaner_default_bytes_max: 16 << 20,
            ..PartitionSettings::default()
        },
        clock: Clock::start(),
        metrics: Arc::new(Metrics::new()),
        removed: gofka_raft::RemovedTopics::default(),
        has_rebuilt_metadata: false,
        remote: None,
    };
    Partitions::start(options, Arc::new(image.clone())).await.unwrap()
}

/// A batch of `count` records.
pub fn batch(count: usize) -> Bytes {
    batch_with(Compression::None, count)
}

/// A batch of `count` records under `codec`.
pub fn batch_with(codec: Compression, count: usize) -> Bytes {
    fill(BatchBuilder::new(Offset::ZERO, codec, TimestampType::CreateTime), count)
}

/// A batch of an idempotent producer.
pub fn idempotent(id: i64, sequence: i32, count: usize) -> Bytes {
    let builder = BatchBuilder::new(Offset::ZERO, Compression::None, TimestampType::CreateTime)
        .producer(ProducerId(id), ProducerEpoch(0), Sequence(sequence));
    fill(builder, count)
}

fn fill(mut builder: BatchBuilder, count: usize) -> Bytes {
    for index in 0..count {
        builder.push(&NewRecord {
            timestamp: TimestampMs(NOW.0 + index as i64),
            key: Some(b"key"),
            value: Some(&[7; 100]),
            headers: &[],
        });
    }
    builder.build()
}
