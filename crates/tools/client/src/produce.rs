//! Writes record batches, one request at a time, and waits for all in-sync replicas.

use std::collections::BTreeMap;

use bytes::Bytes;
use gofka_auth::authorizer::Operation;
use gofka_core::ids::{Offset, ProducerEpoch, ProducerId, Sequence};
use gofka_core::record::{BatchBuilder, Compression, NewRecord, TimestampType};
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::{InitProducerIdRequest, ProduceRequest, ProduceResponse};

use crate::names::{PartitionName, name_of, topic};
use crate::{CHANGE_MS, Client, Error, Target};

/// How long the leader waits for the in-sync replicas if the request is sent only once.
const ONCE_TIMEOUT_MS: i32 = 15_000;
/// The newest version that names topics.
const VERSION: i16 = 12;

/// A producer that never duplicates a batch. The default one sends each batch once.
#[derive(Default)]
pub struct Producer {
    id: Option<(ProducerId, ProducerEpoch)>,
    /// The next sequence number of each partition.
    sequences: BTreeMap<PartitionName, i32>,
}

impl Producer {
    /// A producer that compresses its batches, and repeats them after a leader change.
    pub async fn idempotent(client: &mut Client) -> Result<Self, Error> {
        let request = InitProducerIdRequest::default().with_transactional_id(None);
        let response = client.send(Target::Any, 4, &request, |it| vec![it.error_code]).await?;
        Error::check("cannot start a producer", response.error_code, None, Some(Operation::Write))?;
        let id = (ProducerId(response.producer_id.0), ProducerEpoch(response.producer_epoch));
        Ok(Self { id: Some(id), sequences: BTreeMap::new() })
    }

    /// Appends `records` as one batch to partition `index` of `topic`. Returns the first offset.
    pub async fn send(
        &mut self,
        client: &mut Client,
        (topic, index): (&MetadataResponseTopic, i32),
        records: &[NewRecord<'_>],
    ) -> Result<i64, Error> {
        let sequence = self.sequences.entry((name_of(topic).to_owned(), index)).or_default();
        let builder = |codec| BatchBuilder::new(Offset::ZERO, codec, TimestampType::CreateTime);
        let mut batch = match self.id {
            Some((id, epoch)) => builder(Compression::Lz4).producer(id, epoch, Sequence(*sequence)),
            None => builder(Compression::None),
        };
        for record in records {
            batch.push(record);
        }
        let offset = client.produce((topic, index), batch.build(), self.id.is_some()).await?;
        *sequence = sequence.wrapping_add(records.len() as i32) & i32::MAX;
        Ok(offset)
    }
}

impl Client {
    /// Appends a raw batch, and returns its first offset. Repeats it only if it `is_idempotent`.
    pub async fn produce(
        &mut self,
        (metadata, index): (&MetadataResponseTopic, i32),
        batch: Bytes,
        is_idempotent: bool,
    ) -> Result<i64, Error> {
        let (name, mut only) = (name_of(metadata), metadata.clone());
        only.partitions.retain(|partition| partition.partition_index == index);
        let data = PartitionProduceData::default().with_index(index).with_records(Some(batch));
        let data =
            TopicProduceData::default().with_name(topic(name)).with_partition_data(vec![data]);
        let request = ProduceRequest::default()
            .with_acks(-1)
            .with_timeout_ms(if is_idempotent { CHANGE_MS } else { ONCE_TIMEOUT_MS })
            .with_topic_data(vec![data]);
        let results = |response: &ProduceResponse| -> Vec<_> {
            response.responses.iter().flat_map(|it| it.partition_responses.clone()).collect()
        };
        let response = match only.partitions.first() {
            Some(partition) if !is_idempotent => {
                Some(self.node(partition.leader_id.0).await?.send(VERSION, &request).await?)
            }
            _ => {
                let codes = |it: &_| results(it).iter().map(|it| it.error_code).collect();
                self.send_to_leaders(&[only], VERSION, |_| request.clone(), codes).await?.pop()
            }
        };
        let result = response.as_ref().map(results).and_then(|mut results| results.pop());
        let result = result.ok_or_else(|| Error::NoLeader(name.to_owned(), index))?;
        let reason = result.record_errors.first().map(|it| &it.batch_index_error_message);
        let message = reason.unwrap_or(&result.error_message).as_ref();
        let subject = format!("cannot write to partition {name}-{index}");
        Error::check(&subject, result.error_code, message, Some(Operation::Write))?;
        Ok(result.base_offset)
    }
}
