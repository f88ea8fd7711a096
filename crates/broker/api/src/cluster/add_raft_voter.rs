//! AddRaftVoter (80), versions 0-1: makes a member of the cluster a voter of its metadata quorum
//! (KIP-853).
//!
//! Behaviour: the node must already be a cluster member. It announces its address when it joins, so
//! the listeners in the request are not needed. Members with the controller role become voters
//! automatically (see `gofka-raft/src/membership/`); this API is for voters that were removed.
//!
//! ACLs: Alter on the cluster.
//!
//! Version notes: in 1, a node that adds itself need not wait for the commit, which may depend on
//! that node. In Gofka the node already replicates the log by then, so the response always waits.

use gofka_auth::authorizer::Operation;
use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::{NodeId, Uuid};
use gofka_node::wire::error_parts;
use gofka_raft::VoterChange;
use gofka_requests::{Api, Outcome, RequestContext, States, permission};
use gofka_wire::messages::add_raft_voter::{AddRaftVoterRequest, AddRaftVoterResponse};
use kafka_protocol::protocol::StrBytes;

/// This API's entry in the API table.
pub const API: Api =
    Api::new::<AddRaftVoterRequest>(0, 1).changes(States::ROLES).sees(States::ROLES);

/// Responds when the quorum has changed.
pub async fn handle(context: &RequestContext, request: AddRaftVoterRequest) -> Outcome {
    let context = context.clone();
    Outcome::later(async move {
        let AddRaftVoterRequest { cluster_id, voter_id, voter_directory_id, .. } = request;
        let change = change(voter_id, voter_directory_id, true);
        let changed = change_voter(&context, cluster_id, change).await;
        let code = changed.as_ref().err().map(|error| error.code);
        let (error_code, error_message) = changed.map_or_else(error_parts, |()| (0, None));
        let response = AddRaftVoterResponse { throttle_time_ms: 0, error_code, error_message };
        context.reply(&response).with_errors(code)
    })
}

pub(crate) fn change(voter: i32, directory: Uuid, votes: bool) -> VoterChange {
    VoterChange { node: NodeId(voter), directory, votes }
}

/// Changes the quorum. Fails if the client is not authorized, the cluster id is wrong, or the
/// voter's node id or directory id is missing.
pub(crate) async fn change_voter(
    context: &RequestContext,
    cluster: Option<StrBytes>,
    change: VoterChange,
) -> Result<(), ApiError> {
    permission::on_cluster(context, Operation::Alter)?;
    let image = context.broker.controller.image();
    let own = image.advertised_cluster_id();
    if let Some(other) = cluster.filter(|cluster| cluster.as_str() != own) {
        let text = format!("The request is for cluster {other}, but this is cluster {own}.");
        return Err(ApiError::new(ErrorCode::InconsistentClusterId, text));
    }
    if change.node.0 < 0 || change.directory.is_nil() {
        let text = "The request must give both the node ID and the directory ID of the voter.";
        return Err(ApiError::new(ErrorCode::InvalidRequest, text));
    }
    context.broker.controller.change_voter(change).await
}
