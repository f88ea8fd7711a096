//! Reads a partition with `read_committed`, from its start until it reaches the high watermark.

use std::collections::BTreeSet;

use anyhow::{Context, Result, ensure};
use gofka_client::fetch::next_batch;
use gofka_client::{Connection, PartitionName, topic};
use gofka_core::record::{self, Record};
use kafka_protocol::messages::ListOffsetsRequest;
use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};

use super::cluster::{check, connect, describe, leader};
use super::waiting::retry;
use super::writer::Numbers;

const BATCH_BYTES_MAX: usize = 1 << 20;
const EARLIEST: i64 = -2;
const LATEST: i64 = -1;

pub(super) struct Stored {
    pub(super) start: i64,
    pub(super) records: Vec<Record>,
}

impl Stored {
    pub(super) fn numbers(&self) -> Result<Numbers> {
        self.records.iter().map(|record| Ok((record.offset.0, number_of(record)?))).collect()
    }
}

pub(super) fn number_of(record: &Record) -> Result<u64> {
    let header = record.headers.first().and_then(|(_, value)| value.as_deref());
    Ok(u64::from_be_bytes(header.context("a record has no number")?.try_into()?))
}

pub(super) async fn read(name: &str, index: i32) -> Stored {
    retry(&format!("read {name}-{index}"), async || {
        let mut client = connect().await?;
        let topic = describe(&mut client, name).await?;
        read_from(leader(&mut client, &topic, index).await?, &(name.to_owned(), index)).await
    })
    .await
}

async fn read_from(leader: &mut Connection, partition: &PartitionName) -> Result<Stored> {
    let start = list_offset(leader, partition, EARLIEST).await?;
    let end = list_offset(leader, partition, LATEST).await?;
    let mut records = Vec::new();
    let mut position = start;

    while position < end {
        let mut fetched = leader.fetch_one(partition, position, true).await?;
        ensure!(!fetched.records.is_empty(), "a consumer stays at offset {position} of {end}");
        let mut aborted = fetched.aborted.unwrap_or_default();
        let mut aborting = BTreeSet::new();

        while let Some(batch) = next_batch(&mut fetched.records)? {
            let header = batch.header;
            let begun = aborted.extract_if(.., |(_, first)| *first <= header.last_offset());
            aborting.extend(begun.map(|(producer, _)| producer));

            if header.attributes.is_control() {
                aborting.remove(&header.producer_id);
            } else if !(header.attributes.is_transactional()
                && aborting.contains(&header.producer_id))
            {
                let found = record::records(&batch, BATCH_BYTES_MAX)?.into_iter();
                records.extend(found.filter(|record| record.offset.0 >= position));
            }
            position = header.next_offset().0;
        }
    }
    Ok(Stored { start, records })
}

async fn list_offset(
    leader: &mut Connection,
    (name, index): &PartitionName,
    at: i64,
) -> Result<i64> {
    let partition = ListOffsetsPartition::default().with_partition_index(*index).with_timestamp(at);
    let wanted =
        ListOffsetsTopic::default().with_name(topic(name)).with_partitions(vec![partition]);
    let request =
        ListOffsetsRequest::default().with_replica_id((-1).into()).with_topics(vec![wanted]);

    let response = leader.send(7, &request).await?;
    let found = response.topics.first().and_then(|topic| topic.partitions.first());
    let found = found.context("the response has no partition")?;
    check(found.error_code)?;
    Ok(found.offset)
}
