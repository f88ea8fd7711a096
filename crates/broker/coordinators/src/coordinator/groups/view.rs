//! The cluster as the state machines of groups see it, and its topics as regular expressions do.
//!
//! One view for each image of the metadata, shared by all shards and handlers.

use std::collections::HashMap;
use std::sync::Arc;

use gofka_core::config::{ConfigLayers, StaticConfig};
use gofka_core::containment::contain;
use gofka_core::ids::{NodeId, Offset, TopicId, TopicName};
use gofka_groups::group::pattern::{Pattern, PatternError};
use gofka_groups::group::{ClusterView, GroupId, TopicIdPartition, TopicShape};
use gofka_raft::{ConfigResource, MetadataImage};
use parking_lot::Mutex;
use tokio::sync::Semaphore;

/// Bytes of expressions and their topics that are remembered; beyond that, all are forgotten.
const REMEMBERED_BYTES_MAX: usize = 4 << 20;

/// Expressions that are matched at a time: the worst ones take a core for a moment.
static MATCHING: Semaphore = Semaphore::const_new(1);

/// The view of the newest image that anybody has asked about.
#[derive(Debug)]
pub(super) struct Views(Mutex<Arc<View>>);

/// One image, as this node sees it.
#[derive(Debug)]
pub struct View {
    node: NodeId,
    fixed: Arc<StaticConfig>,
    image: Arc<MetadataImage>,
    names: Arc<Names>,
}

/// What holds for as long as no topic comes or goes, and no right changes.
#[derive(Debug, Default)]
struct Names {
    version: Offset,
    /// The members of a group have the same expression, and all ask after each change.
    matched: Mutex<Remembered>,
}

#[derive(Debug, Default)]
struct Remembered {
    topics: HashMap<Arc<str>, Matches>,
    bytes: usize,
}

type Matches = Result<Arc<[TopicName]>, PatternError>;

impl Views {
    pub(super) fn new(node: NodeId, fixed: Arc<StaticConfig>, image: Arc<MetadataImage>) -> Self {
        let names = Arc::new(Names { version: image.offset, ..Names::default() });
        Self(Mutex::new(Arc::new(View { node, fixed, image, names })))
    }

    /// The view of `image`, or of a later one.
    pub(super) fn of(&self, image: &Arc<MetadataImage>) -> Arc<View> {
        let mut newest = self.0.lock();
        let View { node, fixed, image: before, names } = &**newest;
        if image.offset > before.offset {
            let has_same_names = Arc::ptr_eq(&image.topic_names, &before.topic_names)
                && Arc::ptr_eq(&image.acls, &before.acls)
                && Arc::ptr_eq(&image.trust, &before.trust)
                && (Arc::ptr_eq(&image.configs, &before.configs)
                    || restoring(image) == restoring(before));
            let new = || Arc::new(Names { version: image.offset, ..Names::default() });
            let names = if has_same_names { names.clone() } else { new() };
            *newest =
                Arc::new(View { node: *node, fixed: fixed.clone(), image: image.clone(), names });
        }
        newest.clone()
    }
}

/// Groups do not see a topic until its restore has given them their offsets.
fn restoring(image: &MetadataImage) -> Vec<&TopicName> {
    image.topics.keys().filter(|name| image.restore_source(name.as_str()).is_some()).collect()
}

impl View {
    /// The image itself.
    pub fn image(&self) -> &MetadataImage {
        &self.image
    }

    /// All topics that `pattern` matches.
    pub async fn matches(&self, pattern: &Arc<str>) -> Matches {
        let remembered = || self.names.matched.lock().topics.get(pattern).cloned();
        if let Some(matches) = remembered() {
            return matches;
        }
        let turn = MATCHING.acquire().await;
        if let Some(matches) = remembered() {
            return matches;
        }
        let (image, names, pattern) = (self.image.clone(), self.names.clone(), pattern.clone());
        let matching = tokio::task::spawn_blocking(move || {
            let matches = contain(|| match_all(&pattern, &image));
            names.matched.lock().insert(pattern, matches.clone());
            drop(turn);
            matches
        });
        matching.await.unwrap_or(Err(PatternError::TooComplex))
    }
}

fn match_all(pattern: &str, image: &MetadataImage) -> Matches {
    let mut pattern = Pattern::new(pattern)?;
    let matched =
        |name: &TopicName| pattern.matches(name.as_str()).map(|it| it.then(|| name.clone()));
    image.topics.keys().map(matched).filter_map(Result::transpose).collect()
}

impl Remembered {
    fn insert(&mut self, pattern: Arc<str>, matches: Matches) {
        /// An entry of the map, and two allocations.
        const ENTRY_BYTES: usize = 128;
        let bytes = ENTRY_BYTES + pattern.len() + matches.as_deref().map_or(0, size_of_val);
        if self.bytes + bytes > REMEMBERED_BYTES_MAX {
            *self = Self::default();
        }
        self.bytes += bytes;
        self.topics.insert(pattern, matches);
    }
}

impl ClusterView for View {
    fn version(&self) -> Offset {
        self.image.offset
    }

    fn names_version(&self) -> Offset {
        self.names.version
    }

    fn topic(&self, name: &TopicName) -> Option<TopicShape> {
        let topic = self.image.topic(name.as_str())?;
        let is_open = self.image.restore_source(name.as_str()).is_none();
        is_open.then(|| TopicShape { id: topic.id, partitions: topic.partitions.len() })
    }

    fn topic_name(&self, id: TopicId) -> Option<&TopicName> {
        self.image.topic_names.get(&id)
    }

    fn racks(&self, TopicIdPartition { topic, index }: TopicIdPartition) -> Vec<&str> {
        let partition =
            self.topic_name(topic).and_then(|it| self.image.partition(it.as_str(), index));
        let replicas = partition.into_iter().flat_map(|partition| &partition.replicas);
        replicas.filter_map(|node| self.image.brokers.get(node)?.rack.as_deref()).collect()
    }

    fn settings(&self, group: &GroupId) -> ConfigLayers<'_> {
        let own = self.image.configs_of(&ConfigResource::group(group.as_str()));
        ConfigLayers { own, ..self.image.broker_layers(self.node, &self.fixed) }
    }
}
