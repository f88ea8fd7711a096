//! EndTxn (26), versions 0-5: commits or aborts a transaction (KIP-98).
//!
//! Behaviour: responds when the decision is committed to `__transaction_state`. The markers are
//! written afterwards; the producer's next transaction cannot begin until all are written.
//!
//! ACLs: Write on the transactional id.
//!
//! Version notes: 2 PRODUCER_FENCED (KIP-588); 3 flexible; 5 bumps the producer epoch after every
//! transaction, and assigns a new producer id when the epoch is exhausted (KIP-890).

use gofka_auth::authorizer::{Operation, ResourceType};
use gofka_core::error::ErrorCode;
use gofka_core::ids::ProducerIdAndEpoch;
use gofka_core::txn::{Command, End};
use gofka_requests::txn_wire::{ask_for_producer, producer, transactional_id};
use gofka_requests::{Api, Outcome, RequestContext, States};
use kafka_protocol::messages::{EndTxnRequest, EndTxnResponse};

/// This API's entry in the API table.
pub const API: Api =
    Api::new::<EndTxnRequest>(0, 5).changes(States::TRANSACTIONS).sees(States::TRANSACTIONS);

const RAISES_EPOCH_SINCE: i16 = 5;

/// Responds when the commit or abort is decided.
pub async fn handle(context: &RequestContext, request: EndTxnRequest) -> Outcome {
    let id = &request.transactional_id;
    if let Err(error) = context.check(Operation::Write, ResourceType::TransactionalId, id) {
        let refused = response(context.api_version, Err(error));
        return Outcome::Now(context.reply(&refused).with_error(error));
    }
    let context = context.clone();
    Outcome::later(async move {
        let id = transactional_id(&request.transactional_id);
        let ended = ask_for_producer(&context, &id, |fresh| {
            Command::End(End {
                id: id.clone(),
                producer: producer(request.producer_id, request.producer_epoch),
                commits: request.committed,
                raises_epoch: context.api_version >= RAISES_EPOCH_SINCE,
                fresh,
            })
        });
        let ended = ended.await.map_err(|error| context.known(error));
        let code = ended.err().unwrap_or(ErrorCode::None);
        context.reply(&response(context.api_version, ended)).with_error(code)
    })
}

fn response(version: i16, ended: Result<ProducerIdAndEpoch, ErrorCode>) -> EndTxnResponse {
    let code = ended.err().unwrap_or(ErrorCode::None);
    let response = EndTxnResponse::default().with_error_code(code.code());
    if version < RAISES_EPOCH_SINCE {
        return response;
    }
    let ProducerIdAndEpoch { id, epoch } = ended.unwrap_or(ProducerIdAndEpoch::NONE);
    response.with_producer_id(id.0.into()).with_producer_epoch(epoch.0)
}

#[cfg(test)]
mod tests {
    use gofka_core::ids::{ProducerEpoch, ProducerId};

    use super::*;
    use crate::common::group_wire::assert_encodes;

    #[test]
    fn answers_encode_in_every_version() {
        let next = ProducerIdAndEpoch { id: ProducerId(7), epoch: ProducerEpoch(1) };
        for ended in [Ok(next), Err(ErrorCode::ProducerFenced)] {
            assert_encodes(&API, |version| response(version, ended));
        }
    }
}
