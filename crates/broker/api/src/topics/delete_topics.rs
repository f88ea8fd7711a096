//! DeleteTopics (20), versions 1-6: removes topics, by name or by id.
//!
//! Behaviour: the response is sent when the topic is gone from the metadata and this broker no
//! longer serves it; files are deleted later. With `delete.topic.enable=false` nothing is deleted.
//! A topic that is in backups gets a last one first. If that fails, its result has a message but no
//! error code.
//!
//! ACLs: Delete on the cluster or on each topic. A client without Describe on a topic learns
//! neither whether it exists nor which name an id belongs to.
//!
//! Version notes: 3 TOPIC_DELETION_DISABLED where earlier versions say INVALID_REQUEST; 5 error
//! messages, and THROTTLING_QUOTA_EXCEEDED (KIP-599); 6 topic ids (KIP-516).

use std::collections::HashSet;

use gofka_auth::authorizer::{Operation, ResourceType};
use gofka_core::config::broker_setting;
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::TopicId;
use gofka_node::log;
use gofka_node::wire::{error_parts, topic_name};
use gofka_raft::{MetadataImage, TopicRef};
use gofka_requests::{Api, Outcome, RequestContext, States, permission};
use kafka_protocol::messages::delete_topics_request::DeleteTopicState;
use kafka_protocol::messages::delete_topics_response::DeletableTopicResult;
use kafka_protocol::messages::{DeleteTopicsRequest, DeleteTopicsResponse};

use crate::common::{audit_events, duplicates, mutations, topics};

/// The row of the API table.
pub const API: Api = Api::new::<DeleteTopicsRequest>(1, 6).sees(States::ROLES.and(States::RECORDS));

const STRICT_QUOTA_SINCE: i16 = 5;

/// Calls the controller and waits until this broker has applied the change.
pub async fn handle(context: &RequestContext, request: DeleteTopicsRequest) -> Outcome {
    let asked = states(request);
    if let Some(code) = disabled(context) {
        let results = asked.iter().map(|state| failed(state, code.into()));
        let response = DeleteTopicsResponse::default().with_responses(results.collect());
        return Outcome::Now(context.reply(&response).with_error(code));
    }
    let depends_on_names =
        context.broker.controller.uses_acls() || !context.is_allowed_on_cluster(Operation::Delete);
    if depends_on_names && asked.iter().any(|state| TopicId(state.topic_id) != TopicId::NONE) {
        // ACLs use names, and this broker may not know the name of a just-created topic id yet.
        drop(context.broker.controller.refresh().await);
    }
    let image = context.broker.controller.image();
    let (good, mut results) = sort_out(&asked, &image, |state, topic| {
        let name = match topic {
            TopicRef::Name(name) => name.as_str(),
            TopicRef::Id(id) => image.topic_names.get(id).map_or("", |name| name.as_str()),
        };
        if context.is_allowed_by_cluster(Operation::Delete, ResourceType::Topic, name) {
            return None;
        }
        deny(context, &image, state, topic)
    });
    let changes = good.iter().map(|(_, topic)| {
        let there = match topic {
            TopicRef::Name(name) => image.topic(name),
            TopicRef::Id(id) => image.topic_by_id(*id),
        };
        (topic.clone(), there.map_or(0, |there| there.partitions.len()))
    });
    let strict = context.api_version >= STRICT_QUOTA_SINCE;
    let (allowed, admitted) = mutations::admit(context, strict, changes.collect());
    let no_backup = context.broker.tiering.before_deletion(&allowed).await.err();
    let unsaved: HashSet<_> = no_backup.iter().flat_map(|failure| &failure.topics).collect();
    let made = topics::delete(&context.broker, allowed).await;
    let answers = admitted.answers(context, made);
    let refused = results.iter().filter_map(|result| ErrorCode::from_code(result.error_code));
    let mut codes: HashSet<ErrorCode> = refused.collect();
    for ((state, _), answer) in good.iter().zip(answers) {
        results.push(match answer {
            Ok((name, id)) => {
                audit_events::deleted(context, &name, id);
                let warning = if unsaved.contains(&id) { no_backup.as_ref() } else { None };
                if let Some(why) = warning {
                    log::warn!(topic = %name, "a topic was deleted, and {why}");
                }
                DeletableTopicResult::default()
                    .with_error_message(warning.map(|why| why.to_string().into()))
                    .with_name(Some(topic_name(name.as_str())))
                    .with_topic_id(id.0)
            }
            Err(error) => {
                codes.insert(error.code);
                failed(state, error)
            }
        });
    }
    let response = DeleteTopicsResponse::default().with_responses(results);
    Outcome::Now(context.reply(&response).with_errors(codes))
}

/// The topics to delete, and the results for those that cannot be deleted. A topic that is named
/// more than once, by name or id, is not deleted and gets one result. `deny` returns the result for
/// a topic that the client may not delete.
fn sort_out<'a>(
    asked: &'a [DeleteTopicState],
    image: &MetadataImage,
    deny: impl Fn(&DeleteTopicState, &TopicRef) -> Option<DeletableTopicResult>,
) -> (Vec<(&'a DeleteTopicState, TopicRef)>, Vec<DeletableTopicResult>) {
    let twice = duplicates::of(asked.iter().map(key_of));
    let ids: HashSet<TopicId> = asked.iter().map(|state| TopicId(state.topic_id)).collect();
    let mut answered = HashSet::new();
    let mut named_too = HashSet::new();
    let mut good = Vec::new();
    let mut results = Vec::new();
    let refusal = |text: &str| ApiError::new(ErrorCode::InvalidRequest, text);
    for state in asked {
        let topic = match topic_ref(state) {
            Ok(topic) => topic,
            Err(error) => {
                results.push(failed(state, error));
                continue;
            }
        };
        if twice.contains(&key_of(state)) {
            if answered.insert(key_of(state)) {
                results.push(failed(
                    state,
                    match topic {
                        TopicRef::Name(_) => duplicates::error(),
                        TopicRef::Id(_) => refusal("Duplicate topic id."),
                    },
                ));
            }
            continue;
        }
        if let Some(denied) = deny(state, &topic) {
            results.push(denied);
            continue;
        }
        if let TopicRef::Name(name) = &topic
            && let Some(id) = image.topic(name).map(|topic| topic.id)
            && ids.contains(&id)
        {
            let text = "The provided topic name maps to an ID that was already supplied.";
            results.push(failed(state, refusal(text)).with_topic_id(id.0));
            named_too.insert(id);
            continue;
        }
        good.push((state, topic));
    }
    good.retain(|(_, topic)| !matches!(topic, TopicRef::Id(id) if named_too.contains(id)));
    (good, results)
}

/// The result for a client without permission to delete `topic`. A topic that is missing from the
/// image is not passed to the controller, which may know it by now.
fn deny(
    context: &RequestContext,
    image: &MetadataImage,
    state: &DeleteTopicState,
    topic: &TopicRef,
) -> Option<DeletableTopicResult> {
    let refuse = |code: ErrorCode, text: &str| Some(failed(state, ApiError::new(code, text)));
    let (name, is_there) = match topic {
        TopicRef::Name(name) => (name.as_str(), image.topic(name).is_some()),
        TopicRef::Id(id) => match image.topic_by_id(*id) {
            Some(topic) => (topic.name.as_str(), true),
            None => return refuse(ErrorCode::UnknownTopicId, "No topic with this ID exists."),
        },
    };
    let may = |operation| context.may(operation, ResourceType::Topic, name);
    let by_id = matches!(topic, TopicRef::Id(_));
    let is_seen = may(Operation::Describe);
    if may(Operation::Delete) && (is_seen || by_id) {
        return None;
    }
    if is_seen && !is_there {
        return refuse(ErrorCode::UnknownTopicOrPartition, "No topic with this name exists.");
    }
    let denied = failed(state, permission::denied(ErrorCode::TopicAuthorizationFailed));
    Some(if is_seen { denied.with_name(Some(topic_name(name))) } else { denied })
}

/// The requested topics, in the form of version 6.
fn states(request: DeleteTopicsRequest) -> Vec<DeleteTopicState> {
    let named = request.topic_names.into_iter();
    let named = named.map(|name| DeleteTopicState::default().with_name(Some(name)));
    named.chain(request.topics).collect()
}

fn disabled(context: &RequestContext) -> Option<ErrorCode> {
    let image = context.broker.controller.image();
    let layers = image.broker_layers(context.broker.node, &context.broker.config.fixed);
    let enabled = layers.is_on(broker_setting::DELETE_TOPIC_ENABLE);
    (!enabled).then(|| context.known(ErrorCode::TopicDeletionDisabled))
}

fn key_of(state: &DeleteTopicState) -> (Option<&str>, TopicId) {
    (state.name.as_ref().map(|name| name.as_str()), TopicId(state.topic_id))
}

fn topic_ref(state: &DeleteTopicState) -> Result<TopicRef, ApiError> {
    let refuse = |text: &str| Err(ApiError::new(ErrorCode::InvalidRequest, text));
    match key_of(state) {
        (Some(name), TopicId::NONE) => Ok(TopicRef::Name(name.to_owned())),
        (None, TopicId::NONE) => refuse("Neither topic name nor id were specified."),
        (None, id) => Ok(TopicRef::Id(id)),
        (Some(_), _) => refuse("You may not specify both topic name and topic id."),
    }
}

fn failed(state: &DeleteTopicState, error: ApiError) -> DeletableTopicResult {
    let (code, message) = error_parts(error);
    DeletableTopicResult::default()
        .with_name(state.name.clone())
        .with_topic_id(state.topic_id)
        .with_error_code(code)
        .with_error_message(message)
}
