//! AddPartitionsToTxn (24), versions 0-5: adds partitions to a transaction (KIP-98).
//!
//! Behaviour: adds all partitions or none. Clients use versions 0-3. Brokers use version 4 and
//! later, which batches transactions and can also just verify that partitions were added (KIP-890).
//!
//! ACLs: Write on the transactional id, and on every topic. From version 4 on, ClusterAction
//! instead.
//!
//! Version notes: 2 PRODUCER_FENCED (KIP-588); 3 flexible; 5 TRANSACTION_ABORTABLE (KIP-890).

use std::collections::{BTreeMap, BTreeSet};

use gofka_auth::authorizer::{Operation, ResourceType};
use gofka_core::error::ErrorCode;
use gofka_core::ids::TopicPartition;
use gofka_core::topic_name::is_internal;
use gofka_core::txn::{Add, Command, Reply as TransactionReply};
use gofka_raft::MetadataImage;
use gofka_requests::txn_wire::{bounded, partitions, producer, transactional_id, unavailable};
use gofka_requests::{Api, Outcome, RequestContext, States};
use kafka_protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTransaction;
use kafka_protocol::messages::add_partitions_to_txn_response::{
    AddPartitionsToTxnPartitionResult, AddPartitionsToTxnResult, AddPartitionsToTxnTopicResult,
};
use kafka_protocol::messages::{AddPartitionsToTxnRequest, AddPartitionsToTxnResponse};

/// This API's entry in the API table.
pub const API: Api = Api::new::<AddPartitionsToTxnRequest>(0, 5)
    .changes(States::TRANSACTIONS)
    .sees(States::TRANSACTIONS);

/// The first version that brokers use.
const BATCHED_SINCE: i16 = 4;

/// Responds when the partitions are added durably, so that a coordinator failover keeps them.
pub async fn handle(context: &RequestContext, request: AddPartitionsToTxnRequest) -> Outcome {
    let is_batched = context.api_version >= BATCHED_SINCE;
    if is_batched && !context.may_on_cluster(Operation::ClusterAction) {
        let error = ErrorCode::ClusterAuthorizationFailed;
        let response = AddPartitionsToTxnResponse::default().with_error_code(error.code());
        return Outcome::Now(context.reply(&response).with_error(error));
    }
    let context = context.clone();
    let transactions = if is_batched { request.transactions.clone() } else { vec![one(request)] };
    Outcome::later(async move {
        let mut errors = Vec::new();
        let mut results = Vec::with_capacity(transactions.len());
        for transaction in transactions {
            let outcomes = add(&context, &transaction).await;
            errors.extend(outcomes.values().copied());
            let result = AddPartitionsToTxnResult::default()
                .with_transactional_id(transaction.transactional_id.clone())
                .with_topic_results(topics(&transaction, &outcomes));
            results.push(result);
        }
        context.reply(&response(is_batched, results)).with_errors(errors)
    })
}

/// Converts a client's request to the batched form that brokers use.
fn one(request: AddPartitionsToTxnRequest) -> AddPartitionsToTxnTransaction {
    AddPartitionsToTxnTransaction::default()
        .with_transactional_id(request.v3_and_below_transactional_id)
        .with_producer_id(request.v3_and_below_producer_id)
        .with_producer_epoch(request.v3_and_below_producer_epoch)
        .with_topics(request.v3_and_below_topics)
}

type Outcomes = BTreeMap<TopicPartition, ErrorCode>;

async fn add(context: &RequestContext, asked: &AddPartitionsToTxnTransaction) -> Outcomes {
    let names = asked.topics.iter().flat_map(|it| partitions(it.name.as_str(), &it.partitions));
    let names: Vec<TopicPartition> = names.collect();
    let all = |code: ErrorCode| names.iter().map(|name| (name.clone(), code)).collect::<Outcomes>();
    let id = &asked.transactional_id;
    if context.api_version < BATCHED_SINCE
        && let Err(error) = context.check(Operation::Write, ResourceType::TransactionalId, id)
    {
        return all(error);
    }
    let closed = closed_topics(context, asked);
    if let Some(refused) = refuse(&closed, &context.broker.controller.image(), &names) {
        return refused;
    }
    let id = transactional_id(id);
    let add = Add {
        id: id.clone(),
        producer: producer(asked.producer_id, asked.producer_epoch),
        partitions: names.clone(),
        only_asks: asked.verify_only,
    };
    let pending = context.broker.transactions.submit(id.as_str(), context.now, Command::Add(add));
    match pending.reply().await {
        TransactionReply::Missing(Ok(missing)) => {
            let mut outcomes = all(ErrorCode::None);
            let missing = missing.into_iter().map(|name| (name, ErrorCode::TransactionAbortable));
            outcomes.extend(missing);
            outcomes
        }
        TransactionReply::Missing(Err(error)) => all(context.known(error)),
        other => all(unavailable(&other)),
    }
}

/// The topics that the client may not write to. Requests from brokers were authorized earlier.
fn closed_topics<'a>(
    context: &RequestContext,
    asked: &'a AddPartitionsToTxnTransaction,
) -> BTreeSet<&'a str> {
    if context.api_version >= BATCHED_SINCE {
        return BTreeSet::new();
    }
    let may_write = |topic: &str| context.may(Operation::Write, ResourceType::Topic, topic);
    let topics = asked.topics.iter().map(|topic| topic.name.as_str());
    topics.filter(|topic| is_internal(topic) || !may_write(topic)).map(bounded).collect()
}

/// The errors that reject the whole transaction if a partition is unknown or in a `closed` topic.
fn refuse(
    closed: &BTreeSet<&str>,
    image: &MetadataImage,
    names: &[TopicPartition],
) -> Option<Outcomes> {
    let code = |name: &TopicPartition| {
        if closed.contains(name.topic.as_str()) {
            ErrorCode::TopicAuthorizationFailed
        } else if image.partition(name.topic.as_str(), name.partition).is_none() {
            ErrorCode::UnknownTopicOrPartition
        } else {
            ErrorCode::OperationNotAttempted
        }
    };
    let outcomes: Outcomes = names.iter().map(|name| (name.clone(), code(name))).collect();
    outcomes.values().any(|code| *code != ErrorCode::OperationNotAttempted).then_some(outcomes)
}

fn topics(
    asked: &AddPartitionsToTxnTransaction,
    outcomes: &Outcomes,
) -> Vec<AddPartitionsToTxnTopicResult> {
    let topic = asked.topics.iter().map(|topic| {
        let names = partitions(topic.name.as_str(), &topic.partitions);
        let results = names.map(|name| {
            let code = outcomes.get(&name).copied().unwrap_or(ErrorCode::UnknownServerError);
            AddPartitionsToTxnPartitionResult::default()
                .with_partition_index(name.partition.0)
                .with_partition_error_code(code.code())
        });
        AddPartitionsToTxnTopicResult::default()
            .with_name(topic.name.clone())
            .with_results_by_partition(results.collect())
    });
    topic.collect()
}

fn response(
    is_batched: bool,
    results: Vec<AddPartitionsToTxnResult>,
) -> AddPartitionsToTxnResponse {
    let response = AddPartitionsToTxnResponse::default();
    if is_batched {
        return response.with_results_by_transaction(results);
    }
    let topics = results.into_iter().flat_map(|result| result.topic_results);
    response.with_results_by_topic_v3_and_below(topics.collect())
}

#[cfg(test)]
mod tests {
    use kafka_protocol::messages::TopicName;
    use kafka_protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
    use kafka_protocol::protocol::StrBytes;

    use super::*;
    use crate::common::group_wire::assert_encodes;

    #[test]
    fn answers_encode_in_every_version() {
        let topic = AddPartitionsToTxnTopic::default()
            .with_name(TopicName(StrBytes::from_static_str("t")))
            .with_partitions(vec![0, 1]);
        let asked = AddPartitionsToTxnTransaction::default().with_topics(vec![topic]);
        let outcomes = Outcomes::from([(TopicPartition::new("t", 0), ErrorCode::None)]);
        assert_encodes(&API, |version| {
            let topics = topics(&asked, &outcomes);
            let result = AddPartitionsToTxnResult::default().with_topic_results(topics);
            response(version >= BATCHED_SINCE, vec![result])
        });
    }
}
