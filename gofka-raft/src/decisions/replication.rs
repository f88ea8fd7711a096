//! The default replication factor of a topic, and raising it when brokers join.

use std::cell::LazyCell;
use std::collections::BTreeMap;

use gofka_core::config::{ConfigSource, Setting, broker_key, broker_setting};
use gofka_core::error::ApiError;
use gofka_core::ids::{NodeId, PartitionIndex, TopicPartition};
use gofka_core::topic_name::{CONSUMER_OFFSETS, SCHEMAS, SHARE_GROUP_STATE, TRANSACTION_STATE};

use super::partition_change::{Revision, Rules};
use super::{Decision, Draft, Environment, reassignments};
use crate::image::{ConfigResource, DEFAULT_FACTOR, MetadataImage, PartitionImage, TopicImage};
use crate::record::MetadataRecord;
use crate::request_types::{NewTopic, Reassignment};

/// This hidden topic setting says that a user has chosen the replication factor, which then does
/// not follow the number of brokers. After a restore, its value is the replication factor that the
/// topic regains as brokers join.
pub(super) const CHOSEN_CONFIG: &str = "replication.factor.chosen";

/// The setting with the highest replication factor of each internal topic.
const FACTOR_SETTINGS: &[(&str, Setting<i64>)] = &[
    (CONSUMER_OFFSETS, broker_setting::OFFSETS_TOPIC_REPLICATION_FACTOR),
    (TRANSACTION_STATE, broker_setting::TRANSACTION_STATE_LOG_REPLICATION_FACTOR),
    (SHARE_GROUP_STATE, broker_setting::SHARE_COORDINATOR_STATE_TOPIC_REPLICATION_FACTOR),
];

/// The replication factor of a new topic that specifies none.
pub(super) fn default_factor(image: &MetadataImage, environment: Environment<'_>) -> i16 {
    let layers = image.broker_layers(environment.node, environment.fixed);
    i16::try_from(layers.replicas).unwrap_or(i16::MAX)
}

/// Whether the default replication factor follows the number of brokers.
fn brokers_decide(image: &MetadataImage, environment: Environment<'_>) -> bool {
    let key = broker_key(DEFAULT_FACTOR).expect("a setting of the table");
    let layers = image.broker_layers(environment.node, environment.fixed);
    let strongest = layers.broker_settings(key).into_iter().next();
    strongest.is_none_or(|setting| {
        let auto = setting.value.is_some_and(|value| value.trim() == "auto");
        auto || setting.source == ConfigSource::Default
    })
}

/// The schema registry's store gets as many replicas as the offsets of groups.
fn factor_setting(topic: &str, is_schema_store: bool) -> Option<Setting<i64>> {
    let topic = if is_schema_store { CONSUMER_OFFSETS } else { topic };
    FACTOR_SETTINGS.iter().find(|(name, _)| *name == topic).map(|(_, setting)| *setting)
}

/// Records that a user has chosen the replication factor of `topic`.
fn choose(topic: &str) -> MetadataRecord {
    MetadataRecord::Config {
        resource: ConfigResource::topic(topic),
        name: CHOSEN_CONFIG.to_owned(),
        value: Some("true".to_owned()),
    }
}

pub(super) fn is_chosen(image: &MetadataImage, topic: &str) -> bool {
    image.configs_of(&ConfigResource::topic(topic)).contains_key(CHOSEN_CONFIG)
        && restored_factor(image, topic).is_none()
}

fn restored_factor(image: &MetadataImage, topic: &str) -> Option<usize> {
    image.configs_of(&ConfigResource::topic(topic)).get(CHOSEN_CONFIG)?.parse().ok()
}

/// The replication factor that `topic` has in `backup`, unless a restored cluster gives it that
/// many replicas anyway.
pub(super) fn factor_to_restore(
    backup: &MetadataImage,
    environment: Environment<'_>,
    topic: &str,
) -> Option<usize> {
    let had = backup.replicas_of(topic);
    let has_setting = factor_setting(topic, topic == SCHEMAS && backup.schema_store().is_some());
    let follows = has_setting.is_some() || (brokers_decide(backup, environment) && had <= 3);
    let needs_note = had > 1 && (is_chosen(backup, topic) || !follows);
    restored_factor(backup, topic).or(needs_note.then_some(had))
}

/// Records whether a user has chosen a new topic's replication factor. That of an internal topic
/// does not count as chosen.
pub(super) fn chosen_at_birth(topic: &NewTopic, is_schema_store: bool) -> Option<MetadataRecord> {
    let says = topic.replication_factor.is_some() || !topic.assignments.is_empty();
    (says && factor_setting(&topic.name, is_schema_store).is_none()).then(|| choose(&topic.name))
}

/// Records a replication factor that `reassignment` chooses, so that it is not undone.
pub(super) fn chosen_later(
    image: &MetadataImage,
    reassignment: &Reassignment,
) -> Option<MetadataRecord> {
    let TopicPartition { topic, partition } = &reassignment.partition;
    let wanted = reassignment.replicas.as_ref()?.len();
    let now = image.partition(topic.as_str(), *partition)?;
    let other = wanted != now.copies() && !is_chosen(image, topic.as_str());
    other.then(|| choose(topic.as_str()))
}

/// The target replication factor of `topic`; `None` if it does not follow the brokers.
fn target(image: &MetadataImage, environment: Environment<'_>, topic: &str) -> Option<usize> {
    if is_chosen(image, topic) {
        return None;
    }
    if let Some(factor) = restored_factor(image, topic) {
        return Some(factor.min(image.staying_brokers().count()));
    }
    let is_schema_store = topic == SCHEMAS && image.schema_store().is_some();
    let Some(setting) = factor_setting(topic, is_schema_store) else {
        return brokers_decide(image, environment).then(|| image.copies_by_default());
    };
    let layers = image.broker_layers(environment.node, environment.fixed);
    let most: usize = layers.number(setting)?;
    Some(most.min(image.staying_brokers().count()))
}

/// Adds replicas to partitions below their topic's target replication factor, with at most `most`
/// being copied at a time. Replicas on an absent broker block no others, and those on an
/// unregistered broker are cancelled. Returns how many are not done.
pub(crate) fn raise_replication(
    image: &MetadataImage,
    environment: Environment<'_>,
    most: usize,
) -> Decision<usize> {
    let partitions = || image.unsteady_topics().flat_map(|topic| &topic.partitions);
    let copied = |partition: &&PartitionImage| !partition.adding.is_empty();
    let is_there =
        |partition: &&PartitionImage| partition.adding.iter().all(|node| image.is_live(*node));
    let mut copying = partitions().filter(copied).filter(is_there).count();
    let mut records = Vec::new();
    let mut left = partitions().filter(copied).count();
    let mut load = LazyCell::new(|| Load::of(image));
    for topic in image.topics.values() {
        let Some(copies) = target(image, environment, topic.name.as_str()) else { continue };
        let all = &topic.partitions;
        let are_registered = all.brokers().all(|node| image.brokers.contains_key(&node));
        if all.are_steady() && are_registered && all.fewest_copies() >= Some(copies) {
            continue;
        }
        for (index, now) in (0..).zip(&topic.partitions) {
            // With fewer replicas than before, the move also waits for those that stay.
            let fewer = now.adding.len() < now.removing.len();
            let is_waited_for = |node: &&NodeId| {
                now.adding.contains(node) || (fewer && !now.removing.contains(node))
            };
            let mut waited_for = now.replicas.iter().filter(is_waited_for);
            if waited_for.any(|node| !image.brokers.contains_key(node)) {
                let partition = TopicPartition::new(topic.name.as_str(), index);
                records.extend(revised(image, environment, topic, (index, now), |revision| {
                    reassignments::call_off(revision, now, &partition, false)
                }));
                continue;
            }
            let registered =
                now.replicas.iter().filter(|node| image.brokers.contains_key(node)).count();
            let has_all = registered >= copies && registered == now.replicas.len();
            if now.is_reassigning() || has_all {
                continue;
            }
            left += 1;
            // Without a leader, there is no source to copy from.
            if copying < most && now.leader.is_some() {
                let target = load.grow(image, now, copies);
                records.extend(revised(image, environment, topic, (index, now), |revision| {
                    reassignments::move_to(revision, now, &target);
                    Ok(())
                }));
                copying += 1;
            }
        }
    }
    let mut draft = Draft::of(image);
    draft.add_changes(environment, records);
    draft.decide(false, left)
}

/// The partition `index` of `topic`, now `now`, as `wish` has it; nothing where that cannot be.
fn revised(
    image: &MetadataImage,
    environment: Environment<'_>,
    topic: &TopicImage,
    (index, now): (i32, &PartitionImage),
    wish: impl FnOnce(&mut Revision<'_>) -> Result<(), ApiError>,
) -> Option<MetadataRecord> {
    let rules = Rules::of(image, environment, topic.name.as_str());
    let mut revision = rules.revise(now);
    wish(&mut revision).ok()?;
    revision.record(topic.id, PartitionIndex(index))
}

/// The load of the live brokers, so that those with less get more.
struct Load {
    /// Partitions for which a broker is the preferred leader, and replicas in all.
    by_broker: BTreeMap<NodeId, (i64, i64)>,
}

impl Load {
    fn of(image: &MetadataImage) -> Self {
        let live = image.staying_brokers().map(|broker| (broker.id, (0, 0)));
        let mut load = Self { by_broker: live.collect() };
        for partition in image.topics.values().flat_map(|topic| &topic.partitions) {
            load.count(&partition.replicas, 1);
        }
        load
    }

    /// Adds `more` partitions on `replicas`.
    fn count(&mut self, replicas: &[NodeId], more: i64) {
        for (position, node) in replicas.iter().enumerate() {
            if let Some((leads, holds)) = self.by_broker.get_mut(node) {
                *leads += if position == 0 { more } else { 0 };
                *holds += more;
            }
        }
    }

    /// The replicas of `now` that are registered, and others up to a total of `copies`, preferably
    /// in racks that have none yet. The broker that the fewest partitions prefer comes first.
    fn grow(&mut self, image: &MetadataImage, now: &PartitionImage, copies: usize) -> Vec<NodeId> {
        let rack = |node: &NodeId| image.brokers.get(node).and_then(|b| b.rack.as_deref());
        let mut replicas = now.replicas.clone();
        replicas.retain(|node| image.brokers.contains_key(node));
        while replicas.len() < copies {
            let others = self.by_broker.iter().filter(|(node, _)| !replicas.contains(node));
            let next = others.min_by_key(|(node, (_, holds))| {
                let beside = replicas.iter().filter(|replica| rack(replica) == rack(node)).count();
                (beside, *holds)
            });
            let Some((next, _)) = next else { break };
            replicas.push(*next);
        }
        let leads = |node: &NodeId| self.by_broker.get(node).map_or(i64::MAX, |load| load.0);
        let first = (0..replicas.len()).min_by_key(|position| leads(&replicas[*position]));
        replicas[..=first.unwrap_or(0)].rotate_right(1);
        self.count(&now.replicas, -1);
        self.count(&replicas, 1);
        replicas
    }
}

#[cfg(test)]
mod tests {
    use gofka_core::error::ErrorCode;

    use super::super::testing::{Cluster, nodes, registration, topic};
    use super::*;
    use crate::request_types::BrokerRegistration;

    fn copies(cluster: &Cluster, topic: &str) -> Vec<usize> {
        let partitions = &cluster.image.topic(topic).unwrap().partitions;
        partitions.iter().map(|partition| partition.replicas.len()).collect()
    }

    fn raise(cluster: &mut Cluster, most: usize) -> usize {
        cluster.run(|image, environment| raise_replication(image, environment, most))
    }

    /// Every replica on its way in gets there.
    fn finish(cluster: &mut Cluster) {
        finish_without(cluster, NodeId::NONE);
    }

    fn finish_without(cluster: &mut Cluster, gone: NodeId) {
        for name in ["followed", "__consumer_offsets"] {
            for index in 0..cluster.image.topic(name).unwrap().partitions.len() {
                let mut replicas =
                    cluster.image.topic(name).unwrap().partitions[index].replicas.clone();
                replicas.retain(|node| *node != gone);
                let index = PartitionIndex(index as i32);
                cluster.alter_isr_of(name, index, &replicas).unwrap();
            }
        }
    }

    fn grown(settings: &[(&str, &str)]) -> Cluster {
        let mut cluster = Cluster::of_brokers(1);
        for (name, value) in settings {
            cluster.fixed.0.insert((*name).to_owned(), (*value).to_owned());
        }
        let three = |name| NewTopic { partitions: Some(3), ..topic(name) };
        let created = cluster.create(&[
            three("followed"),
            NewTopic { replication_factor: Some(1), ..three("chosen") },
            NewTopic { replication_factor: Some(1), ..three("__consumer_offsets") },
        ]);
        assert!(created.iter().all(Result::is_ok), "{created:?}");
        cluster.join(1);
        cluster.join(2);
        cluster
    }

    #[test]
    fn topics_follow_the_brokers_a_few_partitions_at_a_time() {
        let mut cluster = grown(&[]);
        assert_eq!(raise(&mut cluster, 2), 6);
        assert_eq!(copies(&cluster, "__consumer_offsets"), [3, 3, 1]);
        assert_eq!(raise(&mut cluster, 2), 6, "two are still being copied");
        assert_eq!(cluster.image.replicas_of("__consumer_offsets"), 1, "until all are done");
        finish(&mut cluster);
        assert_eq!(raise(&mut cluster, 2), 4);
        finish(&mut cluster);
        assert_eq!(cluster.image.replicas_of("__consumer_offsets"), 3);
        assert_eq!(raise(&mut cluster, 9), 2);
        finish(&mut cluster);
        assert_eq!(raise(&mut cluster, 9), 0);
        assert_eq!(copies(&cluster, "followed"), [3, 3, 3]);
        assert_eq!(copies(&cluster, "chosen"), [1, 1, 1]);
    }

    #[test]
    fn added_replicas_are_in_other_racks() {
        let mut cluster = Cluster::of_brokers(1);
        cluster.create(&[topic("followed")]).remove(0).unwrap();
        for (id, rack) in [(0, "a"), (1, "a"), (2, "b"), (3, "c")] {
            let rack = Some(rack.to_owned());
            let told = BrokerRegistration { rack, unfenced: true, ..registration(id, 2) };
            cluster.register(&told).unwrap();
        }
        assert_eq!(raise(&mut cluster, 1), 1);
        let mut replicas = cluster.partition("followed").replicas.clone();
        replicas.sort_unstable();
        assert_eq!(replicas, nodes(&[0, 2, 3]));
    }

    #[test]
    fn a_broker_that_does_not_come_back_blocks_no_other_move() {
        let mut cluster = grown(&[]);
        raise(&mut cluster, 2);
        cluster.fence(2);
        raise(&mut cluster, 2);
        let partitions = |cluster: &Cluster| -> Vec<PartitionImage> {
            cluster.image.topics.values().flat_map(|topic| topic.partitions.to_vec()).collect()
        };
        let copied = partitions(&cluster).into_iter().filter(|it| !it.adding.is_empty());
        assert_eq!(copied.count(), 4, "two wait for it, and two others have begun");
        let gone = NodeId(2);
        cluster.unregister(gone.0).unwrap();
        raise(&mut cluster, 9);
        assert!(partitions(&cluster).iter().all(|it| !it.replicas.contains(&gone)));
        raise(&mut cluster, 9);
        finish(&mut cluster);
        assert_eq!(copies(&cluster, "followed"), [2, 2, 2]);
    }

    #[test]
    fn an_unregistered_broker_is_replaced_or_not_counted_on() {
        for newcomers in [1, 0] {
            let mut cluster = grown(&[]);
            raise(&mut cluster, 9);
            finish(&mut cluster);
            let gone = NodeId(2);
            cluster.fence(2);
            cluster.unregister(gone.0).unwrap();
            (0..newcomers).for_each(|more| cluster.join(3 + more));
            raise(&mut cluster, 9);
            let partition = cluster.partition("followed");
            assert_eq!(partition.removing, if newcomers > 0 { vec![gone] } else { Vec::new() });
            if newcomers > 0 {
                finish_without(&mut cluster, gone);
            }
            assert_eq!(copies(&cluster, "followed"), [2 + newcomers as usize; 3]);
            assert_eq!(raise(&mut cluster, 9), 0);
        }
    }

    #[test]
    fn a_move_that_waits_for_an_unregistered_broker_is_cancelled() {
        let mut cluster = Cluster::of_brokers(4);
        let assignments = vec![(PartitionIndex(0), nodes(&[0, 2, 3]))];
        cluster.create(&[NewTopic { assignments, ..topic("__consumer_offsets") }]);
        let forget = |cluster: &mut Cluster, id: i32| {
            cluster.unregister(id).unwrap();
            raise(cluster, 9);
        };
        for id in [2, 3] {
            cluster.fence(id);
        }
        forget(&mut cluster, 3);
        assert_eq!(cluster.partition("__consumer_offsets").removing, [NodeId(3)]);
        forget(&mut cluster, 2);
        raise(&mut cluster, 9);
        assert_eq!(cluster.partition("__consumer_offsets").adding, [NodeId(1)]);
    }

    #[test]
    fn every_broker_gets_its_share_of_leaders() {
        let mut cluster = grown(&[]);
        raise(&mut cluster, 9);
        finish(&mut cluster);
        let mut first = [0; 3];
        for partition in cluster.image.topics.values().flat_map(|topic| &topic.partitions) {
            first[partition.replicas[0].0 as usize] += 1;
        }
        assert_eq!(first, [3, 3, 3]);
    }

    #[test]
    fn settings_can_fix_the_replication_factor() {
        let mut cluster =
            grown(&[(DEFAULT_FACTOR, "1"), ("offsets.topic.replication.factor", "2")]);
        assert_eq!(raise(&mut cluster, 9), 3);
        assert_eq!(copies(&cluster, "__consumer_offsets"), [2, 2, 2]);
        assert_eq!(copies(&cluster, "followed"), [1, 1, 1]);
        let mut cluster = grown(&[(DEFAULT_FACTOR, "auto")]);
        assert_eq!(raise(&mut cluster, 9), 6);
    }

    #[test]
    fn what_an_operator_has_chosen_is_not_undone() {
        let mut cluster = grown(&[]);
        raise(&mut cluster, 9);
        finish(&mut cluster);
        let partition = TopicPartition::new("followed", 0);
        let fewer = [Reassignment { partition, replicas: Some(vec![NodeId(0)]) }];
        let answer = cluster.run(|image, environment| {
            super::super::alter_reassignments(image, environment, &fewer, true)
        });
        assert_eq!(answer, [Ok(())]);
        assert_eq!(raise(&mut cluster, 9), 0);
        assert_eq!(copies(&cluster, "followed"), [1, 3, 3]);
    }

    #[test]
    fn a_new_topic_has_as_many_replicas_as_there_are_brokers_up_to_three() {
        for (brokers, copies) in [(1, 1), (2, 2), (3, 3), (5, 3)] {
            let mut cluster = Cluster::of_brokers(brokers);
            let created = cluster.create(&[topic("a")]).remove(0).unwrap();
            assert_eq!(created.replication_factor, copies, "{brokers}");
        }
        let mut cluster = Cluster::of_brokers(1);
        cluster.fixed.0.insert(DEFAULT_FACTOR.to_owned(), "2".to_owned());
        let refused = cluster.create(&[topic("a")]).remove(0).unwrap_err();
        assert_eq!(refused.code, ErrorCode::InvalidReplicationFactor);
    }

    #[test]
    fn min_insync_of_a_new_topic_follows_its_target_replication_factor() {
        let mut cluster = Cluster::of_brokers(2);
        for (factor, needed) in [("auto", "1"), ("1", "1"), ("3", "2")] {
            cluster.fixed.0.insert(DEFAULT_FACTOR.to_owned(), factor.to_owned());
            let layers = cluster.image.broker_layers(NodeId(0), &cluster.fixed);
            let value = layers.broker_value("min.insync.replicas");
            assert_eq!(value.as_deref(), Some(needed), "{factor}");
        }
    }
}
