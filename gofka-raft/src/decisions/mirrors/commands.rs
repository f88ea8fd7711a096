//! What `gofka mirror` asks for.

use std::sync::Arc;

use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::topic_name;
use gofka_mirror::{
    Alteration, CutOver, Definition, Failure, MirrorState, MirrorTopic, Patterns, PendingCutOver,
    State,
};

use super::{Answer, Edit, refused};
use crate::image::MIRROR_FEATURE;
use crate::record::MetadataRecord;

const MIRRORS_MAX: usize = 100;
const ACCEPTED_BYTES_MAX: usize = 1 << 20;
const PATTERNS_MAX: usize = 10_000;
/// A batch of Kafka's default maximum size must fit into a response.
const MEMORY_MIN: u64 = 2 << 20;

fn check(definition: &Definition) -> Result<(), ApiError> {
    let Definition { topics, groups, .. } = definition;
    let counts = [topics, groups].map(|it| it.include.len() + it.exclude.len());
    if counts.iter().any(|count| *count > PATTERNS_MAX) {
        return Err(refused(format!("a mirror can have at most {PATTERNS_MAX} patterns")));
    }
    if definition.memory < MEMORY_MIN {
        return Err(refused(format!("--memory must be at least {} MiB", MEMORY_MIN >> 20)));
    }
    Ok(())
}

impl Edit<'_> {
    pub(super) fn create(&mut self, definition: &Definition) -> Answer {
        let (image, name) = (&self.draft.image, self.name);
        if !topic_name::is_valid(name) {
            let why = "the name of a mirror must be 1 to 249 characters from a-z, A-Z, 0-9, '.', \
                       '_' and '-'";
            return Err(ApiError::new(ErrorCode::InvalidRequest, why));
        }
        if image.mirrors.contains_key(name) {
            let why = format!("the mirror {name} exists; use gofka mirror alter to change it");
            return Err(ApiError::new(ErrorCode::DuplicateResource, why));
        }
        if image.mirrors.len() >= MIRRORS_MAX {
            return Err(refused(format!(
                "the cluster has {MIRRORS_MAX} mirrors. Delete one first"
            )));
        }
        let old = image.brokers.values().find(|it| !it.features.contains_key(MIRROR_FEATURE));
        if let Some(old) = old {
            return Err(refused(format!("node {} runs an earlier release. Upgrade it", old.id)));
        }
        check(definition)?;
        let settings = definition.topic_settings.clone().into_iter();
        let settings: Vec<_> = settings.map(|(name, value)| (name, Some(value))).collect();
        crate::decisions::configs::of_new_topic(image, self.environment, &settings)?;
        if !image.features.contains_key(MIRROR_FEATURE) {
            let name = MIRROR_FEATURE.to_owned();
            self.draft.add(vec![MetadataRecord::FeatureLevel { name, level: 1 }]);
        }
        self.change_mirror(|mirror| mirror.definition = definition.clone());
        Ok(Vec::new())
    }

    pub(super) fn alter(&mut self, alteration: &Alteration) -> Answer {
        let definition = alteration.applied_to(&self.before.mirror.definition);
        check(&definition)?;
        self.change_mirror(|mirror| mirror.definition = definition);
        Ok(Vec::new())
    }

    /// The topics that a command applies to. Each pattern must match one, so that a typing error
    /// does not leave a topic out of a cut-over.
    fn selected(
        &self,
        patterns: Option<&Patterns>,
    ) -> Result<Vec<(String, Arc<MirrorTopic>)>, ApiError> {
        let mut topics = self.topics();
        let Some(patterns) = patterns else { return Ok(topics) };
        patterns
            .check_matches(self.name, &topics.iter().map(|(name, _)| name.as_str()))
            .map_err(|why| ApiError::new(ErrorCode::ResourceNotFound, why))?;
        topics.retain(|(name, _)| patterns.matches(name));
        Ok(topics)
    }

    /// The same, without the topics that are past the first step of their cut-over.
    fn changeable(
        &self,
        patterns: Option<&Patterns>,
    ) -> Result<Vec<(String, Arc<MirrorTopic>)>, ApiError> {
        let mut topics = self.selected(patterns)?;
        topics.retain(|(_, topic)| !topic.state.is_final());
        let is_stopped = self.before.mirror.state == MirrorState::Stopped;
        if topics.is_empty() && (patterns.is_some() || is_stopped) {
            let why = "the cut-over of these topics cannot be undone. To copy a topic again, \
                       delete it here, and create a new mirror";
            return Err(refused(why.to_owned()));
        }
        Ok(topics)
    }

    pub(super) fn pause(&mut self, patterns: Option<&Patterns>) -> Answer {
        let mut topics = self.changeable(patterns)?;
        topics.retain(|(_, topic)| !matches!(topic.state, State::Failed(_)));
        for (name, topic) in &topics {
            self.cancel_cut_over_of(topic, "the copy was paused");
            self.set_state(name, topic, State::Paused);
        }
        if patterns.is_none() {
            self.change_mirror(|mirror| mirror.pending.clear());
            self.change_mirror(|mirror| mirror.state = MirrorState::Paused);
        }
        Ok(topics.into_iter().map(|(name, _)| name).collect())
    }

    pub(super) fn resume(&mut self, patterns: Option<&Patterns>) -> Answer {
        let mut topics = self.changeable(patterns)?;
        self.change_mirror(|mirror| {
            mirror
                .interrupted
                .retain(|name| patterns.is_some_and(|patterns| !patterns.matches(name)));
            mirror.cancelled = None;
        });
        // Only an operator who names a failed topic accepts what may be wrong with it.
        topics.retain(|(_, it)| patterns.is_some() || !matches!(it.state, State::Failed(_)));
        for (name, topic) in &topics {
            self.cancel_cut_over_of(topic, "gofka mirror resume was run");
            let accepts = matches!(topic.state, State::Failed(Failure::MissedTombstones { .. }));
            let ignores_tombstones = topic.ignores_tombstones || accepts;
            let state = State::Mirroring;
            self.set_topic(name, MirrorTopic { state, ignores_tombstones, ..(**topic).clone() });
        }
        if patterns.is_none() {
            self.change_mirror(|mirror| mirror.pending.clear());
            self.change_mirror(|mirror| mirror.state = MirrorState::Mirroring);
        }
        Ok(topics.into_iter().map(|(name, _)| name).collect())
    }

    pub(super) fn plan(&mut self, pending: &PendingCutOver) -> Answer {
        let patterns = pending.topics.as_ref();
        let topics = self.stop(patterns, pending.cut_over)?;
        // A repeated command finds nothing left to do.
        if self.changeable(patterns).is_ok() {
            self.change_mirror(|mirror| mirror.pending.push(pending.clone()));
        }
        Ok(topics)
    }

    pub(super) fn accept(&mut self, keys: &[String]) -> Answer {
        let all = self.before.mirror.accepted.iter().chain(keys);
        if all.map(String::len).sum::<usize>() > ACCEPTED_BYTES_MAX {
            let why = "too many items would be accepted. Leave their topics or groups out of the \
                       mirror instead";
            return Err(refused(why.to_owned()));
        }
        self.change_mirror(|mirror| mirror.accepted.extend(keys.iter().cloned()));
        Ok(Vec::new())
    }

    /// Ends the pending cut-overs whose topics are all among the `topics` of a `new` one. A planned
    /// cut-over cannot take only some topics from another, because those have to move together.
    fn replace_cut_overs(
        &mut self,
        topics: &[(String, Arc<MirrorTopic>)],
        is_whole: bool,
        new: CutOver,
    ) -> Result<(), ApiError> {
        let mut remaining = Vec::new();
        for pending in &self.before.mirror.pending {
            let count = |topics: &[(String, Arc<MirrorTopic>)]| {
                let included = topics.iter().filter(|(name, _)| pending.includes(name));
                included.filter(|(_, topic)| !topic.state.is_final()).count()
            };
            let taken = count(topics);
            if is_whole || pending.topics.is_some() && taken == count(&self.topics()) {
                continue;
            }
            if taken > 0 && !new.is_forced {
                return Err(refused(format!(
                    "a larger cut-over of these topics is pending. Wait for it, or cancel it with: \
                     gofka mirror stop {} --cancel",
                    self.name
                )));
            }
            remaining.push(pending.clone());
        }
        self.change_mirror(|mirror| {
            mirror.pending = remaining;
            mirror.cancelled = None;
        });
        Ok(())
    }

    pub(super) fn stop(&mut self, patterns: Option<&Patterns>, cut_over: CutOver) -> Answer {
        let topics = self.selected(patterns)?;
        self.replace_cut_overs(&topics, patterns.is_none(), cut_over)?;
        for (name, topic) in topics.iter().filter(|(_, topic)| !topic.state.is_final()) {
            match (&topic.state, cut_over.is_forced) {
                // It is sealed together with the other topics.
                (State::Failed(_), false) if self.is_accepted(name) => {}
                (State::Failed(failure), false) => {
                    let failure = failure.with_advice(self.name, name);
                    return Err(refused(format!("the copy of {name} has failed: {failure}")));
                }
                // The source's records and group offsets may not continue this copy any more.
                (State::Failed(_) | State::Paused, true) => self.begin_sealing(name, topic),
                _ => self.set_state(name, topic, State::Draining(cut_over)),
            }
        }
        if patterns.is_none() && self.before.mirror.state != MirrorState::Stopped {
            self.change_mirror(|mirror| mirror.state = MirrorState::Stopping(cut_over));
        }
        Ok(topics.into_iter().map(|(name, _)| name).collect())
    }

    pub(super) fn delete(&mut self, deletes_topics: bool) -> Answer {
        let mut copies = self.topics();
        copies.retain(|(_, topic)| !matches!(topic.state, State::Stopped(_)));
        if let Some((name, _)) = copies.first().filter(|_| !deletes_topics) {
            let why = format!("{name} is still a mirror. Stop it first, or pass --delete-topics");
            return Err(refused(why));
        }
        if self.remaining_topics_need_schemas()
            && let Some(index) = copies.iter().position(|(name, _)| name == topic_name::SCHEMAS)
        {
            let (name, schemas) = copies.remove(index);
            self.begin_sealing(&name, &schemas);
            self.set_state(&name, &schemas, State::Stopped(Vec::new()));
        }
        let removals = copies.iter().map(|(_, it)| MetadataRecord::RemoveTopic { id: it.id });
        self.draft.add(removals.chain([MetadataRecord::Mirror(self.name.into(), None)]).collect());
        Ok(copies.into_iter().map(|(name, _)| name).collect())
    }

    /// Whether copied records outlast this mirror: in a moved topic, or in another mirror's topic.
    fn remaining_topics_need_schemas(&self) -> bool {
        let image = &self.draft.image;
        image.mirrors.keys().any(|mirror| {
            let mut topics = image.mirrored_topics(mirror);
            topics.any(|(_, topic)| mirror != self.name || matches!(topic.state, State::Stopped(_)))
        })
    }
}
