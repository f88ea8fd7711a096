//! The topology of a streams application: the topics that it reads and writes, and the checks that
//! need no cluster metadata.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gofka_core::ids::TopicName;
use gofka_core::topic_name;

use crate::collect_tree::CollectTree as _;

/// Names and their values.
pub type Pairs = BTreeMap<String, String>;

/// The actual or required partition count of each topic.
pub(in crate::group) type Counts = BTreeMap<TopicName, i32>;

/// The topology that the members of a group run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Topology {
    /// The topology epoch, set by the application.
    pub epoch: i32,
    /// Its parts, between which records pass through topics.
    pub subtopologies: BTreeMap<Arc<str>, Subtopology>,
}

/// A part of a topology. It has a task for each partition of the largest topic that it reads.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Subtopology {
    /// The user's topics that it reads.
    pub sources: Vec<TopicName>,
    /// The changelog topics of its state stores.
    pub changelogs: Vec<InternalTopic>,
    /// The repartition topics that it writes.
    pub repartition_sinks: Vec<TopicName>,
    /// The repartition topics that it reads.
    pub repartition_sources: Vec<InternalTopic>,
    /// Topics that it joins.
    pub copartitioned: Vec<Copartitioned>,
}

/// A topic that the broker creates for an application.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InternalTopic {
    /// Its name.
    pub name: TopicName,
    /// The partition count; 0 lets the broker choose.
    pub partitions: i32,
    /// The replication factor; 0 and -1 let the broker choose.
    pub replication_factor: i16,
    /// Its settings.
    pub configs: Pairs,
}

/// Topics that need the same number of partitions, as indexes into a subtopology's lists.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Copartitioned {
    /// Indexes into its source topics.
    pub sources: Vec<i16>,
    /// Indexes into its repartition source topics.
    pub repartition_sources: Vec<i16>,
}

impl Subtopology {
    /// All topics that the subtopology reads.
    pub(in crate::group) fn inputs(&self) -> impl Iterator<Item = &TopicName> {
        self.sources.iter().chain(self.repartition_sources.iter().map(|it| &it.name))
    }

    pub(in crate::group) fn internal(&self) -> impl Iterator<Item = &InternalTopic> {
        self.repartition_sources.iter().chain(&self.changelogs)
    }

    /// The source and repartition source topics of `group`, skipping invalid indexes.
    pub(in crate::group) fn resolve(
        &self,
        group: &Copartitioned,
    ) -> (Vec<&TopicName>, Vec<&InternalTopic>) {
        fn at<'a, T>(all: &'a [T], places: &[i16]) -> Vec<&'a T> {
            places.iter().filter_map(|place| all.get(usize::try_from(*place).ok()?)).collect()
        }
        (
            at(&self.sources, &group.sources),
            at(&self.repartition_sources, &group.repartition_sources),
        )
    }

    fn fault(&self) -> Option<&'static str> {
        let is_whole = |group: &Copartitioned| {
            let (sources, repartitioned) = self.resolve(group);
            sources.len() + repartitioned.len()
                == group.sources.len() + group.repartition_sources.len()
        };
        if self.inputs().next().is_none() {
            Some("has no source topic")
        } else if self.changelogs.iter().any(|it| it.partitions != 0) {
            Some(
                "sets the number of partitions of a changelog topic, but that number is derived \
                 from the source topics",
            )
        } else if self.repartition_sources.iter().any(|it| it.partitions < 0) {
            Some("has a topic with a negative number of partitions")
        } else if !self.copartitioned.iter().all(is_whole) {
            Some("joins a topic that it does not read")
        } else {
            None
        }
    }
}

impl Topology {
    /// All topics that it names, some more than once.
    pub fn topics(&self) -> impl Iterator<Item = &TopicName> {
        self.subtopologies.values().flat_map(|it| {
            it.sources.iter().chain(&it.repartition_sinks).chain(it.internal().map(|it| &it.name))
        })
    }

    /// An error message if a topic name is invalid or belongs to an internal topic of the broker.
    #[must_use]
    pub fn bad_name(&self) -> Option<String> {
        self.topics().find_map(|name| match topic_name::check(name.as_str()) {
            Err(why) => Some(why),
            Ok(()) if topic_name::is_internal(name.as_str()) => {
                Some(format!("{name} is an internal topic of the broker"))
            }
            Ok(()) => None,
        })
    }

    /// An error message if the topology is invalid regardless of which topics exist.
    #[must_use]
    pub fn fault(&self) -> Option<String> {
        let mut read = BTreeSet::new();
        for (id, subtopology) in &self.subtopologies {
            if let Some(fault) = subtopology.fault() {
                return Some(format!("Subtopology {id} {fault}"));
            }
            if let Some(topic) = subtopology.inputs().find(|topic| !read.insert(*topic)) {
                return Some(format!("Topic {topic} is read twice"));
            }
        }
        let mut counts = self.sources().map(|topic| (topic.clone(), 1)).collect_tree();
        self.count_repartitions(&mut counts);
        let unreached = read.into_iter().find(|topic| !counts.contains_key(*topic));
        unreached.map(|topic| {
            format!("The repartition topic {topic} cannot be reached from any source topic")
        })
    }

    pub(in crate::group) fn sources(&self) -> impl Iterator<Item = &TopicName> {
        self.subtopologies.values().flat_map(|it| &it.sources)
    }

    /// Each topic that is read, and the subtopology that reads it.
    pub(in crate::group) fn readers(&self) -> BTreeMap<&TopicName, &Arc<str>> {
        let all = self.subtopologies.iter();
        all.flat_map(|(id, it)| it.inputs().map(move |topic| (topic, id))).collect_tree()
    }

    /// Adds the repartition topics to the `counts` of the source topics. A topic without a fixed
    /// count gets that of the largest upstream topic, so the largest topics are visited first.
    pub(in crate::group) fn count_repartitions(&self, counts: &mut Counts) {
        let read = self.subtopologies.values().flat_map(|it| &it.repartition_sources);
        let fixed = read.filter(|it| it.partitions > 0);
        counts.extend(fixed.map(|it| (it.name.clone(), it.partitions)));
        let mut open: BTreeSet<(i32, TopicName)> =
            counts.iter().map(|(topic, count)| (*count, topic.clone())).collect_tree();
        let (readers, mut seen) = (self.readers(), BTreeSet::new());
        while let Some((count, topic)) = open.pop_last() {
            let Some(id) = readers.get(&topic).filter(|id| seen.insert(**id)) else { continue };
            for sink in &self.subtopologies[*id].repartition_sinks {
                if !counts.contains_key(sink) {
                    counts.insert(sink.clone(), count);
                    open.insert((count, sink.clone()));
                }
            }
        }
    }
}
