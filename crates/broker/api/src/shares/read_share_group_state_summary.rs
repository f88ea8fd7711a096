//! ReadShareGroupStateSummary (87), versions 0-1: the start offsets of share partitions (KIP-932).
//!
//! Behaviour: does not fence any leader. The start offset of an unknown share partition is -1.
//! ACLs: see `share_state_wire`.
//!
//! Version notes: 1 adds the count of records whose delivery is complete, for the lag (KIP-1226).

use gofka_groups::share::Operation;
use gofka_requests::{Api, Outcome, RequestContext};
use gofka_wire::messages::read_share_group_state_summary::{
    ReadShareGroupStateSummaryRequest, ReadShareGroupStateSummaryResponse,
};

use super::share_state_wire::serve;

/// This API's entry in the API table.
pub const API: Api = Api::new::<ReadShareGroupStateSummaryRequest>(0, 1);

/// Responds when the state it returns is committed.
pub async fn handle(
    context: &RequestContext,
    request: ReadShareGroupStateSummaryRequest,
) -> Outcome {
    serve!(
        context,
        request,
        ReadShareGroupStateSummaryResponse,
        |_| Ok(Operation::Summary),
        |result, state| {
            (result.state_epoch, result.leader_epoch) = (state.state_epoch.0, state.leader_epoch.0);
            (result.start_offset, result.delivery_complete_count) = (state.start.0, state.complete);
        }
    )
}
