//! WriteShareGroupState (85), versions 0-1: a partition leader persists the delivery state of
//! records (KIP-932).
//!
//! Behaviour: fenced by leader epoch and state epoch. Batches with an unknown state or impossible
//! offsets are rejected; Kafka stores them. ACLs: see `share_state_wire`.
//!
//! Version notes: 1 adds the count of records whose delivery is complete, for the lag (KIP-1226),
//! and Gofka's own tagged fields: due times, and the count of archived records.

use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::{LeaderEpoch, Offset};
use gofka_core::time::TimestampMs;
use gofka_groups::share::{DeliveryState, Operation, ShareState, StateBatch, StateEpoch};
use gofka_requests::{Api, Outcome, RequestContext};
use gofka_wire::messages::write_share_group_state::{
    PartitionData, WriteShareGroupStateRequest, WriteShareGroupStateResponse,
};

use super::share_state_wire::serve;

/// This API's entry in the API table.
pub const API: Api = Api::new::<WriteShareGroupStateRequest>(0, 1);

/// Responds when the changes are committed.
pub async fn handle(context: &RequestContext, request: WriteShareGroupStateRequest) -> Outcome {
    serve!(context, request, WriteShareGroupStateResponse, |asked| operation(asked))
}

fn operation(asked: &PartitionData) -> Result<Operation, ApiError> {
    let batches = asked.state_batches.iter().map(|batch| {
        Some(StateBatch {
            first: Offset(batch.first_offset),
            last: Offset(batch.last_offset),
            state: DeliveryState::from_code(batch.delivery_state)?,
            count: batch.delivery_count,
            due: (batch.due >= 0).then_some(TimestampMs(batch.due)),
        })
    });
    let unknown = || {
        ApiError::new(ErrorCode::InvalidRequest, "The request contains an unknown delivery state.")
    };
    Ok(Operation::Write(ShareState {
        state_epoch: StateEpoch(asked.state_epoch),
        leader_epoch: LeaderEpoch(asked.leader_epoch),
        start: Offset(asked.start_offset),
        complete: asked.delivery_complete_count,
        given_up: asked.given_up,
        batches: batches.collect::<Option<_>>().ok_or_else(unknown)?,
    }))
}
