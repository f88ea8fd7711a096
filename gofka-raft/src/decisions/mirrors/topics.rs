//! Creates the copies of the source's topics, and follows their partitions and settings.

use std::collections::BTreeMap;

use gofka_core::config::topic_setting::{CLEANUP_POLICY, REGISTRY_STORE};
use gofka_core::error::ApiError;
use gofka_core::ids::{LeaderEpoch, TopicId};
use gofka_core::time::TimestampMs;
use gofka_core::topic_name::SCHEMAS;
use gofka_mirror::copy::EPOCH_MARGIN;
use gofka_mirror::{Failure, MirrorState, MirrorTopic, SourceTopic, State};

use super::{Edit, refused};
use crate::decisions::{alter_configs, partitions, topics};
use crate::image::ConfigResource;
use crate::request_types::{AlterOp, ConfigAlteration, NewPartitions, NewTopic};

impl Edit<'_> {
    /// Returns what could not be done.
    pub(super) fn follow(&mut self, topics: &[SourceTopic], now: TimestampMs) -> Vec<String> {
        let mut notes = Vec::new();
        for source in topics {
            let result = match self.before.topics.get(&source.name) {
                Some(copy) if self.draft.image.topic_by_id(copy.id).is_some() => {
                    self.update(source, copy)
                }
                Some(copy) if copy.state.is_final() => Ok(()),
                _ => self.create_copy(source, now),
            };
            let why = result.err().map(|it| it.message.unwrap_or_else(|| it.code.to_string()));
            notes.extend(why.map(|why| format!("topic {}: {why}", source.name)));
        }
        notes
    }

    fn create_copy(&mut self, source: &SourceTopic, now: TimestampMs) -> Result<(), ApiError> {
        let mirror = &self.draft.image.mirrors[self.name].mirror;
        let pending = mirror.pending.iter().find(|pending| pending.includes(&source.name));
        let state = match (mirror.state, pending) {
            _ if !mirror.definition.selects(&source.name) => return Ok(()),
            (_, Some(pending)) => State::Draining(pending.cut_over),
            (MirrorState::Mirroring, _) => State::Mirroring,
            (MirrorState::Stopping(cut_over), _) if !cut_over.is_forced => {
                State::Draining(cut_over)
            }
            _ => return Ok(()),
        };
        if self.draft.image.topic(&source.name).is_some() {
            let why = "it is not copied, because this cluster has a topic of that name";
            return Err(refused(why.to_owned()));
        }
        topics::within(source.epochs.len(), "partitions")?;
        let configs = self.first_settings(source).into_iter();
        let new = NewTopic {
            name: source.name.clone(),
            partitions: Some(source.epochs.len() as i32),
            configs: configs.map(|(name, value)| (name, Some(value))).collect(),
            ..NewTopic::default()
        };
        let (records, created) = topics::create_topic(&self.draft.image, self.environment, &new)?;
        self.draft.add(records);
        let (id, source_id, settings) = (created.id, source.id, source.settings.clone());
        let (created_at, ignores_tombstones) = (now, false);
        let copy = MirrorTopic { id, source_id, state, settings, created_at, ignores_tombstones };
        self.set_topic(&source.name, copy);
        self.stay_above(id, source);
        Ok(())
    }

    fn first_settings(&self, source: &SourceTopic) -> BTreeMap<String, String> {
        let mut settings = source.settings.clone();
        let policy = settings.get(CLEANUP_POLICY.name()).cloned().unwrap_or_default();
        if source.name == SCHEMAS && source.epochs.len() == 1 && policy == "compact" {
            settings.insert(REGISTRY_STORE.name().to_owned(), "true".to_owned());
            return settings;
        }
        let chosen = self.before.mirror.definition.topic_settings.clone().into_iter();
        // A compacted topic cannot be tiered.
        let is_tiering = |name: &str| name.starts_with("remote.") || name.starts_with("local.");
        settings
            .extend(chosen.filter(|(name, _)| !policy.contains("compact") || !is_tiering(name)));
        settings
    }

    /// Keeps the leader epochs at or above the source's, which its batches have.
    fn stay_above(&mut self, id: TopicId, source: &SourceTopic) {
        self.raise_epochs(id, |index, current| match source.epochs.get(index) {
            Some(theirs) if *theirs > current => LeaderEpoch(theirs.0.saturating_add(EPOCH_MARGIN)),
            _ => current,
        });
    }

    fn update(&mut self, source: &SourceTopic, copy: &MirrorTopic) -> Result<(), ApiError> {
        let current = self.draft.image.mirrors[self.name].topics[&source.name].state.clone();
        if !current.follows() {
            return Ok(());
        }
        let count = self.draft.image.topic_by_id(copy.id).map_or(0, |it| it.partitions.len());
        if copy.is_replaced_by(source.id).unwrap_or(source.epochs.len() < count) {
            self.fail(copy.id, &Failure::Replaced);
            return Ok(());
        }
        if source.epochs.len() > count {
            topics::within(source.epochs.len() - count, "additional partitions")?;
            let (topic, count) = (source.name.clone(), source.epochs.len() as i32);
            let wanted = NewPartitions { topic, count, assignments: None };
            self.draft.add(partitions::grow(&self.draft.image, &wanted)?);
        }
        self.stay_above(copy.id, source);
        self.apply_settings(source, &copy.settings)?;
        let (source_id, settings) = (source.id.max(copy.source_id), source.settings.clone());
        let copy = MirrorTopic { source_id, settings, state: current, ..copy.clone() };
        self.set_topic(&source.name, copy);
        Ok(())
    }

    /// Applies what the source has changed since it had the settings `before`.
    fn apply_settings(
        &mut self,
        source: &SourceTopic,
        before: &BTreeMap<String, String>,
    ) -> Result<(), ApiError> {
        let changed = source.settings.iter().filter(|(name, it)| before.get(*name) != Some(it));
        let changed = changed.map(|(name, it)| (name.clone(), AlterOp::Set, Some(it.clone())));
        let removed = before.keys().filter(|name| !source.settings.contains_key(*name));
        let mut changes: Vec<_> =
            changed.chain(removed.map(|name| (name.clone(), AlterOp::Delete, None))).collect();
        changes
            .retain(|(name, ..)| !self.before.mirror.definition.topic_settings.contains_key(name));
        if changes.is_empty() {
            return Ok(());
        }
        let resource = ConfigResource::topic(&source.name);
        let alteration = [ConfigAlteration::Incremental { resource, changes }];
        let decision = alter_configs(&self.draft.image, self.environment, &alteration, false);
        self.draft.add(decision.records);
        decision.answer.into_iter().collect()
    }
}
