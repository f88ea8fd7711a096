//! Offsets: commit, fetch, delete.
//!
//! Called by `Shard::handle`. The handlers check beforehand that the topics exist, because a
//! shard's metadata may not have them yet.

use gofka_core::coordinator::{ReplyTo, Wait};
use gofka_core::error::ErrorCode;
use gofka_core::ids::{PartitionIndex, TopicId, TopicName};
use gofka_core::time::{Now, TimestampMs};

use super::GroupTable;
use super::any_group::AnyGroup;
use super::copied_offsets::without_mark;
use crate::group::classic::ClassicGroup;
use crate::group::types::command::{ByTopic, Commit, Fetch, OffsetToCommit};
use crate::group::types::effects::{Effects, PendingReply};
use crate::group::types::ids::{Generation, GroupId};
use crate::group::types::record::{CommittedOffset, GroupRecord};
use crate::group::types::reply::{Event, FetchedOffset, Reply};

/// The longest string that a record's length field can represent.
const TEXT_BYTES_MAX: usize = i16::MAX as usize;

/// The maximum size of a group's offsets in one response.
const FETCHED_BYTES_MAX: usize = 16 << 20;

/// The size of an offset in a response, including its metadata string.
fn size_of_fetched(fetched: Option<&(PartitionIndex, FetchedOffset)>) -> usize {
    let text = match fetched {
        Some((_, FetchedOffset::Committed(committed))) => committed.metadata.len(),
        _ => 0,
    };
    size_of::<(PartitionIndex, FetchedOffset)>() + text
}

impl GroupTable {
    pub(in crate::group) fn commit(
        &mut self,
        now: Now,
        commit: Commit,
        to: ReplyTo,
        step: &mut Effects,
    ) {
        let group = commit.member.group.clone();
        let outcome = match self.validate_commit(now, &commit) {
            Ok(()) => Ok(self.store_offsets(now, commit, step)),
            Err(error) => Err(error),
        };
        step.answers.push(PendingReply { to, reply: Reply::Commit(outcome), wait: Wait::Records });
        self.drop_if_unused(&group, step);
    }

    /// A commit from a non-member creates a simple group if the group does not exist.
    pub(super) fn validate_commit(&mut self, now: Now, commit: &Commit) -> Result<(), ErrorCode> {
        let id = &commit.member.group;
        if let Some(group) = self.classic.get(id) {
            return group.validate_commit(&commit.member, commit.transaction.is_some());
        }
        if let Some(group) = self.durable.streams_group(id) {
            return group.validate_commit(commit);
        }
        if let Some(group) = self.durable.consumer_group(id) {
            return group.validate_commit(commit);
        }
        if self.durable.share_group(id).is_some() {
            return Err(ErrorCode::GroupIdNotFound);
        }
        if id.as_str().len() > TEXT_BYTES_MAX {
            return Err(ErrorCode::InvalidGroupId);
        }
        if commit.member.generation < Generation(0) {
            self.classic.insert(id.clone(), ClassicGroup::new(id.clone(), now.wall));
            return Ok(());
        }
        Err(ErrorCode::GroupIdNotFound)
    }

    pub(super) fn store_offsets(
        &mut self,
        now: Now,
        commit: Commit,
        step: &mut Effects,
    ) -> ByTopic<ErrorCode> {
        let Commit { member, transaction, retention_ms, topics, .. } = commit;
        step.transaction = transaction;
        if transaction.is_none() {
            self.with_group(now, &member.group, step, |group, cx| {
                group.after_commit(cx, &member.member);
            });
        }
        let expires_at =
            retention_ms.map(|retention| TimestampMs(now.wall.0.saturating_add(retention)));
        let mut outcomes = Vec::with_capacity(topics.len());
        let mut stored = 0;
        for (topic, partitions) in topics {
            let mut results = Vec::with_capacity(partitions.len());
            for (partition, offset) in partitions {
                if self.is_text_too_long(&offset) {
                    results.push((partition, ErrorCode::OffsetMetadataTooLarge));
                    continue;
                }
                let value = Some(committed(offset, now.wall, expires_at));
                let (group, topic) = (member.group.clone(), topic.clone());
                step.records.push(GroupRecord::Offset { group, topic, partition, value });
                results.push((partition, ErrorCode::None));
                stored += 1;
            }
            outcomes.push((topic, results));
        }
        step.events.push(Event::OffsetsCommitted(stored));
        outcomes
    }

    fn is_text_too_long(&self, offset: &OffsetToCommit) -> bool {
        // Kafka counts UTF-16 units.
        offset.metadata.as_ref().is_some_and(|text| {
            text.len() > TEXT_BYTES_MAX
                || text.encode_utf16().count() > self.settings.offset_metadata_max
        })
    }

    pub(in crate::group) fn fetch(&self, fetch: &Fetch, to: ReplyTo, step: &mut Effects) {
        if let Some((member, epoch)) = &fetch.member
            && let Err(error) = match self.group(&fetch.group) {
                Some(AnyGroup::Consumer(group)) => group.validate_fetch(member, *epoch),
                Some(AnyGroup::Streams(group)) => group.validate_fetch(member, *epoch),
                _ => Ok(()),
            }
        {
            return step.answers.push(PendingReply {
                to,
                reply: Reply::Unavailable(error),
                wait: Wait::No,
            });
        }
        let topics = match &fetch.topics {
            Some(topics) => self.fetch_some(fetch, topics),
            None => self.fetch_all(fetch),
        };
        let (reply, wait) = match topics {
            Some(topics) => {
                let wait = Wait::through(self.durable.visible_through(&fetch.group));
                (Reply::Fetch(topics), wait)
            }
            None => (Reply::Unavailable(ErrorCode::InvalidRequest), Wait::No),
        };
        step.answers.push(PendingReply { to, reply, wait });
    }

    /// The requested offsets; `None` if they do not fit into one response.
    fn fetch_some(&self, fetch: &Fetch, topics: &ByTopic<()>) -> Option<ByTopic<FetchedOffset>> {
        let mut bytes_left = FETCHED_BYTES_MAX;
        let mut fetched = Vec::with_capacity(topics.len());
        for (topic, partitions) in topics {
            let mut offsets = Vec::with_capacity(partitions.len());
            for (partition, ()) in partitions {
                offsets.push((*partition, self.fetch_one(fetch, topic, *partition)));
                bytes_left = bytes_left.checked_sub(size_of_fetched(offsets.last()))?;
            }
            fetched.push((topic.clone(), offsets));
        }
        Some(fetched)
    }

    fn fetch_all(&self, fetch: &Fetch) -> Option<ByTopic<FetchedOffset>> {
        let Some(durable) = self.durable.group(&fetch.group) else { return Some(Vec::new()) };
        let none = |partition: &PartitionIndex| (*partition, ());
        let topics = durable.offsets.iter();
        let all: ByTopic<()> = topics
            .map(|(topic, partitions)| (topic.clone(), partitions.keys().map(none).collect()))
            .collect();
        self.fetch_some(fetch, &all)
    }

    fn fetch_one(
        &self,
        fetch: &Fetch,
        topic: &TopicName,
        partition: PartitionIndex,
    ) -> FetchedOffset {
        if fetch.require_stable && self.durable.has_pending(&fetch.group, topic, partition) {
            return FetchedOffset::Unstable;
        }
        match self.durable.offset(&fetch.group, topic, partition) {
            Some(stored) => FetchedOffset::Committed(without_mark(stored.committed.clone())),
            None => FetchedOffset::None,
        }
    }

    pub(in crate::group) fn delete_offsets(
        &self,
        id: &GroupId,
        topics: &ByTopic<()>,
        to: ReplyTo,
        step: &mut Effects,
    ) {
        let outcome = match self.deletable_group(id) {
            Ok(group) => Ok(self.forget_offsets(id, group, topics, step)),
            Err(error) => Err(error),
        };
        step.answers.push(PendingReply {
            to,
            reply: Reply::DeleteOffsets(outcome),
            wait: Wait::Records,
        });
    }

    fn deletable_group(&self, id: &GroupId) -> Result<AnyGroup<'_>, ErrorCode> {
        if id.is_empty() {
            return Err(ErrorCode::InvalidGroupId);
        }
        let group = self.group(id).filter(|group| !matches!(group, AnyGroup::Share(_)));
        let group = group.ok_or(ErrorCode::GroupIdNotFound)?;
        // The subscriptions of members that are not consumers are unknown.
        if !group.is_empty() && !group.has_consumers() {
            return Err(ErrorCode::NonEmptyGroup);
        }
        Ok(group)
    }

    fn forget_offsets(
        &self,
        id: &GroupId,
        group: AnyGroup<'_>,
        topics: &ByTopic<()>,
        step: &mut Effects,
    ) -> ByTopic<ErrorCode> {
        let mut outcomes = Vec::with_capacity(topics.len());
        for (topic, partitions) in topics {
            let subscribed = group.is_subscribed(topic);
            let mut results = Vec::with_capacity(partitions.len());
            for (partition, ()) in partitions {
                if subscribed {
                    results.push((*partition, ErrorCode::GroupSubscribedToTopic));
                    continue;
                }
                results.push((*partition, ErrorCode::None));
                if self.durable.offset(id, topic, *partition).is_some()
                    || self.durable.has_pending(id, topic, *partition)
                {
                    step.records.push(tombstone(id, topic, *partition));
                }
            }
            outcomes.push((topic.clone(), results));
        }
        outcomes
    }

    pub(in crate::group) fn topics_deleted(
        &self,
        topics: &[(TopicName, TopicId)],
        to: ReplyTo,
        step: &mut Effects,
    ) {
        for (topic, deleted) in topics {
            // A topic may have been recreated and consumed before the shard learns of this
            // deletion.
            let is_its = |of: TopicId| of == *deleted || of == TopicId::NONE;
            let offsets = self.durable.offsets_of(topic);
            for (id, partition, _) in offsets.filter(|it| is_its(it.2.committed.topic_id)) {
                step.records.push(tombstone(id, topic, partition));
            }
        }
        step.answers.push(PendingReply { to, reply: Reply::Done, wait: Wait::Records });
    }
}

/// The tombstone that deletes an offset.
pub(super) fn tombstone(
    group: &GroupId,
    topic: &TopicName,
    partition: PartitionIndex,
) -> GroupRecord {
    GroupRecord::Offset { group: group.clone(), topic: topic.clone(), partition, value: None }
}

fn committed(
    offset: OffsetToCommit,
    now: TimestampMs,
    expires_at: Option<TimestampMs>,
) -> CommittedOffset {
    CommittedOffset {
        offset: offset.offset,
        leader_epoch: offset.leader_epoch,
        metadata: offset.metadata.unwrap_or_default(),
        committed_at: offset.committed_at.unwrap_or(now),
        expires_at,
        topic_id: offset.topic_id,
    }
}
