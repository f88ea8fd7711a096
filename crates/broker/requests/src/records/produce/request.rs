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
    let is_single = matches!(topics.as_slice(), [topic] if topic.partition_data.len() == 1);
    if is_single || is_each_once(&topics) { topics } else { merge(topics) }
}

/// Whether [`merge`] would change nothing. Sorting takes a fraction of the time of hashing.
fn is_each_once(topics: &[TopicProduceData]) -> bool {
    let mut indexes = Vec::new();
    for topic in topics {
        indexes.clear();
        indexes.extend(topic.partition_data.iter().map(|data| data.index));
        if indexes.is_empty() || has_repeats(&mut indexes) {
            return false;
        }
    }

    let mut names: Vec<_> = topics.iter().map(|topic| (&topic.name, topic.topic_id)).collect();
    !has_repeats(&mut names)
}

fn has_repeats<T: Ord>(items: &mut [T]) -> bool {
    items.sort_unstable();
    items.windows(2).any(|pair| pair[0] == pair[1])
}

#[cold]
fn merge(topics: Vec<TopicProduceData>) -> Vec<TopicProduceData> {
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

#[cfg(test)]
mod tests {
    use kafka_protocol::protocol::StrBytes;

    use super::*;

    fn topic(name: &'static str, indexes: &[i32]) -> TopicProduceData {
        let data = indexes.iter().map(|index| PartitionProduceData::default().with_index(*index));
        TopicProduceData::default()
            .with_name(StrBytes::from_static_str(name).into())
            .with_partition_data(data.collect())
    }

    #[test]
    fn only_requests_that_need_it_are_merged() {
        for topics in [
            vec![],
            vec![topic("a", &[2, 0, 1]), topic("b", &[1, 2])],
            vec![topic("a", &[2, 0, 2])],
            vec![topic("a", &[0]), topic("b", &[1, 0, 1])],
            vec![topic("a", &[0]), topic("b", &[0]), topic("a", &[1])],
            vec![topic("a", &[0]), topic("b", &[])],
        ] {
            assert_eq!(is_each_once(&topics), merge(topics.clone()) == topics, "{topics:?}");
        }
    }
}
