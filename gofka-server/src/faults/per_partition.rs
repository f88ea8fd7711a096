//! The requests in which an injected error fails some partitions, while the others are handled.

use std::collections::BTreeSet;

use bytes::Bytes;
use gofka_faults::{Property, Subject};
use gofka_requests::{Reply, RequestContext, decode};
use gofka_wire::messages::list_offsets::{
    ListOffsetsPartitionResponse, ListOffsetsRequest, ListOffsetsResponse, ListOffsetsTopicResponse,
};
use gofka_wire::messages::offset_commit::{self, OffsetCommitRequest, OffsetCommitResponse};
use gofka_wire::messages::txn_offset_commit::{
    self, TxnOffsetCommitRequest, TxnOffsetCommitResponse,
};
use kafka_protocol::messages::fetch_response::{FetchableTopicResponse, PartitionData};
use kafka_protocol::messages::produce_response::{PartitionProduceResponse, TopicProduceResponse};
use kafka_protocol::messages::{FetchRequest, FetchResponse, ProduceRequest, ProduceResponse};
use uuid::Uuid;

use super::inspected::{Failure, Inspected, Item, encoded, entry, of_group, of_transaction};

impl Inspected for ProduceRequest {
    fn subject(&self) -> Subject {
        of_transaction(self.transactional_id.as_ref().map(|id| id.as_str()))
            .with(Property::AcksAll, self.acks == -1)
            .with(Property::AcksNone, self.acks == 0)
    }

    fn items(&self) -> Vec<Item> {
        let all = self.topic_data.iter().flat_map(|topic| {
            let indexes = topic.partition_data.iter().map(|it| it.index);
            indexes.map(|index| Item::partition(&topic.name, topic.topic_id, index))
        });
        all.collect()
    }

    fn without(&self, items: &BTreeSet<Item>, version: i16) -> Option<Bytes> {
        let mut rest = self.clone();
        rest.topic_data.retain_mut(|topic| {
            let item = |index| Item::partition(&topic.name, topic.topic_id, index);
            topic.partition_data.retain(|it| !items.contains(&item(it.index)));
            !topic.partition_data.is_empty()
        });
        (!rest.topic_data.is_empty()).then(|| encoded(&rest, version))
    }

    fn fail(&self, context: &RequestContext, failure: &Failure) -> Reply {
        if self.acks == 0 {
            // As in Kafka, this is the only way to tell such a producer.
            return Reply::close();
        }
        let mut response: ProduceResponse = failure.response(context);
        for item in &failure.items {
            let new =
                TopicProduceResponse::default().with_name(item.name.clone()).with_topic_id(item.id);
            let is_it = |it: &TopicProduceResponse| it.name == item.name && it.topic_id == item.id;
            let partitions = &mut entry(&mut response.responses, is_it, new).partition_responses;
            let new = PartitionProduceResponse::default().with_index(item.index());
            let partition = entry(partitions, |it| it.index == item.index(), new);
            if partition.error_code == 0 {
                (partition.error_code, partition.base_offset) = (failure.code.code(), -1);
            }
        }
        context.reply(&response)
    }
}

impl Inspected for FetchRequest {
    fn subject(&self) -> Subject {
        let mut partitions = self.topics.iter().flat_map(|topic| &topic.partitions);
        let has_epochs = partitions.all(|partition| partition.current_leader_epoch >= 0);
        Subject::default().with(Property::LeaderEpoch, has_epochs)
    }

    fn items(&self) -> Vec<Item> {
        let all = self.topics.iter().flat_map(|topic| {
            let indexes = topic.partitions.iter().map(|it| it.partition);
            indexes.map(|index| Item::partition(&topic.topic, topic.topic_id, index))
        });
        all.collect()
    }

    fn without(&self, items: &BTreeSet<Item>, version: i16) -> Option<Bytes> {
        // A fetch with an error does not wait for records.
        let mut rest = self.clone().with_max_wait_ms(0);
        rest.topics.retain_mut(|topic| {
            let item = |index| Item::partition(&topic.topic, topic.topic_id, index);
            topic.partitions.retain(|it| !items.contains(&item(it.partition)));
            !topic.partitions.is_empty()
        });
        (!rest.topics.is_empty()).then(|| encoded(&rest, version))
    }

    fn fail(&self, context: &RequestContext, failure: &Failure) -> Reply {
        let mut response: FetchResponse = failure.response(context);
        for item in &failure.items {
            let new = FetchableTopicResponse::default().with_topic(item.name.clone());
            let is_it =
                |it: &FetchableTopicResponse| it.topic == item.name && it.topic_id == item.id;
            let failed = PartitionData::default()
                .with_partition_index(item.index())
                .with_error_code(failure.code.code())
                .with_high_watermark(-1);
            let topic = entry(&mut response.responses, is_it, new.with_topic_id(item.id));
            topic.partitions.push(failed);
        }
        context.reply(&response)
    }
}

impl Inspected for ListOffsetsRequest {
    fn subject(&self) -> Subject {
        let mut partitions = self.topics.iter().flat_map(|topic| &topic.partitions);
        let has_epochs = partitions.all(|partition| partition.current_leader_epoch >= 0);
        Subject::default().with(Property::LeaderEpoch, has_epochs)
    }

    fn items(&self) -> Vec<Item> {
        let all = self.topics.iter().flat_map(|topic| {
            let indexes = topic.partitions.iter().map(|it| it.partition_index);
            indexes.map(|index| Item::partition(&topic.name, Uuid::nil(), index))
        });
        all.collect()
    }

    fn without(&self, items: &BTreeSet<Item>, version: i16) -> Option<Bytes> {
        let mut rest = self.clone();
        rest.topics.retain_mut(|topic| {
            let item = |index| Item::partition(&topic.name, Uuid::nil(), index);
            topic.partitions.retain(|it| !items.contains(&item(it.partition_index)));
            !topic.partitions.is_empty()
        });
        (!rest.topics.is_empty()).then(|| encoded(&rest, version))
    }

    fn fail(&self, context: &RequestContext, failure: &Failure) -> Reply {
        let mut response: ListOffsetsResponse = failure.response(context);
        for item in &failure.items {
            let new = ListOffsetsTopicResponse { name: item.name.clone(), partitions: Vec::new() };
            let topic = entry(&mut response.topics, |it| it.name == item.name, new);
            topic.partitions.push(ListOffsetsPartitionResponse {
                partition_index: item.index(),
                error_code: failure.code.code(),
                ..ListOffsetsPartitionResponse::default()
            });
        }
        context.reply(&response)
    }
}

/// The methods that both kinds of offset commit have in common. Their types differ only in name.
macro_rules! commit_methods {
    ($response:ty, $module:ident) => {
        fn items(&self) -> Vec<Item> {
            self.offsets().into_iter().map(|(item, _)| item).collect()
        }

        fn without(&self, items: &BTreeSet<Item>, version: i16) -> Option<Bytes> {
            let mut rest = self.clone();
            rest.topics.retain_mut(|topic| {
                let item = |index| Item::partition(&topic.name, topic.topic_id, index);
                topic.partitions.retain(|it| !items.contains(&item(it.partition_index)));
                !topic.partitions.is_empty()
            });
            (!rest.topics.is_empty()).then(|| encoded(&rest, version))
        }

        fn fail(&self, context: &RequestContext, failure: &Failure) -> Reply {
            let mut response: $response = failure.response(context);
            for item in &failure.items {
                let (name, topic_id) = (item.name.clone(), item.id);
                let new = $module::ResponseTopic { name, topic_id, partitions: Vec::new() };
                let is_it =
                    |it: &$module::ResponseTopic| it.name == item.name && it.topic_id == item.id;
                let (partition_index, error_code) = (item.index(), failure.code.code());
                let failed = offset_commit::ResponsePartition { partition_index, error_code };
                entry(&mut response.topics, is_it, new).partitions.push(failed);
            }
            context.reply(&response)
        }

        fn offsets(&self) -> Vec<(Item, i64)> {
            let all = self.topics.iter().flat_map(|topic| {
                let item = move |index| Item::partition(&topic.name, topic.topic_id, index);
                let partitions = topic.partitions.iter();
                partitions.map(move |it| (item(it.partition_index), it.committed_offset))
            });
            all.collect()
        }

        fn accepted(&self, response: Bytes, version: i16) -> BTreeSet<Item> {
            let response: $response = decode(version, response).unwrap_or_default();
            let all = response.topics.iter().flat_map(|topic| {
                let accepted = topic.partitions.iter().filter(|it| it.error_code == 0);
                accepted.map(|it| Item::partition(&topic.name, topic.topic_id, it.partition_index))
            });
            all.collect()
        }
    };
}

impl Inspected for OffsetCommitRequest {
    fn subject(&self) -> Subject {
        of_group(&self.group_id, &self.member_id)
            .with(Property::StaticMember, self.group_instance_id.is_some())
    }

    commit_methods!(OffsetCommitResponse, offset_commit);
}

impl Inspected for TxnOffsetCommitRequest {
    fn subject(&self) -> Subject {
        let transactional_ids = vec![self.transactional_id.to_string()];
        Subject {
            transactional_ids,
            ..of_group(&self.group_id, &self.member_id)
                .with(Property::StaticMember, self.group_instance_id.is_some())
        }
    }

    commit_methods!(TxnOffsetCommitResponse, txn_offset_commit);
}
