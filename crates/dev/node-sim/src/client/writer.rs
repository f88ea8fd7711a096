//! Writes numbered records to one partition, and notes which of them were acknowledged.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use gofka_client::produce::Producer;
use gofka_client::{Client, name_of, topic};
use gofka_core::ids::Offset;
use gofka_core::record::{BatchBuilder, Compression, NewRecord, TimestampType};
use gofka_core::time::TimestampMs;
use kafka_protocol::messages::ProduceRequest;
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};

use super::cluster::{check, connect, describe, leader};
use super::reader::{Stored, read};
use super::waiting::{attempt, pause_up_to};

/// The number of each record of a partition, by its offset. A record has it in its first header.
pub(super) type Numbers = BTreeMap<i64, u64>;

pub(super) struct Writer {
    topic: &'static str,
    index: i32,
    /// An idempotent producer with `acks=all` writes unless this is set.
    pub(super) has_acks_1: bool,
    pub(super) next_number: u64,
    pub(super) acknowledged: Numbers,
    session: Option<Session>,
}

struct Session {
    client: Client,
    producer: Producer,
    topic: MetadataResponseTopic,
}

impl Writer {
    pub(super) fn new(topic: &'static str, index: i32) -> Self {
        let acknowledged = Numbers::new();
        Self { topic, index, has_acks_1: false, next_number: 0, acknowledged, session: None }
    }

    /// Returns the offset if the record was acknowledged. Otherwise a new producer continues.
    pub(super) async fn write(&mut self, key: &[u8], value: Option<&[u8]>) -> Result<Option<i64>> {
        let number = self.next_number;
        self.next_number += 1;

        let header = number.to_be_bytes();
        let headers = [(&b"number"[..], Some(&header[..]))];
        let record =
            NewRecord { timestamp: TimestampMs::NONE, key: Some(key), value, headers: &headers };
        let Ok(offset) = attempt(self.send(record)).await else { return Ok(None) };

        let earlier = self.acknowledged.insert(offset, number);
        ensure!(earlier.is_none(), "offset {offset} of {} was acknowledged twice", self.name());
        Ok(Some(offset))
    }

    /// Fails unless the partition has all acknowledged records, and those that were `seen`.
    pub(super) async fn check_stored(&self, seen: &Stored) -> Result<()> {
        let stored = read(self.topic, self.index).await;

        self.compare(0, &stored.numbers()?)?;
        stored.check_seen(seen)
    }

    /// Writes until a record is acknowledged with `acks=all`, which commits all earlier ones.
    pub(super) async fn write_last(&mut self) -> Result<()> {
        self.has_acks_1 = false;
        while self.write(b"last", Some(b"")).await?.is_none() {
            pause_up_to(400).await;
        }
        Ok(())
    }

    /// Fails unless each acknowledged record from offset `start` on is stored, and none twice.
    pub(super) fn compare(&self, start: i64, stored: &Numbers) -> Result<()> {
        for (offset, number) in self.acknowledged.range(start..) {
            let found = stored.get(offset);
            let name = self.name();
            ensure!(
                found == Some(number),
                "offset {offset} of {name} had record {number}, and has {found:?}"
            );
        }

        let mut seen = BTreeSet::new();
        for number in stored.values() {
            ensure!(seen.insert(number), "record {number} of {} is stored twice", self.name());
        }
        Ok(())
    }

    fn name(&self) -> String {
        format!("{}-{}", self.topic, self.index)
    }

    async fn send(&mut self, record: NewRecord<'_>) -> Result<i64> {
        let mut session = match self.session.take() {
            Some(session) => session,
            None => Session::open(self.topic).await?,
        };

        let Session { client, producer, topic } = &mut session;
        let offset = if self.has_acks_1 {
            let mut batch = new_batch();
            batch.push(&record);
            produce(client, (topic, self.index), request(1), 12, batch.build()).await?
        } else {
            producer.send(client, (topic, self.index), &[record]).await?
        };
        self.session = Some(session);
        Ok(offset)
    }
}

impl Session {
    async fn open(name: &str) -> Result<Self> {
        let mut client = connect().await?;
        let topic = describe(&mut client, name).await?;
        let producer = Producer::idempotent(&mut client).await?;
        Ok(Self { client, producer, topic })
    }
}

pub(super) fn new_batch() -> BatchBuilder {
    BatchBuilder::new(Offset::ZERO, Compression::None, TimestampType::CreateTime)
}

pub(super) fn request(acks: i16) -> ProduceRequest {
    ProduceRequest::default().with_acks(acks).with_timeout_ms(30_000)
}

/// Sends `request` once, with this batch. Returns its offset.
pub(super) async fn produce(
    client: &mut Client,
    (metadata, index): (&MetadataResponseTopic, i32),
    request: ProduceRequest,
    version: i16,
    batch: Bytes,
) -> Result<i64> {
    let data = PartitionProduceData::default().with_index(index).with_records(Some(batch));
    let data = TopicProduceData::default()
        .with_name(topic(name_of(metadata)))
        .with_partition_data(vec![data]);

    let leader = leader(client, metadata, index).await?;
    let response = leader.send(version, &request.with_topic_data(vec![data])).await?;
    let result = response.responses.first().and_then(|one| one.partition_responses.first());
    let result = result.context("the response has no partition")?;

    check(result.error_code)?;
    Ok(result.base_offset)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lost_moved_or_repeated_record_is_found() {
        let mut writer = Writer::new("orders", 0);
        writer.acknowledged = Numbers::from([(0, 5), (2, 7)]);
        assert!(writer.compare(0, &[(0, 5), (1, 6), (2, 7)].into()).is_ok());
        assert!(writer.compare(1, &[(2, 7)].into()).is_ok());

        for wrong in [&[(0, 5), (1, 6)][..], &[(0, 5), (1, 7)], &[(0, 5), (1, 5), (2, 7)]] {
            assert!(writer.compare(0, &wrong.iter().copied().collect()).is_err());
        }
    }
}
