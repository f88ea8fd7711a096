//! InitProducerId (22), versions 0-5: gives an idempotent producer its id (KIP-98).
//!
//! Behaviour: without a transactional id, every call gets a new producer id and epoch 0, regardless
//! of the id and epoch in the request. With one, the coordinator bumps the epoch, which fences
//! earlier instances of the producer. If they left a transaction open, the coordinator aborts it
//! and returns CONCURRENT_TRANSACTIONS, and the client retries. An empty transactional id is
//! INVALID_REQUEST.
//!
//! ACLs: Write on the transactional id. Without one, IdempotentWrite on the cluster, or Write on
//! any topic.
//!
//! Version notes: 2 flexible, 3 the producer's previous id and epoch (KIP-360), 4 PRODUCER_FENCED
//! (KIP-588), 5 TRANSACTION_ABORTABLE (KIP-890). Version 6 is unstable in Kafka and not supported.

use gofka_auth::authorizer::{Operation, ResourceType};
use gofka_core::error::ErrorCode;
use gofka_core::ids::{ProducerEpoch, ProducerId, ProducerIdAndEpoch};
use gofka_core::txn::{Command, Init};
use gofka_requests::txn_wire::{ask_for_producer, producer, transactional_id};
use gofka_requests::{Api, Outcome, Reply, RequestContext, States};
use kafka_protocol::messages::{InitProducerIdRequest, InitProducerIdResponse};

/// This API's entry in the API table.
pub const API: Api = Api::new::<InitProducerIdRequest>(0, 5)
    .changes(States::TRANSACTIONS)
    .sees(States::TRANSACTIONS);

/// Without a transactional id, responds immediately, except for one call in a thousand, which asks
/// the controller.
pub async fn handle(context: &RequestContext, request: InitProducerIdRequest) -> Outcome {
    let current = match check(context, &request).and_then(|()| current(&request)) {
        Ok(current) => current,
        Err(error) => return Outcome::Now(reply(context, Err(error))),
    };
    let Some(id) = request.transactional_id.as_ref().map(transactional_id) else {
        let id = context.broker.producer_ids.next().await;
        let fresh = |id| ProducerIdAndEpoch { id, epoch: ProducerEpoch(0) };
        return Outcome::Now(reply(context, id.map(fresh)));
    };
    let context = context.clone();
    Outcome::later(async move {
        let timeout_ms = request.transaction_timeout_ms;
        let given = ask_for_producer(&context, &id, |fresh| {
            Command::Init(Init { id: id.clone(), timeout_ms, current, fresh })
        });
        reply(&context, given.await)
    })
}

fn check(context: &RequestContext, request: &InitProducerIdRequest) -> Result<(), ErrorCode> {
    if let Some(id) = &request.transactional_id {
        return context.check(Operation::Write, ResourceType::TransactionalId, id);
    }
    if context.is_allowed_on_cluster(Operation::IdempotentWrite)
        || context.may_somewhere(Operation::Write, ResourceType::Topic)
    {
        return Ok(());
    }
    Err(ErrorCode::ClusterAuthorizationFailed)
}

/// The previous producer id and epoch in the request, if any.
fn current(request: &InitProducerIdRequest) -> Result<Option<ProducerIdAndEpoch>, ErrorCode> {
    let current = producer(request.producer_id, request.producer_epoch);
    if request.transactional_id.as_ref().is_some_and(|id| id.is_empty()) {
        return Err(ErrorCode::InvalidRequest);
    }
    match (current.id == ProducerId::NONE, current.epoch == ProducerEpoch::NONE) {
        (true, true) => Ok(None),
        (false, false) => Ok(Some(current)),
        _ => Err(ErrorCode::InvalidRequest),
    }
}

fn reply(context: &RequestContext, given: Result<ProducerIdAndEpoch, ErrorCode>) -> Reply {
    let given = given.map_err(|error| context.known(error));
    let code = given.err().unwrap_or(ErrorCode::None);
    context.reply(&answer(given)).with_error(code)
}

fn answer(given: Result<ProducerIdAndEpoch, ErrorCode>) -> InitProducerIdResponse {
    let code = given.err().unwrap_or(ErrorCode::None);
    let ProducerIdAndEpoch { id, epoch } = given.unwrap_or(ProducerIdAndEpoch::NONE);
    InitProducerIdResponse::default()
        .with_error_code(code.code())
        .with_producer_id(id.0.into())
        .with_producer_epoch(epoch.0)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::common::group_wire::assert_encodes;

    #[test]
    fn a_producer_id_without_its_epoch_or_the_reverse_is_refused() {
        let plain = || InitProducerIdRequest::default().with_transactional_id(None);
        let whole = ProducerIdAndEpoch { id: ProducerId(5), epoch: ProducerEpoch(1) };
        let cases = [
            (plain(), Ok(None)),
            (plain().with_producer_id(5.into()).with_producer_epoch(1), Ok(Some(whole))),
            (plain().with_producer_id(5.into()), Err(ErrorCode::InvalidRequest)),
            (plain().with_producer_epoch(5), Err(ErrorCode::InvalidRequest)),
            // An empty transactional id.
            (InitProducerIdRequest::default(), Err(ErrorCode::InvalidRequest)),
        ];
        for (request, expected) in cases {
            assert_eq!(current(&request), expected, "{request:?}");
        }
    }

    #[test]
    fn answers_encode_in_every_version() {
        let given = ProducerIdAndEpoch { id: ProducerId(4_000), epoch: ProducerEpoch(0) };
        for given in [Ok(given), Err(ErrorCode::ConcurrentTransactions)] {
            assert_encodes(&API, |_| answer(given));
        }
    }
}
