//! DescribeTransactions (65), version 0: the state of transactions (KIP-664).
//!
//! Behaviour: served by the coordinator of each transactional id.
//!
//! ACLs: Describe on each transactional id; only unauthorized ids fail. Topics without Describe are
//! omitted.

use gofka_auth::authorizer::{Operation, ResourceType};
use gofka_core::error::ErrorCode;
use gofka_core::ids::TopicPartition;
use gofka_core::txn::{Command, Reply, Transaction};
use gofka_node::wire::by_topic;
use gofka_requests::txn_wire::{transactional_id, unavailable};
use gofka_requests::{Api, Outcome, RequestContext, States};
use kafka_protocol::messages::describe_transactions_response::{TopicData, TransactionState};
use kafka_protocol::messages::{DescribeTransactionsRequest, DescribeTransactionsResponse};
use kafka_protocol::protocol::StrBytes;

/// This API's entry in the API table.
pub const API: Api = Api::new::<DescribeTransactionsRequest>(0, 0).sees(States::TRANSACTIONS);

/// Responds with the coordinators' current state, committed or not.
pub async fn handle(context: &RequestContext, request: DescribeTransactionsRequest) -> Outcome {
    let context = context.clone();
    Outcome::later(async move {
        let mut states = Vec::with_capacity(request.transactional_ids.len());
        let mut errors = Vec::new();
        for asked in request.transactional_ids {
            let described = describe(&context, &asked).await;
            errors.extend(described.as_ref().err().copied());
            states.push(state(&context, described).with_transactional_id(asked));
        }
        let response = DescribeTransactionsResponse::default().with_transaction_states(states);
        context.reply(&response).with_errors(errors)
    })
}

async fn describe(
    context: &RequestContext,
    asked: &kafka_protocol::messages::TransactionalId,
) -> Result<Transaction, ErrorCode> {
    context.check(Operation::Describe, ResourceType::TransactionalId, asked)?;
    if asked.is_empty() {
        return Err(ErrorCode::InvalidRequest);
    }
    let id = transactional_id(asked);
    let command = Command::Describe(id.clone());
    match context.broker.transactions.submit(id.as_str(), context.now, command).reply().await {
        Reply::Described(Some(transaction)) => Ok(*transaction),
        Reply::Described(None) => Err(ErrorCode::TransactionalIdNotFound),
        other => Err(unavailable(&other)),
    }
}

fn state(context: &RequestContext, described: Result<Transaction, ErrorCode>) -> TransactionState {
    let state = TransactionState::default();
    let transaction = match described {
        Ok(transaction) => transaction,
        Err(error) => return state.with_error_code(error.code()),
    };
    let partitions: Vec<TopicPartition> = transaction.partitions.into_iter().collect();
    let topics = by_topic(&partitions)
        .filter(|(name, _)| context.is_allowed(Operation::Describe, ResourceType::Topic, name))
        .map(|(name, indexes)| TopicData::default().with_topic(name).with_partitions(indexes));
    state
        .with_transaction_state(StrBytes::from_static_str(transaction.state.name()))
        .with_transaction_timeout_ms(transaction.timeout_ms)
        .with_transaction_start_time_ms(transaction.started_at.0)
        .with_producer_id(transaction.producer.id.0.into())
        .with_producer_epoch(transaction.producer.epoch.0)
        .with_topics(topics.collect())
}
