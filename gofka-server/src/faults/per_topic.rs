//! The requests in which an injected error fails some topics, while the others are handled.

use std::collections::BTreeSet;

use bytes::Bytes;
use gofka_requests::{Reply, RequestContext};
use kafka_protocol::messages::create_topics_response::CreatableTopicResult;
use kafka_protocol::messages::delete_topics_response::DeletableTopicResult;
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use kafka_protocol::messages::{
    CreateTopicsRequest, CreateTopicsResponse, DeleteTopicsRequest, DeleteTopicsResponse,
    MetadataRequest, MetadataResponse,
};
use uuid::Uuid;

use super::inspected::{Failure, Inspected, Item, encoded, entry};

impl Inspected for MetadataRequest {
    fn items(&self) -> Vec<Item> {
        self.topics.iter().flatten().map(|it| Item::topic(it.name.as_ref(), it.topic_id)).collect()
    }

    /// The response always needs the brokers.
    fn without(&self, items: &BTreeSet<Item>, version: i16) -> Option<Bytes> {
        let mut rest = self.clone();
        if let Some(topics) = &mut rest.topics {
            topics.retain(|it| !items.contains(&Item::topic(it.name.as_ref(), it.topic_id)));
        }
        Some(encoded(&rest, version))
    }

    fn fail(&self, context: &RequestContext, failure: &Failure) -> Reply {
        let mut response: MetadataResponse = failure.response(context);
        for item in &failure.items {
            // In version 0, an empty list has asked for all topics.
            response.topics.retain(|it| it.name.as_ref() != Some(&item.name));
        }
        response.topics.extend(failure.items.iter().map(|item| {
            MetadataResponseTopic::default()
                .with_name(Some(item.name.clone()))
                .with_topic_id(item.id)
                .with_error_code(failure.code.code())
        }));
        context.reply(&response)
    }
}

impl Inspected for CreateTopicsRequest {
    fn items(&self) -> Vec<Item> {
        self.topics.iter().map(|it| Item::topic(Some(&it.name), Uuid::nil())).collect()
    }

    fn without(&self, items: &BTreeSet<Item>, version: i16) -> Option<Bytes> {
        let mut rest = self.clone();
        rest.topics.retain(|it| !items.contains(&Item::topic(Some(&it.name), Uuid::nil())));
        (!rest.topics.is_empty()).then(|| encoded(&rest, version))
    }

    fn fail(&self, context: &RequestContext, failure: &Failure) -> Reply {
        let mut response: CreateTopicsResponse = failure.response(context);
        for item in &failure.items {
            let new = CreatableTopicResult::default().with_name(item.name.clone());
            let topic = entry(&mut response.topics, |it| it.name == item.name, new.clone());
            if topic.error_code == 0 {
                *topic = new.with_error_code(failure.code.code()).with_error_message(None);
            }
        }
        context.reply(&response)
    }
}

impl Inspected for DeleteTopicsRequest {
    fn items(&self) -> Vec<Item> {
        let named = self.topic_names.iter().map(|name| Item::topic(Some(name), Uuid::nil()));
        let others = self.topics.iter().map(|it| Item::topic(it.name.as_ref(), it.topic_id));
        named.chain(others).collect()
    }

    fn without(&self, items: &BTreeSet<Item>, version: i16) -> Option<Bytes> {
        let mut rest = self.clone();
        rest.topic_names.retain(|name| !items.contains(&Item::topic(Some(name), Uuid::nil())));
        rest.topics.retain(|it| !items.contains(&Item::topic(it.name.as_ref(), it.topic_id)));
        (!rest.items().is_empty()).then(|| encoded(&rest, version))
    }

    fn fail(&self, context: &RequestContext, failure: &Failure) -> Reply {
        let mut response: DeleteTopicsResponse = failure.response(context);
        for item in &failure.items {
            let is_it = |it: &DeletableTopicResult| {
                if item.id.is_nil() {
                    it.name.as_ref() == Some(&item.name)
                } else {
                    it.topic_id == item.id
                }
            };
            let new = DeletableTopicResult::default().with_name(Some(item.name.clone()));
            let topic = entry(&mut response.responses, is_it, new.with_topic_id(item.id));
            if topic.error_code == 0 {
                topic.error_code = failure.code.code();
            }
        }
        context.reply(&response)
    }
}
