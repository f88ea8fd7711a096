//! The batches that Produce cannot append at once.
//!
//! A producer often reaches a new leader before the metadata does, so a follower catches up with
//! the controller before it refuses records. And a topic with `schema.validation` may have to ask
//! the schema registry. Under overload, a batch waits for its partition's backlog. A request that
//! takes long (`pace.rs`) defers its remaining batches. The connection's next request waits for all
//! of these.

use std::sync::Arc;
use std::time::Duration;

use gofka_core::config::SchemaRule;
use gofka_core::ids::{Offset, PartitionIndex};
use gofka_core::record::BatchRejection;
use gofka_core::time::MonotonicMs;
use gofka_replicas::partition::{Partition, TopicEntry, with_shared_sync};
use kafka_protocol::messages::ProduceResponse;
use kafka_protocol::messages::produce_request::PartitionProduceData;

use super::back_pressure::{self, TimedOut};
use super::{AcksOne, Work};
use crate::{ListenerKind, RequestContext};

/// While this many batches are appended, another thread takes over this thread's other tasks.
const MANY: usize = 32;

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
        tokio::task::block_in_place(|| with_shared_sync(append));
    } else {
        with_shared_sync(append);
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

#[cfg(test)]
mod tests {
    use gofka_core::ids::TopicPartition;
    use gofka_node::wire::topic_name;
    use gofka_raft::NewTopic;
    use gofka_replicas::partition::testing::batch;
    use gofka_wire::ApiKey;
    use kafka_protocol::messages::ProduceRequest;
    use kafka_protocol::messages::produce_request::TopicProduceData;

    use super::*;
    use crate::decode;

    const PARTITIONS: i32 = 1_000;

    /// Sends one record to each partition, and to one that does not exist.
    async fn produce(context: &RequestContext) -> ProduceResponse {
        let data = (0..=PARTITIONS).map(|index| {
            PartitionProduceData::default().with_index(index).with_records(Some(batch(1)))
        });
        let topic = TopicProduceData::default()
            .with_name(topic_name("t"))
            .with_topic_id(context.broker.controller.image().topic("t").unwrap().id.0);
        let request = ProduceRequest::default()
            .with_transactional_id(None)
            .with_acks(-1)
            .with_timeout_ms(60_000)
            .with_topic_data(vec![topic.with_partition_data(data.collect())]);

        let reply = super::super::handle(context, request).await.into_reply().await;
        decode(context.api_version, reply.into_body().unwrap()).unwrap()
    }

    /// The first request creates the segments, which makes it defer most of its batches.
    async fn a_thousand_partitions_in_one_request(version: i16) {
        let dir = tempfile::tempdir().unwrap();
        let broker = gofka_assembly::broker_for_tests(dir.path()).await;
        let partitions = Some(PARTITIONS);
        let topic = NewTopic { name: "t".to_owned(), partitions, ..NewTopic::default() };
        broker.controller.create_topics(vec![topic], false).await.remove(0).unwrap();
        broker.partitions.apply(broker.controller.image()).await;
        let context = RequestContext::for_tests(&broker, ApiKey::Produce, version);

        for offset in 0..2 {
            let results = produce(&context).await.responses.remove(0).partition_responses;
            let results = results.iter().map(|one| (one.index, one.error_code, one.base_offset));

            let appended = (0..PARTITIONS).map(|index| (index, 0, offset));
            assert!(results.eq(appended.chain([(PARTITIONS, 3, -1)])));
        }
        let last = broker.partitions.get(&TopicPartition::new("t", PARTITIONS - 1)).unwrap();
        assert_eq!(last.high_watermark(), Offset(2));

        broker.stop_coordinating().await;
        broker.close().await.unwrap();
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_thousand_partitions_of_a_topic_name() {
        a_thousand_partitions_in_one_request(9).await;
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_thousand_partitions_of_a_topic_id() {
        a_thousand_partitions_in_one_request(13).await;
    }
}
