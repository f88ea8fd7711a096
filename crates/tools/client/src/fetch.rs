//! Fetches raw record batches as a consumer, without a fetch session.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use bytes::Bytes;
use gofka_core::ids::{Offset, ProducerId};
use gofka_core::record::{Batch, BatchError, BatchHeader};
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use kafka_protocol::messages::{FetchRequest, FetchResponse};

use crate::names::{Offsets, PartitionName, topic};
use crate::{Client, Connection, Error};

/// What one round of fetches asks for. The first batch of each leader arrives even if it is larger.
#[derive(Clone)]
pub struct FetchOptions {
    /// The isolation level is `read_committed`.
    pub is_committed: bool,
    /// The size of the responses of all leaders together.
    pub round_bytes: usize,
    /// The limits for one partition's share of a round.
    pub partition_bytes: RangeInclusive<usize>,
    /// The error codes that are returned at once, although they may pass.
    pub not_retried: &'static [i16],
}

impl Client {
    /// Fetches the partitions of `topics` at their offsets in `from`, and returns each leader's
    /// response. A leader waits for no new records, but briefly for a download from tiered storage.
    pub async fn fetch(
        &mut self,
        topics: &[MetadataResponseTopic],
        from: &Offsets,
        options: &FetchOptions,
    ) -> Result<Vec<FetchResponse>, Error> {
        let FetchOptions { is_committed, round_bytes, partition_bytes, not_retried } = options;
        let count = topics.iter().map(|it| it.partitions.len()).sum::<usize>().max(1);
        let share = (round_bytes / count).clamp(*partition_bytes.start(), *partition_bytes.end());
        let request = |led: BTreeMap<&str, Vec<i32>>| {
            let bytes_max = round_bytes * led.values().map(Vec::len).sum::<usize>() / count;
            let topics = led.into_iter().map(|(name, indexes)| {
                let partitions = indexes.into_iter().map(|index| {
                    FetchPartition::default()
                        .with_partition(index)
                        .with_fetch_offset(from[&(name.to_owned(), index)])
                        .with_partition_max_bytes(share as i32)
                });
                FetchTopic::default().with_topic(topic(name)).with_partitions(partitions.collect())
            });
            FetchRequest::default()
                .with_min_bytes(1)
                .with_max_bytes(bytes_max as i32)
                .with_isolation_level(i8::from(*is_committed))
                .with_topics(topics.collect())
        };
        let codes = |response: &FetchResponse| {
            let partitions = response.responses.iter().flat_map(|it| &it.partitions);
            partitions.map(|it| it.error_code).filter(|it| !not_retried.contains(it)).collect()
        };
        // Version 12 is the newest that names topics.
        self.send_to_leaders(topics, 12, request, codes).await
    }
}

/// The records of one partition.
pub struct Fetched {
    pub records: Bytes,
    /// With `read_committed`: the producer and the first offset of each aborted transaction.
    pub aborted: Option<Vec<(ProducerId, Offset)>>,
}

impl Connection {
    /// Fetches a few megabytes of one partition that this broker leads, and waits briefly for them.
    pub async fn fetch_one(
        &mut self,
        partition: &PartitionName,
        offset: i64,
        is_committed: bool,
    ) -> Result<Fetched, Error> {
        self.fetch_up_to(partition, offset, is_committed, 4 << 20).await
    }

    /// The same with a limit. The first batch arrives even if it is larger.
    pub async fn fetch_up_to(
        &mut self,
        (name, index): &PartitionName,
        offset: i64,
        is_committed: bool,
        bytes_max: i32,
    ) -> Result<Fetched, Error> {
        let partition = FetchPartition::default().with_partition(*index).with_fetch_offset(offset);
        let partitions = vec![partition.with_partition_max_bytes(bytes_max)];
        let request = FetchRequest::default()
            .with_min_bytes(1)
            .with_max_wait_ms(500)
            .with_isolation_level(i8::from(is_committed))
            .with_topics(vec![
                FetchTopic::default().with_topic(topic(name)).with_partitions(partitions),
            ]);
        let response = self.send(12, &request).await?;
        let data =
            response.responses.into_iter().flat_map(|it| it.partitions).next().unwrap_or_default();
        Error::check(&format!("partition {name}-{index}"), data.error_code, None, None)?;
        let aborted = data.aborted_transactions.iter().flatten();
        let aborted = aborted.map(|it| (ProducerId(it.producer_id.0), Offset(it.first_offset)));
        let aborted = is_committed.then(|| aborted.collect());
        Ok(Fetched { records: data.records.unwrap_or_default(), aborted })
    }
}

/// Takes the next whole batch from the records of a response, which may end with a part of one.
pub fn next_batch(records: &mut Bytes) -> Result<Option<Batch>, BatchError> {
    match BatchHeader::parse(records) {
        Ok(header) if header.size() <= records.len() => {
            Ok(Some(Batch { bytes: records.split_to(header.size()), header }))
        }
        Ok(_) | Err(BatchError::Truncated { .. }) => Ok(None),
        Err(error) => Err(error),
    }
}
