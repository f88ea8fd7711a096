//! The batches that Produce cannot append at once.
//!
//! A producer often reaches a new leader before the metadata does, so a follower catches up with
//! the controller before it refuses records. And a topic with `schema.validation` may have to ask
//! the schema registry. Under overload, a batch waits for its partition's backlog. The connection's
//! next request waits for all of these.

use std::sync::Arc;
use std::time::Duration;

use gofka_core::config::SchemaRule;
use gofka_core::ids::{Offset, PartitionIndex};
use gofka_core::record::BatchRejection;
use gofka_core::time::MonotonicMs;
use gofka_replicas::partition::{Partition, TopicEntry};
use kafka_protocol::messages::ProduceResponse;
use kafka_protocol::messages::produce_request::PartitionProduceData;

use super::back_pressure::{self, TimedOut};
use super::{AcksOne, MANY, Work};
use crate::{ListenerKind, RequestContext};

/// A batch that is appended after the others of its request.
pub(super) struct Deferred {
    pub(super) entry: Arc<TopicEntry>,
    pub(super) data: PartitionProduceData,
    /// The position of its result in the response.
    pub(super) at: (usize, usize),
}

/// Whether the batch for this partition has to be deferred.
pub(super) fn is_needed(entry: &TopicEntry, index: i32) -> bool {
    entry.get(PartitionIndex(index)).is_ok_and(|partition| {
        is_follower(partition)
            || partition.validates_schemas()
            || partition.full_backlog().is_some()
    })
}

/// Whether this broker is not known to be the leader of its replica.
fn is_follower(partition: &Partition) -> bool {
    partition.is_replicated() && !partition.leads()
}

impl Deferred {
    fn partition(&self) -> Option<&Arc<Partition>> {
        self.entry.get(PartitionIndex(self.data.index)).ok()
    }

    async fn validate(
        &self,
        context: &RequestContext,
        deadline: MonotonicMs,
    ) -> Result<(), BatchRejection> {
        // Other brokers send only dead letters, which keep the schemas of their original topics.
        let is_client = context.connection.listener.kind != ListenerKind::Internal;
        let rule = self.partition().filter(|_| is_client).map(|it| it.config().schema_rule);
        let Some(SchemaRule::Validate { keys, values }) = rule else { return Ok(()) };
        let (topic, records) = (self.entry.name.as_str(), self.data.records.clone());
        let validator = &context.broker.schemas.validator;
        validator.check(topic, records.unwrap_or_default(), (keys, values), deadline).await
    }
}

/// Appends or refuses the deferred batches.
pub(super) async fn append(
    context: &RequestContext,
    work: &mut Work,
    response: &mut ProduceResponse,
    time_limit: Duration,
) -> Result<(), TimedOut> {
    let began = context.broker.clock.stopwatch();
    let (broker, deferred) = (&context.broker, std::mem::take(&mut work.deferred));
    if deferred.iter().filter_map(Deferred::partition).any(|it| is_follower(it)) {
        broker.catch_up.run(&broker.controller, &broker.partitions).await;
    }
    let mut validated = Vec::with_capacity(deferred.len());
    let deadline = broker.schemas.validator.deadline();
    let mut held = Vec::new();
    for batch in deferred {
        let verdict = batch.validate(context, deadline).await;
        match batch.partition().and_then(Partition::full_backlog) {
            Some(backlog) if verdict.is_ok() => held.push((backlog, batch)),
            _ => validated.push((verdict, batch)),
        }
    }

    let is_many = validated.len() >= MANY;
    let append = || {
        for (verdict, Deferred { entry, data, at }) in validated {
            let topic = &mut response.responses[at.0];
            topic.partition_responses[at.1] = match verdict {
                Ok(()) => work.append_at(Ok(&entry), topic, data, at),
                Err(refused) => {
                    let records = data.records.unwrap_or_default();
                    work.refusals.add((topic, data.index), &records, refused.error, work.now);
                    work.failure(refused, Offset::NONE).with_index(data.index)
                }
            };
        }
    };
    if is_many {
        tokio::task::block_in_place(append);
    } else {
        append();
    }

    for (backlog, Deferred { entry, data, at }) in held {
        let bytes = data.records.as_ref().map_or(0, bytes::Bytes::len);
        let _turn = back_pressure::wait(context, &backlog, bytes, (began, time_limit)).await?;

        work.now = broker.clock.now().wall;
        if work.acks == 1 && broker.partitions.may_be_replaced() {
            work.one = AcksOne::All;
        }
        let topic = &mut response.responses[at.0];
        topic.partition_responses[at.1] = work.append_at(Ok(&entry), topic, data, at);
    }
    Ok(())
}
