//! ReadShareGroupState (84), version 0: the leader of a partition takes a share partition over
//! (KIP-932).
//!
//! Behaviour: leaders of earlier epochs are fenced from then on. Rights: see `share_state_wire`.

use gofka_core::ids::LeaderEpoch;
use gofka_core::share::Operation;
use kafka_protocol::messages::{ReadShareGroupStateRequest, ReadShareGroupStateResponse};

use super::share_state_wire::serve;
use super::{Api, Outcome, RequestContext};

/// The row of the table.
pub const API: Api = Api::new::<ReadShareGroupStateRequest>(0, 0);

/// Answers when the epochs are committed.
pub async fn handle(context: &RequestContext, request: ReadShareGroupStateRequest) -> Outcome {
    serve!(
        context,
        request,
        ReadShareGroupStateResponse,
        |asked| Ok(Operation::Read(LeaderEpoch(asked.leader_epoch))),
        |result, state| {
            (result.state_epoch, result.start_offset) = (state.state_epoch.0, state.start.0);
            for batch in &state.batches {
                let told = pushed(&mut result.state_batches);
                (told.first_offset, told.last_offset) = (batch.first.0, batch.last.0);
                (told.delivery_state, told.delivery_count) = (batch.state as i8, batch.count);
            }
        }
    )
}
