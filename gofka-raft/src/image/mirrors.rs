//! The mirrors and their topics.

use std::sync::Arc;

use gofka_core::config::MIRROR_STATE;
use gofka_mirror::{Mirror, MirrorTopic};

use super::{ConfigResource, MetadataImage, TopicImage};

/// Finalized with the first mirror. It keeps out the releases that cannot read its records.
pub const MIRROR_FEATURE: &str = "gofka.mirror.version";
/// The level of release 0.5.0, which checks a cut-over against the source.
pub const MIRROR_LEVEL_MAX: i16 = 2;

impl MetadataImage {
    /// Whether all nodes know the records and requests of [`MIRROR_LEVEL_MAX`].
    pub fn has_checked_mirrors(&self) -> bool {
        self.features.get(MIRROR_FEATURE).is_some_and(|level| *level >= MIRROR_LEVEL_MAX)
    }

    /// The topics of `mirror` that exist, each with its state.
    pub fn mirrored_topics(
        &self,
        mirror: &str,
    ) -> impl Iterator<Item = (&Arc<TopicImage>, &Arc<MirrorTopic>)> + use<'_> {
        let topics = self.mirrors.get(mirror).into_iter().flat_map(|it| it.topics.values());
        topics.filter_map(|it| Some((self.topic_by_id(it.id)?, it)))
    }

    /// Whether `topic` is a copy that has had no cut-over.
    pub fn is_mirrored(&self, topic: &str) -> bool {
        self.configs_of(&ConfigResource::topic(topic)).contains_key(MIRROR_STATE)
    }

    pub(super) fn replay_mirror(&mut self, name: &str, mirror: Option<&Arc<Mirror>>) {
        let mirrors = Arc::make_mut(&mut self.mirrors);
        match mirror {
            Some(it) => Arc::make_mut(mirrors.entry(name.into()).or_default()).mirror = it.clone(),
            None => drop(mirrors.remove(name)),
        }
    }

    pub(super) fn replay_mirror_topic(&mut self, mirror: &str, name: &str, it: &Arc<MirrorTopic>) {
        if let Some(mirror) = Arc::make_mut(&mut self.mirrors).get_mut(mirror) {
            Arc::make_mut(mirror).topics.insert(name.to_owned(), it.clone());
        }
    }
}
