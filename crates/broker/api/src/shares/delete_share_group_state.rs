//! DeleteShareGroupState (86), version 0: the group coordinator deletes the state of share
//! partitions (KIP-932).
//!
//! Behaviour: an unknown share partition is not an error. ACLs: see `share_state_wire`.

use gofka_groups::share::Operation;
use gofka_requests::{Api, Outcome, RequestContext};
use kafka_protocol::messages::{DeleteShareGroupStateRequest, DeleteShareGroupStateResponse};

use super::share_state_wire::serve;

/// This API's entry in the API table.
pub const API: Api = Api::new::<DeleteShareGroupStateRequest>(0, 0);

/// Responds when the tombstones are committed.
pub async fn handle(context: &RequestContext, request: DeleteShareGroupStateRequest) -> Outcome {
    serve!(context, request, DeleteShareGroupStateResponse, |_| Ok(Operation::Delete))
}
