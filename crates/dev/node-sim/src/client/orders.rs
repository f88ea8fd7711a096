//! Writes numbered records to one partition while the faults last.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use gofka_client::produce::Producer;
use gofka_client::{Client, topic};
use gofka_core::ids::Offset;
use gofka_core::record::{BatchBuilder, Compression, NewRecord, TimestampType};
use gofka_core::time::TimestampMs;
use kafka_protocol::messages::ProduceRequest;
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use tokio::time::{sleep, timeout};

use super::cluster::{Records, TOPIC, connect, describe, leader_of};
use crate::faults::{FAULT_TIME_MS, Load};

/// The client gives a write up after this time, and continues with a new producer.
const WRITE_TIMEOUT: Duration = Duration::from_secs(3);
const LARGE_BYTES: usize = 100_000;

/// Returns the acknowledged records. The last one is committed after the faults have ended.
pub(super) async fn write(index: i32, load: Load) -> Result<Records> {
    let end_of_faults = sleep(Duration::from_millis(FAULT_TIME_MS.end)).deadline();
    let mut acknowledged = Records::new();
    let mut session = None;

    for number in 0.. {
        let is_last = end_of_faults.elapsed() > Duration::ZERO;
        let load = if is_last { Load::Light } else { load };

        let sent = timeout(WRITE_TIMEOUT, send(&mut session, index, number, load)).await;
        if let Ok(Ok(offset)) = sent {
            let earlier = acknowledged.insert(offset, number);
            ensure!(earlier.is_none(), "offset {offset} of {TOPIC}-{index} was acknowledged twice");
            if is_last {
                break;
            }
        }
        sleep(Duration::from_millis(fastrand::u64(..200))).await;
    }
    Ok(acknowledged)
}

/// Keeps the `session` only if the write has succeeded.
async fn send(session: &mut Option<Session>, index: i32, number: u64, load: Load) -> Result<i64> {
    let mut current = match session.take() {
        Some(current) => current,
        None => Session::open().await?,
    };

    let is_large = load == Load::Heavy || number.is_multiple_of(20);
    let mut value = vec![0; if is_large { LARGE_BYTES } else { 100 }];
    if load == Load::Light {
        // An idempotent producer compresses its batches.
        fastrand::fill(&mut value);
    }
    let key = number.to_be_bytes();
    let timestamp = TimestampMs::NONE;
    let record = NewRecord { timestamp, key: Some(&key), value: Some(&value), headers: &[] };

    let offset = match load {
        Load::Light => {
            current.producer.send(&mut current.client, (&current.topic, index), &[record]).await?
        }
        Load::Heavy => current.send_with_acks_1(index, &record).await?,
    };
    *session = Some(current);
    Ok(offset)
}

struct Session {
    client: Client,
    producer: Producer,
    topic: MetadataResponseTopic,
}

impl Session {
    async fn open() -> Result<Self> {
        let mut client = connect().await?;
        let topic = describe(&mut client).await?;
        let producer = Producer::idempotent(&mut client).await?;
        Ok(Self { client, producer, topic })
    }

    async fn send_with_acks_1(&mut self, index: i32, record: &NewRecord<'_>) -> Result<i64> {
        let mut batch =
            BatchBuilder::new(Offset::ZERO, Compression::None, TimestampType::CreateTime);
        batch.push(record);
        let data =
            PartitionProduceData::default().with_index(index).with_records(Some(batch.build()));
        let data =
            TopicProduceData::default().with_name(topic(TOPIC)).with_partition_data(vec![data]);
        let request = ProduceRequest::default()
            .with_acks(1)
            .with_timeout_ms(30_000)
            .with_topic_data(vec![data]);

        let leader = self.client.node(leader_of(&self.topic, index)?).await?;
        let response = leader.send(12, &request).await?;
        let result = response.responses.first().and_then(|one| one.partition_responses.first());
        let result = result.context("the response has no partition")?;

        ensure!(result.error_code == 0, "error {}", result.error_code);
        Ok(result.base_offset)
    }
}
