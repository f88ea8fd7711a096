//! Applies records to an image: the only place where metadata changes, live and at load.

use std::cmp::Ordering;
use std::sync::Arc;

use gofka_auth::sasl::ScramMechanism;
use gofka_core::ids::{NodeId, PartitionIndex, TopicId};

use super::trust::{Fingerprint, NodeTrust};
use super::{BrokerImage, ConfigResource, MetadataImage, PartitionImage, ResourceKind, TopicImage};
use crate::record::{MetadataRecord, PartitionChange, QuotaChange};

/// A record that does not fit what is there. The decision that wrote it was wrong, or the log is
/// not this cluster's.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a metadata record is inconsistent with the earlier metadata: {0}")]
pub struct ReplayError(String);

type Result = std::result::Result<(), ReplayError>;

impl MetadataImage {
    /// Takes in one record. Does not move [`MetadataImage::offset`].
    pub fn replay(&mut self, record: &MetadataRecord) -> Result {
        match record {
            MetadataRecord::RegisterBroker(broker) => {
                Arc::make_mut(&mut self.brokers).insert(broker.id, Arc::new(broker.clone()));
            }
            MetadataRecord::UnregisterBroker { id, .. } => {
                Arc::make_mut(&mut self.brokers).remove(id);
            }
            MetadataRecord::Topic { name, id } => {
                Arc::make_mut(&mut self.topic_names).insert(*id, name.clone());
                let topic = TopicImage { id: *id, name: name.clone(), partitions: <_>::default() };
                Arc::make_mut(&mut self.topics).insert(name.clone(), Arc::new(topic));
            }
            MetadataRecord::Partition { topic, index, partition } => {
                self.replay_partition(*topic, *index, partition)?;
            }
            MetadataRecord::PartitionChange { topic, index, change } => {
                self.replay_partition_change(*topic, *index, change)?;
            }
            MetadataRecord::RemoveTopic { id } => self.replay_remove_topic(*id)?,
            MetadataRecord::Config { resource, name, value } => {
                self.replay_config(resource, name, value.as_deref());
            }
            MetadataRecord::FeatureLevel { name, level } => self.replay_feature(name, *level),
            MetadataRecord::ClientQuota(change) => self.replay_quota(change),
            MetadataRecord::ProducerIds { next, .. } => self.next_producer_id = *next,
            MetadataRecord::BrokerRegistrationChange {
                id,
                epoch,
                fenced,
                in_controlled_shutdown,
                log_dirs,
            } => {
                let broker = self.broker_to_change(*id, *epoch)?;
                broker.fenced = fenced.unwrap_or(broker.fenced);
                broker.in_controlled_shutdown |= in_controlled_shutdown;
                if !log_dirs.is_empty() {
                    broker.log_dirs.clone_from(log_dirs);
                }
            }
            MetadataRecord::Acl { id, acl } => {
                Arc::make_mut(&mut self.acls).insert(*id, acl.clone());
            }
            MetadataRecord::RemoveAcl { id } => {
                let removed = Arc::make_mut(&mut self.acls).remove(*id);
                removed.ok_or_else(|| ReplayError(format!("ACL {id}")))?;
            }
            MetadataRecord::DelegationToken(token) => {
                Arc::make_mut(&mut self.tokens).insert(token.id.clone(), token.clone());
            }
            MetadataRecord::RemoveDelegationToken { id } => {
                Arc::make_mut(&mut self.tokens).remove(id);
            }
            MetadataRecord::UserCredential { user, mechanism, credential } => {
                let own = Arc::make_mut(&mut self.users).entry(user.clone()).or_default();
                own.insert(*mechanism, credential.clone());
            }
            MetadataRecord::RemoveUserCredential { user, mechanism } => {
                self.replay_remove_credential(user, *mechanism);
            }
            MetadataRecord::TrustPolicy(policy) => {
                Arc::make_mut(&mut self.trust).policy.clone_from(policy);
            }
            MetadataRecord::NodeTrust { key, node } => self.replay_node_trust(key, node.as_deref()),
            MetadataRecord::StoredLog(partition, log) => self.set_stored_log(*partition, log),
            MetadataRecord::Bucket(state) => self.bucket = state.clone(),
            MetadataRecord::Mirror(name, mirror) => self.replay_mirror(name, mirror.as_ref()),
            MetadataRecord::MirrorTopic(of, name, it) => self.replay_mirror_topic(of, name, it),
            MetadataRecord::NoOp => {}
        }
        Ok(())
    }

    fn broker_to_change(
        &mut self,
        id: NodeId,
        epoch: i64,
    ) -> std::result::Result<&mut BrokerImage, ReplayError> {
        let broker = Arc::make_mut(&mut self.brokers).get_mut(&id);
        let broker = broker.filter(|broker| broker.epoch == epoch).map(Arc::make_mut);
        broker.ok_or_else(|| ReplayError(format!("broker {id} with epoch {epoch}")))
    }

    fn topic_to_change(
        &mut self,
        id: TopicId,
    ) -> std::result::Result<&mut TopicImage, ReplayError> {
        let missing = || ReplayError(format!("topic id {id}"));
        let name = self.topic_names.get(&id).ok_or_else(missing)?;
        let topic = Arc::make_mut(&mut self.topics).get_mut(name).ok_or_else(missing)?;
        Ok(Arc::make_mut(topic))
    }

    fn replay_partition(
        &mut self,
        topic: TopicId,
        index: PartitionIndex,
        partition: &PartitionImage,
    ) -> Result {
        let partitions = &mut self.topic_to_change(topic)?.partitions;
        let position = usize::try_from(index.0).unwrap_or(usize::MAX);
        match position.cmp(&partitions.len()) {
            Ordering::Less => drop(partitions.change(position, |old| old.clone_from(partition))),
            Ordering::Equal => partitions.push(partition.clone()),
            Ordering::Greater => {
                return Err(ReplayError(format!("partition {index} of topic id {topic}")));
            }
        }
        Ok(())
    }

    fn replay_partition_change(
        &mut self,
        topic: TopicId,
        index: PartitionIndex,
        change: &PartitionChange,
    ) -> Result {
        let position = usize::try_from(index.0).unwrap_or(usize::MAX);
        let partitions = &mut self.topic_to_change(topic)?.partitions;
        let changed = partitions.change(position, |partition| partition.apply(change));
        changed.ok_or_else(|| ReplayError(format!("partition {index} of topic id {topic}")))
    }

    fn replay_remove_topic(&mut self, id: TopicId) -> Result {
        let name = Arc::make_mut(&mut self.topic_names)
            .remove(&id)
            .ok_or_else(|| ReplayError(format!("topic id {id}")))?;
        if let Some(topic) = Arc::make_mut(&mut self.topics).remove(&name) {
            self.deleted_topics.add(&name, &topic.partitions);
        }
        self.forget_copy(name.as_str());
        if self.stored_logs.contains_key(&id) {
            Arc::make_mut(&mut self.stored_logs).remove(&id);
        }
        for resource in
            [ConfigResource::topic(name.as_str()), ConfigResource::manual_partitions(id)]
        {
            if self.configs.contains_key(&resource) {
                Arc::make_mut(&mut self.configs).remove(&resource);
            }
        }
        Ok(())
    }

    fn replay_config(&mut self, resource: &ConfigResource, name: &str, value: Option<&str>) {
        let configs = Arc::make_mut(&mut self.configs);
        let map = Arc::make_mut(configs.entry(resource.clone()).or_default());
        match value {
            Some(value) => {
                map.insert(name.to_owned(), value.to_owned());
            }
            None => {
                map.remove(name);
            }
        }
        if map.is_empty() {
            configs.remove(resource);
        }
    }

    fn replay_remove_credential(&mut self, user: &str, mechanism: ScramMechanism) {
        let users = Arc::make_mut(&mut self.users);
        if let Some(own) = users.get_mut(user) {
            own.remove(&mechanism);
            if own.is_empty() {
                users.remove(user);
            }
        }
    }

    fn replay_quota(&mut self, QuotaChange { entity, key, value }: &QuotaChange) {
        let quotas = Arc::make_mut(&mut self.quotas);
        let own = quotas.entry(entity.clone()).or_default();
        match value {
            Some(value) => {
                own.insert(*key, *value);
            }
            None => {
                own.remove(key);
            }
        }
        if own.is_empty() {
            quotas.remove(entity);
        }
    }

    fn replay_feature(&mut self, name: &str, level: i16) {
        let features = Arc::make_mut(&mut self.features);
        if level == 0 {
            features.remove(name);
        } else {
            features.insert(name.to_owned(), level);
        }
    }

    fn replay_node_trust(&mut self, key: &Fingerprint, node: Option<&NodeTrust>) {
        let nodes = &mut Arc::make_mut(&mut self.trust).nodes;
        match node {
            Some(node) => nodes.insert(key.clone(), node.clone()),
            None => nodes.remove(key),
        };
    }

    /// The records that rebuild this image from an empty one, for a snapshot.
    pub fn to_records(&self) -> Vec<MetadataRecord> {
        let mut records = Vec::new();
        for (name, level) in self.features.iter() {
            records.push(MetadataRecord::FeatureLevel { name: name.clone(), level: *level });
        }
        for broker in self.brokers.values() {
            records.push(MetadataRecord::RegisterBroker(BrokerImage::clone(broker)));
        }
        for topic in self.topics.values() {
            records.push(MetadataRecord::Topic { name: topic.name.clone(), id: topic.id });
            for (index, partition) in (0..).zip(&topic.partitions) {
                records.push(MetadataRecord::Partition {
                    topic: topic.id,
                    index: PartitionIndex(index),
                    partition: partition.clone(),
                });
            }
        }
        for (resource, map) in self.configs.iter() {
            for (name, value) in map.iter() {
                records.push(MetadataRecord::Config {
                    resource: resource.clone(),
                    name: name.clone(),
                    value: Some(value.clone()),
                });
            }
        }
        for (user, own) in self.users.iter() {
            records.extend(own.iter().map(|(mechanism, credential)| {
                MetadataRecord::UserCredential {
                    user: user.clone(),
                    mechanism: *mechanism,
                    credential: credential.clone(),
                }
            }));
        }
        records.extend(self.tokens.values().cloned().map(MetadataRecord::DelegationToken));
        let acls = self.acls.all();
        records.extend(acls.map(|(id, acl)| MetadataRecord::Acl { id, acl: acl.clone() }));
        for (entity, own) in self.quotas.iter() {
            records.extend(own.iter().map(|(key, value)| {
                let (entity, value) = (entity.clone(), Some(*value));
                MetadataRecord::ClientQuota(QuotaChange { entity, key: *key, value })
            }));
        }
        if self.trust.policy.signer.is_some() {
            records.push(MetadataRecord::TrustPolicy(Box::new(self.trust.policy.clone())));
        }
        records.extend(self.trust.nodes.iter().map(|(key, node)| MetadataRecord::NodeTrust {
            key: key.clone(),
            node: Some(Box::new(node.clone())),
        }));
        records.extend(self.tiering_records().chain(self.mirror_records()));
        if self.next_producer_id.0 > 0 {
            records.push(MetadataRecord::ProducerIds {
                broker: NodeId::NONE,
                broker_epoch: -1,
                next: self.next_producer_id,
            });
        }
        records
    }

    fn mirror_records(&self) -> impl Iterator<Item = MetadataRecord> + '_ {
        self.mirrors.iter().flat_map(|(mirror, image)| {
            let topics = image.topics.iter().map(|(name, topic)| {
                MetadataRecord::MirrorTopic(mirror.clone(), name.clone(), topic.clone())
            });
            let own = MetadataRecord::Mirror(mirror.clone(), Some(image.mirror.clone()));
            std::iter::once(own).chain(topics)
        })
    }

    fn tiering_records(&self) -> impl Iterator<Item = MetadataRecord> + '_ {
        let logs =
            self.all_stored_logs().map(|(id, log)| MetadataRecord::StoredLog(id, log.clone()));
        let is_used = self.bucket != Arc::default();
        logs.chain(is_used.then(|| MetadataRecord::Bucket(self.bucket.clone())))
    }
}

impl PartitionImage {
    fn apply(&mut self, change: &PartitionChange) {
        let set = |target: &mut Vec<_>, source: &Option<Vec<_>>| {
            if let Some(source) = source {
                target.clone_from(source);
            }
        };
        set(&mut self.isr, &change.isr);
        set(&mut self.replicas, &change.replicas);
        set(&mut self.removing, &change.removing);
        set(&mut self.adding, &change.adding);
        set(&mut self.elr, &change.elr);
        set(&mut self.last_known_elr, &change.last_known_elr);
        if let Some(directories) = &change.directories {
            self.directories.clone_from(directories);
        }
        if let Some(leader) = change.leader {
            self.leader = leader;
            self.leader_epoch.0 += 1;
        }
        if let Some(epoch) = change.unclean_epoch {
            self.leader_epoch = self.leader_epoch.max(epoch);
            self.unclean_epoch = Some(self.leader_epoch);
        }
        self.partition_epoch.0 += 1;
    }
}

impl ResourceKind {
    /// The kind with Kafka's number `number`, if it is one that has settings.
    pub fn from_number(number: i8) -> Option<Self> {
        [Self::Topic, Self::Broker, Self::BrokerLogger, Self::ClientMetrics, Self::Group]
            .into_iter()
            .find(|kind| *kind as i8 == number)
    }
}

#[cfg(test)]
mod tests {
    use gofka_auth::authorizer::{Acl, Operation, PatternType, Permission, ResourceType};
    use gofka_auth::sasl::ScramCredential;
    use gofka_core::ids::{LeaderEpoch, NodeId, ProducerId, TopicName, Uuid};
    use gofka_core::quota::{QuotaEntity, QuotaKey};

    use super::*;

    fn topic_id(number: u128) -> TopicId {
        TopicId(Uuid::from_u128(number))
    }

    fn partition(leader: i32) -> PartitionImage {
        let replicas = vec![NodeId(leader)];
        PartitionImage {
            isr: replicas.clone(),
            replicas,
            leader: Some(NodeId(leader)),
            ..PartitionImage::default()
        }
    }

    fn acl() -> Acl {
        Acl {
            resource_type: ResourceType::Topic,
            pattern_type: PatternType::Literal,
            resource_name: "a".to_owned(),
            principal: "User:ann".to_owned(),
            host: "*".to_owned(),
            operation: Operation::Read,
            permission: Permission::Allow,
        }
    }

    fn quota(value: Option<f64>) -> MetadataRecord {
        let (entity, key) = (QuotaEntity::User(None), QuotaKey::ProducerByteRate);
        MetadataRecord::ClientQuota(QuotaChange { entity, key, value })
    }

    fn image() -> MetadataImage {
        let mut image = MetadataImage::default();
        let records = [
            MetadataRecord::Topic { name: TopicName::new("a"), id: topic_id(1) },
            MetadataRecord::Partition {
                topic: topic_id(1),
                index: PartitionIndex(0),
                partition: partition(1),
            },
            MetadataRecord::Config {
                resource: ConfigResource::topic("a"),
                name: "retention.ms".to_owned(),
                value: Some("5".to_owned()),
            },
            MetadataRecord::FeatureLevel { name: "metadata.version".to_owned(), level: 29 },
            MetadataRecord::ProducerIds {
                broker: NodeId::NONE,
                broker_epoch: -1,
                next: ProducerId(1000),
            },
            MetadataRecord::UserCredential {
                user: "ann".to_owned(),
                mechanism: ScramMechanism::Sha256,
                credential: ScramCredential::new(ScramMechanism::Sha256, b"p", Vec::new(), 4096),
            },
            MetadataRecord::Acl { id: Uuid::from_u128(5), acl: acl() },
            quota(Some(1000.0)),
        ];
        for record in &records {
            image.replay(record).unwrap();
        }
        image
    }

    #[test]
    fn an_image_is_the_sum_of_its_records() {
        let image = image();
        let mut copy = MetadataImage::default();
        for record in image.to_records() {
            copy.replay(&record).unwrap();
        }
        assert_eq!(copy, image);
        assert_eq!(image.topic_by_id(topic_id(1)).unwrap().name.as_str(), "a");
    }

    #[test]
    fn a_user_without_a_password_is_gone() {
        let (user, mechanism) = ("ann".to_owned(), ScramMechanism::Sha256);
        let mut image = image();
        image.replay(&MetadataRecord::RemoveUserCredential { user, mechanism }).unwrap();
        assert!(image.users.is_empty());
    }

    #[test]
    fn an_acl_goes_once() {
        let mut image = image();
        let record = MetadataRecord::RemoveAcl { id: Uuid::from_u128(5) };
        image.replay(&record).unwrap();
        assert!(image.acls.is_empty());
        assert!(image.replay(&record).is_err());
    }

    #[test]
    fn the_last_quota_taken_away_leaves_no_entity() {
        let mut image = image();
        image.replay(&quota(None)).unwrap();
        assert!(image.quotas.is_empty());
    }

    #[test]
    fn a_new_leader_raises_both_epochs() {
        let mut image = image();
        let change = PartitionChange { leader: Some(None), ..PartitionChange::default() };
        let record = MetadataRecord::PartitionChange {
            topic: topic_id(1),
            index: PartitionIndex(0),
            change,
        };
        image.replay(&record).unwrap();
        let partition = image.partition("a", PartitionIndex(0)).unwrap();
        assert_eq!(partition.leader, None);
        assert_eq!((partition.leader_epoch, partition.partition_epoch.0), (LeaderEpoch(1), 1));
    }

    #[test]
    fn a_removed_topic_takes_its_settings_along() {
        let mut image = image();
        image.replay(&MetadataRecord::RemoveTopic { id: topic_id(1) }).unwrap();
        assert!(image.topics.is_empty() && image.topic_names.is_empty());
        assert!(image.configs.is_empty());
    }

    #[test]
    fn a_record_without_its_topic_does_not_fit() {
        let record = MetadataRecord::Partition {
            topic: topic_id(9),
            index: PartitionIndex(0),
            partition: partition(1),
        };
        assert!(MetadataImage::default().replay(&record).is_err());
        assert!(image().replay(&MetadataRecord::RemoveTopic { id: topic_id(9) }).is_err());
    }

    #[test]
    fn the_last_setting_taken_away_leaves_no_resource() {
        let mut image = image();
        let resource = ConfigResource::topic("a");
        let name = "retention.ms".to_owned();
        image.replay(&MetadataRecord::Config { resource, name, value: None }).unwrap();
        assert!(image.configs.is_empty());
    }
}
