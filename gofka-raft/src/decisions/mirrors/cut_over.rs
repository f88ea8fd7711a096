//! The controller's steps of a cut-over; `gofka_mirror::cut_over` lists all of them.

use gofka_core::ids::TopicId;
use gofka_mirror::cut_over::{Ends, sealing_epoch};
use gofka_mirror::readiness::{Item, Kind};
use gofka_mirror::{CutOver, Failure, MirrorState, MirrorTopic, State};

use super::{Answer, Edit, refused};

const REASON_CHARACTERS_MAX: usize = 4_000;

impl Edit<'_> {
    /// Refuses if the cut-over has other topics or partitions by now than `ends`.
    pub(super) fn seal(&mut self, cut_over: CutOver, ends: &Ends) -> Answer {
        let mut topics = self.topics();
        topics.retain(|(_, topic)| topic.state == State::Draining(cut_over));
        let pending =
            self.before.mirror.pending.iter().find(|pending| pending.cut_over == cut_over);
        let count = |name: &str| self.draft.image.topic(name).map(|it| it.partitions.len());
        if topics.len() != ends.len()
            || topics.iter().any(|(name, _)| ends.get(name).map(Vec::len) != count(name))
        {
            return Err(refused("the topics of the cut-over have changed".to_owned()));
        }
        for (name, topic) in self.topics() {
            let is_included = pending.is_some_and(|pending| pending.includes(&name));
            if is_included && matches!(topic.state, State::Failed(_)) && self.is_accepted(&name) {
                topics.push((name, topic));
            }
        }
        self.change_mirror(|mirror| mirror.pending.retain(|pending| pending.cut_over != cut_over));
        for (name, topic) in &topics {
            self.begin_sealing(name, topic);
        }
        if self.before.mirror.state == MirrorState::Stopping(cut_over) {
            self.change_mirror(|mirror| mirror.state = MirrorState::Stopped);
        }
        Ok(Vec::new())
    }

    pub(super) fn begin_sealing(&mut self, name: &str, topic: &MirrorTopic) {
        let partitions = self.draft.image.topic_by_id(topic.id).into_iter();
        let epochs = partitions.flat_map(|it| &it.partitions).map(|it| it.leader_epoch).collect();
        self.set_state(name, topic, State::Sealing(epochs));
        let may_reset = self.draft.image.has_checked_mirrors();
        // The log of each leader now refuses what is still being fetched.
        self.raise_epochs(topic.id, |_, current| sealing_epoch(current, may_reset));
    }

    pub(super) fn open(&mut self, ends: &Ends) -> Vec<String> {
        for (name, ends) in ends {
            let topic = self.before.topics.get(name);
            if let Some(topic) = topic.filter(|it| self.draft.image.topic_by_id(it.id).is_some())
                && matches!(topic.state, State::Sealing(_))
            {
                self.set_state(name, topic, State::Stopped(ends.clone()));
            }
        }
        Vec::new()
    }

    pub(super) fn fail(&mut self, id: TopicId, failure: &Failure) -> Vec<String> {
        let name = self.draft.image.topic_names.get(&id).map(ToString::to_string);
        let topics = &self.draft.image.mirrors[self.name].topics;
        let found = name.and_then(|name| Some((topics.get(&name)?.clone(), name)));
        let Some((topic, name)) = found.filter(|(it, _)| it.id == id && it.state.follows()) else {
            return Vec::new();
        };
        if matches!(topic.state, State::Draining(CutOver { is_forced: true, .. })) {
            // The offsets of the source's groups may refer to other records.
            self.begin_sealing(&name, &topic);
        } else {
            if !self.is_accepted(&name) {
                self.cancel_cut_over_of(
                    &topic,
                    &format!("the copy of {name} has failed: {failure}"),
                );
            }
            self.set_state(&name, &topic, State::Failed(failure.clone()));
        }
        Vec::new()
    }

    /// Whether the operator takes the copy of `topic` as it is.
    pub(super) fn is_accepted(&self, topic: &str) -> bool {
        self.before.mirror.accepted.contains(&Item::new(Kind::Topic, topic).key())
    }

    /// The topics of one cut-over may belong to one application, so none moves without the others.
    pub(super) fn cancel_cut_over_of(&mut self, topic: &MirrorTopic, why: &str) {
        let State::Draining(cut_over) = topic.state else { return };
        let name = self.draft.image.topic_names[&topic.id].as_str();
        if self.draft.image.mirrors[self.name].topics[name].state == topic.state {
            self.cancel(cut_over.id, why);
        }
    }

    /// Returns the topics that are mirrored again.
    pub(super) fn cancel(&mut self, id: u64, why: &str) -> Vec<String> {
        let mut names = Vec::new();
        for (name, topic) in self.topics() {
            if matches!(topic.state, State::Draining(cut_over) if cut_over.id == id) {
                self.set_state(&name, &topic, State::Mirroring);
                names.push(name);
            }
        }
        let is_upgraded = self.draft.image.has_checked_mirrors();
        self.change_mirror(|mirror| {
            let pending =
                mirror.pending.extract_if(.., |pending| pending.cut_over.id == id).count();
            if is_upgraded && (pending > 0 || !names.is_empty()) {
                mirror.interrupted.extend(names.iter().cloned());
                mirror.cancelled = Some(why.chars().take(REASON_CHARACTERS_MAX).collect());
            }
            if matches!(mirror.state, MirrorState::Stopping(cut_over) if cut_over.id == id) {
                mirror.state = MirrorState::Mirroring;
            }
        });
        names
    }
}
