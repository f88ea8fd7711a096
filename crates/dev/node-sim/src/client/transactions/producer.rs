//! One epoch of a transactional producer. It repeats a request as patiently as Kafka's clients.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use gofka_client::{Client, Target, group_id, text, topic};
use gofka_core::error::ErrorCode;
use gofka_core::ids::{ProducerEpoch, ProducerId, Sequence};
use gofka_core::record::NewRecord;
use gofka_core::time::TimestampMs;
use kafka_protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use kafka_protocol::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use kafka_protocol::messages::{
    AddOffsetsToTxnRequest, AddPartitionsToTxnRequest, EndTxnRequest, InitProducerIdRequest,
    TransactionalId, TxnOffsetCommitRequest,
};
use kafka_protocol::protocol::Request;

use super::{GROUP, PARTITIONS, PAYMENTS};
use crate::client::cluster::{check, code_of, connect, describe, with_client};
use crate::client::reader::read;
use crate::client::waiting::{attempt, now, pause_up_to, retry};
use crate::client::writer::{new_batch, produce, request};

const NAME: &str = "cashier";
const COORDINATOR: Target<'_> = Target::Transaction(NAME);
const PATIENCE: Duration = Duration::from_secs(25);
const FATAL: [ErrorCode; 6] = [
    ErrorCode::ProducerFenced,
    ErrorCode::InvalidProducerEpoch,
    ErrorCode::InvalidProducerIdMapping,
    ErrorCode::InvalidTxnState,
    ErrorCode::TransactionAbortable,
    ErrorCode::OutOfOrderSequenceNumber,
];

pub(super) struct Producer {
    is_version_2: bool,
    id: i64,
    epoch: i16,
    /// The same in all partitions.
    sequence: i32,
    client: Option<Client>,
    /// Version 1 cannot fence a request that was given up, and that arrives in a later transaction.
    pub(super) needs_new_epoch: bool,
}

impl Producer {
    /// Aborts the open transaction of the previous epoch.
    pub(super) async fn start(is_version_2: bool) -> Self {
        let request = InitProducerIdRequest::default()
            .with_transactional_id(Some(name()))
            .with_transaction_timeout_ms(60_000);
        let response = retry("start a transactional producer", async || {
            let response = send(&mut connect().await?, COORDINATOR, 4, &request).await?;
            check(response.error_code)?;
            Ok(response)
        })
        .await;

        let (id, epoch) = (response.producer_id.0, response.producer_epoch);
        Self { is_version_2, id, epoch, sequence: 0, client: None, needs_new_epoch: false }
    }

    pub(super) async fn write(&mut self, number: u64) -> Result<()> {
        if !self.is_version_2 {
            self.add_partitions().await?;
        }
        for index in 0..PARTITIONS {
            self.produce(index, number).await?;
        }

        self.sequence += 1;
        self.commit_offset(number as i64).await
    }

    /// Like a batch that arrives after its transaction's end. Version 2 would begin another one.
    pub(super) async fn write_outside_a_transaction(&mut self) -> Result<()> {
        if !self.is_version_2 {
            // Until its marker is there, the partition would add the batch to the last transaction.
            read(PAYMENTS, 0).await;

            self.needs_new_epoch = true;
            let is_refused = self.produce(0, u64::MAX).await.is_err();
            ensure!(is_refused, "a record was appended outside of a transaction");
        }
        Ok(())
    }

    pub(super) async fn end(&mut self, commits: bool) -> Result<()> {
        let request = EndTxnRequest::default()
            .with_transactional_id(name())
            .with_producer_id(self.id.into())
            .with_producer_epoch(self.epoch)
            .with_committed(commits);
        let version = if self.is_version_2 { 5 } else { 3 };

        let response = self
            .repeat(true, async |client| {
                let response = send(client, COORDINATOR, version, &request).await?;
                check(response.error_code)?;
                Ok(response)
            })
            .await?;
        if self.is_version_2 {
            self.id = response.producer_id.0;
            self.epoch = response.producer_epoch;
            self.sequence = 0;
        }
        Ok(())
    }

    async fn add_partitions(&mut self) -> Result<()> {
        let partitions = AddPartitionsToTxnTopic::default()
            .with_name(topic(PAYMENTS))
            .with_partitions((0..PARTITIONS).collect());
        let partitions = AddPartitionsToTxnRequest::default()
            .with_v3_and_below_transactional_id(name())
            .with_v3_and_below_producer_id(self.id.into())
            .with_v3_and_below_producer_epoch(self.epoch)
            .with_v3_and_below_topics(vec![partitions]);
        let offsets = AddOffsetsToTxnRequest::default()
            .with_transactional_id(name())
            .with_producer_id(self.id.into())
            .with_producer_epoch(self.epoch)
            .with_group_id(group_id(GROUP));

        self.repeat(false, async |client| {
            let response = send(client, COORDINATOR, 3, &partitions).await?;
            for topic in response.results_by_topic_v3_and_below {
                for partition in topic.results_by_partition {
                    check(partition.partition_error_code)?;
                }
            }
            check(send(client, COORDINATOR, 3, &offsets).await?.error_code)
        })
        .await
    }

    async fn produce(&mut self, index: i32, number: u64) -> Result<()> {
        let header = number.to_be_bytes();
        let headers = [(&b"number"[..], Some(&header[..]))];
        let mut batch = new_batch()
            .producer(ProducerId(self.id), ProducerEpoch(self.epoch), Sequence(self.sequence))
            .transactional();
        batch.push(&NewRecord {
            timestamp: TimestampMs::NONE,
            key: None,
            value: None,
            headers: &headers,
        });

        let batch = batch.build();
        let request = request(-1).with_transactional_id(Some(name()));
        let version = if self.is_version_2 { 12 } else { 11 };
        self.repeat(false, async |client| {
            let metadata = describe(client, PAYMENTS).await?;
            produce(client, (&metadata, index), request.clone(), version, batch.clone()).await?;
            Ok(())
        })
        .await
    }

    async fn commit_offset(&mut self, offset: i64) -> Result<()> {
        let partition = TxnOffsetCommitRequestPartition::default().with_committed_offset(offset);
        let offsets = TxnOffsetCommitRequestTopic::default()
            .with_name(topic(PAYMENTS))
            .with_partitions(vec![partition]);
        let request = TxnOffsetCommitRequest::default()
            .with_transactional_id(name())
            .with_group_id(group_id(GROUP))
            .with_producer_id(self.id.into())
            .with_producer_epoch(self.epoch)
            .with_topics(vec![offsets]);
        let version = if self.is_version_2 { 5 } else { 3 };

        self.repeat(true, async |client| {
            let response = send(client, Target::Group(GROUP), version, &request).await?;
            let result = response.topics.first().and_then(|topic| topic.partitions.first());
            check(result.context("the response has no partition")?.error_code)
        })
        .await
    }

    async fn repeat<T>(
        &mut self,
        harms_if_late: bool,
        work: impl AsyncFn(&mut Client) -> Result<T>,
    ) -> Result<T> {
        let give_up_at = now() + PATIENCE;
        loop {
            let error = match attempt(with_client(&mut self.client, &work)).await {
                Ok(value) => return Ok(value),
                Err(error) => error,
            };

            match code_of(&error) {
                Some(code) if FATAL.contains(&code) => return Err(error),
                _ if now() > give_up_at => return Err(error),
                Some(_) => {}
                None => self.needs_new_epoch |= harms_if_late && !self.is_version_2,
            }
            pause_up_to(200).await;
        }
    }
}

fn name() -> TransactionalId {
    TransactionalId(text(NAME))
}

async fn send<R: Request>(
    client: &mut Client,
    target: Target<'_>,
    version: i16,
    request: &R,
) -> Result<R::Response> {
    Ok(client.send_once(target, version, request, |_| Vec::new()).await?)
}
