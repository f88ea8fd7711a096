//! Reads a partition with `read_committed`.

use std::collections::BTreeSet;

use anyhow::{Context, Result, bail, ensure};
use gofka_client::fetch::next_batch;
use gofka_client::{Connection, PartitionName, topic};
use gofka_core::record::{self, Record};
use kafka_protocol::messages::ListOffsetsRequest;
use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};

use super::cluster::{Cluster, check, connect, describe, leader};
use super::waiting::{LoadTime, attempt, pause_up_to, retry};
use super::writer::Numbers;

const BATCH_BYTES_MAX: usize = 1 << 20;
const EARLIEST: i64 = -2;
pub(super) const LATEST: i64 = -1;

pub(super) struct Stored {
    pub(super) start: i64,
    pub(super) end: i64,
    pub(super) records: Vec<Record>,
}

impl Stored {
    fn at(start: i64) -> Self {
        Self { start, end: start, records: Vec::new() }
    }

    /// Adds the records of one fetch. Returns whether it had a batch.
    async fn fetch(&mut self, leader: &mut Connection, partition: &PartitionName) -> Result<bool> {
        let from = self.end;
        let mut fetched = leader.fetch_one(partition, from, true).await?;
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
                self.records.extend(found.filter(|record| record.offset.0 >= from));
            }
            self.end = header.next_offset().0;
        }
        Ok(self.end > from)
    }

    /// Fails unless a consumer that has `seen` these records has got exactly the stored ones.
    pub(super) fn check_seen(&self, seen: &Self) -> Result<()> {
        let (mut stored, seen_numbers) = (self.numbers()?, seen.numbers()?);
        stored.retain(|offset, _| *offset < seen.end);

        let mut offsets = stored.keys().chain(seen_numbers.keys());
        match offsets.find(|offset| stored.get(offset) != seen_numbers.get(offset)) {
            Some(offset) => bail!(
                "a consumer got {:?} at offset {offset}, which now has {:?}",
                seen_numbers.get(offset),
                stored.get(offset)
            ),
            None => Ok(()),
        }
    }

    pub(super) fn numbers(&self) -> Result<Numbers> {
        self.records.iter().map(|record| Ok((record.offset.0, number_of(record)?))).collect()
    }
}

pub(super) fn number_of(record: &Record) -> Result<u64> {
    let header = record.headers.first().and_then(|(_, value)| value.as_deref());
    Ok(u64::from_be_bytes(header.context("a record has no number")?.try_into()?))
}

pub(super) async fn read(name: &str, index: i32) -> Stored {
    read_in(Cluster::Original, name, index).await
}

pub(super) async fn read_in(cluster: Cluster, name: &str, index: i32) -> Stored {
    let partition = (name.to_owned(), index);
    // What was read stays, because one attempt may be too short for a tiered log.
    let mut stored: Option<Stored> = None;

    retry(&format!("read {name}-{index}"), async || {
        let mut client = cluster.connect().await?;
        let topic = describe(&mut client, name).await?;
        let leader = leader(&mut client, &topic, index).await?;

        let start = list_offset(leader, &partition, EARLIEST).await?;
        let end = list_offset(leader, &partition, LATEST).await?;
        stored.take_if(|stored| stored.start != start);
        let stored = stored.get_or_insert_with(|| Stored::at(start));
        while stored.end < end {
            let has_moved = stored.fetch(leader, &partition).await?;
            ensure!(has_moved, "a consumer stays at offset {} of {end}", stored.end);
        }
        Ok(())
    })
    .await;

    stored.expect("it has read the partition")
}

/// Reads a partition while it grows, as a consumer that never goes back.
pub(super) async fn follow(name: &str, index: i32, time: LoadTime) -> Stored {
    let partition = (name.to_owned(), index);
    let mut seen = Stored::at(0);

    while !time.is_over() {
        let session = async {
            let mut client = attempt(connect()).await?;
            let topic = attempt(describe(&mut client, name)).await?;
            let leader = attempt(leader(&mut client, &topic, index)).await?;
            while !time.is_over() {
                attempt(seen.fetch(leader, &partition)).await?;
            }
            anyhow::Ok(())
        };
        if session.await.is_err() {
            pause_up_to(400).await;
        }
    }
    seen
}

pub(super) async fn list_offset(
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
