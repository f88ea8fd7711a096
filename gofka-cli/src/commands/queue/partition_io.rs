//! Reads and writes the records of single partitions, one request at a time.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use gofka_auth::authorizer::Operation;
use gofka_core::error::ErrorCode;
use gofka_core::ids::{Offset, ProducerEpoch, ProducerId, Sequence};
use gofka_core::record::{
    self, Batch, BatchBuilder, BatchError, BatchHeader, Compression, HeaderRef, NewRecord, Record,
    TimestampType,
};
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::{
    FetchRequest, FetchResponse, InitProducerIdRequest, ProduceRequest, ProduceResponse,
};

use crate::clock;
use crate::commands::errors::{check, check_operation};
use crate::commands::nodes::{CHANGE_MS, Nodes, topic};
use crate::commands::{offsets, unread};

/// The size limit of a batch after decompression.
const DECOMPRESSED_BYTES_MAX: usize = 256 << 20;
/// What one fetch asks for. The first batch comes even if it is larger.
const FETCH_BYTES: i32 = 256 << 10;
/// How long a read waits for a download from tiered storage.
const DOWNLOAD_TIMEOUT: Duration = Duration::from_secs(60);

/// The whole batches of a fetch response, which may end with a part of a batch.
pub(super) fn batches(mut bytes: Bytes) -> impl Iterator<Item = Batch> {
    std::iter::from_fn(move || {
        let header = BatchHeader::parse(&bytes).ok().filter(|it| it.size() <= bytes.len())?;
        Some(Batch { bytes: bytes.split_to(header.size()), header })
    })
}

/// The records of a batch, after its checksum is verified. A transaction marker has none.
pub(super) fn records(batch: &Batch) -> Result<Vec<Record>, BatchError> {
    batch.check_crc()?;
    if batch.header.attributes.is_control() {
        return Ok(Vec::new());
    }
    record::records(batch, DECOMPRESSED_BYTES_MAX)
}

/// Consecutive batches of a partition.
#[derive(Default)]
pub(super) struct Fetched {
    /// The offsets that were read. An offset without a record has none in the log.
    pub(super) offsets: std::ops::Range<i64>,
    pub(super) records: Vec<Record>,
}

/// Reads from the offset `from` on. The result is empty if the log has nothing there.
pub(super) fn read(
    nodes: &mut Nodes,
    (name, index): (&str, i32),
    from: i64,
) -> Result<Fetched, String> {
    let mut found = nodes.topics(Some(&[name.to_owned()]))?;
    for topic in &mut found {
        topic.partitions.retain(|it| it.partition_index == index);
    }
    let since = clock::timer_now();
    loop {
        let Some(fetched) = fetch(nodes, &found, (name, index), from)? else {
            return Ok(Fetched { offsets: from..from, records: Vec::new() });
        };
        if !fetched.offsets.is_empty()
            || offsets::local_starts(nodes, &found).into_values().all(|start| start <= from)
        {
            return Ok(fetched);
        }
        if since.elapsed() > DOWNLOAD_TIMEOUT {
            return Err(format!(
                "cannot read {name}-{index} at offset {from}: the leader has not downloaded it \
                 from tiered storage within {} s; run gofka doctor to check the object store",
                DOWNLOAD_TIMEOUT.as_secs()
            ));
        }
        std::thread::park_timeout(unread::EMPTY_PAUSE);
    }
}

/// One fetch of the only partition in `found`; `None` if `from` is outside the log.
fn fetch(
    nodes: &mut Nodes,
    found: &[MetadataResponseTopic],
    (name, index): (&str, i32),
    from: i64,
) -> Result<Option<Fetched>, String> {
    let partition = FetchPartition::default()
        .with_partition(index)
        .with_fetch_offset(from)
        .with_partition_max_bytes(FETCH_BYTES);
    let asked = FetchTopic::default().with_topic(topic(name)).with_partitions(vec![partition]);
    let request = FetchRequest::default().with_min_bytes(1).with_topics(vec![asked]);
    let codes = |answer: &FetchResponse| {
        answer.responses.iter().flat_map(|it| &it.partitions).map(|it| it.error_code).collect()
    };
    let what = format!("cannot read {name}-{index} at offset {from}");
    let mut fetched = Fetched { offsets: from..from, records: Vec::new() };
    // Version 12 is the newest that names topics.
    for answer in offsets::ask_leaders(nodes, found, 12, |_| request.clone(), codes)? {
        check(&what, answer.error_code, None)?;
        for data in answer.responses.into_iter().flat_map(|it| it.partitions) {
            if data.error_code == ErrorCode::OffsetOutOfRange.code() {
                return Ok(None);
            }
            check_operation(Operation::Read, &what, data.error_code, None)?;
            for batch in batches(data.records.unwrap_or_default()) {
                let all = records(&batch).map_err(|why| format!("{what}: {why}"))?;
                fetched.records.extend(all.into_iter().filter(|record| record.offset.0 >= from));
                fetched.offsets.end = batch.header.next_offset().0;
            }
        }
    }
    Ok(Some(fetched))
}

/// An idempotent producer, so that a retry after a leader change adds no duplicates.
pub(super) struct Producer {
    id: ProducerId,
    epoch: ProducerEpoch,
    /// The next sequence number of each partition.
    sequences: BTreeMap<(String, i32), i32>,
}

impl Producer {
    pub(super) fn new(nodes: &mut Nodes) -> Result<Self, String> {
        let request = InitProducerIdRequest::default().with_transactional_id(None);
        let answer = nodes.settle(|it| it.any().ask(4, &request), |it| vec![it.error_code])?;
        check_operation(Operation::Write, "cannot start a producer", answer.error_code, None)?;
        let (id, epoch) = (ProducerId(answer.producer_id.0), ProducerEpoch(answer.producer_epoch));
        Ok(Self { id, epoch, sequences: BTreeMap::new() })
    }

    /// Appends `records` as one batch with the current time, and waits for all in-sync replicas.
    /// `index` wraps around if the topic has fewer partitions.
    pub(super) fn send(
        &mut self,
        nodes: &mut Nodes,
        (name, index): (&str, i32),
        records: &[Record],
    ) -> Result<(), String> {
        let mut found: Vec<MetadataResponseTopic> = nodes.topics(Some(&[name.to_owned()]))?;
        let index = index % found.first().map_or(1, |it| it.partitions.len().max(1) as i32);
        offsets::choose(&mut found, &[index])?;
        let sequence = self.sequences.entry((name.to_owned(), index)).or_default();
        let mut batch = BatchBuilder::new(
            Offset::ZERO,
            Compression::Lz4,
            TimestampType::CreateTime,
        )
        .producer(self.id, self.epoch, Sequence(*sequence));
        for Record { key, value, headers, .. } in records {
            let headers: Vec<HeaderRef<'_>> =
                headers.iter().map(|(name, value)| (&name[..], value.as_deref())).collect();
            let (key, value) = (key.as_deref(), value.as_deref());
            batch.push(&NewRecord { timestamp: clock::now(), key, value, headers: &headers });
        }
        let data = PartitionProduceData::default().with_index(index);
        let data = TopicProduceData::default()
            .with_name(topic(name))
            .with_partition_data(vec![data.with_records(Some(batch.build()))]);
        let request = ProduceRequest::default()
            .with_acks(-1)
            .with_timeout_ms(CHANGE_MS)
            .with_topic_data(vec![data]);
        let codes = |answer: &ProduceResponse| {
            let partitions = answer.responses.iter().flat_map(|it| &it.partition_responses);
            partitions.map(|it| it.error_code).collect()
        };
        let answers = offsets::ask_leaders(nodes, &found, 9, |_| request.clone(), codes)?;
        let what = format!("cannot write to {name}-{index}");
        let topics = answers.iter().flat_map(|it| &it.responses);
        let result = topics.flat_map(|it| &it.partition_responses).next();
        let result = result.ok_or_else(|| format!("{what}: the leader's response is empty"))?;
        check_operation(Operation::Write, &what, result.error_code, result.error_message.as_ref())?;
        *sequence = sequence.wrapping_add(records.len() as i32) & i32::MAX;
        Ok(())
    }
}
