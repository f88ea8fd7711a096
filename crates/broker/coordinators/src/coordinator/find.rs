//! Finds the coordinator of a key, and creates the coordinator's topic on first use.

use std::sync::atomic::Ordering;

use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::{NodeId, PartitionIndex, TopicName, TopicPartition};
use gofka_node::log;
use gofka_raft::NewTopic;

use super::{Coordinator, CoordinatorType, apply_metadata, routing};

impl<C: CoordinatorType> Coordinator<C> {
    /// The broker that coordinates `key`. The first call of a cluster's life makes the topic.
    pub async fn find(&self, key: &str) -> Result<NodeId, ErrorCode> {
        if self.inner.options.controller.image().topic(C::TOPIC).is_none() {
            self.create_topic().await?;
        }
        let image = self.inner.options.controller.image();
        let topic = image.topic(C::TOPIC).ok_or(ErrorCode::CoordinatorNotAvailable)?;
        let count = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
        let index = routing::partition_of(key, count);
        let partition = index.and_then(|index| image.partition(C::TOPIC, index));
        let leader = partition.and_then(|p| p.leader).filter(|leader| {
            *leader != self.inner.options.node || !index.is_some_and(|it| self.may_be_outdated(it))
        });
        leader.ok_or(ErrorCode::CoordinatorNotAvailable)
    }

    /// The partition of the topic that `key` belongs to. The first call makes the topic.
    pub async fn home_of(&self, key: &str) -> Result<TopicPartition, ErrorCode> {
        self.find(key).await?;
        self.partition_name(key)
    }

    /// The same without creating the topic, and also if the partition has no leader.
    pub fn partition_name(&self, key: &str) -> Result<TopicPartition, ErrorCode> {
        let partition = self.partition_of(key)?;
        Ok(TopicPartition { topic: TopicName::new(C::TOPIC), partition })
    }

    /// Whether another broker may lead this partition by now, without this one having heard of it.
    pub(super) fn may_be_outdated(&self, partition: PartitionIndex) -> bool {
        let name = TopicPartition { topic: TopicName::new(C::TOPIC), partition };
        let found = self.inner.options.partitions.get(&name);
        found.is_ok_and(|found| found.may_be_outdated())
    }

    pub(super) async fn create_topic(&self) -> Result<(), ErrorCode> {
        let inner = &self.inner;
        let _one_at_a_time = inner.creating_topic.lock().await;
        if inner.partition_count.load(Ordering::Acquire) > 0 {
            return Ok(());
        }
        let controller = &inner.options.controller;
        let created = controller.create_topics(vec![self.topic()], false).await;
        for result in created {
            match result {
                Ok(topic) => {
                    let partitions = topic.partitions;
                    log::info!(topic = C::TOPIC, partitions, "topic created on demand");
                }
                Err(ApiError { code: ErrorCode::TopicAlreadyExists, .. }) => {}
                Err(error) => {
                    log::warn!(topic = C::TOPIC, %error, "could not create the internal topic");
                    return Err(ErrorCode::CoordinatorNotAvailable);
                }
            }
        }
        // The client that asked can use its coordinator when the answer arrives.
        let image = controller.image();
        inner.options.partitions.apply(image.clone()).await;
        apply_metadata::reconcile(inner, &image);
        Ok(())
    }

    fn topic(&self) -> NewTopic {
        let (inner, settings) = (&self.inner, &self.inner.shared.settings);
        let brokers = inner.options.controller.image().brokers.len().max(1);
        let brokers = i16::try_from(brokers).unwrap_or(i16::MAX);
        let config = |(name, value): &(&str, String)| ((*name).to_owned(), Some(value.clone()));
        NewTopic {
            name: C::TOPIC.to_owned(),
            partitions: Some(settings.partitions),
            replication_factor: Some(settings.replication_max.min(brokers)),
            assignments: Vec::new(),
            configs: settings.configs.iter().map(config).collect(),
        }
    }
}
