//! ReadShareGroupState (84), version 0: a partition leader takes over a share partition (KIP-932).
//!
//! Behaviour: fences leaders with earlier epochs. On the internal listener, tagged fields also
//! carry due times and the count of archived records, and a leader can ask for one page of a large
//! state, whose batches are then packed into one field. ACLs: see `share_state_wire`.

use gofka_core::ids::{LeaderEpoch, Offset};
use gofka_core::tagged_fields::{DUE, GIVEN_UP, SHARE_STATE_PAGE};
use gofka_groups::share::{Operation, pack};
use gofka_requests::{Api, ListenerKind, Outcome, RequestContext};
use kafka_protocol::messages::read_share_group_state_request::PartitionData;
use kafka_protocol::messages::{ReadShareGroupStateRequest, ReadShareGroupStateResponse};

use super::share_state_wire::serve;

/// This API's entry in the API table.
pub const API: Api = Api::new::<ReadShareGroupStateRequest>(0, 0);

/// Responds when the epochs are committed.
pub async fn handle(context: &RequestContext, request: ReadShareGroupStateRequest) -> Outcome {
    let is_member = context.listener().kind == ListenerKind::Internal;
    let tagged =
        move |tag, value: i64| is_member.then(|| (tag, value.to_be_bytes().to_vec().into()));
    let mut partitions = request.topics.iter().flat_map(|topic| &topic.partitions);
    let is_paged = is_member && partitions.all(|asked| page(asked).is_some());
    let operation = |asked: &PartitionData| match page(asked).filter(|_| is_paged) {
        Some(from) => Operation::ReadPage(LeaderEpoch(asked.leader_epoch), from),
        None => Operation::Read(LeaderEpoch(asked.leader_epoch)),
    };
    serve!(
        context,
        request,
        ReadShareGroupStateResponse,
        |asked| Ok(operation(asked)),
        |result, state| {
            (result.state_epoch, result.start_offset) = (state.state_epoch.0, state.start.0);
            result.unknown_tagged_fields.extend(tagged(GIVEN_UP, state.given_up));
            if is_paged {
                result.unknown_tagged_fields.insert(SHARE_STATE_PAGE, pack(&state.batches).into());
            }
            for batch in state.batches.iter().filter(|_| !is_paged) {
                let told = pushed(&mut result.state_batches);
                (told.first_offset, told.last_offset) = (batch.first.0, batch.last.0);
                (told.delivery_state, told.delivery_count) = (batch.state as i8, batch.count);
                told.unknown_tagged_fields.extend(batch.due.and_then(|due| tagged(DUE, due.0)));
            }
        }
    )
}

/// The offset at which the requested page begins.
fn page(asked: &PartitionData) -> Option<Offset> {
    let bytes = asked.unknown_tagged_fields.get(&SHARE_STATE_PAGE)?;
    Some(Offset(i64::from_be_bytes(bytes.as_ref().try_into().ok()?)))
}
