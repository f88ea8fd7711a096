//! Creates, deletes and grows topics for handlers.
//!
//! The controller decides. The broker applies the decision before it responds, so that a client may
//! produce at once. An empty request does not reach the controller.

use gofka_assembly::Broker;
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::{TopicId, TopicName};
use gofka_core::topic_name;
use gofka_raft::{CreatedTopic, NewPartitions, NewTopic, TopicRef};

/// The error code for a missing topic, which depends on whether its name is valid.
pub(crate) fn unknown_topic(name: &str) -> ErrorCode {
    if topic_name::is_valid(name) {
        ErrorCode::UnknownTopicOrPartition
    } else {
        ErrorCode::InvalidTopicException
    }
}

/// Creates `topics`, with one result for each.
pub async fn create(
    broker: &Broker,
    topics: Vec<NewTopic>,
    validate_only: bool,
) -> Vec<Result<CreatedTopic, ApiError>> {
    if topics.is_empty() {
        return Vec::new();
    }
    let created = broker.controller.create_topics(topics, validate_only).await;
    apply_latest(broker, validate_only).await;
    created
}

/// Deletes `topics`, with one result for each.
pub(crate) async fn delete(
    broker: &Broker,
    topics: Vec<TopicRef>,
) -> Vec<Result<(TopicName, TopicId), ApiError>> {
    if topics.is_empty() {
        return Vec::new();
    }
    let deleted = broker.controller.delete_topics(topics).await;
    apply_latest(broker, false).await;
    deleted
}

/// Adds partitions to `topics`, with one result for each.
pub(crate) async fn create_partitions(
    broker: &Broker,
    topics: Vec<NewPartitions>,
    validate_only: bool,
) -> Vec<Result<(), ApiError>> {
    if topics.is_empty() {
        return Vec::new();
    }
    let grown = broker.controller.create_partitions(topics, validate_only).await;
    apply_latest(broker, validate_only).await;
    grown
}

/// Applies the controller's decision to the local partitions, so that it holds before the response.
pub(crate) async fn apply_latest(broker: &Broker, validate_only: bool) {
    if !validate_only {
        broker.partitions.apply(broker.controller.image()).await;
    }
}
