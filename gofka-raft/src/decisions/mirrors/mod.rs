//! The changes of mirrors: an operator's commands, what follows the source, and the cut-over.

mod access;
mod commands;
mod cut_over;
mod group_settings;
mod topics;

use std::sync::Arc;

use gofka_core::config::{MIRROR_STATE, ReadOnly};
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::{LeaderEpoch, PartitionIndex, TopicId};
use gofka_mirror::{Change, Command, Mirror, MirrorTopic, State};

use super::features::finalize_features;
use super::{Decision, Draft, Environment, epochs};
use crate::image::{ConfigResource, MIRROR_FEATURE, MIRROR_LEVEL_MAX, MetadataImage, MirrorImage};
use crate::record::MetadataRecord;

/// The topics that a command has affected, or what of the source could not be copied.
type Answer = Result<Vec<String>, ApiError>;

/// Decides a change of the mirror `name`.
pub fn change_mirror(
    image: &MetadataImage,
    environment: Environment<'_>,
    name: &str,
    change: &Change,
) -> Decision<Answer> {
    let found = image.mirrors.get(name);
    let before = found.cloned().unwrap_or_default();
    let mut edit = Edit { draft: Draft::of(image), environment, name, before: &before };
    let answer = match change {
        Change::Command(Command::Create(definition)) => edit.create(definition),
        _ if found.is_none() => Err(no_such_mirror(name)),
        Change::Command(Command::Alter(alteration)) => edit.alter(alteration),
        Change::Command(Command::Pause(topics)) => edit.pause(topics.as_ref()),
        Change::Command(Command::Resume(topics)) => edit.resume(topics.as_ref()),
        Change::Command(Command::Stop(topics, cut_over)) => edit.stop(topics.as_ref(), *cut_over),
        Change::Command(Command::Delete { deletes_topics }) => edit.delete(*deletes_topics),
        Change::Follow(topics, now) => Ok(edit.follow(topics, *now)),
        Change::Acls(acls) => Ok(edit.copy_acls(acls)),
        Change::Quotas(quotas) => Ok(edit.copy_quotas(quotas)),
        Change::Fail(topic, failure) => Ok(edit.fail(*topic, failure)),
        Change::Seal(cut_over, ends) => edit.seal(*cut_over, ends),
        Change::Open(ends) => Ok(edit.open(ends)),
        Change::Upgrade => {
            edit.draft.add(finalize_features(image, &[(MIRROR_FEATURE, MIRROR_LEVEL_MAX)]).records);
            Ok(Vec::new())
        }
        _ if !image.has_checked_mirrors() => Err(needs_upgrade()),
        Change::Plan(pending) => edit.plan(pending),
        Change::Command(Command::Cancel { id, why }) => Ok(edit.cancel(*id, why)),
        Change::Command(Command::Accept(keys)) => edit.accept(keys),
        Change::Command(Command::Withdraw(keys)) => {
            edit.change_mirror(|mirror| {
                for key in keys {
                    mirror.accepted.remove(key);
                }
            });
            Ok(Vec::new())
        }
        Change::Reserve(names) => {
            edit.change_mirror(|mirror| mirror.reserved.clone_from(names));
            Ok(Vec::new())
        }
        Change::GroupSettings(settings) => Ok(edit.copy_group_settings(settings)),
    };
    edit.draft.decide(answer.is_err(), answer)
}

/// The error for an unknown name.
pub fn no_such_mirror(name: &str) -> ApiError {
    let why = format!("the mirror {name} does not exist; gofka mirror list shows the mirrors");
    ApiError::new(ErrorCode::ResourceNotFound, why)
}

/// Refuses `change`, such as "get more partitions", if `topic` follows a source.
pub(super) fn check_is_not_mirrored(
    image: &MetadataImage,
    topic: &str,
    change: &str,
) -> Result<(), ApiError> {
    if !image.is_mirrored(topic) {
        return Ok(());
    }
    Err(refused(format!("{topic} cannot {change} before gofka mirror stop has cut it over")))
}

pub(crate) fn needs_upgrade() -> ApiError {
    let why = "the readiness check of a mirror requires that all nodes run release 0.5.0 or \
               later. Finish the upgrade first";
    refused(why.to_owned())
}

fn refused(why: String) -> ApiError {
    ApiError::new(ErrorCode::PolicyViolation, why)
}

/// The change of one mirror.
struct Edit<'a> {
    draft: Draft,
    environment: Environment<'a>,
    name: &'a str,
    before: &'a MirrorImage,
}

impl Edit<'_> {
    fn change_mirror(&mut self, change: impl FnOnce(&mut Mirror)) {
        let current = self.draft.image.mirrors.get(self.name).map(|it| it.mirror.clone());
        let mut mirror = current.as_deref().cloned().unwrap_or_default();
        change(&mut mirror);
        if current.as_deref() != Some(&mirror) {
            let record = MetadataRecord::Mirror(self.name.to_owned(), Some(mirror.into()));
            self.draft.add(vec![record]);
        }
    }

    /// The topics that exist, with their names.
    fn topics(&self) -> Vec<(String, Arc<MirrorTopic>)> {
        let topics = self.draft.image.mirrored_topics(self.name);
        topics.map(|(topic, it)| (topic.name.to_string(), it.clone())).collect()
    }

    /// Stores `topic`, and the setting by which its partitions refuse writes.
    fn set_topic(&mut self, name: &str, topic: MirrorTopic) {
        let image = &self.draft.image;
        let value = match topic.state {
            State::Stopped(_) => None,
            State::Draining(_) | State::Sealing(_) => Some(ReadOnly::STOPPING.to_owned()),
            _ => Some(ReadOnly::MIRRORING.to_owned()),
        };
        let (resource, mut records) = (ConfigResource::topic(name), Vec::new());
        if image.configs_of(&resource).get(MIRROR_STATE) != value.as_ref() {
            records.push(MetadataRecord::Config { resource, name: MIRROR_STATE.into(), value });
        }
        if image.mirrors[self.name].topics.get(name).is_none_or(|it| **it != topic) {
            records.push(MetadataRecord::MirrorTopic(self.name.into(), name.into(), topic.into()));
        }
        self.draft.add(records);
    }

    fn set_state(&mut self, name: &str, topic: &MirrorTopic, state: State) {
        self.set_topic(name, MirrorTopic { state, ..topic.clone() });
    }

    /// Raises the leader epoch of each partition above the one that `floor` returns for its index
    /// and its current epoch.
    fn raise_epochs(&mut self, topic: TopicId, floor: impl Fn(usize, LeaderEpoch) -> LeaderEpoch) {
        let partitions =
            self.draft.image.topic_by_id(topic).into_iter().flat_map(|it| &it.partitions);
        let floors = partitions.enumerate().map(|(index, partition)| {
            (topic, PartitionIndex(index as i32), floor(index, partition.leader_epoch))
        });
        let floors: Vec<_> = floors.collect();
        self.draft.add(epochs::skip_leader_epochs(&self.draft.image, &floors).records);
    }
}
