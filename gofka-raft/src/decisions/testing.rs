//! A test cluster for the decisions.

use std::cell::Cell;
use std::collections::BTreeMap;

use gofka_core::error::ApiError;

use super::{Decision, Environment, RECOVERY_FEATURE};
use crate::image::{ConfigResource, Endpoint, MetadataImage, PartitionImage, TIERING_FEATURE};
use crate::request_types::{
    AlterOp, AlterPartitions, BrokerEpoch, BrokerHeartbeat, BrokerHeartbeatResult,
    BrokerRegistration, ConfigAlteration, CreatedTopic, FeatureRange, IsrChange, IsrMember,
    NewTopic, PartitionState,
};
use gofka_core::config::StaticConfig;
use gofka_core::ids::{NodeId, PartitionIndex, Uuid};

pub(crate) struct Cluster {
    pub(crate) image: MetadataImage,
    pub(crate) fixed: StaticConfig,
    ids: Cell<u128>,
}

pub(crate) fn topic(name: &str) -> NewTopic {
    NewTopic { name: name.to_owned(), ..NewTopic::default() }
}

pub(crate) fn nodes(ids: &[i32]) -> Vec<NodeId> {
    ids.iter().copied().map(NodeId).collect()
}

/// The registration of the process `incarnation` of a broker.
pub(crate) fn registration(id: i32, incarnation: u128) -> BrokerRegistration {
    BrokerRegistration {
        id: NodeId(id),
        incarnation: Uuid::from_u128(incarnation),
        endpoints: vec![Endpoint {
            listener: "PLAINTEXT".to_owned(),
            host: "localhost".to_owned(),
            port: 9092,
            security_protocol: 0,
        }],
        rack: None,
        features: BTreeMap::new(),
        log_dirs: vec![Uuid::from_u128(50 + id as u128)],
        previous_epoch: None,
        synced_at: None,
        missing: Vec::new(),
        settings: BTreeMap::new(),
        unfenced: false,
        clean_shutdown_epoch: None,
    }
}

impl Cluster {
    /// Brokers 0 to `count`.
    pub(crate) fn of_brokers(count: i32) -> Self {
        let fixed = StaticConfig::default();
        let mut cluster = Self { image: MetadataImage::default(), fixed, ids: Cell::new(1) };
        for id in 0..count {
            let registration = BrokerRegistration { unfenced: true, ..registration(id, 1) };
            cluster.register(&registration).unwrap();
        }
        cluster
    }

    /// Brokers 0 to `count`, each with an object store.
    pub(crate) fn with_object_store(count: i32) -> Self {
        let mut cluster = Self::of_brokers(0);
        for id in 0..count {
            cluster.join_with_features(id, &[RECOVERY_FEATURE, TIERING_FEATURE]);
        }
        cluster.run(|image, _| super::raise_recovery_feature(image));
        cluster
    }

    /// A new broker that supports level 1 of `features` is there, and has caught up.
    pub(crate) fn join_with_features(&mut self, id: i32, features: &[&str]) {
        let range = |name: &&str| ((*name).to_owned(), FeatureRange { min: 0, max: 1 });
        let features = features.iter().map(range).collect();
        self.register(&BrokerRegistration { features, ..registration(id, 1) }).unwrap();
        self.catch_up(id);
    }

    /// Sets `settings` on `topic`, all or none.
    pub(crate) fn configure(
        &mut self,
        topic: &str,
        settings: &[(&str, &str)],
    ) -> Result<(), ApiError> {
        let set = |(name, value): &(&str, &str)| {
            ((*name).to_owned(), AlterOp::Set, Some((*value).to_owned()))
        };
        let (resource, changes) =
            (ConfigResource::topic(topic), settings.iter().map(set).collect());
        self.alter(&[ConfigAlteration::Incremental { resource, changes }]).remove(0)
    }

    /// A new broker is there, and has caught up.
    pub(crate) fn join(&mut self, id: i32) {
        self.register(&registration(id, 1)).unwrap();
        self.catch_up(id);
    }

    pub(crate) fn register(
        &mut self,
        registration: &BrokerRegistration,
    ) -> Result<BrokerEpoch, ApiError> {
        self.run(|image, environment| super::register_broker(image, environment, registration))
    }

    /// Decides, and takes the records in.
    pub(crate) fn run<T>(
        &mut self,
        decide: impl FnOnce(&MetadataImage, Environment<'_>) -> Decision<T>,
    ) -> T {
        let new_id = || {
            self.ids.set(self.ids.get() + 1);
            Uuid::from_u128(self.ids.get())
        };
        let environment = Environment::new(NodeId(0), &self.fixed, &new_id);
        let Decision { records, answer } = decide(&self.image, environment);
        for record in &records {
            self.image.replay(record).unwrap();
        }
        self.image.offset = self.image.offset.plus(records.len() as i64);
        answer
    }

    /// A topic with one partition on `replicas`.
    pub(crate) fn place(&mut self, name: &str, replicas: &[i32]) {
        let assignments = vec![(PartitionIndex(0), nodes(replicas))];
        self.create(&[NewTopic { assignments, ..topic(name) }]).remove(0).unwrap();
    }

    /// The first partition of `topic`.
    pub(crate) fn partition(&self, topic: &str) -> &PartitionImage {
        self.image.partition(topic, PartitionIndex(0)).unwrap()
    }

    /// The leader of the first partition of `topic`, its epoch, and the replicas that could lead:
    /// what is empty is left out.
    pub(crate) fn state(&self, topic: &str) -> String {
        let partition = self.partition(topic);
        let leader = partition.leader.map_or("nobody".to_owned(), |leader| leader.to_string());
        let lists =
            [("isr", &partition.isr), ("elr", &partition.elr), ("last", &partition.last_known_elr)];
        let mut parts = vec![format!("{leader} in {}", partition.leader_epoch)];
        for (name, list) in lists.into_iter().filter(|(_, list)| !list.is_empty()) {
            let ids: Vec<String> = list.iter().map(NodeId::to_string).collect();
            parts.push(format!("{name} {}", ids.join(" ")));
        }
        parts.join(", ")
    }

    pub(crate) fn fence(&mut self, id: i32) {
        self.run(|image, environment| super::fence_broker(image, environment, NodeId(id)));
    }

    pub(crate) fn unregister(&mut self, id: i32) -> Result<(), ApiError> {
        self.run(|image, environment| super::unregister_broker(image, environment, NodeId(id)))
    }

    /// `id` has applied everything, and is unfenced.
    pub(crate) fn catch_up(&mut self, id: i32) {
        assert!(!self.beat(id, false).is_fenced);
    }

    /// `id` requests a controlled shutdown.
    pub(crate) fn end(&mut self, id: i32) -> BrokerHeartbeatResult {
        self.beat(id, true)
    }

    /// A heartbeat of `id`, which has applied all metadata.
    pub(crate) fn beat(&mut self, id: i32, wants_shutdown: bool) -> BrokerHeartbeatResult {
        let heartbeat = BrokerHeartbeat {
            id: NodeId(id),
            epoch: self.epoch(id),
            applied_offset: self.image.offset,
            wants_fence: false,
            wants_shutdown,
        };
        self.run(|image, environment| super::heartbeat(image, environment, &heartbeat)).unwrap()
    }

    pub(crate) fn epoch(&self, id: i32) -> BrokerEpoch {
        BrokerEpoch(self.image.brokers[&NodeId(id)].epoch)
    }

    /// The leader of the first partition of `topic` asks for the in-sync replicas `isr`.
    pub(crate) fn alter_isr(
        &mut self,
        topic: &str,
        isr: &[i32],
    ) -> Result<PartitionState, ApiError> {
        self.alter_isr_of(topic, PartitionIndex(0), &nodes(isr))
    }

    pub(crate) fn alter_isr_of(
        &mut self,
        topic: &str,
        index: PartitionIndex,
        isr: &[NodeId],
    ) -> Result<PartitionState, ApiError> {
        let now = self.image.partition(topic, index).unwrap();
        let leader = now.leader.unwrap();
        let change = IsrChange {
            topic: self.image.topic(topic).unwrap().id,
            index,
            leader_epoch: now.leader_epoch,
            partition_epoch: now.partition_epoch,
            isr: isr.iter().map(|id| IsrMember { id: *id, epoch: None }).collect(),
        };
        let partitions = vec![change];
        let request = AlterPartitions { broker: leader, epoch: self.epoch(leader.0), partitions };
        let answer =
            self.run(|image, environment| super::alter_partitions(image, environment, &request));
        answer.unwrap().remove(0)
    }

    pub(crate) fn create(&mut self, topics: &[NewTopic]) -> Vec<Result<CreatedTopic, ApiError>> {
        self.run(|image, environment| super::create_topics(image, environment, topics, false))
    }

    pub(crate) fn alter(&mut self, all: &[ConfigAlteration]) -> Vec<Result<(), ApiError>> {
        self.run(|image, environment| super::alter_configs(image, environment, all, false))
    }
}
