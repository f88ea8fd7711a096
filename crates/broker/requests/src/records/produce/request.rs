//! The shape of a Produce request: repeated topics and partitions, and the form of their records.

use std::collections::HashMap;
use std::collections::hash_map::Entry;

use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};

/// The first version that names topics by their ids.
pub(super) const TOPIC_ID_SINCE: i16 = 13;

/// Keeps each topic and partition once, at its first position and with its last data. A topic
/// without partitions is left out of the response.
#[inline]
pub(super) fn each_once(topics: Vec<TopicProduceData>) -> Vec<TopicProduceData> {
    if let [topic] = topics.as_slice()
        && topic.partition_data.len() == 1
    {
        // The usual case.
        return topics;
    }
    let mut merged: Vec<TopicProduceData> = Vec::with_capacity(topics.len());
    let mut places = HashMap::with_capacity(topics.len());
    for topic in topics {
        if topic.partition_data.is_empty() {
            continue;
        }
        match places.entry((topic.name.clone(), topic.topic_id)) {
            Entry::Vacant(place) => {
                place.insert(merged.len());
                merged.push(topic);
            }
            Entry::Occupied(place) => {
                merged[*place.get()].partition_data.extend(topic.partition_data);
            }
        }
    }
    for topic in &mut merged {
        let mut places = HashMap::with_capacity(topic.partition_data.len());
        let mut once: Vec<PartitionProduceData> = Vec::with_capacity(topic.partition_data.len());
        for data in topic.partition_data.drain(..) {
            match places.entry(data.index) {
                Entry::Vacant(place) => {
                    place.insert(once.len());
                    once.push(data);
                }
                Entry::Occupied(place) => once[*place.get()] = data,
            }
        }
        topic.partition_data = once;
    }
    merged
}

/// Whether `records` are exactly one batch by its length and magic, which Kafka looks at before
/// anything else.
#[inline]
pub(super) fn is_one_batch(records: &[u8]) -> bool {
    const LENGTH_AT: usize = 8;
    const MAGIC_AT: usize = 16;
    let Some(length) = records.get(LENGTH_AT..LENGTH_AT + 4) else { return false };
    let length = i32::from_be_bytes(length.try_into().expect("four bytes"));
    let size = usize::try_from(length).ok().map(|length| length + LENGTH_AT + 4);
    size == Some(records.len()) && records.get(MAGIC_AT) == Some(&2)
}
