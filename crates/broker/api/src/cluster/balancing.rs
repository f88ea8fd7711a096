//! Gofka's own requests from `gofka cluster balance` and `gofka cluster decommission`, carried in a
//! tagged field of AlterPartitionReassignments.
//!
//! Called by that API's handler. Any broker responds, and plans by itself for a status or preview.
//!
//! ACLs: Describe on the cluster for the status and for a dry run; Alter on the cluster otherwise.

use gofka_assembly::Broker;
use gofka_auth::authorizer::Operation;
use gofka_balance::{Preview, Request, Response, RunState, Status};
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::NodeId;
use gofka_raft::BalancerChange;
use gofka_raft::balancer::Goal;
use gofka_requests::{RequestContext, permission};

use crate::common::audit_events;

/// Runs the JSON request in `field`. Returns the JSON response, or the error code and message.
pub(crate) async fn respond(context: &RequestContext, field: &[u8]) -> Vec<u8> {
    let response = match serde_json::from_slice(field) {
        Ok(request) => run(context, request).await,
        Err(_) => Err(refusal("the node does not support this request; upgrade it".to_owned())),
    };
    let response = response.map_err(|error| (error.code.code(), error.message));
    serde_json::to_vec(&response).expect("plain texts and numbers")
}

fn refusal(text: String) -> ApiError {
    ApiError::new(ErrorCode::InvalidRequest, text)
}

async fn run(context: &RequestContext, request: Request) -> Result<Response, ApiError> {
    let operation = if request.is_change() { Operation::Alter } else { Operation::Describe };
    permission::on_cluster(context, operation)?;
    let broker = &context.broker;
    if request != Request::Status {
        broker.controller.check_balancer()?;
    }
    // The response has to include what was just changed through another broker.
    if broker.controller.hears_quorum() && !broker.controller.pending_io().is_stalled() {
        broker.controller.refresh().await?;
    }
    let (preview, change) = match request {
        Request::Status => (None, None),
        Request::Balance { include_manual, .. } => {
            let (image, goal) = (broker.controller.image(), Goal::Balance { include_manual });
            let survey = broker.balancer.survey(image, goal).await;
            (Some(survey.preview()), Some(BalancerChange::Start { include_manual }))
        }
        Request::Decommission { node, .. } => {
            let preview = preview_decommission(broker, NodeId(node)).await?;
            (Some(preview), Some(BalancerChange::Drain(NodeId(node))))
        }
        Request::KeepNode(node) => (None, Some(BalancerChange::Keep(NodeId(node)))),
        Request::Pause => (None, Some(BalancerChange::SetPaused(true))),
        Request::Resume => (None, Some(BalancerChange::SetPaused(false))),
        Request::Cancel => (None, Some(BalancerChange::Cancel)),
    };
    if let Some(change) = change.filter(|_| request.is_change()) {
        broker.controller.change_balancer(change).await?;
        audit_events::balancing_changed(context, request);
    }
    Ok(Response { status: status(broker).await, preview })
}

/// The plan that drains `node`, or the reason why the node has to stay.
async fn preview_decommission(broker: &Broker, node: NodeId) -> Result<Preview, ApiError> {
    let (controller, image) = (&broker.controller, broker.controller.image());
    if !controller.nodes().contains(&node) && !image.is_draining(node) {
        let text = format!("node {node} does not exist; gofka cluster status lists the nodes");
        return Err(ApiError::new(ErrorCode::BrokerIdNotRegistered, text));
    }
    if image.staying_brokers().all(|other| other.id == node) {
        return Err(refusal(format!(
            "node {node} is the last online broker; add another one first"
        )));
    }
    let mut survey = broker.balancer.survey(image, Goal::Decommission(node)).await;
    let mut blocking = survey.plan.clone();
    blocking.blocked.retain(|(it, _)| survey.cluster.partitions[*it].replicas.contains(&node.0));
    if !blocking.blocked.is_empty() {
        return Err(refusal(blocking.obstacles(&survey.cluster).join("; ")));
    }
    controller.vote_handover(node).await?;
    // Draining does not wait for these.
    survey.waits.clear();
    Ok(survey.preview())
}

async fn status(broker: &Broker) -> Status {
    let image = broker.controller.image();
    let situation = broker.balancer.situation(&image);
    let state = &situation.state;
    let has_work = (state.is_running && image.can_balance()) || !state.draining.is_empty();
    let mut status = Status {
        mode: situation.settings.mode.name().to_owned(),
        state: match (state.is_paused, has_work) {
            (true, _) => RunState::Paused,
            (false, true) => RunState::Running,
            (false, false) => RunState::Idle,
        },
        draining: state.draining.iter().map(|node| node.0).collect(),
        nodes: broker.controller.nodes().into_iter().map(|node| node.0).collect(),
        ongoing_moves: state.moving.len(),
        planned_moves: 0,
        planned_bytes: 0,
        blocked: Vec::new(),
    };
    if has_work || !situation.lost.is_empty() {
        let survey = broker.balancer.survey(image.clone(), Goal::Current).await;
        status.planned_moves = survey.plan.moves.len();
        status.planned_bytes = survey.plan.bytes(&survey.cluster);
        status.blocked = survey.blocked();
    }
    for node in state.draining.difference(&state.retiring) {
        let refused = broker.controller.vote_handover(*node).await.err();
        let refused = refused.filter(|error| error.code == ErrorCode::PolicyViolation);
        status.blocked.extend(refused.and_then(|error| error.message));
    }
    status
}
