//! AddOffsetsToTxn (25), versions 0-4: adds a group's offsets to a transaction (KIP-98).
//!
//! Behaviour: the group's partition of `__consumer_offsets` is added like any other partition.
//! Newer clients leave this to TxnOffsetCommit (KIP-890).
//!
//! ACLs: Write on the transactional id, then Read on the group.
//!
//! Version notes: 2 PRODUCER_FENCED (KIP-588); 3 flexible; 4 TRANSACTION_ABORTABLE (KIP-890).

use gofka_auth::authorizer::{Operation, ResourceType};
use gofka_core::error::ErrorCode;
use gofka_core::txn::{Add, Command, Reply as TransactionReply};
use gofka_requests::txn_wire::{producer, transactional_id, unavailable};
use gofka_requests::{Api, Outcome, RequestContext, States};
use kafka_protocol::messages::{AddOffsetsToTxnRequest, AddOffsetsToTxnResponse};

/// This API's entry in the API table.
pub const API: Api = Api::new::<AddOffsetsToTxnRequest>(0, 4)
    .changes(States::TRANSACTIONS)
    .sees(States::TRANSACTIONS);

/// Responds when the partition is part of the transaction.
pub async fn handle(context: &RequestContext, request: AddOffsetsToTxnRequest) -> Outcome {
    let context = context.clone();
    Outcome::later(async move {
        let code = add(&context, &request).await.err().unwrap_or(ErrorCode::None);
        let code = context.known(code);
        let response = AddOffsetsToTxnResponse::default().with_error_code(code.code());
        context.reply(&response).with_error(code)
    })
}

async fn add(context: &RequestContext, request: &AddOffsetsToTxnRequest) -> Result<(), ErrorCode> {
    context.check(Operation::Write, ResourceType::TransactionalId, &request.transactional_id)?;
    context.check(Operation::Read, ResourceType::Group, &request.group_id)?;
    let partition = context.broker.groups.home_of(request.group_id.as_str()).await?;
    let id = transactional_id(&request.transactional_id);
    let add = Add {
        id: id.clone(),
        producer: producer(request.producer_id, request.producer_epoch),
        partitions: vec![partition],
        only_asks: false,
    };
    let pending = context.broker.transactions.submit(id.as_str(), context.now, Command::Add(add));
    match pending.reply().await {
        TransactionReply::Missing(outcome) => outcome.map(|_| ()),
        other => Err(unavailable(&other)),
    }
}
