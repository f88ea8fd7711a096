//! RemoveRaftVoter (81), version 0: removes a voter from the metadata quorum (KIP-853).
//!
//! Behaviour: the node stays in the cluster as an observer, and is not promoted automatically.
//!
//! ACLs: Alter on the cluster.

use gofka_node::wire::error_parts;
use gofka_requests::{Api, Outcome, RequestContext, States};
use kafka_protocol::messages::{RemoveRaftVoterRequest, RemoveRaftVoterResponse};

use super::add_raft_voter::{change, change_voter};

/// This API's entry in the API table.
pub const API: Api =
    Api::new::<RemoveRaftVoterRequest>(0, 0).changes(States::ROLES).sees(States::ROLES);

/// Responds when the quorum has changed.
pub async fn handle(context: &RequestContext, request: RemoveRaftVoterRequest) -> Outcome {
    let context = context.clone();
    Outcome::later(async move {
        let RemoveRaftVoterRequest { cluster_id, voter_id, voter_directory_id, .. } = request;
        let change = change(voter_id, voter_directory_id, false);
        let changed = change_voter(&context, cluster_id, change).await;
        let code = changed.as_ref().err().map(|error| error.code);
        let (number, message) = changed.map_or_else(error_parts, |()| (0, None));
        let response =
            RemoveRaftVoterResponse::default().with_error_code(number).with_error_message(message);
        context.reply(&response).with_errors(code)
    })
}
