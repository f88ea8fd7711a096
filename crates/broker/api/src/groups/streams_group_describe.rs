//! StreamsGroupDescribe (89), versions 0-1: describes streams groups (KIP-1071), with their
//! topologies and the current and target tasks of their members.
//!
//! Behaviour: GROUP_ID_NOT_FOUND for a group of another type. A group requested twice is returned
//! once. Each group that exceeds the response size limit gets its own error.
//!
//! ACLs: Describe on each group, and on all topics of its topology; only unauthorized groups fail.
//!
//! Version notes: 1 adds the assignor's name (KIP-1357), and the topology description that a member
//! has sent (KIP-1331).

use gofka_auth::authorizer::{Operation, ResourceType};
use gofka_coordinators::coordinator::PendingGroupReply;
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::TopicName;
use gofka_groups::group::streams::{
    ASSIGNOR, DescribedStreamsGroup, DescribedStreamsMember, Pairs, Tasks,
};
use gofka_groups::group::{Command, InstanceId, Reply as GroupReply};
use gofka_requests::budget::ResponseLimit;
use gofka_requests::{Api, Outcome, RequestContext, States, operations};
use gofka_wire::messages::streams_group_describe::{
    Assignment, DescribedGroup, Member, StreamsGroupDescribeRequest, StreamsGroupDescribeResponse,
    Subtopology, Topology,
};
use gofka_wire::messages::streams_group_topology_description_update::TopologyDescription;

use super::streams_wire::{
    wire_description, wire_endpoint, wire_internal_topics, wire_offsets, wire_pairs, wire_tasks,
};
use crate::common::group_protocols::STREAMS;
use crate::common::group_wire::{submit_describes, text, unavailable, wire_topic};

/// This API's entry in the API table.
pub const API: Api = Api::new::<StreamsGroupDescribeRequest>(0, 1).sees(States::GENERATIONS);

/// Status codes of the topology description.
const NOT_REQUESTED: i8 = 0;
const NOT_STORED: i8 = 1;
const UNREADABLE: i8 = 2;
const AVAILABLE: i8 = 3;

/// The fewest bytes of a stored description that can decode into a whole structure.
const STRUCTURE_BYTES_MIN: usize = 6;

/// Reads in stage one, up to the response size limit.
pub async fn handle(context: &RequestContext, request: StreamsGroupDescribeRequest) -> Outcome {
    let not_served = STREAMS.not_served(context, &context.broker.groups.view());
    let (command, with_description) =
        (Command::DescribeStreamsGroup, request.include_topology_description);
    let fits = |budget: &mut ResponseLimit, reply: &GroupReply| {
        let GroupReply::DescribeStreamsGroup(Some(group)) = reply else { return true };
        let stored = group.description.as_ref().filter(|_| with_description);
        fits(budget, group)
            && stored.is_none_or(|it| budget.take(it.len() / STRUCTURE_BYTES_MIN, it.len()))
    };
    let pending = submit_describes(context, request.group_ids, not_served, command, fits).await;
    let context = context.clone();
    Outcome::later(async move {
        let mut groups = Vec::with_capacity(pending.len());
        let mut errors = Vec::new();
        for (pending, group_id) in pending {
            groups.push(match described(&context, pending, &group_id).await {
                Ok(described) => {
                    let asked = request.include_authorized_operations;
                    let (topology_description_status, topology_description) =
                        description(&described, with_description);
                    DescribedGroup {
                        topology_description,
                        authorized_operations: operations::of_group(&context, &group_id, asked),
                        topology_description_status,
                        group_id,
                        ..group(&described)
                    }
                }
                Err(error) => {
                    errors.push(error.code);
                    let (error_code, error_message) =
                        (error.code.code(), error.message.as_deref().map(text));
                    DescribedGroup { error_code, error_message, group_id, ..Default::default() }
                }
            });
        }
        let response = StreamsGroupDescribeResponse { throttle_time_ms: 0, groups };
        context.reply(&response).with_errors(errors)
    })
}

fn fits(budget: &mut ResponseLimit, group: &DescribedStreamsGroup) -> bool {
    /// The size of a task in the coordinator's reply, which is kept until the response is built.
    const TASK_BYTES: usize = 24;
    let size =
        |pairs: &Pairs| pairs.iter().map(|(key, it)| 64 + key.len() + it.len()).sum::<usize>();
    let subtopologies = || group.topology.subtopologies.iter();
    let internal =
        subtopologies().flat_map(|(_, it)| it.changelogs.iter().chain(&it.repartition_sources));
    let settings: usize = internal.map(|topic| size(&topic.configs)).sum();
    let id_bytes = subtopologies().map(|(id, _)| id.len()).max().unwrap_or(0);
    let member_fits = |it: &DescribedStreamsMember, budget: &mut ResponseLimit| {
        let (own, offsets) = (&it.profile, it.offsets[0].len() + it.offsets[1].len());
        let names = [
            own.instance.as_ref().map(InstanceId::as_str),
            own.rack.as_deref(),
            own.endpoint.as_ref().map(|it| &*it.0),
        ];
        let names =
            names.into_iter().flatten().chain([it.member.as_str(), &own.client_id, &own.process]);
        let tasks = it.tasks.len() + it.target.len() + offsets;
        let texts = names.map(str::len).sum::<usize>() + size(&own.tags);
        budget.take(3 + offsets, texts + tasks * (TASK_BYTES + id_bytes))
    };
    group.topology.topics().all(|topic| budget.take(1, topic.as_str().len() + id_bytes))
        && budget.take(1, settings)
        && group.members.iter().all(|member| member_fits(member, budget))
}

/// Waits for the group's description and checks that this client may see it.
async fn described(
    context: &RequestContext,
    pending: Result<PendingGroupReply, ApiError>,
    id: &str,
) -> Result<DescribedStreamsGroup, ApiError> {
    let not_found = |text: String| Err(ApiError::new(ErrorCode::GroupIdNotFound, text));
    let group = match pending?.reply().await {
        GroupReply::DescribeStreamsGroup(Some(group)) => group,
        GroupReply::DescribeStreamsGroup(None) => {
            return not_found(format!("Group {id} not found."));
        }
        GroupReply::OtherType => return not_found(format!("Group {id} is not a streams group.")),
        other => return Err(unavailable(&other).into()),
    };
    let may_see =
        |it: &TopicName| context.may(Operation::Describe, ResourceType::Topic, it.as_str());
    if group.topology.topics().all(may_see) {
        return Ok(group);
    }
    let text = "The client lacks Describe permission on a topic that the group uses.";
    Err(ApiError::new(ErrorCode::TopicAuthorizationFailed, text))
}

fn description(group: &DescribedStreamsGroup, is_asked: bool) -> (i8, Option<TopologyDescription>) {
    match &group.description {
        _ if !is_asked => (NOT_REQUESTED, None),
        None => (NOT_STORED, None),
        Some(stored) => {
            wire_description(stored).map_or((UNREADABLE, None), |it| (AVAILABLE, Some(it)))
        }
    }
}

fn group(group: &DescribedStreamsGroup) -> DescribedGroup {
    let subtopologies = group.topology.subtopologies.iter().map(|(id, it)| Subtopology {
        subtopology_id: text(id),
        source_topics: it.sources.iter().map(wire_topic).collect(),
        repartition_sink_topics: it.repartition_sinks.iter().map(wire_topic).collect(),
        state_changelog_topics: wire_internal_topics(&it.changelogs),
        repartition_source_topics: wire_internal_topics(&it.repartition_sources),
    });
    let subtopologies = Some(subtopologies.collect());
    DescribedGroup {
        group_state: text(group.state),
        group_epoch: group.epoch.0,
        assignment_epoch: group.target_epoch.0,
        topology: Some(Topology { epoch: group.topology.epoch, subtopologies }),
        members: group.members.iter().map(member).collect(),
        assignor_name: Some(text(ASSIGNOR)),
        ..DescribedGroup::default()
    }
}

fn member(member: &DescribedStreamsMember) -> Member {
    let assignment = |tasks: &Tasks| {
        let [active_tasks, standby_tasks, warmup_tasks] = wire_tasks(tasks);
        Assignment { active_tasks, standby_tasks, warmup_tasks }
    };
    let own = &member.profile;
    Member {
        member_id: text(member.member.as_str()),
        member_epoch: member.epoch.0,
        instance_id: own.instance.as_ref().map(|it| text(it.as_str())),
        rack_id: own.rack.as_deref().map(text),
        client_id: text(&own.client_id),
        client_host: text(&own.client_host),
        topology_epoch: own.topology_epoch,
        process_id: text(&own.process),
        user_endpoint: own.endpoint.as_ref().map(wire_endpoint),
        client_tags: wire_pairs(&own.tags),
        task_offsets: wire_offsets(&member.offsets[0]),
        task_end_offsets: wire_offsets(&member.offsets[1]),
        assignment: assignment(&member.tasks),
        target_assignment: assignment(&member.target),
        is_classic: false,
    }
}
