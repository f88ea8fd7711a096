//! Converts topologies, their descriptions and tasks between wire and coordinator types.
//!
//! Called by the handlers of streams groups.

use std::sync::Arc;

use bytes::Bytes;
use gofka_core::ids::TopicName;
use gofka_groups::group::streams::{
    self, Copartitioned, InternalTopic, Pairs, Role, Subtopology, TaskId, TaskOffsets, Tasks,
    by_subtopology,
};
use gofka_wire::messages::Body;
use gofka_wire::messages::streams_group_heartbeat::{
    Endpoint, KeyValue, TaskIds, TaskOffset, TopicInfo, Topology,
};
use gofka_wire::messages::streams_group_topology_description_update::{
    DescriptionUpdateRequest, TopologyDescription,
};
use kafka_protocol::messages;
use kafka_protocol::protocol::{Decodable, StrBytes};

use crate::common::group_wire::{shared, text, wire_topic};

/// A description is stored as a request of this version, whose other fields are blank.
const STORED_VERSION: i16 = 0;

/// If several subtopologies have the same id, the last one wins.
pub(crate) fn topology(topology: &Topology) -> streams::Topology {
    let names = |all: &[messages::TopicName]| all.iter().map(|it| TopicName::new(it)).collect();
    let subtopologies = topology.subtopologies.iter().map(|it| {
        let copartitioned = it.copartition_groups.iter().map(|group| Copartitioned {
            sources: group.source_topics.clone(),
            repartition_sources: group.repartition_source_topics.clone(),
        });
        let subtopology = Subtopology {
            sources: names(&it.source_topics),
            changelogs: internal_topics(&it.state_changelog_topics),
            repartition_sinks: names(&it.repartition_sink_topics),
            repartition_sources: internal_topics(&it.repartition_source_topics),
            copartitioned: copartitioned.collect(),
        };
        (shared(&it.subtopology_id), subtopology)
    });
    streams::Topology { epoch: topology.epoch, subtopologies: subtopologies.collect() }
}

fn internal_topics(topics: &[TopicInfo]) -> Vec<InternalTopic> {
    let topic = |it: &TopicInfo| InternalTopic {
        name: TopicName::new(&it.name),
        partitions: it.partitions,
        replication_factor: it.replication_factor,
        configs: pairs(&it.topic_configs),
    };
    topics.iter().map(topic).collect()
}

pub(crate) fn wire_internal_topics(topics: &[InternalTopic]) -> Vec<TopicInfo> {
    let topic = |it: &InternalTopic| TopicInfo {
        name: wire_topic(&it.name),
        partitions: it.partitions,
        replication_factor: it.replication_factor,
        topic_configs: wire_pairs(&it.configs),
    };
    topics.iter().map(topic).collect()
}

pub(crate) fn pairs(pairs: &[KeyValue]) -> Pairs {
    pairs.iter().map(|it| (it.key.to_string(), it.value.to_string())).collect()
}

pub(crate) fn wire_pairs(pairs: &Pairs) -> Vec<KeyValue> {
    pairs.iter().map(|(key, value)| KeyValue { key: text(key), value: text(value) }).collect()
}

/// Builds the tasks from one list per role: active, standby and warm-up.
pub(crate) fn tasks(lists: [&[TaskIds]; 3]) -> Tasks {
    let mut tasks = Tasks::new();
    for (role, list) in Role::ALL.into_iter().zip(lists) {
        for TaskIds { subtopology_id, partitions } in list {
            let id = shared(subtopology_id);
            let task = |at: &i32| (role, TaskId { subtopology: id.clone(), partition: *at });
            tasks.extend(partitions.iter().map(task));
        }
    }
    tasks
}

/// Splits the tasks into one list per role.
pub(crate) fn wire_tasks(tasks: &Tasks) -> [Vec<TaskIds>; 3] {
    let ids = |(id, partitions)| TaskIds { subtopology_id: text(id), partitions };
    Role::ALL.map(|role| by_subtopology(tasks, role).into_iter().map(ids).collect())
}

pub(crate) fn offsets(offsets: &[TaskOffset]) -> TaskOffsets {
    let task = |it: &TaskOffset| TaskId {
        subtopology: shared(&it.subtopology_id),
        partition: it.partition,
    };
    offsets.iter().map(|it| (task(it), it.offset)).collect()
}

pub(crate) fn wire_offsets(offsets: &TaskOffsets) -> Vec<TaskOffset> {
    let offset = |(task, offset): (&TaskId, &i64)| TaskOffset {
        subtopology_id: text(&task.subtopology),
        partition: task.partition,
        offset: *offset,
    };
    offsets.iter().map(offset).collect()
}

pub(crate) fn wire_endpoint((host, port): &(Arc<str>, u16)) -> Endpoint {
    Endpoint { host: text(host), port: *port }
}

/// Encodes a description for the coordinator to store; `None` if a string is too long to encode.
pub(crate) fn description(topology_description: TopologyDescription) -> Option<Bytes> {
    let stored = DescriptionUpdateRequest { topology_description, ..Default::default() };
    // Copied, because the buffer's capacity may be twice its length.
    stored.encoded(STORED_VERSION).ok().map(|it| Bytes::copy_from_slice(&it))
}

/// Decodes a stored description; `None` if the bytes are not a valid description.
pub(crate) fn wire_description(stored: &Bytes) -> Option<TopologyDescription> {
    let read = DescriptionUpdateRequest::decode(&mut stored.clone(), STORED_VERSION);
    read.ok().map(|it| it.topology_description)
}

/// Truncates a message, which may quote client input, to fit in a string field.
pub(crate) fn sentence(whole: &str) -> StrBytes {
    const CHARACTERS_MAX: usize = 2000;
    StrBytes::from_string(whole.chars().take(CHARACTERS_MAX).collect())
}
