//! CreateTopics (19), versions 2-7: creates topics.
//!
//! Behaviour: the controller handles each topic independently. The response is sent when this
//! broker serves the new partitions. A name that occurs twice in one request is refused. Settings
//! that exceed the response size limit are replaced by an error.
//!
//! ACLs: Create on the cluster or on each topic. The settings in the response require
//! DescribeConfigs on the topic; without it, they are replaced by an error.
//!
//! Version notes: 4 allows -1 for the default partition count and replication factor (KIP-464);
//! 5 returns the effective settings (KIP-525); 6 may return THROTTLING_QUOTA_EXCEEDED (KIP-599);
//! 7 topic ids.

use std::collections::HashSet;

use gofka_auth::authorizer::{Operation, ResourceType};
use gofka_core::config::{ConfigLayers, ConfigSource, TOPIC_CONFIGS};
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::PartitionIndex;
use gofka_core::topic_name::CLUSTER_METADATA;
use gofka_node::wire::{error_parts, node_ids, topic_name};
use gofka_raft::{CreatedTopic, MetadataImage, NewTopic};
use gofka_requests::budget::ResponseLimit;
use gofka_requests::{Api, Outcome, RequestContext, States, permission};
use kafka_protocol::messages::create_topics_request::CreatableTopic;
use kafka_protocol::messages::create_topics_response::{
    CreatableTopicConfigs, CreatableTopicResult,
};
use kafka_protocol::messages::{CreateTopicsRequest, CreateTopicsResponse};
use kafka_protocol::protocol::StrBytes;

use crate::common::{audit_events, duplicates, mutations, topics};

/// The row of the API table.
pub const API: Api = Api::new::<CreateTopicsRequest>(2, 7).sees(States::ROLES);

const SETTINGS_SINCE: i16 = 5;
const STRICT_QUOTA_SINCE: i16 = 6;

/// Calls the controller and waits until this broker has applied the change.
pub async fn handle(context: &RequestContext, request: CreateTopicsRequest) -> Outcome {
    let (once, twice) = duplicates::split(&request.topics, |topic| topic.name.as_str());
    let (once, denied): (Vec<_>, Vec<_>) = once.into_iter().partition(|topic| {
        let name = topic.name.as_str();
        // The controller refuses to create the metadata topic, with the same error for everyone.
        name == CLUSTER_METADATA || context.may_create_topic(name)
    });
    let new: Vec<NewTopic> = once.into_iter().map(new_topic).collect();
    let strict = context.api_version >= STRICT_QUOTA_SINCE;
    let changes = mutations::new_topics(context, new.clone());
    let (allowed, admitted) = mutations::admit(context, strict, changes);
    let made = topics::create(&context.broker, allowed, request.validate_only).await;
    let answers = admitted.answers(context, made);

    let image = context.broker.controller.image();
    let mut codes = HashSet::new();
    let mut budget = ResponseLimit::default();
    let mut results: Vec<CreatableTopicResult> = Vec::with_capacity(new.len());
    for (topic, answer) in new.iter().zip(answers) {
        budget.turn().await;
        results.push(match answer {
            Ok(created) => {
                if !request.validate_only {
                    audit_events::created(context, &created, "as asked");
                }
                let result = succeeded(topic, &created);
                with_settings(context, &image, topic, result, &mut budget)
            }
            Err(error) => {
                codes.insert(error.code);
                failed(&topic.name, error)
            }
        });
    }
    let twice = twice.iter().map(|name| (*name, duplicates::error()));
    let denied = denied.iter().map(|topic| {
        (topic.name.as_str(), permission::denied(ErrorCode::TopicAuthorizationFailed))
    });
    for (name, error) in twice.chain(denied) {
        codes.insert(error.code);
        results.push(failed(name, error));
    }
    let response = CreateTopicsResponse::default().with_topics(results);
    Outcome::Now(context.reply(&response).with_errors(codes))
}

fn new_topic(topic: &CreatableTopic) -> NewTopic {
    let assignments = topic.assignments.iter().map(|assignment| {
        (PartitionIndex(assignment.partition_index), node_ids(&assignment.broker_ids))
    });
    let configs = topic
        .configs
        .iter()
        .map(|config| (config.name.to_string(), config.value.as_ref().map(ToString::to_string)));
    NewTopic {
        name: topic.name.to_string(),
        partitions: Some(topic.num_partitions).filter(|count| *count != -1),
        replication_factor: Some(topic.replication_factor).filter(|factor| *factor != -1),
        assignments: assignments.collect(),
        configs: configs.collect(),
    }
}

fn succeeded(topic: &NewTopic, created: &CreatedTopic) -> CreatableTopicResult {
    CreatableTopicResult::default()
        .with_name(topic_name(&topic.name))
        .with_topic_id(created.id.0)
        .with_error_message(None)
        .with_num_partitions(created.partitions)
        .with_replication_factor(created.replication_factor)
        .with_configs(Some(Vec::new()))
}

/// Adds the effective settings, if the version supports them and the client may describe them.
fn with_settings(
    context: &RequestContext,
    image: &MetadataImage,
    topic: &NewTopic,
    result: CreatableTopicResult,
    budget: &mut ResponseLimit,
) -> CreatableTopicResult {
    if context.api_version < SETTINGS_SINCE {
        return result;
    }
    if !context.is_allowed(Operation::DescribeConfigs, ResourceType::Topic, &topic.name) {
        return result
            .with_num_partitions(-1)
            .with_replication_factor(-1)
            .with_topic_config_error_code(ErrorCode::TopicAuthorizationFailed.code());
    }
    if !budget.take(TOPIC_CONFIGS.len(), 0) {
        return result.with_topic_config_error_code(ErrorCode::InvalidRequest.code());
    }
    // A topic that was only validated has no settings in the image.
    let own = topic.configs.iter().filter_map(|(name, value)| Some((name.clone(), value.clone()?)));
    let own = own.collect();
    let layers = ConfigLayers {
        own: &own,
        replicas: usize::try_from(result.replication_factor).unwrap_or(1),
        ..image.broker_layers(context.broker.node, &context.broker.config.fixed)
    };
    result.with_configs(Some(settings(&layers)))
}

/// The effective settings. Test-only settings are included only if they were set.
fn settings(layers: &ConfigLayers<'_>) -> Vec<CreatableTopicConfigs> {
    let shown = TOPIC_CONFIGS.iter().filter(|key| !key.hidden || layers.own.contains_key(key.name));
    let settings = shown.map(|key| {
        let (value, source) = layers.own_value_and_source(key, ConfigSource::Topic);
        CreatableTopicConfigs::default()
            .with_name(StrBytes::from_static_str(key.name))
            .with_value(value.map(StrBytes::from_string))
            .with_config_source(source as i8)
    });
    settings.collect()
}

fn failed(name: &str, error: ApiError) -> CreatableTopicResult {
    let (code, message) = error_parts(error);
    CreatableTopicResult::default()
        .with_name(topic_name(name))
        .with_error_code(code)
        .with_error_message(message)
        .with_configs(Some(Vec::new()))
}
