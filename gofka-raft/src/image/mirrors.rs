//! The mirrors and their topics.

use std::collections::BTreeSet;
use std::sync::Arc;

use gofka_auth::authorizer::Acl;
use gofka_core::config::MIRROR_STATE;
use gofka_mirror::local_state::View;
use gofka_mirror::{Mirror, MirrorState, MirrorTopic};

use super::{ConfigResource, MetadataImage, MirrorImage, ResourceKind, TopicImage};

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

    /// The mirror that has yet to move a topic of this name, which nobody else may then create.
    pub fn mirror_reserving(&self, topic: &str) -> Option<&str> {
        let found = self.mirrors.iter().find(|(_, image)| {
            image.mirror.reserved.contains(topic)
                && image.mirror.state != MirrorState::Stopped
                && image.mirror.definition.selects(topic)
                && image.topics.get(topic).is_none_or(|copy| !copy.state.is_final())
        });
        found.map(|(name, _)| name.as_str())
    }

    /// All ACLs but those that a running mirror has copied from the cluster with this ID.
    pub fn acls_not_copied_from(&self, cluster: &str) -> BTreeSet<Acl> {
        let mut acls = BTreeSet::new();
        acls.extend(self.acls.all().map(|(_, acl)| acl.clone()));
        for image in self.mirrors.values() {
            let mirror = &image.mirror;
            if mirror.definition.source_id == cluster && mirror.state != MirrorState::Stopped {
                acls.retain(|acl| !mirror.acls.contains(acl));
            }
        }
        acls
    }

    /// What the keeper and the readiness check need to know for the mirror `name`.
    pub fn mirror_view(&self, name: &str, enforces_acls: bool) -> View {
        let mut view = View {
            name: name.to_owned(),
            is_upgraded: self.has_checked_mirrors(),
            ..View::default()
        };
        if let Some(image) = self.mirrors.get(name) {
            view.exists = true;
            view.mirror = image.mirror.clone();
            view.copies = image.topics.clone();
            view.copies
                .retain(|_, copy| copy.state.is_final() || self.topic_by_id(copy.id).is_some());
        }
        for topic in self.topics.values() {
            view.topics.insert(topic.name.to_string(), topic.partitions.len());
        }
        if enforces_acls {
            view.acls.get_or_insert_default().extend(self.acls.all().map(|(_, acl)| acl.clone()));
        }
        for resource in self.configs.keys().filter(|resource| resource.kind == ResourceKind::Group)
        {
            view.group_settings.insert(resource.name.clone(), self.configs_of(resource).clone());
        }
        view
    }

    pub(super) fn replay_mirror(&mut self, name: &str, mirror: Option<&Arc<Mirror>>) {
        let mirrors = Arc::make_mut(&mut self.mirrors);
        match mirror {
            Some(it) => Arc::make_mut(mirrors.entry(name.into()).or_default()).mirror = it.clone(),
            None => drop(mirrors.remove(name)),
        }
    }

    /// Drops the state of a deleted copy. After a cut-over it stays, so that the topic is not
    /// copied again. Release 0.4.0 always keeps it, and all nodes must have the same image.
    pub(super) fn forget_copy(&mut self, topic: &str) {
        let has_copy = |mirror: &Arc<MirrorImage>| {
            mirror.topics.get(topic).is_some_and(|copy| !copy.state.is_final())
        };
        if self.has_checked_mirrors() && self.mirrors.values().any(has_copy) {
            for mirror in
                Arc::make_mut(&mut self.mirrors).values_mut().filter(|mirror| has_copy(mirror))
            {
                Arc::make_mut(mirror).topics.remove(topic);
            }
        }
    }

    pub(super) fn replay_mirror_topic(&mut self, mirror: &str, name: &str, it: &Arc<MirrorTopic>) {
        if let Some(mirror) = Arc::make_mut(&mut self.mirrors).get_mut(mirror) {
            Arc::make_mut(mirror).topics.insert(name.to_owned(), it.clone());
        }
    }
}
