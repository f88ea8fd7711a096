//! The topics of a request about offsets, which newer versions name by their ids.
//!
//! Used by OffsetCommit, TxnOffsetCommit and OffsetFetch. Groups know topics by name, so ids are
//! mapped to names for the request and back for the response. Both use the same metadata image, so
//! that a topic that is recreated meanwhile is not mistaken for the original.

use std::sync::Arc;

use gofka_core::ids::{PartitionIndex, TopicId, TopicName, Uuid};
use gofka_groups::group::command::ByTopic;
use gofka_raft::MetadataImage;
use kafka_protocol::messages;

use super::group_wire::wire_topic;

/// A topic of a response, with its name and its id; a version has one of them.
pub(crate) type ResponseTopic<T> = (messages::TopicName, Uuid, Vec<(PartitionIndex, T)>);

/// How one request names its topics.
pub(crate) struct TopicNaming {
    pub(crate) image: Arc<MetadataImage>,
    by_id: bool,
    /// Ids that no topic has, with the partitions that were named.
    unknown: Vec<(Uuid, Vec<PartitionIndex>)>,
}

impl TopicNaming {
    pub(crate) fn new(image: Arc<MetadataImage>, by_id: bool) -> Self {
        Self { image, by_id, unknown: Vec::new() }
    }

    /// The name and the id of a topic of the request; none for an unknown id, which is kept for the
    /// response.
    pub(crate) fn topic(
        &mut self,
        name: &str,
        id: Uuid,
        partitions: &mut dyn Iterator<Item = i32>,
    ) -> Option<(TopicName, TopicId)> {
        if !self.by_id {
            return Some((TopicName::new(name), self.id_of(name).unwrap_or(TopicId::NONE)));
        }
        let topic = self.image.topic_by_id(TopicId(id));
        if topic.is_none() {
            self.unknown.push((id, partitions.map(PartitionIndex).collect()));
        }
        topic.map(|topic| (topic.name.clone(), topic.id))
    }

    /// The id of the topic that has this name.
    pub(crate) fn id_of(&self, name: &str) -> Option<TopicId> {
        self.image.topic(name).map(|topic| topic.id)
    }

    /// The topics of the response: `told`, without those that the version cannot name, and the
    /// unknown topics, whose partitions get `unknown`.
    pub(crate) fn answered<T: Clone>(self, told: ByTopic<T>, unknown: &T) -> Vec<ResponseTopic<T>> {
        let mut topics = Vec::with_capacity(told.len() + self.unknown.len());
        for (name, partitions) in told {
            if !self.by_id {
                topics.push((wire_topic(&name), Uuid::nil(), partitions));
            } else if let Some(id) = self.id_of(name.as_str()) {
                topics.push((messages::TopicName::default(), id.0, partitions));
            }
        }
        for (id, partitions) in self.unknown {
            let partitions = partitions.into_iter().map(|index| (index, unknown.clone()));
            topics.push((messages::TopicName::default(), id, partitions.collect()));
        }
        topics
    }
}
