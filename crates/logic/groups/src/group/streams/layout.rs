//! A topology resolved against the cluster's topics: its number of tasks, the topics to create for
//! it, and any problem that prevents it from running.
//!
//! Recomputed for each version of the cluster. Existing topics are never altered to fit.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

use gofka_core::ids::{Offset, TopicName};
use gofka_core::user_messages::short_list;

use crate::collect_tree::CollectTree as _;
use crate::group::types::cluster::ClusterView;
use crate::group::types::streams::messages::Status;
use crate::group::types::streams::tasks::TaskId;
use crate::group::types::streams::topology::{Counts, InternalTopic, Subtopology, Topology};

/// A topology resolved against one version of the cluster.
#[derive(Debug, Default)]
pub(super) struct Layout {
    pub(super) version: Offset,
    /// The hash of its topics. Another release may hash differently, which costs one extra epoch.
    pub(super) topics_hash: i64,
    pub(super) counts: Counts,
    /// How many tasks each subtopology has; none while there is a problem.
    pub(super) tasks: BTreeMap<Arc<str>, i32>,
    /// The internal topics to create, with their partition counts.
    pub(super) missing: Arc<[InternalTopic]>,
    pub(super) problem: Option<(Status, String)>,
}

impl Layout {
    /// `room` is the number of bytes available in a record for one member's tasks.
    pub(super) fn new(topology: &Topology, cluster: &dyn ClusterView, room: usize) -> Self {
        let (mut hasher, mut found) = (DefaultHasher::new(), Counts::new());
        for (name, shape) in topology.topics().filter_map(|it| Some((it, cluster.topic(it)?))) {
            shape.hash(&mut hasher);
            found.insert(name.clone(), i32::try_from(shape.partitions).unwrap_or(i32::MAX));
        }
        let (version, topics_hash) = (cluster.version(), hasher.finish().cast_signed());
        let mut layout = Self { version, topics_hash, ..Self::default() };
        layout.problem = layout.fill(topology, &found, room).err();
        layout
    }

    fn fill(
        &mut self,
        topology: &Topology,
        found: &Counts,
        room: usize,
    ) -> Result<(), (Status, String)> {
        let absent: Vec<_> = topology.sources().filter(|it| !found.contains_key(*it)).collect();
        if !absent.is_empty() {
            let text = format!("These source topics do not exist: {}", some_of(absent));
            return Err((Status::MissingSourceTopics, text));
        }
        let misfit = |text| (Status::IncorrectlyPartitionedTopics, text);
        self.counts = topology.sources().map(|it| (it.clone(), found[it])).collect_tree();
        topology.count_repartitions(&mut self.counts);
        let mut tasks = BTreeMap::new();
        for (id, subtopology) in &topology.subtopologies {
            self.copartition(subtopology, found).map_err(misfit)?;
            let count = subtopology.inputs().map(|it| self.count(it)).max().unwrap_or(0);
            for changelog in &subtopology.changelogs {
                self.counts.entry(changelog.name.clone()).or_insert(count);
            }
            tasks.insert(id.clone(), count);
        }
        let mut missing = BTreeMap::new();
        for topic in topology.subtopologies.values().flat_map(Subtopology::internal) {
            let (name, partitions) = (&topic.name, self.count(&topic.name));
            match found.get(name) {
                None => drop(missing.insert(name, InternalTopic { partitions, ..topic.clone() })),
                Some(has) if *has == partitions => {}
                Some(has) => {
                    return Err(misfit(format!(
                        "Topic {name} has {has} partitions, but the topology requires {partitions}"
                    )));
                }
            }
        }
        if record_bytes(&tasks) > room {
            let text =
                "The topology has too many tasks to fit in max.message.bytes of __consumer_offsets";
            return Err(misfit(text.into()));
        }
        if !missing.is_empty() {
            let text =
                format!("These internal topics do not exist: {}", some_of(missing.keys().copied()));
            self.missing = missing.into_values().collect();
            return Err((Status::MissingInternalTopics, text));
        }
        self.tasks = tasks;
        Ok(())
    }

    /// Copartitioned topics get the partition count of those whose count is fixed, or else the
    /// largest count among them.
    fn copartition(&mut self, subtopology: &Subtopology, found: &Counts) -> Result<(), String> {
        for group in &subtopology.copartitioned {
            let (mut given, repartitioned) = subtopology.resolve(group);
            let (fixed, free): (Vec<&InternalTopic>, Vec<_>) =
                repartitioned.into_iter().partition(|it| it.partitions > 0);
            given.extend(fixed.iter().map(|it| &it.name));
            let counts: BTreeSet<i32> = given.iter().map(|it| self.count(it)).collect_tree();
            if counts.len() > 1 {
                let topics = some_of(given);
                return Err(format!(
                    "The topics {topics} are joined, but have different numbers of partitions"
                ));
            }
            let has = |it: &&InternalTopic| *found.get(&it.name).unwrap_or(&self.count(&it.name));
            if let Some(count) = counts.first().copied().or_else(|| free.iter().map(has).max()) {
                self.counts.extend(free.iter().map(|it| (it.name.clone(), count)));
            }
        }
        Ok(())
    }

    pub(super) fn count(&self, topic: &TopicName) -> i32 {
        self.counts.get(topic).copied().unwrap_or(0)
    }

    pub(super) fn has(&self, task: &TaskId) -> bool {
        self.tasks.get(&task.subtopology).is_some_and(|count| (0..*count).contains(&task.partition))
    }

    /// `topology` with the partition counts of its internal topics filled in.
    pub(super) fn filled_in(&self, topology: &Topology) -> Topology {
        let mut topology = topology.clone();
        for subtopology in topology.subtopologies.values_mut() {
            let Subtopology { changelogs, repartition_sources, .. } = subtopology;
            for topic in changelogs.iter_mut().chain(repartition_sources) {
                topic.partitions = self.count(&topic.name);
            }
        }
        topology
    }
}

/// An upper bound on the size of one member's tasks in a record: each task with its epoch and again
/// in another role, and each subtopology in all six lists.
fn record_bytes(tasks: &BTreeMap<Arc<str>, i32>) -> usize {
    let bytes = |(id, count): (&Arc<str>, &i32)| {
        6 * (id.len() + 16) + 12 * usize::try_from(*count).unwrap_or(0)
    };
    tasks.iter().map(bytes).sum()
}

/// Lists the first topics by name, and how many more there are.
fn some_of<'a>(topics: impl IntoIterator<Item = &'a TopicName>) -> String {
    short_list(topics.into_iter().map(TopicName::as_str), 3)
}
