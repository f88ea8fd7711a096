//! StreamsGroupHeartbeat (88), versions 0-1: a thread of a Kafka Streams application (KIP-1071)
//! joins with its topology, receives its tasks, or leaves.
//!
//! Behaviour: the response waits until the state it reports is committed, and waits briefly for
//! missing internal topics to be created; the status says why a topic was not created. As in Kafka,
//! source topics cannot be regular expressions. UNSUPPORTED_VERSION while `streams.version` is 0.
//!
//! ACLs: Read on the group, and Describe on all topics of the topology. Internal topics are created
//! only for a member with Create on the cluster or on all of them, and within its quota.
//!
//! Version notes: 1 adds the acceptable recovery lag, the status for missing tags, and the request
//! for a topology description (KIP-1331).

use std::sync::Arc;
use std::time::Duration;

use gofka_auth::authorizer::{Operation, ResourceType};
use gofka_coordinators::coordinator::PendingGroupReply;
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::TopicName;
use gofka_groups::group::command::MemberOf;
use gofka_groups::group::streams::{
    self, EndpointPartitions, InternalTopic, StreamsHeartbeat, StreamsHeartbeatReply,
};
use gofka_groups::group::{Command, Generation, Reply as GroupReply};
use gofka_raft::NewTopic;
use gofka_requests::{Api, Outcome, Reply, RequestContext};
use gofka_wire::messages::streams_group_heartbeat::{
    EndpointToPartitions, Status, StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse,
    TaskIds, TopicPartition,
};
use kafka_protocol::protocol::StrBytes;

use super::streams_wire;
use super::streams_wire::sentence;
use crate::common::group_protocols::STREAMS;
use crate::common::group_wire::{
    client_host, group_id, instance_id, member_id, shared, text, unavailable, wire_topic,
};
use crate::common::{audit_events, mutations, topics};

/// This API's entry in the API table.
pub const API: Api = Api::new::<StreamsGroupHeartbeatRequest>(0, 1);

const TAGS_STATUS_SINCE: i16 = 1;
const LAG_AND_DESCRIPTIONS_SINCE: i16 = 1;

/// How long a response waits for internal topics to be created.
const CREATION_LIMIT: Duration = Duration::from_secs(2);
/// The heartbeat interval right after internal topics are created.
const INTERVAL_AFTER_CREATION: Duration = Duration::from_millis(100);

/// Submits the request to the group coordinator in stage one.
pub async fn handle(context: &RequestContext, request: StreamsGroupHeartbeatRequest) -> Outcome {
    let pending = match submit(context, &request) {
        Ok(pending) => pending,
        Err(error) => return Outcome::Now(refusal(context, &error)),
    };
    let (context, member) = (context.clone(), text(&request.member_id));
    Outcome::later(async move {
        match pending.reply().await {
            GroupReply::StreamsHeartbeat(Ok(mut reply)) => {
                make_missing(&context, &mut reply).await;
                context.reply(&response(context.api_version, member, &reply))
            }
            GroupReply::StreamsHeartbeat(Err(error)) => refusal(&context, &error),
            other => refusal(&context, &unavailable(&other).into()),
        }
    })
}

fn submit(
    context: &RequestContext,
    request: &StreamsGroupHeartbeatRequest,
) -> Result<PendingGroupReply, ApiError> {
    let groups = &context.broker.groups;
    let view = groups.view();
    STREAMS.check_served(context, &view)?;
    context.check(Operation::Read, ResourceType::Group, &request.group_id)?;
    let invalid = |why: String| Err(ApiError::new(ErrorCode::StreamsInvalidTopology, why));
    let topology = request.topology.as_ref().map(streams_wire::topology);
    if let Some(why) = topology.as_ref().and_then(streams::Topology::bad_name) {
        return invalid(why);
    }
    for topic in topology.iter().flat_map(streams::Topology::topics) {
        context.check(Operation::Describe, ResourceType::Topic, topic.as_str())?;
    }
    check_fields(request).map_err(|why| ApiError::new(ErrorCode::InvalidRequest, why))?;
    if let Some((topology, sent)) = topology.as_ref().zip(request.topology.as_ref()) {
        if topology.subtopologies.len() < sent.subtopologies.len() {
            return invalid("Two subtopologies have the same ID.".into());
        }
        if let Some(why) = topology.fault() {
            return invalid(why);
        }
    }
    let owned = task_lists(request).map(Option::unwrap_or_default);
    let heartbeat = StreamsHeartbeat {
        member: MemberOf {
            group: group_id(&request.group_id),
            member: member_id(&request.member_id),
            instance: instance_id(request.instance_id.as_ref()),
            generation: Generation(request.member_epoch),
        },
        rack: request.rack_id.as_ref().map(shared),
        rebalance_timeout_ms: Some(request.rebalance_timeout_ms).filter(|it| *it != -1),
        topology: topology.map(Arc::new),
        owned: request.active_tasks.is_some().then(|| streams_wire::tasks(owned)),
        process: request.process_id.as_ref().map(shared),
        endpoint: request.user_endpoint.as_ref().map(|it| (shared(&it.host), it.port)),
        tags: request.client_tags.as_deref().map(streams_wire::pairs),
        offsets: request.task_offsets.as_deref().map(streams_wire::offsets),
        end_offsets: request.task_end_offsets.as_deref().map(streams_wire::offsets),
        shuts_down: request.shutdown_application,
        is_recent: context.api_version >= LAG_AND_DESCRIPTIONS_SINCE,
        endpoints_epoch: request.endpoint_information_epoch,
        client_id: context.client_id.clone().unwrap_or_default(),
        client_host: client_host(context),
        cluster: view,
    };
    let command = Command::StreamsHeartbeat(Box::new(heartbeat));
    Ok(groups.submit(&request.group_id, context.now, command))
}

fn task_lists(request: &StreamsGroupHeartbeatRequest) -> [Option<&[TaskIds]>; 3] {
    [&request.active_tasks, &request.standby_tasks, &request.warmup_tasks].map(Option::as_deref)
}

/// These names are limited because they are repeated per task and member, in memory and responses.
fn has_long_name(request: &StreamsGroupHeartbeatRequest) -> bool {
    let defined = request.topology.iter().flat_map(|it| &it.subtopologies);
    let owned = task_lists(request).into_iter().flatten().flatten();
    let reported = request.task_offsets.iter().chain(&request.task_end_offsets).flatten();
    defined
        .map(|it| &it.subtopology_id)
        .chain(owned.map(|it| &it.subtopology_id))
        .chain(reported.map(|it| &it.subtopology_id))
        .chain(request.user_endpoint.as_ref().map(|it| &it.host))
        .any(|name| name.len() > usize::from(u8::MAX))
}

/// Validates the request's fields, independently of the group's state.
fn check_fields(request: &StreamsGroupHeartbeatRequest) -> Result<(), &'static str> {
    let is_blank = |text: &StrBytes| text.trim().is_empty();
    let epoch = Generation(request.member_epoch);
    let (joins, lists) = (epoch == Generation::JOIN, task_lists(request));
    let owns_nothing = lists.iter().all(|it| it.is_some_and(<[_]>::is_empty));
    let mut subtopologies = request.topology.iter().flat_map(|it| &it.subtopologies);
    let has_pattern = subtopologies.any(|it| !it.source_topic_regex.is_empty());
    let faults = [
        (is_blank(&request.member_id), "MemberId must not be empty."),
        (is_blank(&request.group_id), "GroupId must not be empty."),
        (request.instance_id.as_ref().is_some_and(is_blank), "InstanceId must not be empty."),
        (request.rack_id.as_ref().is_some_and(is_blank), "RackId must not be empty."),
        (joins && request.rebalance_timeout_ms == -1, "RebalanceTimeoutMs is required to join."),
        (joins && !owns_nothing, "All task lists must be present and empty when joining."),
        (
            joins != request.topology.is_some(),
            "Topology is required when joining, and is not allowed otherwise.",
        ),
        (
            epoch == Generation::AWAY && request.instance_id.is_none(),
            "InstanceId is required when MemberEpoch is -2.",
        ),
        (epoch < Generation::AWAY, "MemberEpoch must be -2 or greater."),
        (
            lists.iter().any(|it| it.is_some() != lists[0].is_some()),
            "Either all task lists or none must be present.",
        ),
        (has_long_name(request), "A subtopology ID or the endpoint host is longer than 255 bytes."),
        (has_pattern, "Source topic patterns require group.protocol=classic."),
    ];
    faults.into_iter().find(|(is_so, _)| *is_so).map_or(Ok(()), |(_, why)| Err(why))
}

/// Creates the internal topics that `reply` lists as missing, or adds the failure to its status.
async fn make_missing(context: &RequestContext, reply: &mut StreamsHeartbeatReply) {
    let is_about_them = |it: &&mut (_, String)| it.0 == streams::Status::MissingInternalTopics;
    let Some((_, status)) = reply.statuses.iter_mut().find(is_about_them) else { return };
    match make(context, &reply.missing).await {
        Ok(()) => reply.interval = reply.interval.min(INTERVAL_AFTER_CREATION),
        Err(why) => {
            let client = context.client_shown();
            let problem = format_args!(
                "Kafka Streams client {client:?} is waiting for its internal topics: {why}"
            );
            context.broker.hints.warn(context.now.monotonic, context.peer(), problem);
            *status = format!("{status}; {why}");
        }
    }
}

async fn make(context: &RequestContext, missing: &[InternalTopic]) -> Result<(), String> {
    if let Some(topic) = missing.iter().find(|it| !context.may_create_topic(it.name.as_str())) {
        return Err(format!("the client lacks permission to create topic {}", topic.name));
    }
    let new = missing.iter().map(|topic| NewTopic {
        name: topic.name.to_string(),
        partitions: Some(topic.partitions),
        replication_factor: Some(topic.replication_factor).filter(|it| !matches!(it, 0 | -1)),
        assignments: Vec::new(),
        configs: topic.configs.iter().map(|(key, it)| (key.clone(), Some(it.clone()))).collect(),
    });
    let changes = mutations::new_topics(context, new.collect());
    let (allowed, admitted) = mutations::admit(context, true, changes);
    let making = topics::create(&context.broker, allowed, false);
    let Ok(made) = tokio::time::timeout(CREATION_LIMIT, making).await else {
        return Err("the controller has not responded yet".into());
    };
    let mut outcome = Ok(());
    for (topic, made) in missing.iter().zip(admitted.answers(context, made)) {
        match made {
            Ok(made) => audit_events::created(context, &made, "for Kafka Streams"),
            // All threads of an application request the same topics concurrently.
            Err(error) if error.code == ErrorCode::TopicAlreadyExists || outcome.is_err() => {}
            Err(error) => {
                outcome = Err(format!("topic {} could not be created: {error}", topic.name));
            }
        }
    }
    outcome
}

fn response(
    version: i16,
    member_id: StrBytes,
    reply: &StreamsHeartbeatReply,
) -> StreamsGroupHeartbeatResponse {
    let millis = |time: Duration| i32::try_from(time.as_millis()).unwrap_or(i32::MAX);
    let is_known = |it| version >= TAGS_STATUS_SINCE || it != streams::Status::MissingClientTags;
    let statuses = reply.statuses.iter().filter(|(status, _)| is_known(*status));
    let statuses =
        statuses.map(|(it, why)| Status { status_code: *it as i8, status_detail: sentence(why) });
    let tasks = reply.tasks.as_ref().map(|it| streams_wire::wire_tasks(it).map(Some));
    let [active_tasks, standby_tasks, warmup_tasks] = tasks.unwrap_or_default();
    let endpoints = reply.endpoints.as_ref().map(|all| all.iter().map(endpoint).collect());
    StreamsGroupHeartbeatResponse {
        member_id,
        member_epoch: reply.epoch.0,
        heartbeat_interval_ms: millis(reply.interval),
        task_offset_interval_ms: millis(reply.offsets_interval),
        acceptable_recovery_lag: reply.recovery_lag.unwrap_or(-1),
        status: Some(statuses.collect()),
        active_tasks,
        standby_tasks,
        warmup_tasks,
        topology_description_required: reply.wants_description,
        endpoint_information_epoch: reply.endpoints_epoch,
        partitions_by_user_endpoint: endpoints,
        ..StreamsGroupHeartbeatResponse::default()
    }
}

fn endpoint(of: &EndpointPartitions) -> EndpointToPartitions {
    let topic = |(name, partitions): &(TopicName, Vec<i32>)| TopicPartition {
        topic: wire_topic(name),
        partitions: partitions.clone(),
    };
    EndpointToPartitions {
        user_endpoint: streams_wire::wire_endpoint(&of.endpoint),
        active_partitions: of.active.iter().map(topic).collect(),
        standby_partitions: of.standby.iter().map(topic).collect(),
    }
}

fn refusal(context: &RequestContext, error: &ApiError) -> Reply {
    let response = StreamsGroupHeartbeatResponse {
        error_code: error.code.code(),
        error_message: error.message.as_deref().map(sentence),
        ..StreamsGroupHeartbeatResponse::default()
    };
    context.reply(&response).with_error(error.code)
}

#[cfg(test)]
mod tests {
    use gofka_wire::messages::streams_group_heartbeat::{
        Endpoint, Subtopology, TaskOffset, Topology,
    };

    use super::*;

    /// One heartbeat for each field that can contain such a name.
    fn naming(name: &str) -> [StreamsGroupHeartbeatRequest; 5] {
        let (subtopology_id, none) = (text(name), Some(Vec::new()));
        let mut all = [0, 1, 1, 1, 1].map(|member_epoch| StreamsGroupHeartbeatRequest {
            group_id: text("g").into(),
            member_id: text("a"),
            member_epoch,
            rebalance_timeout_ms: 1,
            active_tasks: none.clone(),
            standby_tasks: none.clone(),
            warmup_tasks: none.clone(),
            ..Default::default()
        });
        let defined = Subtopology { subtopology_id: text(name), ..Default::default() };
        let reported = vec![TaskOffset { subtopology_id: text(name), partition: 0, offset: 0 }];
        all[0].topology = Some(Topology { epoch: 0, subtopologies: vec![defined] });
        all[1].warmup_tasks = Some(vec![TaskIds { subtopology_id, partitions: vec![0] }]);
        all[2].task_offsets = Some(reported.clone());
        all[3].task_end_offsets = Some(reported);
        all[4].user_endpoint = Some(Endpoint { host: text(name), port: 1 });
        all
    }

    #[test]
    fn ids_of_subtopologies_and_hosts_have_255_bytes_at_most() {
        for request in naming(&"x".repeat(255)) {
            assert_eq!(check_fields(&request), Ok(()));
        }
        for request in naming(&"é".repeat(128)) {
            assert!(check_fields(&request).is_err_and(|why| why.contains("255 bytes")));
        }
    }
}
