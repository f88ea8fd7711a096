//! StreamsGroupTopologyDescriptionUpdate (93), version 0: a member submits the description of its
//! topology, with all processors and stores (KIP-1331).
//!
//! Behaviour: like Kafka with a plug-in that stores descriptions; here the coordinator stores them.
//! The response waits for the commit. Duplicate names, and fields that do not apply to a node's
//! type, are dropped. STREAMS_TOPOLOGY_DESCRIPTION_UPDATE_FAILED if the description is too large.
//!
//! ACLs: Read on the group.

use std::collections::HashSet;
use std::hash::Hash;

use gofka_auth::authorizer::{Operation, ResourceType};
use gofka_coordinators::coordinator::PendingGroupReply;
use gofka_core::error::{ApiError, ErrorCode};
use gofka_groups::group::command::MemberOf;
use gofka_groups::group::{Command, Generation, Reply as GroupReply, streams};
use gofka_requests::{Api, Outcome, RequestContext};
use gofka_wire::messages::streams_group_topology_description_update::{
    DescriptionUpdateRequest, DescriptionUpdateResponse, Node, TopologyDescription,
};

use super::streams_wire;
use crate::common::group_protocols::STREAMS;
use crate::common::group_wire::{group_id, member_id, unavailable};

/// This API's entry in the API table.
pub const API: Api = Api::new::<DescriptionUpdateRequest>(0, 0);

const SOURCE: i8 = 1;
const PROCESSOR: i8 = 2;
const SINK: i8 = 3;

/// Submits the request to the group coordinator in stage one.
pub async fn handle(context: &RequestContext, request: DescriptionUpdateRequest) -> Outcome {
    let (pending, context) = (submit(context, request), context.clone());
    Outcome::later(async move {
        let error = stored(pending).await.err().unwrap_or(ErrorCode::None.into());
        let response = DescriptionUpdateResponse {
            throttle_time_ms: 0,
            error_code: error.code.code(),
            error_message: error.message.as_deref().map(streams_wire::sentence),
        };
        context.reply(&response).with_error(error.code)
    })
}

fn submit(
    context: &RequestContext,
    request: DescriptionUpdateRequest,
) -> Result<PendingGroupReply, ApiError> {
    let (groups, id) = (&context.broker.groups, &request.group_id);
    STREAMS.not_served(context, &groups.view()).map_or(Ok(()), Err)?;
    context.check(Operation::Read, ResourceType::Group, id)?;
    let invalid = |why: &str| ApiError::new(ErrorCode::InvalidRequest, why);
    if id.trim().is_empty() || request.member_id.trim().is_empty() {
        return Err(invalid("GroupId and MemberId must not be empty."));
    }
    let description = tidied(request.topology_description).map_err(invalid)?;
    let description = streams_wire::description(description)
        .ok_or(invalid("A name in the topology description is too long."))?;
    let member = MemberOf {
        group: group_id(id),
        member: member_id(&request.member_id),
        instance: None,
        generation: Generation::NONE,
    };
    let topology_epoch = request.topology_epoch;
    let sent = streams::TopologyDescription { member, topology_epoch, description };
    Ok(groups.submit(id, context.now, Command::StoreDescription(sent)))
}

async fn stored(pending: Result<PendingGroupReply, ApiError>) -> Result<(), ApiError> {
    match pending?.reply().await {
        GroupReply::StoreDescription(outcome) => outcome,
        other => Err(unavailable(&other).into()),
    }
}

/// Returns the description as it will be stored, or the reason Kafka's tools could not display it.
fn tidied(mut description: TopologyDescription) -> Result<TopologyDescription, &'static str> {
    for store in &mut description.global_stores {
        if (store.source.node_type, store.processor.node_type) != (SOURCE, PROCESSOR) {
            return Err("A global store must consist of a source node and a processor node.");
        }
        tidy(&mut store.source)?;
        tidy(&mut store.processor)?;
    }
    description.subtopologies.iter_mut().flat_map(|it| &mut it.nodes).try_for_each(tidy)?;
    Ok(description)
}

fn tidy(node: &mut Node) -> Result<(), &'static str> {
    fn keep_once<T: Clone + Eq + Hash>(names: &mut Vec<T>, keeps: bool) {
        let mut seen = HashSet::new();
        names.retain(|name| keeps && seen.insert(name.clone()));
    }
    if !(SOURCE..=SINK).contains(&node.node_type) {
        return Err("A topology node must be a source, a processor or a sink.");
    }
    keep_once(&mut node.source_topics, node.node_type == SOURCE);
    keep_once(&mut node.stores, node.node_type == PROCESSOR);
    keep_once(&mut node.successors, true);
    node.sink_topic.take_if(|_| node.node_type != SINK);
    Ok(())
}
