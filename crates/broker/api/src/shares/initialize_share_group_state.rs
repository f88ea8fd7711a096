//! InitializeShareGroupState (83), version 0: the group coordinator initializes or resets share
//! partitions (KIP-932).
//!
//! Behaviour: fenced by the state epoch. A request with the current state epoch and no start offset
//! changes nothing. ACLs: see `share_state_wire`.

use gofka_core::ids::Offset;
use gofka_groups::share::{Operation, StateEpoch};
use gofka_requests::{Api, Outcome, RequestContext};
use kafka_protocol::messages::{
    InitializeShareGroupStateRequest, InitializeShareGroupStateResponse,
};

use super::share_state_wire::serve;

/// This API's entry in the API table.
pub const API: Api = Api::new::<InitializeShareGroupStateRequest>(0, 0);

/// Responds when the states are committed.
pub async fn handle(
    context: &RequestContext,
    request: InitializeShareGroupStateRequest,
) -> Outcome {
    serve!(context, request, InitializeShareGroupStateResponse, |asked| {
        Ok(Operation::Initialize(StateEpoch(asked.state_epoch), Offset(asked.start_offset)))
    })
}
