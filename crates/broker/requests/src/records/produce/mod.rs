//! Produce (0), versions 3-13: appends record batches.
//!
//! Behaviour: stage one validates and appends each partition's batch, which fixes the order; stage
//! two waits until the records are as safe as `acks` requires. With one replica, `acks=1` waits
//! like `acks=all`, since there is no other replica. With several, the response is sent after the
//! append, unless this broker has lost contact with the controllers: another broker may then be the
//! leader, so `acks=1` waits too (Kafka does not). `acks=0` gets no response; an error closes the
//! connection, as in Kafka. A batch is stored unchanged or refused; partitions do not affect each
//! other. A transactional batch is appended once the partition is part of the transaction
//! (`transaction.rs`). `deferred.rs` covers a new leader, `schema.validation` and back-pressure.
//! A batch that directly follows one with a retriable error gets that error too (`refused.rs`).
//!
//! ACLs: Write on each topic. Transactional records also require Write on the transactional id;
//! without it, the whole request is refused.
//!
//! Version notes: 5 adds the log start offset, 7 zstd (KIP-110), 8 errors by record (KIP-467), 9 is
//! flexible, 10 adds leader hints (KIP-951), 12 allows implicit AddPartitionsToTxn (KIP-890),
//! 13 names topics by id (KIP-516).

mod back_pressure;
mod deferred;
mod leaders;
mod pace;
mod refused;
mod request;
mod transaction;
mod waiting;

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use gofka_auth::authorizer::{Operation, ResourceType};
use gofka_core::error::ErrorCode;
use gofka_core::ids::{Offset, PartitionIndex, TopicId};
use gofka_core::record::BatchRejection;
use gofka_core::time::TimestampMs;
use gofka_core::topic_name::is_internal;
use gofka_node::metrics::Resource;
use gofka_node::trace::Waits;
use gofka_replicas::partition::{
    AppendOptions, Appended, Partition, PartitionMap, TopicEntry, with_shared_sync,
};
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::produce_response::{
    BatchIndexAndErrorMessage, PartitionProduceResponse, TopicProduceResponse,
};
use kafka_protocol::messages::{ProduceRequest, ProduceResponse};
use kafka_protocol::protocol::StrBytes;
use pace::Pace;
use refused::Refusals;
pub use refused::RefusedBatches;
use request::{TOPIC_ID_SINCE, each_once, is_one_batch};
use transaction::InTransaction;
use waiting::{Waiting, is_safe, wait};

use crate::{Api, Outcome, Reply, RequestContext, States, failover};

/// The row of the API table.
pub const API: Api =
    Api::new::<ProduceRequest>(3, 13).changes(States::RECORDS).sees(States::TRANSACTIONS);

const LOG_START_SINCE: i16 = 5;
const ZSTD_SINCE: i16 = 7;
const RECORD_ERRORS_SINCE: i16 = 8;
const LEADER_HINT_SINCE: i16 = 10;

/// The client id of Kafka's own admin tools, which may write to internal topics.
const ADMIN_CLIENT_ID: &str = "__admin_client";

/// Appends, then responds when the appended records are safe.
pub async fn handle(context: &RequestContext, request: ProduceRequest) -> Outcome {
    let acks = request.acks;
    let time_limit = Duration::from_millis(u64::try_from(request.timeout_ms).unwrap_or(0));
    let map = context.broker.partitions.snapshot();
    let mut work = Work::new(context);
    if !transaction::is_allowed(context, &request) {
        let response = work.refuse_all(request, ErrorCode::TransactionalIdAuthorizationFailed);
        return if acks == 0 { Outcome::Close } else { Outcome::Now(reply(context, response)) };
    }
    if request.transactional_id.is_some() {
        work.transaction = Some(InTransaction::find(context, &map, &request).await);
    }
    if acks == 1 && context.broker.partitions.may_be_replaced() {
        work.one = AcksOne::All;
    }
    let topics = request.topic_data.iter();
    let partitions: usize = topics.map(|topic| topic.partition_data.len()).sum();
    if acks == -1 {
        work.waiting = Vec::with_capacity(partitions);
    }

    let may_write = |topic: &str| context.may(Operation::Write, ResourceType::Topic, topic);
    let append = || work.append_all(&map, request, may_write);
    let mut response = if partitions > 1 { with_shared_sync(append) } else { append() };
    if !work.deferred.is_empty()
        && Box::pin(deferred::append(context, &mut work, &mut response, time_limit)).await.is_err()
    {
        return Outcome::Close;
    }
    context.connection.has_produced.store(work.has_produced, Ordering::Relaxed);
    context.connection.refused_batches.keep(&mut work.refusals);
    if work.lacked_memory {
        context.note_shortage(Resource::Memory, 1);
    }
    if work.missed_leader {
        leaders::add_leaders(context, &map, &mut response);
    }
    let waiting = work.waiting;
    if acks == 0 {
        for Waiting { partition, up_to, epoch, .. } in waiting.iter().filter(|it| !it.is_over()) {
            context.connection.unanswered.note(partition, *up_to, *epoch);
        }
        let failed = codes(&response).next().is_some();
        return if failed { Outcome::Close } else { Outcome::Silent };
    }
    if waiting.iter().all(Waiting::is_over) {
        return failover::outcome(context, reply(context, response));
    }
    let context = context.clone();
    Outcome::later(async move {
        let (mut response, stage) = wait(response, waiting, time_limit).await;
        if context.api_version >= LEADER_HINT_SINCE
            && codes(&response).any(|code| code == ErrorCode::NotLeaderOrFollower)
        {
            leaders::add_leaders(&context, &context.broker.partitions.snapshot(), &mut response);
        }
        let reply = reply(&context, response).after(Waits::all(stage));
        failover::in_time(context, reply).await
    })
}

/// Which replicas `acks=1` waits for if the partition has several.
#[derive(Clone, Copy, PartialEq, Eq)]
enum AcksOne {
    Leader,
    /// Another broker may be the leader by now, and lack what is appended here.
    All,
}

/// Stage one.
#[expect(clippy::struct_excessive_bools, reason = "independent facts about a request")]
struct Work {
    version: i16,
    now: TimestampMs,
    admin: bool,
    /// Set if the request has a transactional id.
    transaction: Option<InTransaction>,
    acks: i16,
    one: AcksOne,
    waiting: Vec<Waiting>,
    /// Batches that cannot be appended at once.
    deferred: Vec<deferred::Deferred>,
    /// Another broker leads one of the partitions.
    missed_leader: bool,
    /// A partition had no memory for a new producer.
    lacked_memory: bool,
    /// The connection has had a batch appended.
    has_produced: bool,
    refusals: Refusals,
    pace: Pace,
}

impl Work {
    fn new(context: &RequestContext) -> Self {
        Self {
            version: context.api_version,
            now: context.now.wall,
            admin: context.client_id() == ADMIN_CLIENT_ID,
            transaction: None,
            acks: -1,
            one: AcksOne::Leader,
            waiting: Vec::new(),
            deferred: Vec::new(),
            missed_leader: false,
            lacked_memory: false,
            has_produced: context.connection.has_produced.load(Ordering::Relaxed),
            refusals: context.connection.refused_batches.take(context.now.wall),
            pace: Pace::new(context.broker.clock),
        }
    }

    fn append_all(
        &mut self,
        map: &PartitionMap,
        request: ProduceRequest,
        may_write: impl Fn(&str) -> bool,
    ) -> ProduceResponse {
        self.acks = request.acks;
        let topics = each_once(request.topic_data);

        let mut response = ProduceResponse::default();
        response.responses = Vec::with_capacity(topics.len());
        for topic in topics {
            let entry = find_topic(self.version, map, &topic, &may_write);
            let answer = self.append_topic(entry, topic, response.responses.len());
            response.responses.push(answer);
        }
        response
    }

    /// Responds with `code` for each partition.
    fn refuse_all(&mut self, request: ProduceRequest, code: ErrorCode) -> ProduceResponse {
        let topics = each_once(request.topic_data).into_iter().enumerate();
        let refused = topics.map(|(at, topic)| self.append_topic(Err(code), topic, at));
        ProduceResponse::default().with_responses(refused.collect())
    }

    fn append_topic(
        &mut self,
        entry: Result<&Arc<TopicEntry>, ErrorCode>,
        topic: TopicProduceData,
        topic_at: usize,
    ) -> TopicProduceResponse {
        let mut answer =
            TopicProduceResponse::default().with_name(topic.name).with_topic_id(topic.topic_id);
        answer.partition_responses = Vec::with_capacity(topic.partition_data.len());
        for data in topic.partition_data {
            let at = (topic_at, answer.partition_responses.len());
            let response = match entry {
                Ok(entry) if self.pace.is_slow() || deferred::is_needed(entry, data.index) => {
                    self.deferred.push(deferred::Deferred { entry: entry.clone(), data, at });
                    PartitionProduceResponse::default()
                }
                _ => self.append_at(entry, &answer, data, at),
            };
            answer.partition_responses.push(response);
        }
        answer
    }

    /// Appends one partition's batch, whose result has the position `at` in the response.
    fn append_at(
        &mut self,
        entry: Result<&Arc<TopicEntry>, ErrorCode>,
        topic: &TopicProduceResponse,
        data: PartitionProduceData,
        at: (usize, usize),
    ) -> PartitionProduceResponse {
        let index = data.index;
        let records = data.records.unwrap_or_default();
        let earlier_error = self.refusals.take_error(topic, index, &records);
        let entry = entry.and_then(|entry| earlier_error.map_or(Ok(entry), Err));

        let mut response = match self.append_partition(entry, index, &records) {
            Ok((partition, appended)) => {
                self.has_produced = true;
                let (up_to, epoch) = (appended.commit_offset(), appended.epoch);
                if self.waits_for(partition) && !is_safe(partition, up_to, epoch) {
                    self.waiting.push(Waiting { partition: partition.clone(), up_to, epoch, at });
                }
                self.success(&appended)
            }
            Err((refused, start)) => {
                self.refusals.add((topic, index), &records, refused.error, self.now);
                self.failure(refused, start)
            }
        };
        response.index = index;
        response
    }

    /// With several replicas, `acks=1` requires only the leader's append, which may be lost, and
    /// `acks=0` requires nothing.
    fn waits_for(&self, partition: &Partition) -> bool {
        self.acks == -1 || !partition.is_replicated() || self.one == AcksOne::All
    }

    /// What was appended, or why nothing was, and the log start offset that goes with it.
    fn append_partition<'a>(
        &self,
        entry: Result<&'a Arc<TopicEntry>, ErrorCode>,
        index: i32,
        records: &Bytes,
    ) -> Result<(&'a Arc<Partition>, Appended), (BatchRejection, Offset)> {
        let refuse = |code: ErrorCode| (BatchRejection::new(code, ""), Offset::NONE);
        let entry = entry.map_err(refuse)?;
        let partition = entry.get(PartitionIndex(index)).map_err(refuse)?;
        let has_the_form = is_one_batch(records);
        if !(-1..=1).contains(&self.acks) && has_the_form {
            return Err(refuse(ErrorCode::InvalidRequiredAcks));
        }
        if is_internal(entry.name.as_str()) && !self.admin {
            return Err(refuse(ErrorCode::InvalidTopicException));
        }
        let options = AppendOptions::client(self.now, self.version >= ZSTD_SINCE);
        let mut options = options.with_acks(self.acks).established(self.has_produced);
        if let Some(transaction) = &self.transaction
            && let Some(seen) = transaction.look(partition.name())
        {
            let seen = seen.map_err(|error| (transaction::rejection(error), Offset::NONE))?;
            options = options.in_transaction(seen);
        }
        let appended = partition.append(records.clone(), options).map_err(|refused| {
            // For older versions, the compression codec is checked before the log sees the batch.
            let early = self.version < ZSTD_SINCE && refused.error == ErrorCode::UnknownServerError;
            let told = has_the_form && !early && tells_log_start(refused.error);
            let start = if told { partition.log_start_offset() } else { Offset::NONE };
            (refused, start)
        })?;
        Ok((partition, appended))
    }

    fn success(&self, appended: &Appended) -> PartitionProduceResponse {
        let mut answer = PartitionProduceResponse::default()
            .with_base_offset(appended.first_offset.0)
            .with_log_append_time_ms(appended.log_append_time.map_or(-1, |time| time.0));
        if self.version >= LOG_START_SINCE {
            answer.log_start_offset = appended.log_start_offset.0;
        }
        answer
    }

    fn failure(&mut self, refused: BatchRejection, start: Offset) -> PartitionProduceResponse {
        self.lacked_memory |= refused.error == ErrorCode::ThrottlingQuotaExceeded;
        self.missed_leader |=
            refused.error == ErrorCode::NotLeaderOrFollower && self.version >= LEADER_HINT_SINCE;
        let mut answer = PartitionProduceResponse::default()
            .with_error_code(refused.error.code())
            .with_base_offset(-1)
            .with_log_append_time_ms(-1);
        if self.version >= LOG_START_SINCE {
            answer.log_start_offset = start.0;
        }
        if self.version >= RECORD_ERRORS_SINCE {
            if !refused.message.is_empty() {
                answer.error_message = Some(StrBytes::from_string(refused.message));
            }
            for error in refused.record_errors {
                let message = StrBytes::from_string(error.message);
                answer.record_errors.push(
                    BatchIndexAndErrorMessage::default()
                        .with_batch_index(error.batch_index)
                        .with_batch_index_error_message(Some(message)),
                );
            }
        }
        answer
    }
}

/// The partitions of `topic`, if the client may write to it. An unauthorized client does not learn
/// whether a topic name exists.
fn find_topic<'a>(
    version: i16,
    map: &'a PartitionMap,
    topic: &TopicProduceData,
    may_write: &impl Fn(&str) -> bool,
) -> Result<&'a Arc<TopicEntry>, ErrorCode> {
    let denied = ErrorCode::TopicAuthorizationFailed;
    if version < TOPIC_ID_SINCE {
        let name = topic.name.as_str();
        return if may_write(name) { map.topic(name) } else { Err(denied) };
    }
    let entry = map.topic_by_id(TopicId(topic.topic_id))?;
    if may_write(entry.name.as_str()) { Ok(entry) } else { Err(denied) }
}

/// Whether a response with this error has the log start offset: true for errors of the log itself.
fn tells_log_start(code: ErrorCode) -> bool {
    matches!(
        code,
        ErrorCode::InvalidRecord
            | ErrorCode::InvalidTimestamp
            | ErrorCode::UnknownServerError
            | ErrorCode::OutOfOrderSequenceNumber
            | ErrorCode::InvalidProducerEpoch
            | ErrorCode::UnknownProducerId
    )
}

fn reply(context: &RequestContext, response: ProduceResponse) -> Reply {
    let response = response.with_throttle_time_ms(context.throttle_time_ms());
    context.reply(&response).with_errors(codes(&response))
}

/// The errors in a response.
fn codes(response: &ProduceResponse) -> impl Iterator<Item = ErrorCode> {
    let partitions = response.responses.iter().flat_map(|topic| &topic.partition_responses);
    let failed = partitions.map(|partition| partition.error_code).filter(|code| *code != 0);
    failed.filter_map(ErrorCode::from_code)
}

#[cfg(test)]
mod tests;
